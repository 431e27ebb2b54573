// Parses the settings of `doozerd`. The rules that it shares with `startNode` are in daemon/config.
import { isLoopback, parseByteSize, parseLongDuration } from '../../base/index.ts';
import { getAddressHost } from '../../io/system/index.ts';
import {
  type NumberSpec,
  nodeOptions,
  type OptionFrontEnd,
  type OptionName,
  type OptionSpec,
  type OptionValues,
  optionEntries,
  resolveConfig,
} from '../../server/daemon/config/index.ts';
import type { DaemonOptions } from '../../server/daemon/index.ts';
import { parseGoBoolean } from '../kit/arguments/command-line.ts';
import { parseAnyDuration } from '../kit/arguments/durations.ts';
import { formatFlagNumber, variableName } from './names.ts';
import {
  backupOffName,
  badUsageError,
  describeSetting,
  type Setting,
  type Settings,
  unusableOptionError,
} from './setting.ts';

const wholeNumber = /^[+-]?[0-9]+$/;

/**
 * `renameFlag` gives the name under which an error asks for a missing option.
 *
 * @throws CliError with status 2 for a value that cannot be parsed, and with status 1 for any other
 * invalid option.
 */
export function daemonOptions(
  settings: Settings,
  version: string,
  renameFlag = (flag: string) => flag,
): DaemonOptions {
  checkFill(settings.get('fill'));
  const values: OptionValues = Object.fromEntries(
    optionEntries.map(([name, spec]) => [name, readOption(name, spec, settings)]),
  );
  const config = resolveConfig(values, createFrontEnd(settings, renameFlag), process.argv[1] ?? '');
  const web = settings.get('web');
  const isDefaultWeb =
    web === undefined || (web.source !== 'flag' && parseSwitch(lastValue(web)) === true);
  return {
    ...config,
    ...(isDefaultWeb && { web: 'default', isWebAddressExplicit: false }),
    ...(!settings.has('data-dir') && {
      dataDirectory: defaultDataDirectory(config.clusterName, config.listen),
      ...findProductionSign(settings, config),
    }),
    ...(settings.has(backupOffName) && { isBackupOff: true }),
    version,
  };
}

/**
 * Finds a setting which shows that the node is more than an experiment. A replica stores only a copy. The original
 * doozerd has no data directory, so its way of naming a cluster to a peer and its variables are exempt.
 */
function findProductionSign(
  settings: Settings,
  { isReplica, listen }: Pick<DaemonOptions, 'isReplica' | 'listen'>,
): Pick<DaemonOptions, 'dataDirectoryRequiredBy'> {
  const has = (name: string) =>
    settings.has(name) && settings.get(name)?.source !== 'original-variable';
  const sign = [
    has('cluster') && !settings.has('join') && !settings.has('boot-uri') && 'a cluster name',
    has('seed') && 'seeds',
    has('secret') && 'a secret',
    has('backup') && 'a backup',
    !isLoopback(getAddressHost(listen)) && 'a public address',
  ].find((one) => one !== false);
  return sign === undefined || isReplica ? {} : { dataDirectoryRequiredBy: sign };
}

/** Returns false if the option with this flag never accepts `text`, whatever the other options are. */
export function isValidValue(flag: string, text: string): boolean {
  const settings: Settings = new Map([[flag, { source: 'variable', name: flag, values: [text] }]]);
  const otherError = new Error('the other options are missing');
  const frontEnd = { ...createFrontEnd(settings, (name) => name), createError: () => otherError };
  try {
    const values = optionEntries.map(([name, spec]) => [name, readOption(name, spec, settings)]);
    resolveConfig(Object.fromEntries(values), frontEnd, '');
    return true;
  } catch (error) {
    return error === otherError;
  }
}

export function defaultDataDirectory(clusterName: string, listen: string): string {
  const addressName = listen.replace(/^\[(.*)\]/, '$1').replace(/:([0-9]+)$/, '-$1');
  const path = `./${clusterName}.doozer/${addressName}`;
  // Windows does not allow colons in file names.
  return process.platform === 'win32' ? path.replaceAll(':', '_') : path;
}

const lastValue = ({ values }: Setting): string => values.at(-1) ?? '';

const badValue = (setting: Setting, expected: string): Error =>
  badUsageError(
    `invalid value "${lastValue(setting)}" for ${describeSetting(setting)}: expected ${expected}`,
  );

function createFrontEnd(settings: Settings, renameFlag: (flag: string) => string): OptionFrontEnd {
  const usesOriginalVariables = [...settings.values()].some(
    ({ source }) => source === 'original-variable',
  );
  const formatOptionName = (name: OptionName): string => {
    const { flag, secret, variable }: OptionSpec = nodeOptions[name];
    const setting = settings.get(flag);
    if (setting !== undefined) return describeSetting(setting);
    if (secret !== 'whole') return `--${renameFlag(flag)}`;
    return (usesOriginalVariables && variable) || variableName(flag);
  };
  return {
    isCommandLine: true,
    formatOptionName,
    formatNumber: formatFlagNumber,
    createInvalidValueError: (name, value, expected) => {
      const setting = settings.get(nodeOptions[name].flag);
      if (setting !== undefined && name === 'logLevel') return badValue(setting, expected);
      const text = typeof value === 'number' ? setting?.values.at(-1) : `"${value}"`;
      const place = setting?.fileAndLine === undefined ? '' : `${setting.fileAndLine}: `;
      return unusableOptionError(
        `${place}${setting?.name ?? formatOptionName(name)} ${text}: must be ${expected}${hints[name] ?? ''}`,
      );
    },
    createError: (_kind, message) => unusableOptionError(message),
  };
}

