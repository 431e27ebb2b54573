// Runs ranges and transactions for a call, with its permissions. A failure ends the call.
import { assert, limits } from '../../../../base/index.ts';
import {
  checkEtcdRevision,
  checkEtcdTxn,
  decideEtcdTxn,
  type EtcdDecision,
  type EtcdRange,
  type EtcdRangeResult,
  type EtcdState,
  type EtcdTxn,
  type EtcdTxnResult,
  isReadOnlyEtcdTxn,
  type Scan,
  scanEtcdRange,
  scanEtcdResults,
} from '../../../../core/tree/index.ts';
import { type EtcdError, etcdErrors, grpcCodes } from '../../../../protocol/etcd/index.ts';
import type { Call } from '../call.ts';
import { proposeAction, reject } from '../commands.ts';
import type { ServiceContext } from '../context.ts';
import { scanKeysBytes, scanResultBytes } from './responses.ts';

const responseTooLarge: EtcdError = {
  code: grpcCodes.resourceExhausted,
  message: `etcdserver: the response would exceed ${limits.etcdResponseBytesMax} bytes; read the range in pages, with a limit`,
};

/** `done` also receives the latest revision. */
export function executeRange(
  context: ServiceContext,
  call: Call<never>,
  range: EtcdRange,
  isSerializable: boolean,
  done: (result: EtcdRangeResult, revision: number) => void,
): void {
  if (range.key === '') return call.fail(etcdErrors.emptyKey);
  const run = (): void => {
    if (!call.mayRead(range.key, range.rangeEnd)) return call.fail(call.denial);
    const etcd = context.etcd();
    if (etcd.importId !== 0) return reject(context, call, 'importing');
    const reason = checkEtcdRevision(etcd, range.revision);
    if (reason !== null) return reject(context, call, reason);
    const { revision } = etcd;
    call.scan(scanBoundedRange(etcd, range), (result) =>
      result === null ? call.fail(responseTooLarge) : done(result, revision),
    );
  };
  if (isSerializable) run();
  else call.read(run);
}

/** Proposes a transaction that may write, without computing the results of its operations. */
export function proposeTxn(
  context: ServiceContext,
  call: Call<never>,
  txn: EtcdTxn,
  done: (decision: EtcdDecision, revision: number) => void,
): void {
  const reason = checkEtcdTxn(txn);
  if (reason !== null) return reject(context, call, reason);
  proposeAction(context, call, txn, (outcome, revision) => {
    assert(outcome.kind === 'decided', 'a transaction ends with a decision');
    done(outcome, revision);
  });
}

/** `done` also receives the revision after the transaction. */
export function executeTxn(
  context: ServiceContext,
  call: Call<never>,
  txn: EtcdTxn,
  done: (result: EtcdTxnResult, revision: number) => void,
  isSerializable = false,
): void {
  if (isReadOnlyEtcdTxn(txn)) return readTxn(context, call, txn, done, isSerializable);
  proposeTxn(context, call, txn, (decision, revision) =>
    call.scan(scanBoundedResults(context.etcd(), txn, decision, revision), (result) => {
      if (typeof result !== 'string') return done(result, revision);
      if (result === 'tooLarge') {
        context.logLimit(call, `a response may have ${limits.etcdResponseBytesMax} bytes`);
      }
      // The transaction was applied, which any other error would deny.
      call.fail(etcdErrors.timedOut);
    }),
  );
}

function readTxn(
  context: ServiceContext,
  call: Call<never>,
  txn: EtcdTxn,
  done: (result: EtcdTxnResult, revision: number) => void,
  isSerializable: boolean,
): void {
  const reason = checkEtcdTxn(txn);
  if (reason !== null) return reject(context, call, reason);
  const run = (): void => {
    const { scope } = call.client;
    if (scope !== null && scope.checkCommand({ kind: 'etcd', action: txn }) !== null) {
      return call.fail(call.denial);
    }
    const etcd = context.etcd();
    const { revision } = etcd;
    if (etcd.importId !== 0) return reject(context, call, 'importing');
    const decision = decideEtcdTxn(etcd, txn);
    if (typeof decision === 'string') return reject(context, call, decision);
    call.scan(scanBoundedResults(etcd, txn, decision, revision), (result) => {
      if (typeof result !== 'string') done(result, revision);
      else call.fail(result === 'tooLarge' ? responseTooLarge : etcdErrors.compacted);
    });
  };
  if (isSerializable) run();
  else call.read(run);
}

function* scanBoundedRange(etcd: EtcdState, range: EtcdRange): Scan<EtcdRangeResult | null> {
  const result = yield* scanEtcdRange(etcd, range);
  if (result.kvs.length <= 1) return result;
  return (yield* scanKeysBytes(result.kvs)) > limits.etcdResponseBytesMax ? null : result;
}

function* scanBoundedResults(
  ...args: Parameters<typeof scanEtcdResults>
): Scan<EtcdTxnResult | 'compacted' | 'tooLarge'> {
  const result = yield* scanEtcdResults(...args);
  if (result === null) return 'compacted';
  return (yield* scanResultBytes(result)) > limits.etcdResponseBytesMax ? 'tooLarge' : result;
}
