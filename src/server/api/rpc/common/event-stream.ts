import {
  assert,
  type ClusterError,
  type ErrorBoundary,
  limits,
  must,
  type Revision,
  revision,
} from '../../../../base/index.ts';
import type { Glob } from '../../../../core/paths/index.ts';
import { type Event, eventFiles, type File, isLoaded } from '../../../../core/tree/index.ts';
import type { Cancel, ClientNode, Lane, Slice, Task } from '../../../node/index.ts';
import type { FilteredWatcher } from '../auth/authorized-node.ts';
import { type ResponseGate, ResponseSlot } from '../flow/response-gate.ts';
import { estimateEvent, estimates } from '../memory/estimates.ts';
import type { AbandonableWait } from './client-connection.ts';
import { scanStepsPerEvent, scanStepsPerRevision } from './pending-requests.ts';

/** Receives the output of an event stream. */
export type EventSink = {
  /**
   * Delivers the remaining events up to revision `progress`. An empty list is a progress
   * notification. The events' values are in memory during this call. `entryEnds` is that of the
   * `events` reply.
   */
  readonly onEvents: (
    events: readonly Event[],
    progress: Revision,
    entryEnds?: readonly Revision[],
  ) => void;
  /** Ends the stream: it needed revision `next`, but the history before `oldest` was compacted. */
  readonly onCompacted: (next: Revision, oldest: Revision) => void;
  /** Ends the stream because a value cannot be read, or with the error of `checkScope`. */
  readonly onError: (error: ClusterError) => void;
  /** Ends the stream after an unexpected exception. */
  readonly onException: (error: unknown) => void;
  /** The stream is live while it has caught up and waits for future events. It starts as not live. */
  readonly onLiveChanged?: (isLive: boolean) => void;
};

export type EventStreamDeps = {
  readonly node: ClientNode;
  readonly lane: Lane;
  readonly responseGate: ResponseGate;
  readonly glob: Glob;
  readonly fromRevision: Revision;
  /** If true, each event includes the previous value, which counts towards its size. */
  readonly includesPrevious?: boolean;
  /** If true, the stream reports where log entries end, and reports its progress past each end at once. */
  readonly marksEntries?: boolean;
  /**
   * Returns an error if the stream must end because the client's permissions have changed. It runs
   * whenever events are filtered, so even a change that is soon reverted cannot hide an event.
   */
  readonly checkScope?: () => ClusterError | null;
  readonly sink: EventSink;
};

/** Consecutive events from the history, and the revision after them. */
type EventBatch = {
  readonly events: Event[];
  /** Recorded with the events, because the history may lose them while their values are read. */
  readonly entryEnds: Revision[];
  readonly files: File[];
  bytes: number;
  nextRevision: Revision;
};

/** Why a batch ends. A revision is the oldest one in a history that no longer has the next event. */
type BatchEnd = 'full' | 'noCredits' | 'caughtUp' | Revision;

/**
 * Serves a watch or a wait, with flow control. It delivers every matching event from revision `from` on,
 * exactly once and in order, or ends with `compacted`, which says where to resume (invariant W1).
 *
 * The client grants one credit per event. The stream is live until an event arrives without a
 * credit or memory for it. It then unsubscribes from the node and keeps only the next revision. When
 * resumed, it reads the history in slices until it has caught up. A slow client therefore costs
 * almost no memory, and an idle watch never falls behind.
 */
export class EventStream implements AbandonableWait, Task {
  readonly #deps: EventStreamDeps;
  #nextRevision: Revision;
  /** The last revision reported to the client as complete. */
  #reportedRevision: number;
  /** The client holds events back until the stream's progress reaches this revision. */
  #awaitedEntryEnd = 0;
  #eventCredits = 0;
  #liveSubscription: LiveSubscription | null = null;
  /** True while the stream reads history, or waits for the memory or the values of a batch. */
  #isReadingHistory = false;
  #slot: ResponseSlot | null = null;
  #isDone = false;

  constructor(deps: EventStreamDeps) {
    this.#deps = deps;
    this.#nextRevision = deps.fromRevision;
    this.#reportedRevision = deps.fromRevision - 1;
    // The client may be resuming in the middle of an entry.
    if (deps.marksEntries) this.#awaitedEntryEnd = deps.fromRevision;
  }

