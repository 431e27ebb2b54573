import type { LeaseOptions } from '../leases/lease.ts';
import type { CallOptions } from '../types.ts';
import { checkInteger } from './arguments.ts';
import { captureOptions, createRules, isCondition, writeRules } from './options.ts';

/** The condition of a write. Pass at most one; by default the write is unconditional. */
type Condition = {
  /**
   * Requires that the file was last written at this revision. 0 requires that it does not exist.
   */
  readonly ifRevision?: number;
  /**
   * Requires that the file's revision is at most this. 0 requires that it does not exist, and -1 is
   * unconditional.
   */
  readonly guard?: number;
};

/** The options of `Namespace.set`. */
export type SetOptions = LeaseOptions &
  Condition & {
    /** Requires that the file does not exist. */
    readonly ifAbsent?: boolean;
  };

/** The options of `Namespace.delete`. */
export type DeleteOptions = CallOptions & Condition;

type WriteArguments = {
  readonly guard: number;
  /** `null` if the guard alone expresses the condition. */
  readonly ifRevision: number | null;
  readonly options: LeaseOptions;
};

/**
 * Parses the arguments after the path and body: options, or a guard and options. Rejects a misspelt
 * condition, and one that is present but `undefined` (such as the revision of a missing file),
 * because ignoring it would overwrite other clients' writes.
 */
export function parseWriteArguments(
  given: readonly [(SetOptions | number)?, LeaseOptions?],
): WriteArguments {
  const [first, options = {}] = given;
  if (first === undefined) {
    return given[1] === undefined
      ? { guard: -1, ifRevision: null, options }
      : parseWriteArguments([options]);
  }
  if (typeof first !== 'object' || first === null) {
    const guard = checkInteger(first, 'guard');
    return { guard, ifRevision: null, options: optionsAfterGuard(guard, options) };
  }
  if (given[1] !== undefined) return parseWriteArguments([{ ...options, ...first }]);
  const { ifAbsent, ifRevision, guard, ...rest } = captureOptions(first, writeRules);
  const named = (['ifAbsent', 'ifRevision', 'guard'] as const).filter((name) => name in first);
  if (named.length > 1) throw new TypeError(`Pass only one of "${named.join('", "')}"`);
  const guarded = (rev: number): WriteArguments => ({
    guard: rev,
    ifRevision: null,
    options: rest,
  });
  if ('guard' in first) return guarded(checkInteger(guard, 'guard'));
  if (!('ifRevision' in first)) return guarded(ifAbsent === true ? 0 : -1);
  const revision = checkInteger(ifRevision, 'ifRevision');
  if (revision < 0) throw new RangeError(`The ifRevision must be at least 0, not ${revision}`);
  // A guard of 0 is equivalent, and needs no transaction.
  return revision === 0 ? guarded(0) : { guard: -1, ifRevision: revision, options: rest };
}

/**
 * Validates the options that follow a numeric guard. Rejects a condition among them, which would be
 * ignored, unless it repeats the guard.
 */
function optionsAfterGuard(guard: number, options: LeaseOptions): LeaseOptions {
  return captureOptions(options, {
    names: createRules.names,
    explainRejected: (name, value) =>
      isCondition(name, value) && value !== guard && !(name === 'ifAbsent' && guard === 0)
        ? `the guard ${guard} is the condition of this write: pass the options in its place`
        : undefined,
  });
}
