import { limits } from '../../../../base/index.ts';
import type { Timer } from '../../../../io/interfaces/index.ts';
import type { ServiceContext } from '../context.ts';
import type { WatchCall } from './responses.ts';
import type { RangeWatch, WatchSet } from './watch-set.ts';

/** The id in a response that concerns all watches of a stream, or one that was not created. */
export const noWatchId = -1n;

export type TrackedWatch = {
  readonly id: bigint;
  readonly watch: RangeWatch;
  /** The lowest revision that a progress response may carry. */
  readonly progressRevisionMin: number;
  /** True if the watch has had no event since the last interval ended. */
  hadNoEventThisInterval: boolean;
};

export type ProgressDeps = {
  readonly context: ServiceContext;
  readonly call: WatchCall;
  readonly watches: WatchSet;
};

/**
 * Sends the responses without events of one stream. A client resumes after their revision, so they
 * are sent only between the hub's rounds and only for watches that are not behind. These have then
 * been sent exactly the events up to the hub's revision.
 */
export class ProgressReporter {
  readonly #deps: ProgressDeps;
  /** The watches whose `progressRevisionMin` the hub had not reached when they were last checked. */
  readonly #aheadOfHub = new Set<TrackedWatch>();
  readonly #withProgressNotify = new Set<TrackedWatch>();
  #watchCount = 0;
  /** The node's revision at the latest progress request that has no response yet. */
  #requestedAtRevision: number | null = null;
  #isIntervalOver = false;
  #timer: Timer | null = null;

  constructor(deps: ProgressDeps) {
    this.#deps = deps;
    deps.call.onEnd(() => {
      this.#timer?.cancel();
      deps.context.watchHub.offRoundEnd(this.sendDue);
    });
  }

  add(tracked: TrackedWatch, wantsProgressNotify: boolean): void {
    this.#watchCount++;
    this.#aheadOfHub.add(tracked);
    if (!wantsProgressNotify) return;
    this.#withProgressNotify.add(tracked);
    this.#timer ??= this.#startInterval();
  }

  delete(tracked: TrackedWatch): void {
    this.#aheadOfHub.delete(tracked);
    this.#withProgressNotify.delete(tracked);
    if (--this.#watchCount === 0) this.#requestedAtRevision = null;
  }

  /** Handles a progress request. Requests that have to wait share one response. */
  handleProgressRequest(): void {
    if (this.#watchCount === 0) return;
    this.#requestedAtRevision = this.#deps.context.etcdState().revision;
    this.sendDue();
  }

  /** Sends the responses that are due, if that is safe now. Otherwise tries again after each round. */
  readonly sendDue = (): void => {
    const { context, call } = this.#deps;
    const hub = context.watchHub;
    call.runGuarded(() => {
      if (hub.isBetweenRounds && call.hasCapacity()) {
        if (this.#isIntervalOver) this.#notifyIdleWatches(hub.revision);
        this.#answerRequest(hub.revision);
      }
      const isWaiting = this.#isIntervalOver || this.#requestedAtRevision !== null;
      if (isWaiting && !call.isEnded) hub.onRoundEnd(this.sendDue);
      else hub.offRoundEnd(this.sendDue);
    });
  };

  #answerRequest(revision: number): void {
    const { context, call, watches } = this.#deps;
    if (
      this.#requestedAtRevision === null ||
      revision < this.#requestedAtRevision ||
      !watches.isCaughtUp
    )
      return;
    for (const tracked of this.#aheadOfHub) {
      if (revision < tracked.progressRevisionMin) return;
      this.#aheadOfHub.delete(tracked);
    }
    this.#requestedAtRevision = null;
    call.send({ header: context.header(revision), watchId: noWatchId });
  }

  #notifyIdleWatches(revision: number): void {
    const { context, call, watches } = this.#deps;
    const header = context.header(revision);
    this.#isIntervalOver = false;
    for (const tracked of this.#withProgressNotify) {
      const { id, watch, progressRevisionMin, hadNoEventThisInterval: isIdle } = tracked;
      tracked.hadNoEventThisInterval = true;
      if (isIdle && revision >= progressRevisionMin && !watches.isBehind(watch)) {
        call.send({ header, watchId: id });
      }
    }
  }

  #startInterval(): Timer {
    const { clock, server } = this.#deps.context;
    return clock.after(server.environment.etcdProgressMs ?? limits.etcdWatchProgressMs, () => {
      this.#timer = this.#withProgressNotify.size > 0 ? this.#startInterval() : null;
      this.#isIntervalOver = true;
      this.sendDue();
    });
  }
}
