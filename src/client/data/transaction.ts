import { ClusterError, intendedOption, type LeaseId, noLease } from '../../base/index.ts';
import { sequencePath } from '../../core/paths/index.ts';
import {
  type NativeCompare,
  type NativeOperation,
  type NativeRelation,
  type NativeReply,
  type NativeResult,
  relations,
} from '../../protocol/native/index.ts';
import {
  adviseCompare,
  captureOptions,
  checkInteger,
  checkString,
  copyBody,
  isArrayCallback,
  type OptionRules,
  parseTtlOptions,
  type TtlOptions,
} from '../common/index.ts';
import { FileContent } from './bodies.ts';
import { type Lease, toLeaseId, toLiveLeaseId } from './lease-options.ts';
import type { Counted, Created } from './types.ts';
import { parseUnchangedSince } from './write-arguments.ts';

/** A condition on a file, for the `compares` of a transaction. Create one with `when`. */
export type Compare = NativeCompare;

/** One step of a transaction. Create one with `put`, `del`, `create`, `count` or `get`. */
export type Operation = NativeOperation;

/** An `Operation` of the given kind. */
export type OperationOf<Kind extends Operation['kind']> = Extract<Operation, { kind: Kind }>;

/** A comparison operator, with the stored value on the left and the given value on the right. */
export type Relation = '=' | '!=' | '<' | '>';

/**
 * A transaction: if all `compares` hold, `ifTrue` is applied, otherwise `ifFalse`. The branch is
 * applied atomically.
 */
export type Transaction<
  T extends readonly Operation[] = readonly Operation[],
  F extends readonly Operation[] = readonly Operation[],
> = {
  readonly compares?: readonly Compare[];
  readonly ifTrue?: T;
  readonly ifFalse?: F;
};

/** The result of one operation. */
export type ResultOf<O extends Operation> =
  O extends OperationOf<'create'>
    ? Created
    : O extends OperationOf<'count'>
      ? Counted & { readonly leftMs?: number }
      : O extends OperationOf<'get'>
        ? FileContent | null
        : { readonly revision: number };

/** The results of a list of operations, in the same order. */
export type ResultsOf<Some extends readonly Operation[]> = {
  readonly [At in keyof Some]: ResultOf<Some[At]>;
};

/**
 * The result of a transaction: whether the compares held, the results of the branch that ran, and
 * the revision after it.
 */
export type Decision<
  T extends readonly Operation[] = readonly Operation[],
  F extends readonly Operation[] = readonly Operation[],
> =
  | { readonly succeeded: true; readonly revision: number; readonly results: ResultsOf<T> }
  | { readonly succeeded: false; readonly revision: number; readonly results: ResultsOf<F> };

function toNativeRelation(text: Relation): NativeRelation {
  if (Object.hasOwn(relations, text)) return relations[text];
  throw new RangeError(`The relation must be one of = != < >, not ${JSON.stringify(text)}`);
}

function checkPath(path: string): string {
  checkString(path, 'path');
  return path;
}

/**
 * Creates the compares of a transaction. For a missing file, both revisions are 0, there is no
 * lease, and only `!=` holds for its value.
 *
 * @example
 * const free = [when.absent('/owner')];
 * const unchanged = [when.changed('/config', '=', 17), when.value('/mode', '!=', 'frozen')];
 */
export const when = {
  exists: (path: string): Compare => ({ kind: 'exists', path: checkPath(path), exists: true }),
  absent: (path: string): Compare => ({ kind: 'exists', path: checkPath(path), exists: false }),
  /** Compares the revision of the file's last write. */
  changed: (path: string, relation: Relation, revision: number): Compare => ({
    kind: 'changed',
    path: checkPath(path),
    relation: toNativeRelation(relation),
    revision: checkInteger(revision, 'revision'),
  }),
  /** Compares the revision that created the file. */
  created: (path: string, relation: Relation, revision: number): Compare => ({
    kind: 'created',
    path: checkPath(path),
    relation: toNativeRelation(relation),
    revision: checkInteger(revision, 'revision'),
  }),
  /** Compares the file's body, byte by byte. */
  value: (path: string, relation: Relation, body: Uint8Array | string): Compare => ({
    kind: 'value',
    path: checkPath(path),
    relation: toNativeRelation(relation),
    body: copyBody(body),
  }),
  /** Compares the file's lease. `null` means no lease. */
  lease: (path: string, relation: '=' | '!=', lease: Lease | number | null): Compare => ({
    kind: 'lease',
    path: checkPath(path),
    lease: lease === null ? noLease : toLeaseId(lease),
    equal: toNativeRelation(relation) === 'equal',
  }),
} as const;

type WriteTerms = TtlOptions & {
  /**
   * Fails the whole transaction with ERR_REV_MISMATCH if the file was written after this revision. A missing
   * file passes. -1 is unconditional.
   */
  readonly unchangedSince?: number;
  /** Requires that the file does not exist. */
  readonly ifAbsent?: boolean;
  /** The lease to attach the file to. */
  readonly lease?: Lease | number;
};

function adviseCondition(name: string): string | undefined {
  if (name === 'guard')
    return 'pass the guard of a lock in the second argument of transact(), or a revision as "unchangedSince"';
  return intendedOption(name, ['unchangedSince']) === null ? adviseCompare(name) : undefined;
}