  /** Grants credits for `count` more events. */
  addCredits(count: number): void {
    this.#eventCredits = Math.min(this.#eventCredits + count, Number.MAX_SAFE_INTEGER);
    if (this.#isDone || this.#liveSubscription !== null || this.#isReadingHistory) return;
    try {
      if (this.#nextRevision <= this.#deps.node.view().revision) {
        this.#isReadingHistory = true;
        this.#deps.lane.start(this);
      } else if (!this.endIfScopeChanged()) {
        // The history could lose the first event while the stream queues behind other reads.
        this.#goLive();
      }
    } catch (error) {
      this.onException(error);
    }
  }

  /** Stops the stream without notifying the client. */
  abandon(): void {
    this.#isDone = true;
    this.#deps.lane.cancel(this);
    this.#slot?.release();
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
    if (this.endIfScopeChanged()) return;
    if (this.#liveSubscription?.mayHaveUndeliveredEvents === false)
      this.#sendProgress(latest, revisionsMin);
  }

  /** Returns true if it has ended the stream. */
  endIfScopeChanged(): boolean {
    const error = this.#deps.checkScope?.() ?? null;
    if (error === null) return false;
    this.abandon();
    this.#deps.sink.onError(error);
    return true;
  }

  #sendProgress(latest: Revision, revisionsMin: number): void {
    const isAwaited = this.#reportedRevision < this.#awaitedEntryEnd;
    if (latest - this.#reportedRevision < (isAwaited ? 1 : revisionsMin)) return;
    if (!this.#deps.responseGate.canSend(estimates.responseItem)) return;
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
    try {
      if (this.endIfScopeChanged()) return false;
      const batch: EventBatch = {
        events: [],
        entryEnds: [],
        files: [],
        bytes: 0,
        nextRevision: this.#nextRevision,
      };
      const end = this.#fillBatch(batch);
      const revisions = Math.min(batch.nextRevision - this.#nextRevision, limits.catchUpRevisions);
      slice.spend(revisions * scanStepsPerRevision + batch.events.length * scanStepsPerEvent);
      if (!this.#trySendBatch(batch) || this.#isDone) return false;
      if (end === 'full') return true;
      this.#isReadingHistory = false;
      this.#slot = null;
      if (end === 'caughtUp') this.#goLive();
      else if (end !== 'noCredits') this.#endCompacted(end);
    } catch (error) {
      this.onException(error);
    }
    return false;
  }

  #fillBatch(batch: EventBatch): BatchEnd {
    const { node, glob, includesPrevious = false, responseGate } = this.#deps;
    const { events } = batch;
    // For a client that is behind, it is enough to find the next event.
    const bytesMax = this.#slot?.reservedBytes || (responseGate.hasCapacity() ? Infinity : 0);
    let work = 0;
    let left: number = limits.catchUpRevisions;
    while (left > 0 && events.length < limits.catchUpEvents && work < limits.watchSearchWork) {
      const past = node.findPastEvent(glob, batch.nextRevision, left);
      if (past.kind === 'compacted') return past.oldestRevision;
      if (past.kind === 'none') {
        batch.nextRevision = past.nextRevision;
        return past.nextRevision > node.view().revision ? 'caughtUp' : 'full';
      }
      const { event } = past;
      left -= event.revision - batch.nextRevision + 1;
      batch.nextRevision = event.revision;
      if (events.length >= this.#eventCredits) return 'noCredits';
      const files = eventFiles(event, includesPrevious);
      const bytes = batch.bytes + estimateEvent(event, files);
      if (events.length > 0 && bytes > bytesMax) break;
      events.push(event);
      if (this.#deps.marksEntries) batch.entryEnds.push(node.entryEndAt(event.revision));
      batch.files.push(...files);
      batch.bytes = bytes;
      batch.nextRevision = revisionAfter(event);
      work += past.matchCost;
      if (bytes >= limits.batchBytesMax) break;
    }
    return 'full';
  }

  /** Returns false if the stream continues later, once it has the memory or the values. */
  #trySendBatch(batch: EventBatch): boolean {
    const [first] = batch.events;
    if (first !== undefined) {
      this.#nextRevision = first.revision;
      const slot = this.#getSlot();
      if (!slot.reserve(batch.bytes)) return false;
      if (!batch.files.every(isLoaded)) {
        slot.load(
          batch.files,
          (error) => this.#onLoaded(batch, error),
          (error) => this.onException(error),
        );
        return false;
      }
    }
    this.#slot?.release();
    this.#sendBatch(batch);
    return true;
  }

  #onLoaded(batch: EventBatch, error: ClusterError | null): void {
    // A value of this batch is gone, so a client that resumes must start after it.
    if (error?.code === 'ERR_COMPACTED')
      return this.#endCompacted(
        revisionAfter(must(batch.events.at(-1), 'a loaded batch must have events')),
      );
    if (error !== null) {
      this.abandon();
      return this.#deps.sink.onError(error);
    }
    this.#sendBatch(batch);
    if (!this.#isDone) this.#deps.lane.enqueue(this);
  }

  #getSlot(): ResponseSlot {
    this.#slot ??= new ResponseSlot(this.#deps.responseGate, () => this.#deps.lane.start(this));
    return this.#slot;
  }

  #goLive(): void {
    // This runs synchronously after the last history read, so no event can be missed.
    this.#liveSubscription = new LiveSubscription(this);
    this.#liveSubscription.start(this.#deps.node, this.#deps.glob, this.#nextRevision);
    this.#deps.sink.onLiveChanged?.(true);
    // Tell a client that was reading history that it has caught up.
    this.#sendProgress(this.#deps.node.view().revision, 1);
  }

  /**
   * Called only by `LiveSubscription`. Returns false if the event was not sent and the stream has
   * paused or ended.
   */
  trySendEvent(event: Event): boolean {
    if (this.endIfScopeChanged()) return false;
    const { includesPrevious = false, lane, marksEntries, node, responseGate } = this.#deps;
    assert(
      event.revision >= this.#nextRevision,
      'W2: a watch must not receive a duplicate or older event',
    );
    this.#nextRevision = event.revision;
    // Only a search of the history shows which of an entry's events is the last to match.
    const needsHistory = marksEntries && node.entryEndAt(event.revision) > event.revision;
    if (
      needsHistory ||
      this.#eventCredits === 0 ||
      !responseGate.canSendEvent(event, includesPrevious)
    ) {
      this.#liveSubscription = null;
      this.#deps.sink.onLiveChanged?.(false);
      this.#isReadingHistory = this.#eventCredits > 0;
      if (this.#isReadingHistory && this.#getSlot().reserve(0)) lane.enqueue(this);
      return false;
    }
    this.#send([event], event.revision);
    this.#nextRevision = revisionAfter(event);
    return true;
  }

  /** Called only by `LiveSubscription`. */
  onCompacted(oldest: Revision): void {
    this.#liveSubscription = null;
    this.#endCompacted(oldest);
  }

  #sendBatch({ entryEnds, events, nextRevision }: EventBatch): void {
    this.#nextRevision = nextRevision;
    const last = events.at(-1);
    if (last === undefined) return;
    if (entryEnds.every((end, i) => end === events[i]?.revision))
      return this.#send(events, last.revision);
    this.#awaitedEntryEnd = entryEnds.at(-1) ?? 0;
    this.#send(events, revision(nextRevision - 1), entryEnds);
  }

  #send(events: readonly Event[], progress: Revision, entryEnds?: readonly Revision[]): void {
    this.#eventCredits -= events.length;
    assert(this.#eventCredits >= 0, 'a watch must not send more events than it has credits for');
    this.#reportedRevision = progress;
    this.#deps.sink.onEvents(events, progress, entryEnds);
  }

  #endCompacted(oldest: Revision): void {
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
class LiveSubscription implements FilteredWatcher, ErrorBoundary {
  readonly #stream: EventStream;
  #cancel: Cancel | null = null;
  #isStopped = false;
  #deliveryState = { isDelayed: false };

  constructor(stream: EventStream) {
    this.#stream = stream;
  }

  start(node: ClientNode, glob: Glob, from: Revision): void {
    const cancel = node.watch(glob, from, this);
    if (this.#isStopped) cancel();
    else this.#cancel = cancel;
  }

  /** True while the node may have applied events that it has not yet delivered to this watch. */
  get mayHaveUndeliveredEvents(): boolean {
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

  onHiddenEvent(): void {
    if (!this.#isStopped) this.#stream.endIfScopeChanged();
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
