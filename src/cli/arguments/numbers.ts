import { CliError } from '../output/cli-error.ts';
import { lastGiven, type ParsedFlags, spellFlag } from './flags.ts';

/** Parses a decimal integer with an optional sign. */
export function parseRevision(text: string): number | null {
  const n = /^[+-]?[0-9]+$/.test(text) ? Number(text) : Number.NaN;
  return Number.isSafeInteger(n) ? n : null;
}

/** Parses a non-negative decimal integer. */
const parseWhole = (text: string): number | null =>
  /^[0-9]/.test(text) ? parseRevision(text) : null;

/** Parses a positive decimal integer. */
export const parseLeaseId = (text: string): number | null => parseWhole(text) || null;

/** Parses a revision argument. @throws CliError */
export function parseRevisionArgument(text: string): number {
  const revision = parseRevision(text);
  if (revision !== null) return revision;
  throw new CliError(
    `Error: invalid revision "${text}": expected an integer, such as 41, 0 or -1; "doozer put" and "doozer rm" need no revision`,
  );
}

const whole = { parse: parseWhole, wanted: 'expected a whole number, such as 1000' };

/** The parser and error hint of each numeric flag. */
const numericFlags = {
  r: { parse: parseRevision, wanted: 'expected an integer' },
  lease: { parse: parseLeaseId, wanted: 'expected a positive integer' },
  n: whole,
  start: whole,
  skip: whole,
  begin: whole,
  depth: whole,
  rev: whole,
  'if-revision': whole,
  'min-programs': whole,
} as const;

const longNames: Readonly<Record<string, string>> = { r: 'revision', n: 'count' };

/** Returns the `validate` function of a numeric flag. */
export function numberValidator(name: keyof typeof numericFlags) {
  return (flags: Pick<ParsedFlags, 'given'>): void => void getNumberFlag(flags, name);
}

/** Returns the value of a numeric flag, or `null` if it was not given. @throws CliError */
export function getNumberFlag(
  flags: Pick<ParsedFlags, 'given'>,
  name: keyof typeof numericFlags,
): number | null {
  const text = lastGiven(flags, name);
  const { parse, wanted } = numericFlags[name];
  const number = text === null ? null : parse(text);
  if (text === null || number !== null) return number;
  throw new CliError(
    `doozer: invalid value "${text}" for ${spellFlag(longNames[name] ?? name)}: ${wanted}`,
  );
}
