import { aWhole } from './arguments.ts';
import type { LeaseOptions } from './lease.ts';
import { createRules, isCondition, writeRules } from './option-rules.ts';
import { captureOptions } from './options.ts';
import type { CallOptions } from './types.ts';

/** What must hold for a write; at most one of them. Default: nothing. */
type Condition = {
  /** The file was last written at this revision; 0: there is no such file. */
  readonly ifRevision?: number;
  /** Its revision is this or less; 0: there is no such file; -1: in any case. */
  readonly guard?: number;
};

/** Bounds and terms of a write. */
export type SetOptions = LeaseOptions &
  Condition & {
    /** There is no such file. */
    readonly ifAbsent?: boolean;
  };

/** Bounds and terms of a deletion. */
export type DeleteOptions = CallOptions & Condition;

type Terms = {
  readonly guard: number;
  /** `null`: the guard says it all. */
  readonly ifRevision: number | null;
  readonly options: LeaseOptions;
};

/**
 * What stands behind path and body: options, or a guard and options. A term that is given and has no value, as
 * the `ifRevision` of a file that was not there, is refused: without it the write would take what others wrote. So is
 * one that is misspelt.
 */
export function writeTerms(given: readonly [(SetOptions | number)?, LeaseOptions?]): Terms {
  const [first, options = {}] = given;
  if (given.length === 0) return { guard: -1, ifRevision: null, options };
  if (typeof first !== 'object' || first === null) {
    const guard = aWhole(first, 'guard');
    return { guard, ifRevision: null, options: optionsAfterGuard(guard, options) };
  }
  if (given[1] !== undefined) return writeTerms([{ ...options, ...first }]);
  const { ifAbsent, ifRevision, guard, ...rest } = captureOptions(first, writeRules);
  const named = (['ifAbsent', 'ifRevision', 'guard'] as const).filter((name) => name in first);
  if (named.length > 1) throw new TypeError(`Give only one of "${named.join('", "')}"`);
  const guarded = (rev: number): Terms => ({ guard: rev, ifRevision: null, options: rest });
  if ('guard' in first) return guarded(aWhole(guard, 'guard'));
  if (!('ifRevision' in first)) return guarded(ifAbsent === true ? 0 : -1);
  const revision = aWhole(ifRevision, 'ifRevision');
  if (revision < 0) throw new RangeError(`The ifRevision must not be below 0, not ${revision}`);
  // In a plain write a guard of 0 says the same.
  return revision === 0 ? guarded(0) : { guard: -1, ifRevision: revision, options: rest };
}

/** A second condition would be ignored, unless it only repeats the guard. */
function optionsAfterGuard(guard: number, options: LeaseOptions): LeaseOptions {
  return captureOptions(options, {
    names: createRules.names,
    unsupported: (name, value) =>
      isCondition(name, value) && value !== guard && !(name === 'ifAbsent' && guard === 0)
        ? `the guard ${guard} is the condition of this write: pass the options in its place`
        : undefined,
  });
}