/** Additions to error messages, about syntax that only `doozerd` has. */
const hints: Partial<Record<OptionName, string>> = {
  data: ', or "none" to keep the data in memory',
  web: ', or false for no web view',
  diskQuotaBytes: '; a size without a unit is in bytes',
  quotaBytes: '; a size without a unit is in bytes',
};

function readOption(
  name: OptionName,
  spec: OptionSpec,
  settings: Settings,
): OptionValues[OptionName] {
  const setting = settings.get(spec.flag);
  if (setting === undefined) return undefined;
  if (spec.type === 'boolean') return readSwitch(setting);
  if (spec.type === 'list') return readList(name, setting);
  if (spec.type === 'string') {
    // A replica does not use the boot cluster, so it ignores a URI that is set for the whole machine.
    const isIgnored =
      name === 'bootUri' &&
      setting.source === 'original-variable' &&
      readSwitch(settings.get('replica'));
    return isIgnored || meansNone(name, setting) ? undefined : lastValue(setting);
  }
  // The schedule and retention of a backup are ignored without `--backup`.
  const isUnused = name.startsWith('backup.') && !settings.has('backup');
  return isUnused ? undefined : parseNumber(name, spec.type, setting);
}

export function parseSwitch(text: string): boolean | null {
  const word = text.toLowerCase();
  if (word === 'yes' || word === 'on') return true;
  return word === 'no' || word === 'off' ? false : parseGoBoolean(word);
}

function readSwitch(setting: Setting | undefined): boolean {
  if (setting === undefined) return false;
  const isOn = parseSwitch(lastValue(setting));
  if (isOn === null) throw badValue(setting, 'true or false');
  return isOn;
}

function readList(name: OptionName, { source, values }: Setting): readonly string[] {
  // A glob may contain commas, so the globs of a flag are not split.
  if (name === 'audit')
    return source === 'flag' ? values : values.flatMap((list) => list.split(/,\s*(?=\/)/));
  const items = values.flatMap((list) => list.split(','));
  return name === 'origins' || name === 'hosts' ? items.map((item) => item.trim()) : items;
}

function meansNone(name: OptionName, setting: Setting): boolean {
  const text = lastValue(setting);
  // As a flag, every word that Go parses as a boolean disables the web view, even `true`.
  if (name === 'web')
    return (setting.source === 'flag' ? parseGoBoolean : parseSwitch)(text) !== null;
  return (name === 'data' && text === 'none') || (name === 'bootUri' && text === '');
}

function parseNumber(
  name: OptionName,
  type: NumberSpec['type'],
  setting: Setting,
): number | undefined {
  const text = lastValue(setting);
  // `--history`, `--etcd-history` and `--backup-keep` each stand for two options.
  if (name === 'historyRevisions' || name === 'etcdHistoryRevisions')
    return wholeNumber.test(text) ? Number(text) : undefined;
  if (name === 'historyMs' || name === 'etcdHistoryMs')
    return wholeNumber.test(text) ? undefined : parseHistoryMs(setting);
  if (name === 'backup.keepMs') return parseRetention(setting).at(0);
  if (name === 'backup.keepDailyMs') return parseRetention(setting).at(-1);
  if (type === 'duration') return parseIntervalMs(setting);
  if (type === 'bytes') return parseBytes(setting);
  if (wholeNumber.test(text)) return Number(text);
  throw badValue(setting, 'a whole number');
}

function parseHistoryMs(setting: Setting): number {
  const ms = parseLongDuration(lastValue(setting));
  if (ms !== null) return Math.round(ms / 1000) * 1000;
  throw badValue(setting, 'a duration such as 12h or 7d, or a whole number of revisions');
}

/** Parses one or two durations, such as `7d,30d`. Units may be in upper case and follow a space. */
function parseRetention(setting: Setting): number[] {
  const times = lastValue(setting)
    .split(',')
    .map((time) =>
      parseLongDuration(
        time
          .trim()
          .toLowerCase()
          .replace(/ (?=[hdw]$)/, ''),
      ),
    );
  if (times.length <= 2 && times.every((ms) => ms !== null)) return times;
  throw badValue(setting, 'one or two durations, such as 7d,30d');
}

function parseIntervalMs(setting: Setting): number {
  const ms = parseAnyDuration(lastValue(setting));
  if (ms !== null) return ms;
  throw badValue(setting, 'a number of seconds, or a duration such as 5m');
}

function parseBytes(setting: Setting): number {
  const text = lastValue(setting);
  const bytes = parseByteSize(text);
  if (bytes === null) throw badValue(setting, 'a size such as 512M or 1G');
  return bytes;
}

/** `--fill` has no effect, but its value must be a valid interval. */
function checkFill(setting: Setting | undefined): void {
  if (setting === undefined) return;
  const ms = parseIntervalMs(setting);
  const max = nodeOptions.pulseMs.flagMax;
  if (ms >= 0 && ms <= max) return;
  throw unusableOptionError(
    `--fill ${lastValue(setting)}: must be from 0 to ${formatFlagNumber(max, 'duration')}`,
  );
}
