// Derives the flags, variables and configuration keys of `doozerd` from the table of node options.

import { suggestName } from '../../base/index.ts';
import {
  type NumberSpec,
  nodeOptions,
  type OptionSpec,
  optionEntries,
} from '../../server/daemon/config/index.ts';

/** Units for formatting, largest first. */
const units = {
  count: [],
  bytes: [
    ['T', 1024 ** 4],
    ['G', 1024 ** 3],
    ['M', 1024 ** 2],
  ],
  duration: [
    ['d', 86_400_000],
    ['h', 3_600_000],
    ['s', 1000],
    ['ms', 1],
  ],
} as const;

/** Formats a number as it is written in a flag, in the largest unit that divides it. */
export function formatFlagNumber(value: number, type: NumberSpec['type']): string {
  for (const [unit, size] of units[type]) {
    if (value !== 0 && value % size === 0) return `${value / size}${unit}`;
  }
  return String(value);
}

/** A setting of `doozerd`. Its name is also its key in the configuration file. */
export type SettingSpec = Pick<
  OptionSpec,
  'aliases' | 'isMultiline' | 'removedNames' | 'secret' | 'variable'
> & {
  readonly name: string;
  /** The name of the value in the help, or `null` for a switch. */
  readonly valuePlaceholder: string | null;
  readonly description: string;
  readonly shownDefault?: string | undefined;
  readonly isList?: boolean;
};

function formatDefault(spec: OptionSpec): string | undefined {
  if (spec.type === 'string') return spec.flagDefault ?? spec.default;
  if (spec.type === 'list' || spec.type === 'boolean' || spec.default === undefined)
    return undefined;
  const text = formatFlagNumber(spec.default, spec.type);
  if (spec.flag !== 'backup-keep') return text;
  return `${text},${formatFlagNumber(nodeOptions['backup.keepDailyMs'].default, spec.type)}`;
}

export const settingSpecs: readonly SettingSpec[] = optionEntries.flatMap(
  ([, spec]): SettingSpec[] => {
    const {
      aliases = [],
      flag: name,
      help: description,
      placeholder = null,
      removedNames = [],
      secret,
      variable,
    } = spec;
    if (description === undefined) return [];
    const own = {
      name,
      aliases,
      removedNames,
      valuePlaceholder: placeholder,
      description,
      shownDefault: formatDefault(spec),
      isList: spec.type === 'list',
    };
    if (secret === undefined) return [own];
    const contents =
      secret === 'whole' ? description : `the value of --${name}, which may include a secret`;
    return [
      {
        ...own,
        secret,
        isMultiline: spec.isMultiline === true,
        ...(variable !== undefined && { variable }),
      },
      {
        name: `${name}-file`,
        valuePlaceholder: 'file',
        description: `a file that contains ${contents}`,
      },
    ];
  },
);

/** Returns true if `text`, as the value of this setting, is a path. */
export const isPathSetting = (
  { valuePlaceholder: kind }: Pick<SettingSpec, 'valuePlaceholder'>,
  text: string,
): boolean =>
  kind === 'file' ||
  (kind === 'dir' && text !== 'none') ||
  (kind === 'store' && !/^[a-z][a-z0-9+.-]+:/i.test(text));

const variablePrefix = 'DOOZERD_';

export const variableName = (name: string): string =>
  variablePrefix + name.toUpperCase().replaceAll('-', '_');

export const normaliseName = (name: string): string => name.toLowerCase().replace(/[-_. ]/g, '');

/** Returns the setting that an unknown key or variable was probably meant to be, or `null`. */
export function nearestSetting(text: string): string | null {
  const names = new Map<string, string>([['config', 'config']]);
  for (const spec of settingSpecs) {
    const variable = spec.variable?.replace('DOOZER_', '') ?? spec.name;
    for (const name of [spec.name, ...(spec.aliases ?? []), ...(spec.removedNames ?? []), variable])
      names.set(normaliseName(name), spec.name);
  }
  // The names in `startNode`, and the first part of a group such as `tls`.
  for (const [name, { flag }] of optionEntries) {
    for (const other of [name, name.replace(/\..*/, '')].map(normaliseName))
      if (!names.has(other)) names.set(other, flag);
  }
  return names.get(suggestName(normaliseName(text), [...names.keys()]) ?? '') ?? null;
}
