// Validates the arguments of `transact`, and copies them so that the caller may reuse its arrays and buffers.
import { findSoleWrite, intendedOption, isBytes, isRecord, limits } from '../../base/index.ts';
import { valueBytesMaxAt } from '../../core/paths/index.ts';
import { transactionBytes } from '../../protocol/native/index.ts';
import type { CallOptions } from '../common/index.ts';
import {
  adviseCompare,
  asksForTtl,
  callRules,
  captureOptions,
  frameOverheadBytes,
  type OptionRules,
  tooLargeError,
} from '../common/index.ts';
import type { Branches, Compare, Operation, Transaction } from './transaction.ts';

type TransactionPart = Compare | Operation;

type CapturedTransaction = {
  readonly branches: Branches;
  /** The approximate encoded size in bytes. */
  readonly sizeBytes: number;
  readonly callOptions: CallOptions;
};

const lists = ['compares', 'ifTrue', 'ifFalse'] as const;

const transactionRules = {
  names: lists,
  explain: (name) => {
    if (intendedOption(name, lists) !== null) return undefined;
    if (intendedOption(name, callRules.names) !== null) return 'pass it in the second argument';
    return adviseCompare(name);
  },
} as const satisfies OptionRules;

const transactRules = {
  ...callRules,
  explain: (name) => {
    if (intendedOption(name, lists) !== null) return 'pass it in the first argument';
    if (name === 'lease' || asksForTtl(name)) return 'pass it to an operation, such as put()';
    return adviseCompare(name);
  },
} as const satisfies OptionRules;

/** @throws TypeError, ERR_TOO_LARGE. */
export function captureTransaction(
  action: string,
  transaction: Transaction,
  givenOptions: CallOptions,
): CapturedTransaction {
  if (!transaction || (isRecord(transaction) && 'kind' in transaction)) {
    throw new TypeError('Expected a transaction such as { compares: [...], ifTrue: [...] }');
  }
  const given = captureOptions(transaction, transactionRules);
  const { compares = [], ifTrue = [], ifFalse = [] } = given;
  for (const name of lists) {
    if (given[name] === undefined || Array.isArray(given[name])) continue;
    throw new TypeError(`"${name}" must be an array, as in { ${name}: [...] }`);
  }
  const parts = [...compares, ...ifTrue, ...ifFalse];
  const stray = parts.findIndex((part) => !isRecord(part));
  if (stray !== -1)
    throw new TypeError(
      `A transaction takes comparisons such as lock.guard and operations such as put(), not a value of the type ${typeof parts[stray]}`,
    );
  const options = captureOptions(givenOptions, transactRules);
  const sizeBytes = estimateTransactionSize(action, parts);
  const branches = {
    compares: compares.map(copyPart),
    ifTrue: ifTrue.map(copyPart),
    ifFalse: ifFalse.map(copyPart),
  };
  return { branches, sizeBytes, callOptions: options };
}

function estimateTransactionSize(action: string, parts: readonly TransactionPart[]): number {
  const { transactionBytesMax, transactionOperationsMax } = limits;
  if (parts.length > transactionOperationsMax) {
    const limitText = `a transaction may have at most ${transactionOperationsMax} compares and operations`;
    throw tooLargeError(action, `${limitText}, but this one has ${parts.length}`);
  }
  const bytes = transactionBytes(parts);
  if (bytes > transactionBytesMax && !fitsAsSoleWrite(parts)) {
    const limitText = `the paths and bodies of a transaction may total at most ${transactionBytesMax} bytes`;
    throw tooLargeError(action, `${limitText}, but these total ${bytes}`);
  }
  return bytes + frameOverheadBytes;
}

function fitsAsSoleWrite(parts: readonly TransactionPart[]): boolean {
  const { body, path = '' } = findSoleWrite(parts) ?? {};
  return (
    body !== undefined &&
    body.length <= valueBytesMaxAt(path) &&
    transactionBytes(parts) - body.length <= limits.transactionBytesMax
  );
}

const copyPart = <Kind extends TransactionPart>(part: Kind): Kind =>
  'body' in part && isBytes(part.body) ? { ...part, body: new Uint8Array(part.body) } : { ...part };
