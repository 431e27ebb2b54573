import { limits } from '../../../../base/index.ts';
import type { Timer } from '../../../../io/interfaces/index.ts';
import type { ServiceContext } from '../context.ts';
import type { Outbox, WatchCall } from './outbox.ts';
import type { Watch, WatchSet } from './watch-set.ts';

/** The id in a response that concerns all watches of a stream, or one that was not created. */
export const noWatchId = -1n;

export type TrackedWatch = {
  readonly id: bigint;
  readonly watch: Watch;
  /** The lowest revision that a progress response may carry. */
  readonly revisionMin: number;
  /** True if the watch has had no event since the last interval ended. */
  isIdle: boolean;
};

export type ProgressDeps = {
  readonly context: ServiceContext;
  readonly call: WatchCall;
  readonly outbox: Outbox;
  readonly watches: WatchSet;
};

/**
 * Sends the responses without events of one stream. A client resumes after their revision, so they
 * are sent only between the hub's rounds and only for watches that are not behind. These have then
 * been sent exactly the events up to the hub's revision.
 */
export class ProgressReporter {
  readonly #deps: ProgressDeps;
  /** The watches whose `revisionMin` the hub had not reached when they were last checked. */
  readonly #early = new Set<TrackedWatch>();
  /** The watches with `progress_notify`. */
  readonly #notified = new Set<TrackedWatch>();
  #count = 0;
  /** The node's revision at the latest progress request that has no response yet. */
  #requestedAt: number | null = null;
  #isIntervalOver = false;
  #timer: Timer | null = null;

  constructor(deps: ProgressDeps) {
    this.#deps = deps;
    deps.call.onEnd(() => {
      this.#timer?.cancel();
      deps.context.watchHub.offSettled(this.check);
    });
  }

  add(tracked: TrackedWatch, isNotified: boolean): void {
    this.#count++;
    this.#early.add(tracked);
    if (!isNotified) return;
    this.#notified.add(tracked);
    this.#timer ??= this.#startInterval();
  }

  delete(tracked: TrackedWatch): void {
    this.#early.delete(tracked);
    this.#notified.delete(tracked);
    if (--this.#count === 0) this.#requestedAt = null;
  }

  /** Handles a progress request. Requests that have to wait share one response. */
  request(): void {
    if (this.#count === 0) return;
    this.#requestedAt = this.#deps.context.etcd().revision;
    this.check();
  }

  /** Sends the responses that are due, if that is safe now. Otherwise tries again after each round. */
  readonly check = (): void => {
    const { context, call, outbox } = this.#deps;
    const hub = context.watchHub;
    call.runGuarded(() => {
      if (hub.isSettled && outbox.hasCapacity()) {
        if (this.#isIntervalOver) this.#notifyIdleWatches(hub.revision);
        this.#answerRequest(hub.revision);
      }
      const isWaiting = this.#isIntervalOver || this.#requestedAt !== null;
      if (isWaiting && !call.isEnded) hub.onSettled(this.check);
      else hub.offSettled(this.check);
    });
  };

  #answerRequest(revision: number): void {
    const { context, outbox, watches } = this.#deps;
    if (this.#requestedAt === null || revision < this.#requestedAt || !watches.isCaughtUp) return;
    for (const tracked of this.#early) {
      if (revision < tracked.revisionMin) return;
      this.#early.delete(tracked);
    }
    this.#requestedAt = null;
    outbox.send({ header: context.header(revision), watchId: noWatchId });
  }

  #notifyIdleWatches(revision: number): void {
    const { context, outbox, watches } = this.#deps;
    const header = context.header(revision);
    this.#isIntervalOver = false;
    for (const tracked of this.#notified) {
      const { id, watch, revisionMin, isIdle } = tracked;
      tracked.isIdle = true;
      if (isIdle && revision >= revisionMin && !watches.isBehind(watch)) {
        outbox.send({ header, watchId: id });
      }
    }
  }

  #startInterval(): Timer {
    return this.#deps.context.clock.after(limits.etcdWatchProgressMs, () => {
      this.#timer = this.#notified.size > 0 ? this.#startInterval() : null;
      this.#isIntervalOver = true;
      this.check();
    });
  }
}