const putRules = {
  names: ['unchangedSince', 'ifAbsent', 'lease', 'ttl', 'ttlMs'],
  explain: (name) => (intendedOption(name, ['ifAbsent']) ? undefined : adviseCondition(name)),
} as const satisfies OptionRules;
const delRules = {
  names: ['unchangedSince'],
  explain: (name) => (name === 'recursive' ? 'del() deletes one file' : adviseCondition(name)),
} as const satisfies OptionRules;
const createRules = {
  names: ['lease', 'ttl', 'ttlMs'],
  explain: adviseCompare,
} as const satisfies OptionRules;
const countRules = {
  names: ['unchangedSince', 'ttl', 'ttlMs'],
  explain: adviseCondition,
} as const satisfies OptionRules;

/** Returns the fields that decide when a written file is deleted. */
function toLifeFields(path: string, terms: WriteTerms): { lease: LeaseId; ttlMs?: number } {
  const ttlMs = parseTtlOptions(terms);
  const lease = toLiveLeaseId(`Cannot write ${checkString(path, 'path')}`, terms.lease);
  return ttlMs === null ? { lease } : { lease, ttlMs };
}

/**
 * Rejects `ifRevision`. If it were ignored, the operation would overwrite other clients' writes.
 */
function rejectIfRevision(path: string, terms: object): void {
  if (!('ifRevision' in Object(terms))) return;
  const suggestion = `when.changed(${checkString(path, 'path')}, '=', revision)`;
  throw new TypeError(`A transaction uses a compare instead of "ifRevision": ${suggestion}`);
}

/** Returns a transaction operation that writes a file. */
export const put = (
  path: string,
  body: Uint8Array | string,
  terms: WriteTerms = {},
): OperationOf<'set'> => {
  rejectIfRevision(path, terms);
  const captured = captureOptions(terms, putRules);
  if (captured.ifAbsent && captured.unchangedSince !== undefined)
    throw new TypeError('Pass only one of "ifAbsent", "unchangedSince"');
  const rev = parseUnchangedSince(terms);
  return {
    kind: 'set',
    path: checkPath(path),
    body: copyBody(body),
    rev: captured.ifAbsent ? 0 : rev,
    ...toLifeFields(path, captured),
  };
};

/** Returns a transaction operation that deletes a file. */
export function del(
  path: string,
  terms: Pick<WriteTerms, 'unchangedSince'> = {},
): OperationOf<'delete'> {
  // biome-ignore lint/complexity/noArguments: the array that `map` passes is not part of the signature
  if (isArrayCallback([...arguments])) return del(path);
  rejectIfRevision(path, terms);
  captureOptions(terms, delRules);
  return { kind: 'delete', path: checkPath(path), rev: parseUnchangedSince(terms) };
}

/**
 * Returns a transaction operation that creates a sequentially named file, like
 * `Namespace.createNumbered`.
 */
export const create = (
  prefix: string,
  body: Uint8Array | string,
  terms: Pick<WriteTerms, 'lease' | 'ttl' | 'ttlMs'> = {},
): OperationOf<'create'> => ({
  kind: 'create',
  prefix: checkPath(prefix),
  body: copyBody(body),
  ...toLifeFields(prefix, captureOptions(terms, createRules)),
});

/**
 * Returns a transaction operation that adds to a counter, like `Namespace.count`. With a `ttl` it is like
 * `Namespace.countInWindow`, and its result has `leftMs`.
 */
export function count(
  path: string,
  delta: number,
  terms: Pick<WriteTerms, 'unchangedSince' | 'ttl' | 'ttlMs'> = {},
): OperationOf<'count'> {
  const captured = captureOptions(terms, countRules);
  const ttlMs = parseTtlOptions(captured);
  return {
    kind: 'count',
    path: checkPath(path),
    delta: checkInteger(delta, 'delta'),
    rev: parseUnchangedSince(terms),
    ...(ttlMs !== null && { ttlMs, isWindow: true }),
  };
}

/**
 * Returns a transaction operation that reads a file. It sees the earlier operations of its branch.
 */
export const get = (path: string): OperationOf<'get'> => ({ kind: 'get', path: checkPath(path) });

export type Branches = {
  readonly compares: readonly Compare[];
  readonly ifTrue: readonly Operation[];
  readonly ifFalse: readonly Operation[];
};

/**
 * Converts the reply to one result for each operation. @throws ERR_BAD_FRAME if the results do not
 * match the operations.
 */
export function toDecision(
  action: string,
  { ifTrue, ifFalse }: Branches,
  { results, revision, succeeded }: Extract<NativeReply, { kind: 'decided' }>,
): Decision {
  const operations = succeeded ? ifTrue : ifFalse;
  const converted = operations.map((operation, i) => toResult(operation, results[i]));
  if (operations.length === results.length && !converted.includes(undefined)) {
    return { succeeded, revision, results: converted as ResultOf<Operation>[] };
  }
  throw new ClusterError(
    'ERR_BAD_FRAME',
    `${action}: the node's results do not match the operations`,
    {
      effect: 'unknown',
    },
  );
}

/** Returns `undefined` if the result does not match the kind of operation. */
function toResult(
  operation: Operation,
  result: NativeResult | undefined,
): ResultOf<Operation> | undefined {
  switch (result?.kind) {
    case 'read':
      if (operation.kind !== 'get') return undefined;
      return result.file === null ? null : new FileContent(result.file);
    case 'counted':
      if (operation.kind !== 'count') return undefined;
      return {
        value: result.value,
        revision: result.revision,
        ...(result.leftMs !== undefined && { leftMs: result.leftMs }),
      };
    case 'written': {
      if (operation.kind === 'get' || operation.kind === 'count') return undefined;
      const { revision } = result;
      if (operation.kind !== 'create') return { revision };
      return { path: sequencePath(operation.prefix, revision), revision };
    }
    default:
      return undefined;
  }
}
