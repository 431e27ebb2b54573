import { CliError } from '../output/cli-error.ts';

/** Parses a decimal integer with an optional sign. */
export function parseRevision(text: string): number | null {
  const n = /^[+-]?[0-9]+$/.test(text) ? Number(text) : Number.NaN;
  return Number.isSafeInteger(n) ? n : null;
}

/** Parses a non-negative decimal integer. */
export const parseWhole = (text: string): number | null =>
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
