import {
  assert,
  type ErrorBoundary,
  limits,
  type Revision,
  revision,
} from '../../../../base/index.ts';
import type { Glob } from '../../../../core/paths/index.ts';
import type { Event } from '../../../../core/tree/index.ts';
import type { Cancel, ClientNode, EventWatcher, Lane, Slice, Task } from '../../../node/index.ts';
import type { AbandonableWait } from '../common/client-connection.ts';
import { scanStepsPerEvent, scanStepsPerRevision } from '../common/pending-requests.ts';

/** Receives the output of a watch stream. */
export type WatchStreamSink = {
  /**
   * Delivers the remaining events up to revision `progress`. An empty list is a progress
   * notification.
   */
  readonly onEvents: (events: readonly Event[], progress: Revision) => void;
  /** Ends the stream: it needed revision `next`, but the history before `oldest` was compacted. */
  readonly onCompacted: (next: Revision, oldest: Revision) => void;
  /** Returns false while the connection's send buffer is full. */
  readonly hasCapacity: () => boolean;
  /** Ends the stream after an unexpected exception. */
  readonly onException: (error: unknown) => void;
};

export type NativeWatchStreamDeps = {
  readonly node: ClientNode;
  readonly lane: Lane;
  readonly glob: Glob;
  readonly fromRevision: Revision;
  /** If true, each event includes the previous value, which counts towards its size. */
  readonly includesPrevious: boolean;
  readonly sink: WatchStreamSink;
};

/**
 * A continuous watch with flow control. It delivers every matching event from revision `from` on,
 * exactly once and in order, or ends with `compacted`, which says where to resume (invariant W1).
 *
 * The client grants one credit per event. The stream is live until an event arrives without a
 * credit or buffer space. It then unsubscribes from the node and keeps only the next revision. When
 * resumed, it reads the history in slices until it has caught up. A slow client therefore costs
 * almost no memory, and an idle watch never falls behind.
 */
export class NativeWatchStream implements AbandonableWait, Task {
  readonly #deps: NativeWatchStreamDeps;
  #nextRevision: Revision;
  /** The last revision reported to the client as complete. */
  #reportedRevision: number;
  #eventCredits = 0;
  #liveSubscription: LiveSubscription | null = null;
  /** True while the stream is scheduled to read a slice of history. */
  #isReadingHistory = false;
  #isDone = false;

  constructor(deps: NativeWatchStreamDeps) {
    this.#deps = deps;
    this.#nextRevision = deps.fromRevision;
    this.#reportedRevision = deps.fromRevision - 1;
  }

  /** Grants credits for `count` more events. */
  addCredits(count: number): void {
    this.#eventCredits = Math.min(this.#eventCredits + count, Number.MAX_SAFE_INTEGER);
    this.resume();
  }

