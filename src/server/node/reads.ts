import { assert, type ClusterError, type LogIndex, Ring } from '../../base/index.ts';
import type { View } from '../../core/tree/index.ts';
import type { ViewWaiter } from './types.ts';

type Waiting = { readonly waiter: ViewWaiter; readonly deadlineMs: number };
type Round = {
  readonly ref: number;
  readonly index: LogIndex;
  readonly waiting: readonly Waiting[];
};

/**
 * Serves linearizable reads. All reads that are queued when a loop iteration starts share one read
 * barrier, and complete once the tree has applied the barrier's index. A read never joins a barrier
 * that was requested before the read arrived (etcd#20418).
 */
export class Reads {
  readonly #max: number;
  #waiting: Waiting[] = [];
  /**
   * Barriers in flight, indexed by the reference given to the core. Completed barriers are `null`.
   */
  readonly #asked = new Ring<{ waiting: readonly Waiting[] }>(1);
  /** Barriers that a quorum has confirmed and that wait for the tree, sorted by index. */
  #granted: Round[] = [];
  #count = 0;

  constructor(max: number) {
    this.#max = max;
  }

  /** The number of reads that have no barrier yet. */
  get waiting(): number {
    return this.#waiting.length;
  }

  get full(): boolean {
    return this.#count >= this.#max;
  }

  get hasWaiting(): boolean {
    return this.#waiting.length > 0;
  }

  add(waiter: ViewWaiter, deadlineMs: number): void {
    assert(!this.full, 'N3: reads stay within their bound');
    this.#count++;
    this.#waiting.push({ waiter, deadlineMs });
  }

  /** Groups all queued reads under a new barrier, and returns its reference for `result`. */
  ask(): number {
    const ref = this.#asked.end;
    this.#asked.push({ waiting: this.#waiting });
    this.#waiting = [];
    return ref;
  }

  /**
   * Handles the result of a barrier. The reads complete once `index` is applied, or are requeued if
   * `index` is `null`.
   */
  result(ref: number, index: LogIndex | null): void {
    const asked = this.#asked.at(ref);
    if (asked === null) return;
    this.#close(ref);
    const { waiting } = asked;
    if (index === null) {
      this.#waiting = [...waiting, ...this.#waiting];
      return;
    }
    this.#granted.push({ ref, index, waiting });
    const before = this.#granted.at(-2);
    if (before !== undefined && before.index > index) {
      this.#granted.sort((a, b) => a.index - b.index);
    }
  }

  /** Completes the reads whose barrier is at or below `index`, with `view` as their state. */
  applied(index: LogIndex, view: View): void {
    let done = 0;
    while ((this.#granted[done]?.index ?? Infinity) <= index) done++;
    if (done === 0) return;
    const ready = this.#granted.slice(0, done);
    this.#granted = this.#granted.slice(done);
    for (const { waiting } of ready) {
      this.#count -= waiting.length;
      for (const { waiter } of waiting) waiter.ready(view);
    }
  }

  expire(nowMs: number, errorFor: () => ClusterError): void {
    const late: Waiting[] = [];
    this.#waiting = this.#inTime(this.#waiting, nowMs, late) as Waiting[];
    for (let ref = this.#asked.first; ref < this.#asked.end; ref++) {
      const asked = this.#asked.at(ref);
      if (asked === null) continue;
      asked.waiting = this.#inTime(asked.waiting, nowMs, late);
      if (asked.waiting.length === 0) this.#close(ref);
    }
    if (this.#granted.length > 0) {
      this.#granted = this.#granted
        .map((round) => ({ ...round, waiting: this.#inTime(round.waiting, nowMs, late) }))
        .filter((round) => round.waiting.length > 0);
    }
    this.#count -= late.length;
    // Notify last, since a waiter may add a new read from its callback.
    for (const { waiter } of late) waiter.failed(errorFor());
  }

  failAll(error: ClusterError): void {
    this.expire(Number.POSITIVE_INFINITY, () => error);
  }

  #close(ref: number): void {
    const asked = this.#asked;
    asked.clear(ref);
    while (asked.first < asked.end && asked.at(asked.first) === null) asked.shift();
  }

  /**
   * Returns the reads that have not timed out and adds the others to `expired`. Deadlines are
   * unordered, because failed barriers requeue their reads.
   */
  #inTime(waiting: readonly Waiting[], nowMs: number, late: Waiting[]): readonly Waiting[] {
    if (waiting.every((w) => w.deadlineMs > nowMs)) return waiting;
    const left: Waiting[] = [];
    for (const w of waiting) (w.deadlineMs > nowMs ? left : late).push(w);
    return left;
  }
}
