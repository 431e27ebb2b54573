// Parses the flags and environment of `doozerd`. The rules that it shares with `startNode` are in daemon/config.
import { parseByteSize } from '../../base/index.ts';
import {
  type FrontEnd,
  type NumberSpec,
  nodeOptions,
  type OptionName,
  type OptionSpec,
  type OptionValues,
  optionEntries,
  resolveConfig,
} from '../../server/daemon/config/index.ts';
import type { DaemonOptions } from '../../server/daemon/index.ts';
import { CliError, formatUsageError } from '../cli-error.ts';
import { parseSpan } from '../durations.ts';
import { allGiven, isFlagOn, lastGiven, type ParsedFlags, parseGoBoolean } from '../go-flags.ts';
import { readEnvVariable } from '../variables.ts';
import { formatFlagNumber } from './help.ts';

type Environment = Readonly<Record<string, string | undefined>>;

const wholeNumber = /^[+-]?[0-9]+$/;

/**
 * @throws CliError with status 2 for a value that cannot be parsed, and with status 1 for any other
 * invalid option.
 */
export function daemonOptions(
  flags: ParsedFlags,
  env: Environment,
  version: string,
): DaemonOptions {
  checkFill(flags);
  const values: OptionValues = Object.fromEntries(
    optionEntries.map(([name, spec]) => [name, readOption(name, spec, flags, env)]),
  );
  const config = resolveConfig(values, createFrontEnd(flags), process.argv[1] ?? '');
  const addressName = config.listen.replace(/^\[(.*)\]/, '$1').replace(/:([0-9]+)$/, '-$1');
  return {
    ...config,
    ...(lastGiven(flags, 'w') === null && { web: 'default', webExplicit: false }),
    ...(lastGiven(flags, 'data') === null && {
      dataDirectory: `./${config.clusterName}.doozer/${addressName}`,
    }),
    version,
  };
}

const reject = (line: string): CliError => new CliError(`doozerd: ${line}`, 1);

/** Creates the error for a malformed command line, which exits with status 2 as in Go. */
export const badFlag = (reason: string): CliError =>
  new CliError(formatUsageError('doozerd', reason), 2);

const badValue = (flag: string, text: string, expected: string): CliError =>
  badFlag(`invalid value "${text}" for flag -${flag}: expected ${expected}`);

function createFrontEnd(flags: ParsedFlags): FrontEnd {
  const label = (name: OptionName): string => {
    const { flag = '', variable: variableName }: OptionSpec = nodeOptions[name];
    return variableName !== undefined && lastGiven(flags, flag) === null
      ? variableName
      : `-${flag}`;
  };
  return {
    isCommandLine: true,
    label,
    formatNumber: formatFlagNumber,
    invalid: (name, value, expected) => {
      const { flag = '' }: OptionSpec = nodeOptions[name];
      if (name === 'logLevel') return badValue(flag, String(value), expected);
      const text = typeof value === 'number' ? lastGiven(flags, flag) : `"${value}"`;
      return reject(`-${flag} ${text}: must be ${expected}${hints[name] ?? ''}`);
    },
    error: (_kind, message) => reject(message),
  };
}

/** Additions to error messages, about syntax that only the command line has. */
const hints: Partial<Record<OptionName, string>> = {
  data: ', or "none" to keep the data in memory',
  web: ', or false for no web view',
  quotaBytes: '; a size without a unit is in bytes',
};

function readOption(
  name: OptionName,
  spec: OptionSpec,
  flags: ParsedFlags,
  env: Environment,
): OptionValues[OptionName] {
  const { flag = '' } = spec;
  if (spec.type === 'boolean') return isFlagOn(flags, flag);
  if (spec.type === 'list') return readList(name, allGiven(flags, flag));
  const text = lastGiven(flags, flag) ?? undefined;
  if (spec.type === 'string') {
    // A replica does not use the boot cluster, so it ignores a URI that is set for the whole machine.
    const isIgnored = name === 'bootUri' && isFlagOn(flags, 'replica');
    const inherited =
      spec.variable === undefined || isIgnored ? null : readEnvVariable(env, spec.variable);
    const value = text ?? inherited ?? undefined;
    return value === undefined || meansNone(name, value) ? undefined : value;
  }
  // The schedule and retention of a backup are ignored without `-backup`.
  const isUnused = name.startsWith('backup.') && lastGiven(flags, 'backup') === null;
  return text === undefined || isUnused ? undefined : parseNumber(name, spec.type, flag, text);
}

function readList(name: OptionName, given: readonly string[]): readonly string[] {
  if (name === 'audit') return given;
  const items = given.flatMap((list) => list.split(','));
  return name === 'origins' || name === 'hosts' ? items.map((item) => item.trim()) : items;
}

function meansNone(name: OptionName, text: string): boolean {
  // Every word that Go parses as a boolean disables the web view, even `true`.
  if (name === 'web') return parseGoBoolean(text) !== null;
  return (name === 'data' && text === 'none') || (name === 'bootUri' && text === '');
}

function parseNumber(
  name: OptionName,
  type: NumberSpec['type'],
  flag: string,
  text: string,
): number | undefined {
  // `-hist` and `-backup-keep` each stand for two options.
  if (name === 'historyRevisions') return wholeNumber.test(text) ? Number(text) : undefined;
  if (name === 'historyMs') return wholeNumber.test(text) ? undefined : parseHistoryMs(text);
  if (name === 'backup.keepMs') return parseRetention(text).at(0);
  if (name === 'backup.keepDailyMs') return parseRetention(text).at(-1);
  if (type === 'duration') return parseIntervalMs(flag, text);
  if (type === 'bytes') return parseBytes(flag, text);
  if (wholeNumber.test(text)) return Number(text);
  throw badValue(flag, text, 'a whole number');
}

function parseHistoryMs(text: string): number {
  const ms = parseSpan(text);
  if (ms !== null) return Math.round(ms / 1000) * 1000;
  throw badValue('hist', text, 'a duration such as 12h or 7d, or a whole number of revisions');
}

/** Parses one or two durations, such as `7d,30d`. Units may be in upper case and follow a space. */
function parseRetention(text: string): number[] {
  const times = text.split(',').map((time) =>
    parseSpan(
      time
        .trim()
        .toLowerCase()
        .replace(/ (?=[hdw]$)/, ''),
    ),
  );
  if (times.length <= 2 && times.every((ms) => ms !== null)) return times;
  throw badValue('backup-keep', text, 'one or two durations, such as 7d,30d');
}

/** A number without a unit is in seconds. */
function parseIntervalMs(flag: string, text: string): number {
  const isNumber = /^[+-]?([0-9]+\.?[0-9]*|\.[0-9]+)(e[+-]?[0-9]+)?$/i.test(text);
  const ms = isNumber ? Number(text) * 1000 : parseSpan(text);
  if (ms !== null) return ms;
  throw badValue(flag, text, 'a number of seconds, or a duration such as 5m');
}

function parseBytes(flag: string, text: string): number {
  const bytes = parseByteSize(text);
  if (bytes === null) throw badValue(flag, text, 'a size such as 512M or 1G');
  return bytes;
}

/** `-fill` has no effect, but its value must be a valid interval. */
function checkFill(flags: ParsedFlags): void {
  const text = lastGiven(flags, 'fill');
  const ms = text === null ? 0 : parseIntervalMs('fill', text);
  const max = nodeOptions.pulseMs.flagMax;
  if (ms >= 0 && ms <= max) return;
  throw reject(`-fill ${text}: must be from 0 to ${formatFlagNumber(max, 'duration')}`);
}
