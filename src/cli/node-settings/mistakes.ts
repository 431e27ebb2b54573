// Finds settings that are valid but almost certainly not what the operator meant. A new node refuses
// them. A node that already has data only warns, because its cluster may depend on the literal value.
import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import type { DaemonOptions } from '../../server/daemon/index.ts';
import type { Terminal } from '../kit/terminal.ts';
import { findEtcdVariable } from './etcd-flags.ts';
import { isPathSetting, type SettingSpec, settingSpecs, variableName } from './names.ts';
import {
  badUsageError,
  describeSetting,
  type Setting,
  type Settings,
  settingValue,
} from './setting.ts';

/** `${NAME}`, `$NAME`, `$(NAME)`, `%NAME%` and `{{ name }}`, as shells and templates write them. */
const placeholder =
  /\$\{\w+([:?-][^}]*)?\}|\$\([A-Z]\w*\)|\{\{.*\}\}|(?<![^/])(\$[A-Z][A-Z0-9_]+|%[A-Z][A-Z_]+%)(?![^/\\])/;

/** The options for which "true" or "false" is a meaningful value, besides the switches. */
const takesBoolean = ['web', 'cluster'];

const hasNode = (dataDirectory: string | null): boolean =>
  dataDirectory !== null && existsSync(join(dataDirectory, 'node'));

/** The default depends on the working directory and the address, so a restart could otherwise create an empty cluster. */
export function requireDataDirectory({
  dataDirectory,
  dataDirectoryRequiredBy,
}: DaemonOptions): void {
  if (dataDirectoryRequiredBy === undefined || hasNode(dataDirectory)) return;
  throw badUsageError(
    `a new node with ${dataDirectoryRequiredBy} needs --data-dir, and there is no node in "${resolve(dataDirectory ?? '')}". If this node has run before, give the directory that has its data. Otherwise give a new one, such as /var/lib/doozer/data, or "none" to keep the data in memory`,
  );
}

/** @throws CliError for the first mistake, unless `dataDirectory` belongs to a node already. */
export function reportMistakes(
  settings: Settings,
  dataDirectory: string | null,
  { printError }: Pick<Terminal, 'printError'>,
): void {
  for (const spec of settingSpecs) {
    const mistake = findLiteral(spec, settings.get(spec.name));
    if (mistake === null) continue;
    if (!hasNode(dataDirectory)) throw badUsageError(mistake);
    printError(`doozerd: warning: ${mistake}`);
  }
}

export function reportEtcdVariables({
  env,
  printError,
}: Pick<Terminal, 'env' | 'printError'>): void {
  const names = Object.keys(env).filter((name) => env[name] && findEtcdVariable(name));
  if (names.length > 0)
    printError(
      `doozerd: warning: ignoring ${names.join(', ')}; only doozer-etcd reads the variables of etcd`,
    );
}

/** Keeps a command such as `restore` from creating a directory whose name is a mistake. */
export function checkDataDirectory(settings: Settings): void {
  const mistake = findLiteral(
    { name: 'data-dir', valuePlaceholder: 'dir' },
    settings.get('data-dir'),
  );
  if (mistake !== null && !existsSync(settingValue(settings, 'data-dir') ?? ''))
    throw badUsageError(mistake);
}

/** The message never quotes a value, which may be a secret. */
function findLiteral(
  spec: Omit<SettingSpec, 'description'>,
  setting: Setting | undefined,
): string | null {
  const isSwitch = spec.valuePlaceholder === null && spec.secret === undefined;
  if (setting === undefined || isSwitch) return null;
  // A secret that was read from a file is exempt, so that any text can be a secret.
  if (/[-_]file$/i.test(setting.name)) return null;
  const label = describeSetting(setting);
  const written =
    setting.unresolvedValues ?? (spec.isList ? setting.values : setting.values.slice(-1));
  // An existing file or backup is evidently what the operator meant.
  const isPath = isPathSetting(spec, setting.values.at(-1) ?? '');
  if (isPath && spec.name !== 'data-dir' && existsSync(setting.values.at(-1) ?? '')) return null;
  if (written.some((text) => placeholder.test(text))) {
    const remedy = spec.secret
      ? `use --${spec.name}-file or set ${variableName(spec.name)} to the value`
      : 'write the value itself';
    return `${label} contains a variable, which doozerd does not expand, so the value is that literal text; ${remedy}`;
  }
  if (written.some((text) => /^(true|false)$/i.test(text)) && !takesBoolean.includes(spec.name)) {
    if (spec.secret && setting.source !== 'file') return null;
    const remedy =
      spec.name === 'data-dir' ? 'give a directory, or "none"' : 'give a value, or remove it';
    return `${label} is not a switch, so the value is that literal word; ${remedy}`;
  }
  return null;
}
