import type { CallOptions } from '../common/index.ts';
import {
  captureOptions,
  checkInteger,
  countRules,
  deleteRules,
  type OptionRules,
  parseTtlOptions,
  setRules,
  type TtlOptions,
  windowRules,
} from '../common/index.ts';
import type { LeaseOptions } from './lease-options.ts';
import type { CountOptions, WindowOptions } from './types.ts';

/** The condition of a write. By default the write is unconditional. */
type Condition = {
  /**
   * Requires that the file was last written at this revision. 0 requires that it does not exist.
   */
  readonly ifRevision?: number;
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
  /** The request's `rev`: 0 requires a missing file, and -1 is unconditional. */
  readonly rev: 0 | -1;
  /** `null` if `rev` alone expresses the condition. */
  readonly ifRevision: number | null;
  readonly options: LeaseOptions;
};

/** Like `parseWriteOptions`, but also accepts a time to live. */
export function parseSetOptions(
  given: SetOptions,
): WriteArguments & { readonly ttlMs: number | null } {
  const { ifRevision, options: all, rev } = parseWriteOptions(given, setRules);
  const { ttl: _ttl, ttlMs: _ttlMs, ...options }: SetOptions = all;
  return { rev, ifRevision, options, ttlMs: parseTtlOptions(all) };
}

/** Parses the options of `Namespace.count`. */
export function parseCountOptions(given: CountOptions): {
  readonly ttlMs: number | null;
  readonly options: CallOptions;
} {
  const { ttl, ttlMs, ...options } = captureOptions(given, countRules);
  const life = {
    ...((ttl ?? null) !== null && { ttl }),
    ...((ttlMs ?? null) !== null && { ttlMs }),
  };
  return { options, ttlMs: parseTtlOptions(life) };
}

/** Parses the options of `Namespace.countInWindow`. */
export function parseWindowOptions(given: WindowOptions): {
  readonly ttlMs: number;
  readonly options: CallOptions;
} {
  const named: CountOptions = given ?? {};
  const all = captureOptions(named, windowRules);
  const { ttl: _ttl, ttlMs: _ttlMs, ...options } = all;
  const ttlMs = parseTtlOptions(all);
  if (ttlMs === null) throw new TypeError('Pass the length of the window as one of "ttl", "ttlMs"');
  return { options, ttlMs };
}

/**
 * Rejects anything but one object as the options of `set` or `delete`. Other libraries take a time to live or
 * a revision there, and `null` may stand for the missing file of a condition.
 */
export function checkSoleOptions(call: 'set' | 'delete', given: unknown, next: unknown): void {
  if (typeof given !== 'object' || given === null) {
    const actual = typeof given === 'number' ? `the number ${given}` : describeType(given);
    const examples =
      call === 'set'
        ? "{ ttl: '1h' }, { ifRevision: 7 } or { ifAbsent: true }"
        : '{ ifRevision: 7 }';
    throw new TypeError(`Expected options such as ${examples}, not ${actual}`);
  }
  if (next !== undefined) throw new TypeError(`Pass all options of "${call}" in one object`);
}

const describeType = (value: unknown): string => (value === null ? 'null' : `a ${typeof value}`);

/**
 * Rejects a misspelt condition, and one that is present but `undefined` (such as the revision of a
 * missing file), because ignoring it would overwrite other clients' writes.
 */
export function parseWriteOptions(
  given: SetOptions,
  rules: OptionRules = deleteRules,
): WriteArguments {
  const { ifAbsent, ifRevision, ...options } = captureOptions(given, rules);
  if (!('ifRevision' in given)) return { rev: ifAbsent ? 0 : -1, ifRevision: null, options };
  if ('ifAbsent' in given) throw new TypeError('Pass only one of "ifAbsent", "ifRevision"');
  const revision = checkInteger(ifRevision, 'ifRevision');
  if (revision < 0) throw new RangeError(`The ifRevision must be at least 0, not ${revision}`);
  // Revision 0 needs no transaction.
  return revision === 0
    ? { rev: 0, ifRevision: null, options }
    : { rev: -1, ifRevision: revision, options };
}

/** Returns the `rev` of a request. `undefined` is rejected, as for `ifRevision`. */
export const parseUnchangedSince = (given: { readonly unchangedSince?: number }): number =>
  'unchangedSince' in Object(given) ? checkInteger(given.unchangedSince, 'unchangedSince') : -1;
