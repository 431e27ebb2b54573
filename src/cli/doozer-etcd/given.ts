// Collects etcd's flags from the command line and the environment, or from the configuration file.
import type { GivenOptions } from '../kit/arguments/command-line.ts';
import type { Terminal } from '../kit/terminal.ts';
import { type EtcdFlag, findEtcdFlag, findEtcdVariable } from '../node-settings/etcd-flags.ts';
import { readText } from '../node-settings/load-settings.ts';
import { parseSwitch } from '../node-settings/options.ts';
import { badUsageError, unusableOptionError } from '../node-settings/setting.ts';
import { serviceLink } from '../node-settings/unknown-variables.ts';
import type { GivenEntry } from './config-file.ts';

/** `label` names the flag, variable or key as the user wrote it. A switch is `true` or `false`. */
export type GivenValue = { readonly text: string; readonly label: string };
/** By flag name, without empty values. */
export type GivenFlags = ReadonlyMap<string, GivenValue>;

export type Warn = (message: string) => void;

export const invalidValueError = ({ label, text }: GivenValue, expected: string): Error =>
  badUsageError(`invalid value "${text}" for ${label}: expected ${expected}`);

/** Reports the flags that are ignored. @throws CliError for one that is refused. */
export async function collectFlags(
  flags: GivenOptions,
  env: Terminal['env'],
  warn: Warn,
): Promise<GivenFlags> {
  const byFlag = new Map<EtcdFlag, GivenValue>();
  for (const { flag, label, text } of await listEntries(flags, env, warn)) {
    if (flag === undefined) warn(`ignoring ${label}: etcd has no such option`);
    else byFlag.set(flag, { label, text: text.trim() });
  }
  const given = new Map<string, GivenValue>();
  for (const [flag, value] of byFlag) {
    if (value.text === '') continue;
    const { label } = value;
    const text = flag.isSwitch ? parseSwitch(value.text)?.toString() : value.text;
    if (text === undefined) throw invalidValueError(value, 'true or false');
    if (flag.treatment === 'refused' && text !== flag.harmlessValue)
      throw unusableOptionError(`cannot honour ${label}: ${flag.reason}`);
    if (flag.treatment === 'ignored' && text !== flag.harmlessValue)
      warn(`ignoring ${label}: ${flag.reason}`);
    given.set(flag.name, { label, text });
  }
  return given;
}

/** Later entries take precedence. */
async function listEntries(
  flags: GivenOptions,
  env: Terminal['env'],
  warn: Warn,
): Promise<GivenEntry[]> {
  const variables = Object.entries(env)
    .filter(([name, text]) => name.startsWith('ETCD_') && text)
    .map(([label, text = '']) => ({ flag: findEtcdVariable(label), label, text }))
    .filter(({ flag, label }) => flag !== undefined || !serviceLink.test(label));
  const words = flags
    .map(([name, text]) => ({ flag: findEtcdFlag(name), label: `--${name}`, text }))
    .filter(({ flag }) => flag !== undefined);
  const entries = [...variables, ...words];
  const isFile = ({ flag }: GivenEntry): boolean => flag?.name === 'config-file';
  const file = entries.findLast(isFile)?.text.trim();
  if (!file) return entries;
  const others = entries.filter((entry) => !isFile(entry)).map(({ label }) => label);
  if (others.length > 0) warn(`ignoring ${others.join(', ')}: as in etcd, only ${file} applies`);
  const { parseEtcdConfig } = await import('./config-file.ts');
  return parseEtcdConfig(await readText(file, 'the configuration file'), file);
}