  /** Continues if the stream was paused for lack of credits or buffer space. */
  resume(): void {
    if (this.#isDone || this.#liveSubscription !== null || this.#isReadingHistory) return;
    this.#isReadingHistory = true;
    this.#deps.lane.start(this);
  }

  /** Stops the stream without notifying the client. */
  abandon(): void {
    this.#isDone = true;
    this.#deps.lane.cancel(this);
    this.#liveSubscription?.stop();
    this.#liveSubscription = null;
  }

  /** Ends the stream, since events may be missing from here on. */
  onException(error: unknown): void {
    this.abandon();
    this.#deps.sink.onException(error);
  }

  /**
   * Sends a progress notification if `latest` is at least `revisionsMin` past the last reported
   * revision. All events up to `latest` must have been delivered, so this is never called during
   * delivery.
   */
  notifyProgress(latest: Revision, revisionsMin: number): void {
    if (this.#liveSubscription?.isDelayed === false) this.#sendProgress(latest, revisionsMin);
  }

  #sendProgress(latest: Revision, revisionsMin: number): void {
    if (this.#liveSubscription === null || latest - this.#reportedRevision < revisionsMin) return;
    if (!this.#deps.sink.hasCapacity()) return;
    assert(latest >= this.#reportedRevision, 'W2: the progress revision must not decrease');
    this.#nextRevision = revision(latest + 1);
    this.#reportedRevision = latest;
    this.#deps.sink.onEvents([], latest);
  }

  /**
   * Called only by the scheduler. Reads history for one time slice, and then continues later,
   * switches to live events, or pauses.
   */
  runSlice(slice: Slice): boolean {
    const [from, credits] = [this.#nextRevision, this.#eventCredits];
    try {
      this.#readSlice();
    } catch (error) {
      this.onException(error);
    }
    const revisions = Math.min(Math.max(this.#nextRevision - from, 0), limits.catchUpRevisions);
    slice.spend(
      revisions * scanStepsPerRevision + (credits - this.#eventCredits) * scanStepsPerEvent,
    );
    return this.#isReadingHistory && !this.#isDone;
  }

  #readSlice(): void {
    this.#isReadingHistory = false;
    if (this.#isDone) return;
    const { node, glob, includesPrevious } = this.#deps;
    const events: Event[] = [];
    let [bytes, work, left] = [0, 0, limits.catchUpRevisions as number];
    while (left > 0 && events.length < limits.catchUpEvents && bytes < limits.batchBytesMax) {
      const past = node.findPastEvent(glob, this.#nextRevision, left);
      if (past.kind === 'compacted') return this.#endCompacted(events, past.oldestRevision);
      if (past.kind === 'none') {
        this.#nextRevision = past.nextRevision;
        if (past.nextRevision > node.view().revision) return this.#goLive(events);
        break;
      }
      const { event } = past;
      left -= event.revision - this.#nextRevision + 1;
      this.#nextRevision = event.revision;
      // Pause until there are credits and buffer space.
      if (events.length >= this.#eventCredits || !this.#deps.sink.hasCapacity())
        return this.#send(events);
      events.push(event);
      bytes += event.body.length + (includesPrevious ? (event.previous?.length ?? 0) : 0);
      this.#nextRevision = revisionAfter(event);
      work += past.matchCost;
      if (work >= limits.watchSearchWork) break;
    }
    this.#send(events);
    if (this.#isDone) return;
    this.#isReadingHistory = true;
  }

  #goLive(events: readonly Event[]): void {
    this.#send(events);
    if (this.#isDone) return;
    // This runs synchronously after the last history read, so no event can be missed.
    this.#liveSubscription = new LiveSubscription(this);
    this.#liveSubscription.start(this.#deps.node, this.#deps.glob, this.#nextRevision);
    // Tell a client that was reading history that it has caught up.
    this.#sendProgress(this.#deps.node.view().revision, 1);
  }

  /**
   * Called only by `LiveSubscription`. Returns false if the event was not sent and the stream has
   * paused.
   */
  trySendEvent(event: Event): boolean {
    assert(
      event.revision >= this.#nextRevision,
      'W2: a watch must not receive a duplicate or older event',
    );
    this.#nextRevision = event.revision;
    if (this.#eventCredits === 0 || !this.#deps.sink.hasCapacity()) {
      this.#liveSubscription = null;
      return false;
    }
    this.#send([event]);
    this.#nextRevision = revisionAfter(event);
    return true;
  }

  /** Called only by `LiveSubscription`. */
  onCompacted(oldest: Revision): void {
    this.#liveSubscription = null;
    this.#endCompacted([], oldest);
  }

  #send(events: readonly Event[]): void {
    const last = events.at(-1);
    if (last === undefined) return;
    this.#eventCredits -= events.length;
    assert(this.#eventCredits >= 0, 'a watch must not send more events than it has credits for');
    this.#reportedRevision = last.revision;
    this.#deps.sink.onEvents(events, last.revision);
  }

  #endCompacted(events: readonly Event[], oldest: Revision): void {
    this.#send(events);
    if (this.#isDone) return;
    this.abandon();
    this.#deps.sink.onCompacted(this.#nextRevision, oldest);
  }
}

const revisionAfter = (event: Event): Revision => revision(event.revision + 1);

/**
 * A subscription to the node's events. It may receive events before `start` returns, and ignores
 * them once stopped.
 */
class LiveSubscription implements EventWatcher, ErrorBoundary {
  readonly #stream: NativeWatchStream;
  #cancel: Cancel | null = null;
  #isStopped = false;
  #deliveryState = { isDelayed: false };

  constructor(stream: NativeWatchStream) {
    this.#stream = stream;
  }

  start(node: ClientNode, glob: Glob, from: Revision): void {
    const cancel = node.watch(glob, from, this);
    if (this.#isStopped) cancel();
    else this.#cancel = cancel;
  }

  /** True while the node may have applied events that it has not yet delivered to this watch. */
  get isDelayed(): boolean {
    return this.#deliveryState.isDelayed;
  }

  onSubscribed(state: { readonly isDelayed: boolean }): void {
    this.#deliveryState = state;
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancel?.();
    this.#cancel = null;
  }

  onEvent(event: Event): void {
    try {
      if (!this.#isStopped && !this.#stream.trySendEvent(event)) this.stop();
    } catch (error) {
      this.onException(error);
    }
  }

  onCompacted(oldest: Revision): void {
    if (this.#isStopped) return;
    this.stop();
    try {
      this.#stream.onCompacted(oldest);
    } catch (error) {
      this.onException(error);
    }
  }

  onException(error: unknown): void {
    this.stop();
    this.#stream.onException(error);
  }
}
