import { type ClusterError, type LogIndex, Ring } from '../../../base/index.ts';
import type { View } from '../../../core/tree/index.ts';
import type { ViewWaiter } from '../types.ts';

type PendingRead = { readonly waiter: ViewWaiter; readonly deadlineMs: number };
type ConfirmedBarrier = {
  readonly ref: number;
  readonly index: LogIndex;
  readonly waiting: readonly PendingRead[];
};

/**
 * Serves linearizable reads. All reads that are queued when a loop iteration starts share one read
 * barrier, and complete once the tree has applied the barrier's index. A read never joins a barrier
 * that was requested before the read arrived (etcd#20418).
 *
 * The callers bound the number of reads: a client's request first waits for memory.
 */
export class Reads {
  #awaitingBarrier: PendingRead[] = [];
  /**
   * Barriers in flight, indexed by the reference given to the core. Completed barriers are `null`.
   */
  readonly #barriersInFlight = new Ring<{ waiting: readonly PendingRead[] }>(1);
  /**
   * Read barriers that a quorum has confirmed but whose index is not applied yet, sorted by index.
   */
  #confirmedBarriers: ConfirmedBarrier[] = [];

  /** The number of reads that have no barrier yet. */
  get awaitingBarrierCount(): number {
    return this.#awaitingBarrier.length;
  }

  get needsBarrier(): boolean {
    return this.#awaitingBarrier.length > 0;
  }

  add(waiter: ViewWaiter, deadlineMs: number): void {
    this.#awaitingBarrier.push({ waiter, deadlineMs });
  }

  /** Groups all queued reads under a new barrier, and returns its reference for `onBarrierResult`. */
  startBarrier(): number {
    const ref = this.#barriersInFlight.endIndex;
    this.#barriersInFlight.push({ waiting: this.#awaitingBarrier });
    this.#awaitingBarrier = [];
    return ref;
  }

  /**
   * Handles the result of a barrier. The reads complete once `index` is applied, or are requeued if
   * `index` is `null`.
   */
  onBarrierResult(ref: number, index: LogIndex | null): void {
    const pendingRead = this.#barriersInFlight.at(ref);
    if (pendingRead === null) return;
    this.#removeBarrier(ref);
    const { waiting } = pendingRead;
    if (index === null) {
      this.#awaitingBarrier = [...waiting, ...this.#awaitingBarrier];
      return;
    }
    this.#confirmedBarriers.push({ ref, index, waiting });
    const before = this.#confirmedBarriers.at(-2);
    if (before !== undefined && before.index > index) {
      this.#confirmedBarriers.sort((a, b) => a.index - b.index);
    }
  }

  /** Completes the reads whose barrier is at or below `index`, with `view` as their state. */
  onApplied(index: LogIndex, view: View): void {
    let done = 0;
    while ((this.#confirmedBarriers[done]?.index ?? Infinity) <= index) done++;
    if (done === 0) return;
    const ready = this.#confirmedBarriers.slice(0, done);
    this.#confirmedBarriers = this.#confirmedBarriers.slice(done);
    for (const { waiting } of ready) {
      for (const { waiter } of waiting) waiter.onReady(view);
    }
  }

  expire(nowMs: number, errorFor: () => ClusterError): void {
    const expired: PendingRead[] = [];
    this.#awaitingBarrier = this.#splitOffExpired(
      this.#awaitingBarrier,
      nowMs,
      expired,
    ) as PendingRead[];
    for (
      let ref = this.#barriersInFlight.firstIndex;
      ref < this.#barriersInFlight.endIndex;
      ref++
    ) {
      const pendingRead = this.#barriersInFlight.at(ref);
      if (pendingRead === null) continue;
      pendingRead.waiting = this.#splitOffExpired(pendingRead.waiting, nowMs, expired);
      if (pendingRead.waiting.length === 0) this.#removeBarrier(ref);
    }
    if (this.#confirmedBarriers.length > 0) {
      this.#confirmedBarriers = this.#confirmedBarriers
        .map((round) => ({
          ...round,
          waiting: this.#splitOffExpired(round.waiting, nowMs, expired),
        }))
        .filter((round) => round.waiting.length > 0);
    }
    // Notify last, since a waiter may add a new read from its callback.
    for (const { waiter } of expired) waiter.onFailed(errorFor());
  }

  failAll(error: ClusterError): void {
    this.expire(Number.POSITIVE_INFINITY, () => error);
  }

  #removeBarrier(ref: number): void {
    const pendingRead = this.#barriersInFlight;
    pendingRead.clearAt(ref);
    while (
      pendingRead.firstIndex < pendingRead.endIndex &&
      pendingRead.at(pendingRead.firstIndex) === null
    )
      pendingRead.shift();
  }

  /**
   * Returns the reads that have not timed out and adds the others to `expired`. Deadlines are
   * unordered, because failed barriers requeue their reads.
   */
  #splitOffExpired(
    waiting: readonly PendingRead[],
    nowMs: number,
    expired: PendingRead[],
  ): readonly PendingRead[] {
    if (waiting.every((w) => w.deadlineMs > nowMs)) return waiting;
    const left: PendingRead[] = [];
    for (const w of waiting) (w.deadlineMs > nowMs ? left : expired).push(w);
    return left;
  }
}
