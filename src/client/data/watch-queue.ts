import { type ClusterError, escapeControls, limits, type Prng } from '../../base/index.ts';
import type { Clock, Timer } from '../../io/interfaces/index.ts';
import { warnEachTime } from '../common/index.ts';
import type { ConnectionManager, PendingRequest } from '../transport/index.ts';
import { retryDelayMs } from '../transport/index.ts';

type WatchQueueDeps = {
  readonly connections: Pick<ConnectionManager, 'submit'>;
  readonly clock: Clock;
  readonly prng: Prng;
};

export type QueuedWatch = PendingRequest & { readonly isForLock: boolean };

/** While a lock waits, the delay stays below 400 ms, because each refusal makes one lock read its queue. */
const lockRetriesMax = 3;

/**
 * Sends the watches of one client in rounds, and gives the refused ones one back-off.
 *
 * A node does not acknowledge a watch, but it handles requests in order. A round therefore ends with a
 * ping, and the watches that were not refused before its response are open. After a refusal, a round has
 * one watch, and each round without a refusal doubles that.
 */
export class WatchQueue {
  readonly #deps: WatchQueueDeps;
  readonly #forLocks = new Set<QueuedWatch>();
  /** These lost their connection. They precede the waiting ones, so a failover stops no working watch. */
  readonly #resuming = new Set<QueuedWatch>();
  readonly #waiting = new Set<QueuedWatch>();
  readonly #queues = [this.#forLocks, this.#resuming, this.#waiting];
  /** Sent, but not known to be open. */
  readonly #round = new Set<QueuedWatch>();
  #roundSizeMax: number = limits.watchStartsMax;
  #isAwaitingPong = false;
  /** The last refusal since the current round began. */
  #refusal: ClusterError | null = null;
  /** True if the node may have gained capacity since the current round began. */
  #hasNewCapacity = false;
  #retryCount = 0;
  #retryTimer: Timer | null = null;
  /** Lasts from a refusal for overload until no watch waits any more. */
  #overload: { readonly sinceMs: number; isReported: boolean } | null = null;

  constructor(deps: WatchQueueDeps) {
    this.#deps = deps;
  }

  add(watch: QueuedWatch): void {
    (watch.isForLock ? this.#forLocks : this.#waiting).add(watch);
    this.#send();
  }

  resume(watch: QueuedWatch): void {
    this.#round.delete(watch);
    (watch.isForLock ? this.#forLocks : this.#resuming).add(watch);
    this.onCapacity();
  }

  /** Records a temporary refusal. The caller then adds the watch again, or ends it. */
  recordRefusal(watch: QueuedWatch, refusal: ClusterError): void {
    this.#round.delete(watch);
    this.#refusal = refusal;
    if (refusal.code === 'ERR_OVERLOADED')
      this.#overload ??= { sinceMs: this.#deps.clock.now(), isReported: false };
    if (watch.isForLock) this.#retryCount = Math.min(this.#retryCount, lockRetriesMax);
    if (this.#retryTimer === null) this.#endRound();
  }

  remove(watch: QueuedWatch): void {
    this.#round.delete(watch);
    for (const queue of this.#queues) queue.delete(watch);
  }

  /** Cuts the back-off short, because an open watch has ended or the connection has changed. */
  readonly onCapacity = (): void => {
    if (this.#overload !== null) {
      this.#hasNewCapacity = true;
      this.#retryTimer?.cancel();
      this.#retryTimer = null;
    }
    this.#send();
  };

  /** Ends the queued watches with an error that applies to every request, as when the client is closed. */
  #failAll(failure: ClusterError): void {
    const watches = this.#queues.flatMap((queue) => [...queue]);
    for (const queue of this.#queues) queue.clear();
    for (const watch of watches) watch.onRefused(failure);
  }

  get #queuedCount(): number {
    return this.#forLocks.size + this.#resuming.size + this.#waiting.size;
  }

  #send(): void {
    if (this.#isAwaitingPong || this.#retryTimer !== null || this.#queuedCount === 0) return;
    this.#hasNewCapacity = false;
    for (const queue of this.#queues) {
      for (const watch of queue) {
        if (this.#round.size >= this.#roundSizeMax) return this.#endRound();
        queue.delete(watch);
        this.#round.add(watch);
        this.#deps.connections.submit(watch);
      }
    }
    if (this.#roundSizeMax < limits.watchStartsMax || this.#overload !== null) this.#endRound();
  }

  #endRound(): void {
    if (this.#isAwaitingPong) return;
    this.#isAwaitingPong = true;
    this.#deps.connections.submit({
      // Like the watches, it must neither wait for capacity nor stay on a retired connection.
      expectsPromptReply: false,
      sizeBytes: 0,
      createRequest: (tag) => ({ kind: 'ping', tag }),
      onReply: () => {
        this.#round.clear();
        this.#startNextRound();
        return 'done';
      },
      onConnectionLost: () => this.#startNextRound(),
      onRefused: (failure) => {
        this.#isAwaitingPong = false;
        this.#failAll(failure);
      },
    });
  }

  #startNextRound(): void {
    const refusal = this.#refusal;
    this.#isAwaitingPong = false;
    this.#refusal = null;
    if (refusal === null) {
      this.#retryCount = 0;
      this.#roundSizeMax = Math.min(2 * this.#roundSizeMax, limits.watchStartsMax);
      if (this.#queuedCount === 0) this.#overload = null;
      return this.#send();
    }
    this.#roundSizeMax = 1;
    if (refusal.code === 'ERR_OVERLOADED') {
      this.#warnOnce(refusal);
      if (this.#hasNewCapacity) return this.#send();
    }
    const { clock, prng } = this.#deps;
    this.#retryTimer = clock.after(retryDelayMs(this.#retryCount++, prng), () => {
      this.#retryTimer = null;
      this.#send();
    });
  }

  #warnOnce({ message }: ClusterError): void {
    const overload = this.#overload;
    if (overload === null || overload.isReported) return;
    if (this.#deps.clock.now() - overload.sinceMs < limits.watchRefusalWarningMs) return;
    overload.isReported = true;
    // A lock's refused watch has left the queue.
    const count = Math.max(1, this.#queuedCount);
    warnEachTime(
      `The node refuses further watches, so ${count === 1 ? '1 watch is' : `${count} watches are`} waiting to start (${escapeControls(message)}). End the watches that you no longer need, or watch many files with one glob`,
    );
  }
}
