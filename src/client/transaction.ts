import { ClusterError, type LeaseId, noLease } from '../base/index.ts';
import { sequencePath } from '../core/paths/index.ts';
import {
  type NativeCompare,
  type NativeOperation,
  type NativeRelation,
  type NativeReply,
  type NativeResult,
  relations,
} from '../protocol/native/index.ts';
import { aBody, aText, aWhole } from './arguments.ts';
import { isArrayCallback } from './bind-methods.ts';
import { FileContent } from './bodies.ts';
import { heldLease, idOf, type Lease } from './lease.ts';
import { counterTerms, creationTerms, otherConditions } from './option-rules.ts';
import { captureOptions, type OptionRules } from './options.ts';
import type { Counted, Created } from './types.ts';

/** Something that must hold of a file; `when` makes them. */
export type Compare = NativeCompare;

/** Something that a transaction does; `put`, `del`, `create`, `count` and `get` make them. */
export type Operation = NativeOperation;

/** One kind of them. */
export type OperationOf<Kind extends Operation['kind']> = Extract<Operation, { kind: Kind }>;

/** How what is there compares to what is given. */
export type Relation = '=' | '!=' | '<' | '>';

/** If all of `compares` hold, `ifTrue` is done, else `ifFalse`; whole, or not at all. */
export type Transaction<
  T extends readonly Operation[] = readonly Operation[],
  F extends readonly Operation[] = readonly Operation[],
> = {
  readonly compares?: readonly Compare[];
  readonly ifTrue?: T;
  readonly ifFalse?: F;
};

/** What one operation came to. */
export type ResultOf<O extends Operation> =
  O extends OperationOf<'create'>
    ? Created
    : O extends OperationOf<'count'>
      ? Counted
      : O extends OperationOf<'get'>
        ? FileContent | null
        : { readonly revision: number };

/** What operations came to, in order. */
export type ResultsOf<Some extends readonly Operation[]> = {
  readonly [At in keyof Some]: ResultOf<Some[At]>;
};

/** Which branch was done, and what came of each of its operations. `revision`: the tree's afterwards. */
export type Decision<
  T extends readonly Operation[] = readonly Operation[],
  F extends readonly Operation[] = readonly Operation[],
> =
  | { readonly succeeded: true; readonly revision: number; readonly results: ResultsOf<T> }
  | { readonly succeeded: false; readonly revision: number; readonly results: ResultsOf<F> };

function aRelation(text: Relation): NativeRelation {
  if (Object.hasOwn(relations, text)) return relations[text];
  throw new RangeError(`The relation must be one of = != < >, not ${JSON.stringify(text)}`);
}

function aPath(path: string): string {
  aText(path, 'path');
  return path;
}

/**
 * What must hold for the first branch. Of a missing file both revisions are 0; it has no lease, and its
 * value is only ever `!=`.
 *
 * @example
 * const free = [when.absent('/owner')];
 * const unchanged = [when.changed('/config', '=', 17), when.value('/mode', '!=', 'frozen')];
 */
export const when = {
  exists: (path: string): Compare => ({ kind: 'exists', path: aPath(path), exists: true }),
  absent: (path: string): Compare => ({ kind: 'exists', path: aPath(path), exists: false }),
  /** The revision of its last write. */
  changed: (path: string, relation: Relation, revision: number): Compare => ({
    kind: 'changed',
    path: aPath(path),
    relation: aRelation(relation),
    revision: aWhole(revision, 'revision'),
  }),
  /** The revision that made it. */
  created: (path: string, relation: Relation, revision: number): Compare => ({
    kind: 'created',
    path: aPath(path),
    relation: aRelation(relation),
    revision: aWhole(revision, 'revision'),
  }),
  /** Its bytes, compared one by one. */
  value: (path: string, relation: Relation, body: Uint8Array | string): Compare => ({
    kind: 'value',
    path: aPath(path),
    relation: aRelation(relation),
    body: aBody(body),
  }),
  /** Its lease; `null`: it has none. */
  lease: (path: string, relation: '=' | '!=', lease: Lease | number | null): Compare => ({
    kind: 'lease',
    path: aPath(path),
    lease: lease === null ? noLease : idOf(lease),
    equal: aRelation(relation) === 'equal',
  }),
} as const;

type WriteTerms = {
  /** As for `Client.set`. Default -1: whatever is there. */
  readonly guard?: number;
  /** There is no such file: the same as a guard of 0. */
  readonly ifAbsent?: boolean;
  /** The lease that the file goes with. */
  readonly lease?: Lease | number;
};

