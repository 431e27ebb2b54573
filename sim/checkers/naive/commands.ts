// The effect of each kind of write on the naive tree, or the reason why it is rejected.
import { decodeUtf8, type ErrorCode, utf8 } from '../../../src/base/index.ts';
import { errorFile, type Path, parsePath } from '../../../src/core/paths/index.ts';
import type {
  Command,
  Compare,
  Operation,
  OperationResult,
  Write,
} from '../../../src/core/tree/index.ts';
import { expiryBase, mayUseExpiry, startsWindow, toAskedLease } from './expiry.ts';
import type { NaiveTree } from './tree.ts';

/** The text that `/ctl/err` contains after each kind of rejection. */
export const errorTexts: Partial<Record<ErrorCode, string>> = {
  ERR_REV_MISMATCH: 'rev mismatch',
  ERR_NOT_DIRECTORY: 'not a directory',
  ERR_IS_DIRECTORY: 'is a directory',
  ERR_BAD_SLOT: 'bad slot',
  ERR_NO_LEASE: 'no such lease',
  ERR_BAD_ARGUMENT: 'bad mutation',
  ERR_TOO_LARGE: 'too large',
  ERR_OVERLOADED: 'too large',
  ERR_UNKNOWN_VERB: 'bad mutation',
};

export type WriteOutcome =
  | { readonly code: ErrorCode }
  | { readonly code: null; readonly value: number | null; readonly leftMs?: number };

/** Returns true if the lease exists and the requester may use it. */
export type HasLease = (lease: number) => boolean;

const done: WriteOutcome = { code: null, value: null };
const refused = (code: ErrorCode): WriteOutcome => ({ code });

export function write(tree: NaiveTree, hasLease: HasLease, command: Write): WriteOutcome {
  const lease = command.kind === 'delete' ? 0 : toAskedLease(tree, command);
  if (lease === null) return refused('ERR_BAD_ARGUMENT');
  switch (command.kind) {
    case 'set':
      return put(tree, hasLease, command.path, command.body, command.guard, lease);
    case 'delete': {
      const code = findWriteError(tree, command.path, command.guard);
      if (code !== null) return refused(code);
      tree.delete(command.path);
      return done;
    }
    case 'create': {
      const suffix = `000000000000000${tree.revision + 1}`.slice(-16);
      const path = parsePath(`${command.prefix}${suffix}`);
      if (path === null) return refused('ERR_BAD_ARGUMENT');
      return put(tree, hasLease, path, command.body, 0, lease);
    }
    case 'count':
      return count(tree, hasLease, command, startsWindow(tree, command) ? lease : 'kept');
  }
}

function put(
  tree: NaiveTree,
  hasLease: HasLease,
  path: Path,
  body: Uint8Array,
  guard: number,
  lease: number | 'kept',
): WriteOutcome {
  const code = findWriteError(tree, path, guard);
  if (code !== null) return refused(code);
  if (lease !== 0 && lease !== 'kept' && !hasLease(lease) && !mayUseExpiry(tree, path, lease))
    return refused('ERR_NO_LEASE');
  tree.set(path, body, lease === 'kept' ? (tree.fileAt(path)?.lease ?? 0) : lease);
  return done;
}

function count(
  tree: NaiveTree,
  hasLease: HasLease,
  { path, delta, guard, ttlMs }: Extract<Write, { kind: 'count' }>,
  lease: number | 'kept',
): WriteOutcome {
  const code = findWriteError(tree, path, guard);
  if (code !== null) return refused(code);
  const old = tree.fileAt(path);
  const text = old === null ? '0' : decodeUtf8(old.body);
  const value = /^-?\d{1,16}$/.test(text) ? Number(text) + delta : Number.NaN;
  if (!Number.isSafeInteger(value)) return refused('ERR_BAD_ARGUMENT');
  const outcome = put(tree, hasLease, path, utf8(`${value + 0}`), guard, lease);
  if (outcome.code !== null) return outcome;
  // The model does not predict the time that a real lease has left.
  const deadline = (tree.fileAt(path)?.lease ?? 0) - expiryBase;
  const leftMs = Math.max(0, deadline - tree.expiryTime);
  return { code: null, value: value + 0, ...(ttlMs !== undefined && deadline >= 0 && { leftMs }) };
}

