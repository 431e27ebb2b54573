// Guesses the forms below a union of objects, which does not say which of its files it rejects.
import type { Part } from '../parts.ts';
import { type Attempt, advanceChoices, type Validator } from '../validator.ts';
import {
  listLossyFiles,
  type Steps,
  saveChoices,
  searchCombinations,
  searchTogether,
} from './combinations.ts';
import { listOptionIssues } from './issues.ts';
import { invalid } from './probes.ts';

/** Enough for three levels of missing objects. */
const learningRoundsMax = 10;

/** Searches the forms below each rejected part. Returns false if that fails for any. */
export async function solveUnions(
  parts: readonly Part[],
  validator: Validator<unknown>,
): Promise<boolean> {
  const rejected = new Set(parts);
  // Searches must not share files.
  const unions = parts.filter((part) => !part.listDescendants().some((one) => rejected.has(one)));
  if (unions.some(({ children }) => children.size === 0)) return false;
  const unsolved = await search(unions, validator);
  if (unsolved.length === 0) return true;
  return (
    (await addEmptyValues(unsolved, validator)) && (await search(unsolved, validator)).length === 0
  );
}

/** Returns the unions that remain rejected. */
async function search(unions: readonly Part[], validator: Validator<unknown>): Promise<Part[]> {
  const searches = unions.map((union) => {
    const group = union.listDescendants([union]);
    return {
      union,
      // An invalid value costs the whole search, and should be reported soon.
      steps: searchUnion(union, validator.validationsMax / 5),
      isSolved: (attempt: Attempt<unknown>) =>
        'value' in attempt || !group.some((part) => attempt.rejected.has(part)),
    };
  });
  const solved = await searchTogether(searches, () => validator.validate(), validator.nextTurn);
  return searches.filter((one) => !solved.has(one)).map(({ union }) => union);
}

function* searchUnion(union: Part, triesMax: number): Steps {
  const below = union.listDescendants();
  const files = below.filter(({ readings }) => readings !== null);
  const lists = below.filter(({ shapes }) => shapes.includes('listWithoutGaps'));
  const empty = below.filter((part) => part.isMissing && part.shapes.length === 2);
  /** An option that needs only an empty list would hide every mistake, so it must use all that is stored. */
  function* isAcceptable(): Steps {
    if (!(yield)) return false;
    for (const directory of new Set(
      empty.filter(({ choice }) => choice > 0).map(({ parent }) => parent),
    )) {
      for (const stored of [...(directory?.children.values() ?? [])].filter(
        (one) => one.isStored,
      )) {
        stored.substitute = invalid;
        const isIgnored = yield;
        stored.substitute = undefined;
        if (isIgnored) return false;
      }
    }
    return true;
  }
  const parts = [...files, ...lists, ...empty];
  if (!(yield* searchCombinations(parts, triesMax, undefined, isAcceptable))) return false;
  for (const needless of [...listLossyFiles(files), ...empty.map((part) => [part])]) {
    const restore = saveChoices(needless);
    for (const part of needless) part.choice = 0;
    if (!(yield* isAcceptable())) restore();
  }
  return true;
}

/** Learns from the issues of the options which missing keys are lists or objects. Returns false if none is. */
async function addEmptyValues(
  unions: readonly Part[],
  validator: Validator<unknown>,
): Promise<boolean> {
  const directories = new Set(unions.filter(({ isDeclared }) => !isDeclared));
  const isBelowUnion = ({ parent }: Part): boolean =>
    parent !== null && (directories.has(parent) || isBelowUnion(parent));
  const missing = new Set<Part>();
  for (let round = 0; round < learningRoundsMax && directories.size > 0; round++) {
    const attempt = await validator.probe();
    if (attempt === null || 'value' in attempt) break;
    const all = await validator.findRejected(attempt.issues.flatMap(listOptionIssues));
    const rejected = new Map([...all].filter(([part]) => part.isMissing && isBelowUnion(part)));
    for (const part of rejected.keys()) missing.add(part);
    if (!advanceChoices(rejected)) break;
  }
  for (const part of missing) {
    part.shapes = [...new Set(['absent', part.form ?? 'absent'] as const)];
    part.choice = 0;
  }
  return [...missing].some(({ shapes }) => shapes.length > 1);
}
