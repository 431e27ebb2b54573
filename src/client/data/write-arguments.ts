import type { CallOptions } from '../common/index.ts';
import {
  asksForTtl,
  callRules,
  captureOptions,
  checkInteger,
  countRules,
  deleteRules,
  isCondition,
  leaseRules,
  type OptionRules,
  parseTtlOptions,
  setRules,
  type TtlOptions,
  windowRules,
} from '../common/index.ts';
import type { LeaseOptions } from './lease-options.ts';
import type { CountOptions, WindowOptions } from './types.ts';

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
  Condition &
  TtlOptions & {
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

/** Like `parseWriteArguments`, but also accepts a time to live. */
export function parseSetArguments(
  given: readonly [(SetOptions | number)?, LeaseOptions?],
): WriteArguments & { readonly ttlMs: number | null } {
  const { guard, ifRevision, options: all } = parseWriteArguments(given, setRules);
  const { ttl: _ttl, ttlMs: _ttlMs, ...options }: SetOptions = all;
  return { guard, ifRevision, options, ttlMs: parseTtlOptions(all) };
}

/** Parses the options of `Namespace.count`. */
export function parseCountOptions(given: CountOptions): {
  readonly guard: number;
  readonly ttlMs: number | null;
  readonly options: CallOptions;
} {
  const { guard, ttl, ttlMs, ...options } = captureOptions(given, countRules);
  const life = {
    ...((ttl ?? null) !== null && { ttl }),
    ...((ttlMs ?? null) !== null && { ttlMs }),
  };
  return {
    guard: checkInteger(guard ?? -1, 'guard'),
    options,
    ttlMs: parseTtlOptions(life),
  };
}

/** Parses the options of `Namespace.countInWindow`. */
export function parseWindowOptions(given: WindowOptions): {
  readonly ttlMs: number;
  readonly options: CallOptions;
} {
  const named: Omit<CountOptions, 'guard'> = given ?? {};
  const all = captureOptions(named, windowRules);
  const { ttl: _ttl, ttlMs: _ttlMs, ...options } = all;
  const ttlMs = parseTtlOptions(all);
  if (ttlMs === null) throw new TypeError('Pass the length of the window as one of "ttl", "ttlMs"');
  return { options, ttlMs };
}

/**
 * Parses the arguments after the path and body: options, or a guard and options. Rejects a misspelt
 * condition, and one that is present but `undefined` (such as the revision of a missing file),
 * because ignoring it would overwrite other clients' writes.
 */
export function parseWriteArguments(
  given: readonly [(SetOptions | number)?, LeaseOptions?],
  rules: OptionRules = deleteRules,
): WriteArguments {
  const [first, options = {}] = given;
  if (first === undefined) {
    return given[1] === undefined
      ? { guard: -1, ifRevision: null, options }
      : parseWriteArguments([options], rules);
  }
  if (typeof first !== 'object' || first === null) {
    const guard = checkInteger(first, 'guard');
    return { guard, ifRevision: null, options: optionsAfterGuard(guard, options, rules) };
  }
  if (given[1] !== undefined) return parseWriteArguments([{ ...options, ...first }], rules);
  const { ifAbsent, ifRevision, guard, ...rest } = captureOptions(first, rules);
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

/** Validates the options that follow a numeric guard, which include neither a condition nor a time to live. */
const optionsAfterGuard = (
  guard: number,
  options: LeaseOptions,
  rules: OptionRules,
): LeaseOptions =>
  captureOptions(options, {
    names: rules === setRules ? leaseRules.names : callRules.names,
    explain: (name) =>
      isCondition(name) || (rules === setRules && asksForTtl(name))
        ? `the guard ${guard} is the condition of this write: pass the options in its place`
        : undefined,
  });
