// Validates the arguments of `transact`, and copies them so that the caller may reuse its arrays and buffers.
import {
  intendedOption,
  isBytes,
  isRecord,
  limits,
  noLease,
  truncateForMessage,
} from '../../base/index.ts';
import { transactionBytes } from '../../protocol/native/index.ts';
import type { Branches, Compare, Operation, Transaction } from '../data/transaction.ts';
import type { CallOptions } from '../types.ts';
import { warn } from '../warnings.ts';
import { frameOverheadBytes, tooLargeError } from './arguments.ts';
import {
  asksForExpiry,
  callRules,
  captureOptions,
  isCondition,
  type OptionRules,
  useCompareAdvice,
} from './options.ts';

type TransactionPart = Compare | Operation;

type CapturedTransaction = {
  readonly branches: Branches;
  /** The approximate encoded size in bytes. */
  readonly sizeBytes: number;
  readonly callOptions: CallOptions;
};

const compareKinds: readonly unknown[] = ['changed', 'created', 'value', 'lease', 'exists'];
const operationKinds: readonly unknown[] = ['set', 'delete', 'create', 'count', 'get'];
const lists = ['compares', 'ifTrue', 'ifFalse'] as const;

const isCompare = (part: unknown): boolean =>
  isRecord(part) && compareKinds.includes(part['kind']) && 'path' in part;

/**
 * Returns true for a transaction operation. Watch events also have the kinds `set` and `delete`,
 * but unlike operations they have a revision.
 */
const isOperation = (part: unknown): boolean =>
  isRecord(part) &&
  operationKinds.includes(part['kind']) &&
  ('path' in part || 'prefix' in part) &&
  !('revision' in part);

/** @throws TypeError, ERR_TOO_LARGE. */
export function captureTransaction(
  action: string,
  transaction: Transaction,
  givenOptions: CallOptions,
): CapturedTransaction {
  if (!transaction || isOperation(transaction) || isCompare(transaction)) {
    throw new TypeError('Expected a transaction such as { compares: [...], ifTrue: [...] }');
  }
  const given = captureOptions(transaction, { names: lists });
  const { compares = [], ifTrue = [], ifFalse = [] } = given;
  for (const name of lists) {
    if (given[name] === undefined || Array.isArray(given[name])) continue;
    throw new TypeError(`"${name}" must be an array, as in { ${name}: [...] }`);
  }
  const parts = [...compares, ...ifTrue, ...ifFalse];
  const options = captureOptions(givenOptions, optionRulesFor(parts));
  checkNothingIsIgnored(transaction, parts, options);
  const sizeBytes = estimateTransactionSize(action, parts);
  const branches = {
    compares: compares.map(copyPart),
    ifTrue: ifTrue.map(copyPart),
    ifFalse: ifFalse.map(copyPart),
  };
  return { branches, sizeBytes, callOptions: options };
}

/**
 * Returns the rules for the options of `transact`. Conditions and leases must be part of the
 * transaction, not options. A `ttl` option is tolerated if every new file has a lease.
 */
const optionRulesFor = (parts: readonly TransactionPart[]): OptionRules<keyof CallOptions> => ({
  ...callRules,
  explainRejected: (name, value) => {
    if (Array.isArray(value)) {
      return ignoredParts(value, parts).some(isCompare)
        ? 'pass it in the first argument'
        : undefined;
    }
    return isCondition(name, value) && !parts.includes(value as TransactionPart)
      ? useCompareAdvice
      : undefined;
  },
  explainIgnored: (name) => {
    const lacksLease = (part: TransactionPart): boolean =>
      (part.kind === 'set' || part.kind === 'create') && part.lease === noLease;
    return asksForExpiry(name) && parts.some(lacksLease)
      ? 'pass it to put() or create()'
      : undefined;
  },
});

const ignoredParts = (values: readonly unknown[], parts: readonly unknown[]): unknown[] =>
  values.filter((part) => !parts.includes(part));

/**
 * Throws if an unknown property of the transaction holds its compares or one of its branches. Warns
 * about an option that belongs in the second argument.
 */
function checkNothingIsIgnored(
  transaction: Transaction,
  parts: readonly TransactionPart[],
  options: CallOptions,
): void {
  for (const [name, value] of Object.entries(transaction) as [string, unknown][]) {
    if (!value || lists.some((list) => list === name)) continue;
    const values = Array.isArray(value) ? value : [value];
    const ignored = ignoredParts(values, parts);
    let advice: string | undefined;
    if (ignored.some(isCompare)) advice = 'did you mean "compares"?';
    else if (transaction.ifTrue === undefined && ignored.some(isOperation)) {
      advice = 'did you mean "ifTrue"?';
    } else if (
      transaction.ifFalse === undefined &&
      values.some(isOperation) &&
      intendedOption(name, lists) === 'ifFalse'
    ) {
      advice = 'did you mean "ifFalse"?';
    } else if ((name === 'signal' || name === 'timeoutMs') && options[name] === undefined) {
      warn(`A transaction has no "${name}", so it is ignored; pass it in the second argument`);
    } else if (name === 'ifRevision' || name === 'ifAbsent') advice = useCompareAdvice;
    if (advice !== undefined)
      throw new TypeError(`A transaction has no "${truncateForMessage(name)}"; ${advice}`);
  }
}

function estimateTransactionSize(action: string, parts: readonly TransactionPart[]): number {
  const { transactionBytesMax, transactionOperationsMax } = limits;
  if (parts.length > transactionOperationsMax) {
    const limitText = `a transaction may have at most ${transactionOperationsMax} compares and operations`;
    throw tooLargeError(action, `${limitText}, but this one has ${parts.length}`);
  }
  const bytes = transactionBytes(parts);
  if (bytes > transactionBytesMax) {
    const limitText = `the paths and bodies of a transaction may total at most ${transactionBytesMax} bytes`;
    throw tooLargeError(action, `${limitText}, but these total ${bytes}`);
  }
  return bytes + frameOverheadBytes;
}

const copyPart = <Kind extends TransactionPart>(part: Kind): Kind =>
  'body' in part && isBytes(part.body) ? { ...part, body: new Uint8Array(part.body) } : { ...part };
