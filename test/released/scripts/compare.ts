// Compares the outcome of a row with that of a release.
import { isDeepStrictEqual } from 'node:util';
import type { Aspect, Row } from './row.ts';

export type Outcome = {
  readonly status: number | string;
  readonly output: string;
  readonly errors: string;
  /** A line for each file outside /ctl. */
  readonly tree: string;
};

/** JSON keys whose values depend on the node's past or on the time. Only their type, and whether they are 0, count. */
const varyingKeys = new Set('revision created lease token time leftMs sinceMs secret'.split(' '));

/** Returns the JSON value of a line that is an object or a list, and otherwise its text. */
function parseLine(line: string, { varies }: Row): unknown {
  const mask = (text: string) => (varies ? text.replace(varies, '*') : text);
  if (!/^[[{]/.test(line)) return mask(line);
  try {
    return JSON.parse(line, (key, value) => {
      if (value && typeof value !== 'object' && varyingKeys.has(key)) return `a ${typeof value}`;
      return typeof value === 'string' ? mask(value) : value;
    });
  } catch {
    return mask(line);
  }
}

/** Returns true if a script that reads `old` finds the same in `now`, which may have additional keys. */
function covers(now, old, row: Row, isNested = false): boolean {
  const comparesTypes = row.comparesOnlyTypes && isNested;
  // A measurement is null until it has been taken.
  if (comparesTypes && now !== undefined && (old === null || now === null)) return true;
  if (typeof old !== 'object' || old === null)
    return comparesTypes ? typeof now === typeof old : now === old;
  if (typeof now !== 'object' || now === null || Array.isArray(now) !== Array.isArray(old))
    return false;
  if (Array.isArray(old) && now.length !== old.length && !comparesTypes) return false;
  const keys = Object.keys(old).filter((key) => !Array.isArray(old) || key in now);
  return keys.every((key) => covers(now[key], old[key], row, true));
}

/** Returns the aspects in which `now` differs from `old`. */
export function findDifferences(row: Row, old: Outcome, now: Outcome): Aspect[] {
  const parse = (text: string) => text.split('\n').map((line) => parseLine(line, row));
  const [oldLines, lines] = [parse(old.output), parse(now.output)];
  const isSame = {
    status: now.status === old.status,
    output:
      lines.length === oldLines.length && oldLines.every((line, i) => covers(lines[i], line, row)),
    tree: isDeepStrictEqual(parse(now.tree), parse(old.tree)),
  };
  return (['status', 'output', 'tree'] as const).filter((aspect) => !isSame[aspect]);
}

/** Returns what is wrong with the outcome of this build by itself. A row that fails everywhere would compare nothing. */
export function checkOutcome(row: Row, now: Outcome): string[] {
  if (now.status !== 0) return [`this build exits with ${now.status}`];
  if (row.warns?.test(now.errors) === false) return [`this build does not warn with ${row.warns}`];
  return now.output + now.tree === '' ? ['the row has neither output nor files'] : [];
}

/** Returns what is wrong with the outcome of this build, given that of the release `version`. */
export function checkAgainst(row: Row, version: string, old: Outcome, now: Outcome): string[] {
  const found = findDifferences(row, old, now);
  const allowed = row.differs?.[version];
  if (allowed === undefined)
    return found.length === 0 ? [] : [`differs from ${version} in: ${found.join(', ')}`];
  if ('failed' in allowed) return old.status === 0 ? [`${version} is said to fail, but works`] : [];
  if (isDeepStrictEqual(found, allowed.in)) return [];
  const actual = found.join(', ') || 'nothing';
  return [`must differ from ${version} in: ${allowed.in.join(', ')}; but differs in: ${actual}`];
}

const shownCharsMax = 2000;

/** Formats outcomes for the message of a failed test. */
export const formatOutcomes = (outcomes: Record<string, Outcome>): string =>
  Object.entries(outcomes)
    .flatMap(([name, outcome]) =>
      Object.entries(outcome).map(
        ([aspect, value]) => `--- ${name}, ${aspect}:\n${String(value).slice(0, shownCharsMax)}`,
      ),
    )
    .join('\n');
