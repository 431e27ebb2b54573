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
  readEtcdKey,
  type Scan,
  scanEtcdRange,
  scanEtcdResults,
} from '../../../../core/tree/index.ts';
import { type EtcdError, etcdErrors, grpcCodes } from '../../../../protocol/etcd/index.ts';
import type { Call } from '../call.ts';
import { proposeAction, reject } from '../commands.ts';
import type { ServiceContext } from '../context.ts';
import type { Measured } from './long-reads.ts';
import { scanKeysBytes, scanResultBytes } from './responses.ts';

const responseTooLarge: EtcdError = {
  code: grpcCodes.resourceExhausted,
  message: `etcdserver: the response would exceed ${limits.etcdResponseBytesMax} bytes; read the range in pages, with a limit`,
};

/** A get of a larger value runs in the scheduler, so that many of them cannot hold the event loop. */
const immediateValueBytesMax = 4096;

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
    const single = readEtcdKey(etcd, range);
    if (single !== null && (single.kvs[0]?.valueLength ?? 0) <= immediateValueBytesMax) {
      return done(single, revision);
    }
    context.longReads.run(
      call,
      () => scanRange(etcd, range),
      ({ result, bytes }) =>
        bytes > limits.etcdResponseBytesMax ? call.fail(responseTooLarge) : done(result, revision),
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
  proposeTxn(context, call, txn, (decision, revision) => {
    const etcd = context.etcd();
    context.longReads.run(
      call,
      () => scanResults(etcd, txn, decision, revision),
      ({ result, bytes }) => {
        if (result !== null) {
          if (bytes <= limits.etcdResponseBytesMax) return done(result, revision);
          context.logLimit(call, `a response may have ${limits.etcdResponseBytesMax} bytes`);
        }
        // The transaction was applied, which any other error would deny.
        call.fail(etcdErrors.timedOut);
      },
    );
  });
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
    context.longReads.run(
      call,
      () => scanResults(etcd, txn, decision, revision),
      ({ result, bytes }) => {
        if (result === null) call.fail(etcdErrors.compacted);
        else if (bytes > limits.etcdResponseBytesMax) call.fail(responseTooLarge);
        else done(result, revision);
      },
    );
  };
  if (isSerializable) run();
  else call.read(run);
}

function* scanRange(etcd: EtcdState, range: EtcdRange): Scan<Measured<EtcdRangeResult>> {
  const result = yield* scanEtcdRange(etcd, range);
  return { result, bytes: result.kvs.length <= 1 ? 0 : yield* scanKeysBytes(result.kvs) };
}

function* scanResults(
  ...args: Parameters<typeof scanEtcdResults>
): Scan<Measured<EtcdTxnResult | null>> {
  const result = yield* scanEtcdResults(...args);
  return { result, bytes: result === null ? 0 : yield* scanResultBytes(result) };
}