const putRules = {
  names: ['guard', 'ifAbsent', 'lease'],
  unsupported: otherConditions,
} as const satisfies OptionRules;
const delRules = {
  names: ['guard'],
  unsupported: (name, value) =>
    name === 'recursive' ? 'del() deletes one file' : otherConditions(name, value),
} as const satisfies OptionRules;
const createRules = { names: ['lease'], unsupported: creationTerms } as const satisfies OptionRules;
const countRules = { names: ['guard'], unsupported: counterTerms } as const satisfies OptionRules;

const leaseOf = (path: string, lease: Lease | number | undefined): LeaseId =>
  heldLease(`Cannot write ${aText(path, 'path')}`, lease);

/** JavaScript would pass over it, and the write take what others wrote. */
function refuseRevision(path: string, terms: object): void {
  if (!('ifRevision' in Object(terms))) return;
  const instead = `when.changed(${aText(path, 'path')}, '=', revision)`;
  throw new TypeError(`In a transaction a compare stands for "ifRevision": ${instead}`);
}

/** Writes a file. */
export const put = (
  path: string,
  body: Uint8Array | string,
  terms: WriteTerms = {},
): OperationOf<'set'> => {
  refuseRevision(path, terms);
  const { ifAbsent = false, guard = ifAbsent ? 0 : -1, lease } = captureOptions(terms, putRules);
  if (ifAbsent && guard !== 0) throw new TypeError('Give only one of "ifAbsent", "guard"');
  return {
    kind: 'set',
    path: aPath(path),
    body: aBody(body),
    rev: aWhole(guard, 'guard'),
    lease: leaseOf(path, lease),
  };
};

/** Deletes a file. */
export function del(path: string, terms: Pick<WriteTerms, 'guard'> = {}): OperationOf<'delete'> {
  // biome-ignore lint/complexity/noArguments: the array that `map` passes is not part of the signature
  if (isArrayCallback([...arguments])) return del(path);
  refuseRevision(path, terms);
  const { guard } = captureOptions(terms, delRules);
  return { kind: 'delete', path: aPath(path), rev: aWhole(guard ?? -1, 'guard') };
}

/** Makes a file with a name of its own, as `Client.create`. */
export const create = (
  prefix: string,
  body: Uint8Array | string,
  terms: Pick<WriteTerms, 'lease'> = {},
): OperationOf<'create'> => ({
  kind: 'create',
  prefix: aPath(prefix),
  body: aBody(body),
  lease: leaseOf(prefix, captureOptions(terms, createRules).lease),
});

function counterGuard(terms: Pick<WriteTerms, 'guard'>): number {
  const { guard = -1 } = captureOptions(terms, countRules);
  return guard;
}

/** Adds to a number, as `Client.count`. */
export const count = (
  path: string,
  delta: number,
  terms: Pick<WriteTerms, 'guard'> = {},
): OperationOf<'count'> => ({
  kind: 'count',
  path: aPath(path),
  delta: aWhole(delta, 'delta'),
  rev: aWhole(counterGuard(terms), 'guard'),
});

/** Reads a file, as those before it in the branch left it. */
export const get = (path: string): OperationOf<'get'> => ({ kind: 'get', path: aPath(path) });

export type Branches = {
  readonly compares: readonly Compare[];
  readonly ifTrue: readonly Operation[];
  readonly ifFalse: readonly Operation[];
};

/** The answer, each result as its operation says. @throws ERR_BAD_FRAME when they do not fit together. */
export function decisionOf(
  action: string,
  { ifTrue, ifFalse }: Branches,
  { results, revision, succeeded }: Extract<NativeReply, { kind: 'decided' }>,
): Decision {
  const operations = succeeded ? ifTrue : ifFalse;
  const read = operations.map((operation, i) => resultOf(operation, results[i]));
  if (operations.length === results.length && !read.includes(undefined)) {
    return { succeeded, revision, results: read as ResultOf<Operation>[] };
  }
  throw new ClusterError('ERR_BAD_FRAME', `${action}: the node answered something else`, {
    effect: 'unknown',
  });
}

/** `undefined`: it is not of this kind of operation. */
function resultOf(
  operation: Operation,
  result: NativeResult | undefined,
): ResultOf<Operation> | undefined {
  switch (result?.kind) {
    case 'read':
      if (operation.kind !== 'get') return undefined;
      return result.file === null ? null : new FileContent(result.file);
    case 'counted':
      if (operation.kind !== 'count') return undefined;
      return { value: result.value, revision: result.revision };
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