/**
 * Returns the error for a write after revision `at`, or `null`. It checks for a file among the
 * ancestors, then the guard, then for a directory at the path.
 */
export function findWriteError(
  tree: NaiveTree,
  path: Path,
  guard: number,
  at = tree.revision,
): ErrorCode | null {
  const file = tree.fileAt(path, at);
  const isDirectory = file === null && tree.isDirectory(path, at);
  if (file === null && !isDirectory && tree.isBelowFile(path, at)) return 'ERR_NOT_DIRECTORY';
  const revision = isDirectory ? -2 : (file?.changed ?? 0);
  if (guard !== -1 && guard < revision) return 'ERR_REV_MISMATCH';
  return isDirectory ? 'ERR_IS_DIRECTORY' : null;
}

type Transaction = Extract<Command, { kind: 'transaction' }>;

export type TransactionOutcome =
  | { readonly code: ErrorCode }
  | {
      readonly code: null;
      readonly succeeded: boolean;
      readonly results: readonly OperationResult[];
    };

/**
 * Runs one branch of a transaction. On a rejection, the caller must roll back its partial effects.
 */
export function transact(
  tree: NaiveTree,
  hasLease: HasLease,
  command: Transaction,
): TransactionOutcome {
  const succeeded = command.compares.every((compare) => isSatisfied(tree, compare));
  const results: OperationResult[] = [];
  for (const operation of succeeded ? command.ifTrue : command.ifFalse) {
    const outcome = operate(tree, hasLease, operation);
    if ('code' in outcome) return outcome;
    results.push(outcome);
  }
  return { code: null, succeeded, results };
}

function operate(
  tree: NaiveTree,
  hasLease: HasLease,
  operation: Operation,
): OperationResult | { readonly code: ErrorCode } {
  if (operation.kind === 'get') {
    const file = tree.fileAt(operation.path);
    // A read within a transaction does not report the author.
    const read = file && { ...file, by: undefined, wallSeconds: undefined };
    return { kind: 'read', file: read } as unknown as OperationResult;
  }
  const outcome = write(tree, hasLease, operation);
  if (outcome.code !== null) return { code: outcome.code };
  const revision = tree.revision;
  return (
    outcome.value === null
      ? { kind: 'written', revision }
      : { kind: 'counted', revision, value: outcome.value, leftMs: outcome.leftMs }
  ) as OperationResult;
}

export function isSatisfied(tree: NaiveTree, compare: Compare): boolean {
  const file = tree.fileAt(compare.path);
  switch (compare.kind) {
    case 'exists':
      return compare.exists === (file !== null);
    case 'lease': {
      const isSame = compare.lease === (file?.lease ?? 0);
      return compare.equal ? isSame : !isSame;
    }
    case 'created':
    case 'changed':
      return relates(compare.relation, file?.[compare.kind] ?? 0, compare.revision);
    case 'value': {
      if (file === null) return compare.relation === 'unequal';
      const order = compareBytes(file.body, compare.body);
      return relates(compare.relation, order, 0);
    }
  }
}

function relates(relation: 'equal' | 'unequal' | 'less' | 'greater', a: number, b: number) {
  if (relation === 'equal') return a === b;
  if (relation === 'unequal') return a !== b;
  return relation === 'less' ? a < b : a > b;
}

function compareBytes(a: Uint8Array, b: Uint8Array): number {
  for (let i = 0; ; i++) {
    const x = a[i] ?? -1;
    const y = b[i] ?? -1;
    if (x !== y) return x - y;
    if (x === -1) return 0;
  }
}

/** Records a rejection in `/ctl/err`, or emits a nop if that path cannot be written. */
export function recordRejection(tree: NaiveTree, code: ErrorCode): void {
  if (findWriteError(tree, errorFile, -1) !== null) tree.nop();
  else tree.set(errorFile, utf8(errorTexts[code] ?? code), 0);
}
