import { assert, limits, type Revision, revision } from '../../../../base/index.ts';
import type { Glob } from '../../../../core/paths/index.ts';
import type { Event } from '../../../../core/tree/index.ts';
import type { Cancel, ClientNode, EventWatcher, Lane, Slice, Task } from '../../../node/index.ts';
import type { Abandonable } from '../common/client-connection.ts';
import { eventSteps, revisionSteps } from '../common/pending-requests.ts';

/** Receives the output of a watch stream. */
export type WatchStreamSink = {
  /**
   * Delivers the remaining events up to revision `progress`. An empty list is a progress
   * notification.
   */
  readonly events: (events: readonly Event[], progress: Revision) => void;
  /** Ends the stream: it needed revision `next`, but the history before `oldest` was compacted. */
  readonly compacted: (next: Revision, oldest: Revision) => void;
  /** Returns false while the connection's send buffer is full. */
  readonly hasCapacity: () => boolean;
  /** Ends the stream after an unexpected exception. */
  readonly threw: (error: unknown) => void;
};

export type WatchStreamDeps = {
  readonly node: ClientNode;
  readonly lane: Lane;
  readonly glob: Glob;
  readonly from: Revision;
  /** If true, each event includes the previous value, which counts towards its size. */
  readonly previous: boolean;
  readonly to: WatchStreamSink;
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
export class WatchStream implements Abandonable, Task {
  readonly #deps: WatchStreamDeps;
  #next: Revision;
  /** The last revision reported to the client as complete. */
  #reportedRevision: number;
  #credits = 0;
  #live: LiveSubscription | null = null;
  /** True while the stream is scheduled to read a slice of history. */
  #reading = false;
  #isDone = false;

  constructor(deps: WatchStreamDeps) {
    this.#deps = deps;
    this.#next = deps.from;
    this.#reportedRevision = deps.from - 1;
  }

  /** Grants credits for `count` more events. */
  credit(count: number): void {
    this.#credits = Math.min(this.#credits + count, Number.MAX_SAFE_INTEGER);
    this.resume();
  }

  /** Continues if the stream was paused for lack of credits or buffer space. */
  resume(): void {
    if (this.#isDone || this.#live !== null || this.#reading) return;
    this.#reading = true;
    this.#deps.lane.start(this);
  }

  /** Stops the stream without notifying the client. */
  abandon(): void {
    this.#isDone = true;
    this.#deps.lane.cancel(this);
    this.#live?.stop();
    this.#live = null;
  }

  /** Ends the stream, since events may be missing from here on. */
  threw(error: unknown): void {
    this.abandon();
    this.#deps.to.threw(error);
  }

  /**
   * Sends a progress notification if `latest` is at least `revisionsMin` past the last reported
   * revision. All events up to `latest` must have been delivered, so this is never called during
   * delivery.
   */
  notifyProgress(latest: Revision, revisionsMin: number): void {
    if (this.#live?.isDelayed === false) this.#sendProgress(latest, revisionsMin);
  }

  #sendProgress(latest: Revision, revisionsMin: number): void {
    if (this.#live === null || latest - this.#reportedRevision < revisionsMin) return;
    if (!this.#deps.to.hasCapacity()) return;
    assert(latest >= this.#reportedRevision, 'W2: the progress revision must not decrease');
    this.#next = revision(latest + 1);
    this.#reportedRevision = latest;
    this.#deps.to.events([], latest);
  }

  /**
   * Called only by the scheduler. Reads history for one time slice, and then continues later,
   * switches to live events, or pauses.
   */
  slice(slice: Slice): boolean {
    const [from, credits] = [this.#next, this.#credits];
    try {
      this.#readSlice();
    } catch (error) {
      this.threw(error);
    }
    const revisions = Math.min(Math.max(this.#next - from, 0), limits.catchUpRevisions);
    slice.spend(revisions * revisionSteps + (credits - this.#credits) * eventSteps);
    return this.#reading && !this.#isDone;
  }

  #readSlice(): void {
    this.#reading = false;
    if (this.#isDone) return;
    const { node, glob, previous } = this.#deps;
    const events: Event[] = [];
    let [bytes, work, left] = [0, 0, limits.catchUpRevisions as number];
    while (left > 0 && events.length < limits.catchUpEvents && bytes < limits.batchBytesMax) {
      const past = node.pastEvent(glob, this.#next, left);
      if (past.kind === 'compacted') return this.#endCompacted(events, past.oldest);
      if (past.kind === 'none') {
        this.#next = past.next;
        if (past.next > node.view().revision) return this.#goLive(events);
        break;
      }
      const { event } = past;
      left -= event.revision - this.#next + 1;
      this.#next = event.revision;
      // Pause until there are credits and buffer space.
      if (events.length >= this.#credits || !this.#deps.to.hasCapacity()) return this.#send(events);
      events.push(event);
      bytes += event.body.length + (previous ? (event.previous?.length ?? 0) : 0);
      this.#next = revisionAfter(event);
      work += past.work;
      if (work >= limits.watchSearchWork) break;
    }
    this.#send(events);
    if (this.#isDone) return;
    this.#reading = true;
  }

  #goLive(events: readonly Event[]): void {
    this.#send(events);
    if (this.#isDone) return;
    // This runs synchronously after the last history read, so no event can be missed.
    this.#live = new LiveSubscription(this);
    this.#live.start(this.#deps.node, this.#deps.glob, this.#next);
    // Tell a client that was reading history that it has caught up.
    this.#sendProgress(this.#deps.node.view().revision, 1);
  }

  /**
   * Called only by `LiveSubscription`. Returns false if the event was not sent and the stream has
   * paused.
   */
  offer(event: Event): boolean {
    assert(event.revision >= this.#next, 'W2: a watch must not receive a duplicate or older event');
    this.#next = event.revision;
    if (this.#credits === 0 || !this.#deps.to.hasCapacity()) {
      this.#live = null;
      return false;
    }
    this.#send([event]);
    this.#next = revisionAfter(event);
    return true;
  }

  /** Called only by `LiveSubscription`. */
  onCompacted(oldest: Revision): void {
    this.#live = null;
    this.#endCompacted([], oldest);
  }

  #send(events: readonly Event[]): void {
    const last = events.at(-1);
    if (last === undefined) return;
    this.#credits -= events.length;
    assert(this.#credits >= 0, 'a watch must not send more events than it has credits for');
    this.#reportedRevision = last.revision;
    this.#deps.to.events(events, last.revision);
  }

  #endCompacted(events: readonly Event[], oldest: Revision): void {
    this.#send(events);
    if (this.#isDone) return;
    this.abandon();
    this.#deps.to.compacted(this.#next, oldest);
  }
}

const revisionAfter = (event: Event): Revision => revision(event.revision + 1);

/**
 * A subscription to the node's events. It may receive events before `start` returns, and ignores
 * them once stopped.
 */
class LiveSubscription implements EventWatcher {
  readonly #stream: WatchStream;
  #cancel: Cancel | null = null;
  #stopped = false;
  #state = { isDelayed: false };

  constructor(stream: WatchStream) {
    this.#stream = stream;
  }

  start(node: ClientNode, glob: Glob, from: Revision): void {
    const cancel = node.watch(glob, from, this);
    if (this.#stopped) cancel();
    else this.#cancel = cancel;
  }

  /** True while the node may have applied events that it has not yet delivered to this watch. */
  get isDelayed(): boolean {
    return this.#state.isDelayed;
  }

  subscribed(state: { readonly isDelayed: boolean }): void {
    this.#state = state;
  }

  stop(): void {
    this.#stopped = true;
    this.#cancel?.();
    this.#cancel = null;
  }

  event(event: Event): void {
    try {
      if (!this.#stopped && !this.#stream.offer(event)) this.stop();
    } catch (error) {
      this.threw(error);
    }
  }

  compacted(oldest: Revision): void {
    if (this.#stopped) return;
    this.stop();
    try {
      this.#stream.onCompacted(oldest);
    } catch (error) {
      this.threw(error);
    }
  }

  threw(error: unknown): void {
    this.stop();
    this.#stream.threw(error);
  }
}
