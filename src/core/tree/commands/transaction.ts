// Evaluates a transaction's comparisons, then applies one of its two branches atomically. The
// refusal texts are frozen (see `Refusal`).
import { findSoleWrite, unreachable } from '../../../base/index.ts';
import type { Draft } from '../draft.ts';
import type { TreeState } from '../state.ts';
import type { Steps } from '../steps.ts';
import { bodyLength, copyFile, isLoaded } from '../storage/stored.ts';
import type {
  Command,
  Compare,
  File,
  Operation,
  OperationResult,
  Relation,
  Reply,
} from '../types.ts';
import { soleWriteVersion } from '../types.ts';
import { findComparedValue, findOperationValue, isKnownToDiffer } from '../values.ts';
import type { Refusal } from './guards.ts';
import { applyWrite, isRefusal } from './operations.ts';

type Transaction = Extract<Command, { kind: 'transaction' }>;
type Decided = Extract<Reply, { kind: 'decided' }>;

/** After a refusal the draft may contain partial changes and must be discarded. */
export function* applyTransaction(
  draft: Draft,
  state: TreeState,
  command: Transaction,
): Steps<Decided | Refusal> {
  const tooLarge = checkTransaction(state, command);
  if (tooLarge !== null) return tooLarge;
  const succeeded = yield* evaluateCompares(draft, command.compares);
  const operations = succeeded ? command.ifTrue : command.ifFalse;
  const results: OperationResult[] = [];
  let readBytesLeft = state.limits.transactionBytesMax;
  for (const [i, operation] of operations.entries()) {
    const needed = findOperationValue(draft, operation);
    if (needed !== undefined && !isLoaded(needed)) yield [needed];
    if (operation.kind === 'get') {
      const file = needed ?? null;
      readBytesLeft -= bodyLength(file);
      if (readBytesLeft < 0) return tooManyBytes('What the transaction reads', state);
      // A session may save the reply, whose bytes are part of the digest.
      results.push({ kind: 'read', file: file && copyFile(file) });
      continue;
    }
    const outcome = applyWrite(draft, state, operation);
    if (isRefusal(outcome)) {
      return { ...outcome, detail: `Operation ${i + 1} of the transaction: ${outcome.detail}` };
    }
    results.push(outcome);
  }
  return { kind: 'decided', revision: draft.revision, succeeded, results };
}

function checkTransaction(state: TreeState, command: Transaction): Refusal | null {
  const { limits } = state;
  const { compares, ifTrue, ifFalse } = command;
  const count = compares.length + ifTrue.length + ifFalse.length;
  if (count > limits.transactionOperationsMax) {
    return {
      code: 'ERR_TOO_LARGE',
      errorFileText: 'too large',
      detail: `The transaction has ${count} compares and operations, the limit is ${limits.transactionOperationsMax}`,
    };
  }
  const isTooLarge = countBytes(command) > limits.transactionBytesMax;
  return isTooLarge && (state.behaviourVersion < soleWriteVersion || !hasSoleWrite(command))
    ? tooManyBytes('The transaction', state)
    : null;
}

const hasSoleWrite = ({ compares, ifTrue, ifFalse }: Transaction): boolean =>
  findSoleWrite([...compares, ...ifTrue, ...ifFalse]) !== null;

/** Returns true if the command is too large only until the cluster reaches `soleWriteVersion`. */
export const awaitsSoleWriteVersion = (state: TreeState, command: Command): boolean =>
  state.behaviourVersion < soleWriteVersion &&
  command.kind === 'transaction' &&
  countBytes(command) > state.limits.transactionBytesMax &&
  hasSoleWrite(command);

function countBytes({ compares, ifTrue, ifFalse }: Transaction): number {
  let bytes = 0;
  for (const compare of compares) {
    bytes += compare.path.length + (compare.kind === 'value' ? compare.body.length : 0);
  }
  for (const operation of [...ifTrue, ...ifFalse]) bytes += operationBytes(operation);
  return bytes;
}

function operationBytes(operation: Operation): number {
  switch (operation.kind) {
    case 'set':
      return operation.path.length + operation.body.length;
    case 'create':
      return operation.prefix.length + operation.body.length;
    default:
      return operation.path.length;
  }
}

const tooManyBytes = (what: string, { limits }: Pick<TreeState, 'limits'>): Refusal => ({
  code: 'ERR_TOO_LARGE',
  errorFileText: 'too large',
  detail: `${what} has more than ${limits.transactionBytesMax} bytes`,
});

function* evaluateCompares(draft: Draft, compares: readonly Compare[]): Steps<boolean> {
  for (const compare of compares) {
    const needed = findComparedValue(draft, compare);
    if (needed !== undefined && !isLoaded(needed)) yield [needed];
    if (!evaluateCompare(draft, compare)) return false;
  }
  return true;
}

function evaluateCompare({ files }: Draft, compare: Compare): boolean {
  const file = files.get(compare.path);
  switch (compare.kind) {
    case 'exists':
      return (file !== undefined) === compare.exists;
    case 'changed':
      return matchesRelation((file?.changed ?? 0) - compare.revision, compare.relation);
    case 'created':
      return matchesRelation((file?.created ?? 0) - compare.revision, compare.relation);
    case 'lease':
      return ((file?.lease ?? 0) === compare.lease) === compare.equal;
    case 'value':
      if (file === undefined) return compare.relation === 'unequal';
      return matchesValue(file, compare.body, compare.relation);
    default:
      return unreachable(compare);
  }
}

/** Reads the body only if its length and digest do not decide the comparison. */
export const matchesValue = (file: File, operand: Uint8Array, relation: Relation): boolean =>
  isKnownToDiffer(file, operand, relation)
    ? relation === 'unequal'
    : matchesRelation(compareBytes(file.body, operand), relation);

export function matchesRelation(difference: number, relation: Relation): boolean {
  switch (relation) {
    case 'equal':
      return difference === 0;
    case 'unequal':
      return difference !== 0;
    case 'less':
      return difference < 0;
    case 'greater':
      return difference > 0;
    default:
      return unreachable(relation);
  }
}

export function compareBytes(a: Uint8Array, b: Uint8Array): number {
  const length = Math.min(a.length, b.length);
  for (let i = 0; i < length; i++) {
    const difference = (a[i] ?? 0) - (b[i] ?? 0);
    if (difference !== 0) return difference;
  }
  return a.length - b.length;
}
