// Runs a transaction for a call, with its permissions. A failure ends the call.
import { assert, limits } from '../../../../base/index.ts';
import {
  checkEtcdTxn,
  type EtcdDecision,
  type EtcdOutcome,
  type EtcdState,
  type EtcdTxn,
  type EtcdTxnResult,
  isEtcdLoading,
  isReadOnlyEtcdTxn,
  scanEtcdDecision,
  scanEtcdResults,
  type ValueScan,
} from '../../../../core/tree/index.ts';
import { etcdErrors, type ResponseHeader } from '../../../../protocol/etcd/index.ts';
import type { EtcdCall } from '../call.ts';
import type { ServiceContext } from '../context.ts';
import { responseTooLargeError } from '../errors.ts';
import { etcdEstimates } from '../flow/estimates.ts';
import { type SizedResult, scanResultBytes } from './responses.ts';
import { countTxnItems, estimateResults } from './result-memory.ts';

/**
 * One transaction, from its validation to its response. The compares decide which operations run:
 * in the state machine (`#onApplied`) or, if the transaction is read-only, in `#executeReadOnly`.
 * Either way, the results are then read from the history.
 */
export class TxnExecution<Response> {
  readonly #context: ServiceContext;
  readonly #call: EtcdCall<Response>;
  readonly #txn: EtcdTxn;
  readonly #toResponse: (header: ResponseHeader, result: EtcdTxnResult) => Response;
  #wasApplied = false;

  constructor(
    context: ServiceContext,
    call: EtcdCall<Response>,
    txn: EtcdTxn,
    toResponse: (header: ResponseHeader, result: EtcdTxnResult) => Response,
  ) {
    this.#context = context;
    this.#call = call;
    this.#txn = txn;
    this.#toResponse = toResponse;
  }

  /** @param isSerializable Lets a read-only transaction skip the read barrier. */
  start(isSerializable = false): void {
    const call = this.#call;
    const reason = checkEtcdTxn(this.#txn, call.requestLimits);
    if (reason !== null) return call.reject(reason);
    call.memory.chargeRequest(countTxnItems(this.#txn) * etcdEstimates.txnItem);
    if (!isReadOnlyEtcdTxn(this.#txn)) {
      return call.propose(this.#txn, (outcome, revision) => this.#onApplied(outcome, revision));
    }
    if (isSerializable) this.#executeReadOnlyOnceReserved();
    else call.afterReadBarrier(() => this.#executeReadOnlyOnceReserved());
  }

  /** The state machine decides a transaction that may write. */
  #onApplied(outcome: EtcdOutcome, revision: number): void {
    assert(outcome.kind === 'decided', 'a transaction ends with a decision');
    this.#wasApplied = true;
    const etcd = this.#context.etcdState();
    const deletedCount = outcome.deleted.reduce((sum, count) => sum + count, 0);
    this.#call.reserveResult(estimateResults(etcd, this.#txn, deletedCount), () =>
      this.#readResultsAndRespond(etcd, outcome, revision),
    );
  }

  #executeReadOnlyOnceReserved(): void {
    const bytes = estimateResults(this.#context.etcdState(), this.#txn, 0);
    this.#call.reserveResult(bytes, () => this.#executeReadOnly());
  }

  /** A read-only transaction is not proposed, so its permissions are checked here. */
  #executeReadOnly(): void {
    const call = this.#call;
    const { scope } = call.client;
    if (scope !== null && scope.checkCommand({ kind: 'etcd', action: this.#txn }) !== null) {
      return call.fail(call.permissionError);
    }
    const etcd = this.#context.etcdState();
    if (isEtcdLoading(this.#context.node.view())) return call.reject('importing');
    call.runScanInSlices(scanEtcdDecision(etcd, this.#txn), (decision) => {
      if (typeof decision === 'string') call.reject(decision);
      else this.#readResultsAndRespond(etcd, decision, etcd.revision);
    });
  }

  #readResultsAndRespond(etcd: EtcdState, decision: EtcdDecision, revision: number): void {
    this.#call.runScanInSlices(scanResults(etcd, this.#txn, decision, revision), (read) =>
      this.#respond(read, revision),
    );
  }

  /** `result` is `null` if a revision that it needs has been compacted. */
  #respond({ result, bytes }: SizedResult<EtcdTxnResult | null>, revision: number): void {
    const call = this.#call;
    if (result !== null && bytes <= limits.etcdResponseBytesMax) {
      return call.respond(this.#toResponse(this.#context.header(revision), result));
    }
    if (!this.#wasApplied) {
      return call.fail(result === null ? etcdErrors.compacted : responseTooLargeError);
    }
    if (result !== null)
      call.logExceededLimit(`a response may have ${limits.etcdResponseBytesMax} bytes`);
    // Any other error would deny that the transaction was applied.
    call.fail(etcdErrors.timedOut);
  }
}

/** Proposes a transaction whose results are not needed, which is cheaper than a `TxnExecution`. */
export function proposeTxn(
  call: EtcdCall<never>,
  txn: EtcdTxn,
  done: (decision: EtcdDecision, revision: number) => void,
): void {
  const reason = checkEtcdTxn(txn, call.requestLimits);
  if (reason !== null) return call.reject(reason);
  call.propose(txn, (outcome, revision) => {
    assert(outcome.kind === 'decided', 'a transaction ends with a decision');
    done(outcome, revision);
  });
}

function* scanResults(
  ...args: Parameters<typeof scanEtcdResults>
): ValueScan<SizedResult<EtcdTxnResult | null>> {
  const result = yield* scanEtcdResults(...args);
  return { result, bytes: result === null ? 0 : yield* scanResultBytes(result) };
}
