import {
  assert,
  type ChangeLabel,
  type ChangeTag,
  isSamePurpose,
  limits,
  must,
  type Revision,
  Ring,
  toWriteSource,
  type WriteSource,
} from '../../base/index.ts';
import type { Glob, Path } from '../paths/index.ts';
import {
  type Command,
  type Event,
  eventBodyBytes,
  type File,
  StoredEvent,
  type TreeState,
  type UnfilteredView,
  type View,
} from '../tree/index.ts';
import type { BusyGap, SourcedEvent } from './busy-gaps.ts';
import { BusyVersions } from './busy-versions.ts';
import { EtcdTimeline, type SavedEtcdTimeline } from './etcd-timeline.ts';
import { PastEvents } from './past-events.ts';
import { PastViews } from './past-views.ts';
import { type PinStep, Pins } from './pins.ts';
import { isCounterEntry, isTransient } from './routine.ts';
import { SparseEvents } from './sparse-events.ts';

export type HistoryOptions = {
  /** `sweep` evicts the views that are at least this many revisions behind the latest. */
  readonly revisionsMax: number;
  /**
   * `sweep` also evicts views that were superseded this many sweeps ago. By default there is no age
   * limit.
   */
  readonly viewRetentionSweeps?: number | undefined;
  /**
   * Above this size, the oldest views are evicted immediately. Pinned views may use up to half of
   * it.
   */
  readonly bytesMax: number;
  /** How many sweeps an event is retained after its view is evicted. */
  readonly eventRetentionSweeps: number;
  /** The size limit for events whose views have been evicted. */
  readonly eventBytesMax: number;
  /** If true, routine events and versions of busy files make way for older ones at that limit. See `History.sparse`. */
  readonly dropsRoutineFirst?: boolean;
};

type SavedSparseEvents = {
  /** Latest first. */
  readonly events: readonly SourcedEvent[];
  readonly busyGaps: readonly BusyGap[];
  readonly startRevision: number;
  readonly startSeconds: number;
};

/** The history that leads up to a snapshot. */
export type SavedHistory = {
  /** Latest first. */
  readonly events: readonly Event[];
  /** The source of each event. */
  readonly sources: readonly (WriteSource | undefined)[];
  /** True for each event that was routine when it was saved. */
  readonly routineFlags: readonly boolean[];
  readonly startSeconds: number;
  readonly sparse: SavedSparseEvents | null;
  readonly etcdTimeline: SavedEtcdTimeline;
};

/** Estimated memory per revision besides the path and bodies: its view and the replaced file. */
const viewBytes = 512;
/** The same estimate for an event whose view has been evicted. */
const eventBytes = 256;
/** The members' heartbeats stay below this share of a busy node's events. */
const droppableShareMin = 1 / 256;
/** In the last sixteenth of the space, each new byte moves up to 16, which covers all that may become sparse. */
const earlyMoveRatio = 16;
/** A large event moves fewer, and starts sooner, so that the same work is spread over this many like it. */
const earlyMoveStepsMin = 32;

export const estimateRetainedEvent = (event: Event): number =>
  eventBytes + event.path.length + eventBodyBytes(event);

/**
 * A node's recent history: a view of the tree for each recent revision, and events for a longer
 * period. Its views start at the snapshot that the node loaded.
 *
 * Views can cost more than events, and the operator configures how many are kept. Events are also
 * retained by time, because a client that watches a busy cluster and loses its node needs every
 * event until it has reconnected to another.
 */
export class History {
  readonly #options: HistoryOptions;
  readonly etcdTimeline: EtcdTimeline;
  #startRevision = 0;
  #startSeconds = 0;
  #events = new PastEvents(0);
  /** `null` without `dropsRoutineFirst`. */
  #busyVersions: BusyVersions | null = null;
  #sparse = new SparseEvents(0, 0, 0);
  #views: PastViews | null = null;
  #pins = new Pins(0);
  #oldestRevision = 0;
  /** The size of the revisions that have views, and of the older events. */
  #readableRevisionsBytes = 0;
  #viewlessEventBytes = 0;
  /** The part of `#viewlessEventBytes` that is routine or a droppable version of a busy file. */
  #droppableBytes = 0;
  /** The size of the contiguous events that would become sparse, and of the markers for the others. */
  #notableBytes = 0;
  /** The latest revision and the oldest readable revision, as of earlier sweeps. */
  #viewExpiryDelayLine: DelayedValue | null = null;
  #eventExpiryDelayLine = new DelayedValue(0);
  #current: TreeState | null = null;
  /** The first revision that is served from the current state. */
  #currentStateFirstRevision = 0;
  #lastLabel: Extract<ChangeLabel, object> | null = null;

  constructor(options: HistoryOptions) {
    assert(options.revisionsMax > 0, 'revisionsMax must be positive');
    this.#options = options;
    this.etcdTimeline = new EtcdTimeline(options.revisionsMax + options.eventBytesMax / eventBytes);
    this.#resetRetentionDelays();
  }

  /**
   * Resets the history to the revision of `state`, with the events of `saved` or else only the last
   * one. Everything else is discarded, because there may be a gap.
   */
  resetTo(state: TreeState, saved?: SavedHistory): void {
    this.etcdTimeline.resetTo(state, saved?.etcdTimeline);
    this.#restartAt(state, saved);
  }

  /** Replaces `push` for a change with too many events to add at once. Discards all earlier events. */
  skip(state: TreeState, events: readonly Event[], tag?: ChangeLabel): void {
    this.etcdTimeline.record(state, events, tag);
    this.#restartAt(state);
  }

  #restartAt(state: TreeState, saved?: SavedHistory): void {
    const { revision } = state;
    const { events = [], sources = [], routineFlags = [], startSeconds = 0 } = saved ?? {};
    const earlier = events.slice(1).reverse();
    this.#startRevision = revision - events.length;
    this.#startSeconds = startSeconds;
    this.#events = new PastEvents(revision - earlier.length);
    const { dropsRoutineFirst, eventBytesMax } = this.#options;
    this.#busyVersions = dropsRoutineFirst
      ? new BusyVersions(this.#events, {
          bytesMax: eventBytesMax,
          getNotableBytes: () => this.notableBytes,
          getEventBytes: (at) => eventBytes + this.#events.sizeAt(at),
          onDroppable: this.#onDroppable,
        })
      : null;
    this.#sparse = restoreSparseEvents(
      saved?.sparse ?? {
        events: [],
        busyGaps: [],
        startRevision: this.#startRevision,
        startSeconds,
      },
      startSeconds,
      eventBytesMax / limits.historyBusyGapsDivisor,
    );
    this.#oldestRevision = this.#events.oldestRevision;
    const laterEventCounts = countLaterEvents(sources);
    this.#viewlessEventBytes = this.#droppableBytes = this.#notableBytes = 0;
    for (const event of earlier) {
      const age = revision - event.revision;
      const laterCount = laterEventCounts[age] ?? age;
      this.#pushEvent(event.revision, event, sources[age], laterCount, routineFlags[age] === true);
      this.#countAsViewless(this.#oldestRevision++);
    }
    this.#pushEvent(
      revision,
      events[0] ?? state.lastEvent,
      sources[0],
      0,
      routineFlags[0] === true,
    );
    this.#views = new PastViews(state, {
      get: (key) => this.current.leases.get(key),
      scan: (from, isAfter) => this.current.leases.scan(from, isAfter),
    });
    this.#pins = new Pins(this.#options.bytesMax / 2);
    this.#readableRevisionsBytes = viewBytes + this.#events.sizeAt(revision);
    this.#resetRetentionDelays();
    this.#current = state;
    this.#currentStateFirstRevision = revision;
  }

  #pushEvent(
    revision: number,
    event: Event | null,
    source: WriteSource | ChangeTag | undefined,
    laterEventCount: number,
    isCounter: boolean,
  ): void {
    const isRoutine =
      this.#options.dropsRoutineFirst === true &&
      event !== null &&
      (isCounter ||
        (typeof source === 'object'
          ? isTransient(event, source.tag, source.purpose)
          : isTransient(event, source)));
    const previous = this.#busyVersions?.findPrevious(event) ?? 0;
    this.#events.push(event, source, laterEventCount, isRoutine);
    const bytes = eventBytes + this.#events.sizeAt(revision);
    if (!isRoutine) this.#notableBytes += bytes;
    this.#busyVersions?.push(event, bytes, previous);
  }

  readonly #onDroppable = (revision: number): void => {
    const bytes = eventBytes + this.#events.sizeAt(revision);
    this.#notableBytes += this.#estimateMarker(revision) - bytes;
    if (revision < this.#oldestRevision) this.#droppableBytes += bytes;
  };

  #estimateMarker(revision: number): number {
    if (typeof this.#events.sourceAt(revision)?.tag !== 'string') return 0;
    return eventBytes + (this.#events.at(revision)?.path.length ?? 0);
  }

  /**
   * Adds the events of one change and the resulting state. A read at any of their revisions returns
   * that state, so the change appears atomic.
   */
  push(state: TreeState, events: readonly Event[], label?: ChangeLabel, command?: Command): void {
    const tag = this.#shareLabel(label);
    const before = this.current;
    const bytesBefore = this.#readableRevisionsBytes;
    let newest = before.revision;
    this.etcdTimeline.record(state, events, tag);
    this.#events.recordIfBulkDelete(events);
    const source =
      typeof tag === 'object' || (tag !== undefined && events.length > 1)
        ? toWriteSource(tag, newest + 1)
        : tag;
    const isCounter = isCounterEntry(command, events, tag);
    for (const event of events) {
      newest++;
      assert(event.revision === newest, 'T1: the history must have no gaps');
      this.#pushEvent(newest, event, source, state.revision - newest, isCounter);
      this.#readableRevisionsBytes += viewBytes + this.#events.sizeAt(newest);
    }
    assert(state.revision === newest, 'T1: the last event must have the revision of the state');
    if (events.length > 0) {
      this.#pastViews.push(this.#currentStateFirstRevision, before);
      this.#currentStateFirstRevision = before.revision + 1;
    }
    // A change without events can still modify leases.
    this.#current = state;
    this.#pins.detachViewsAndEnforceLimit(
      this.#oldestRevision,
      this.#readableRevisionsBytes - bytesBefore,
    );
    const bytesMax = this.#options.bytesMax - this.#pins.bytes;
    while (
      this.#readableRevisionsBytes + this.#pastViews.bytes > bytesMax &&
      this.#oldestRevision < newest
    )
      this.#evictOldestView();
  }

  /** Each request of a change repeats its purpose, which needs only one copy. */
  #shareLabel(label: ChangeLabel | undefined): ChangeLabel | undefined {
    if (typeof label !== 'object') return label;
    const last = this.#lastLabel;
    if (last?.tag === label.tag && isSamePurpose(last.purpose, label.purpose)) return last;
    this.#lastLabel = label;
    return label;
  }

  get current(): TreeState {
    assert(this.#current !== null, 'start() must be called before using the history');
    return this.#current;
  }

  /** The estimated size of the retained revisions and events, including their values. */
  get bytes(): number {
    return this.#readableRevisionsBytes + (this.#views?.bytes ?? 0) + this.#olderBytes;
  }

  /** The size of everything that shares `eventBytesMax`. */
  get #olderBytes(): number {
    return this.#viewlessEventBytes + this.#sparse.bytes + this.#sparse.gapBytes;
  }

  /** The estimated size of all retained events that are sparse or would become so. */
  get notableBytes(): number {
    return this.#notableBytes + this.#sparse.bytes;
  }

  /**
   * The events up to `startRevision` that are neither routine nor surplus versions of busy files. They share
   * `eventBytesMax`, but displace only as many bytes as the contiguous events spend on those, so at most half.
   * Watches never read them.
   */
  get sparse(): SparseEvents {
    return this.#sparse;
  }

  /** The oldest readable revision. Its event is also retained. */
  get oldestRevision(): Revision {
    return this.#oldestRevision as Revision;
  }

  /** The oldest revision of the contiguous events. */
  get oldestEventRevision(): Revision {
    return this.#events.oldestRevision as Revision;
  }

  /** Every event after this revision is retained, with the whole file that it replaced. */
  get startRevision(): number {
    return this.#startRevision;
  }

  /** No client wrote `startRevision` or an earlier one after this Unix time. 0 if unknown. */
  get startSeconds(): number {
    return this.#startSeconds;
  }

  /** Returns the view at a revision. A revision below 1 is treated as 1. */
  viewAt(revision: number): (View & UnfilteredView) | 'compacted' | 'future' {
    const requested = Math.max(1, revision);
    if (requested > this.current.revision) return 'future';
    if (requested >= this.#currentStateFirstRevision && requested >= this.#oldestRevision)
      return this.current;
    const pinned = this.#pins.viewAt(requested);
    return (
      pinned ?? (requested < this.#oldestRevision ? 'compacted' : this.#pastViews.at(requested))
    );
  }

  /**
   * Keeps `revision` readable for a listing in progress, and the events after it for a watch that follows
   * the listing. Does nothing if the revision is not readable.
   */
  pin(revision: number, step: PinStep): void {
    const { current, oldestRevision } = this;
    if (step === 'end') {
      // A revision in the newer half of the history stays readable for a while anyway.
      return this.#pins.release(revision, revision - oldestRevision < current.revision - revision);
    }
    if (revision > current.revision) return;
    let view = this.#pins.viewAt(revision);
    if (view === null && revision >= oldestRevision) {
      view =
        revision >= this.#currentStateFirstRevision
          ? this.#pastViews.toPastView(current)
          : this.#pastViews.at(revision);
    }
    if (view === null) return;
    this.#pins.pin(revision, view, step === 'begin', {
      oldestRevision,
      bytes: this.#readableRevisionsBytes,
    });
  }

  /**
   * Yields the replaced files that listings in progress may still read, although their events may
   * have been evicted. Yields `null` for other work.
   */
  scanPinnedFiles(): Generator<File | null, void> {
    return this.#pins.scanReplacedFiles();
  }

  /** Returns the event at a revision. A revision below 1 is treated as 1. */
  eventAt(revision: number): Event | 'compacted' | 'future' {
    const requested = Math.max(1, revision);
    if (requested > this.current.revision) return 'future';
    return this.#events.at(requested) ?? 'compacted';
  }

  /** Returns the event at a revision, whether it is contiguous or sparse. */
  findEvent(revision: number): Event | null {
    const sparse = this.#sparse;
    const event = this.#events.at(revision) ?? sparse.eventAt(sparse.findFirstAfter(revision - 1));
    const isMarker = revision <= this.#startRevision && event?.kind === 'nop';
    return event?.revision === revision && !isMarker ? event : null;
  }

  /** Returns the latest event up to `revision` that is not routine, whether it is contiguous or sparse. */
  findNotableEvent(revision: number): SourcedEvent | null {
    for (let at = revision; at > this.#startRevision; at--) {
      const event = this.#events.isRoutineAt(at) ? null : this.#events.at(at);
      if (event instanceof StoredEvent) return { event, source: this.sourceAt(at) };
    }
    return this.#sparse.at(this.#sparse.findFirstAfter(revision) - 1);
  }

  /**
   * Yields the events up to `revision`: the contiguous ones, and then the sparse ones. In that order, it
   * misses none that becomes sparse while the caller pauses, but may yield it twice.
   */
  *listEventsThrough(revision: number): Generator<Event, void> {
    for (let at = this.#events.oldestRevision; at <= revision; at++) {
      const event = this.#events.at(at);
      if (event !== null) yield event;
    }
    const sparse = this.#sparse;
    const end = sparse.findFirstAfter(revision);
    for (let index = sparse.firstIndex; index < end; index++) {
      const event = sparse.eventAt(index);
      if (event !== null) yield event;
    }
  }

  /** Returns true if a contiguous event will be dropped without a trace instead of becoming sparse. */
  isRoutineAt(revision: number): boolean {
    return this.#events.isRoutineAt(revision);
  }

  /** Returns true if a contiguous event will leave a `BusyGap` instead of becoming sparse. */
  isBusyAt(revision: number): boolean {
    return this.#busyVersions?.isDroppableAt(revision) === true;
  }

  /** Returns the path of that gap if it is the one of the event's directory. */
  directoryGapAt(revision: number): Path | null {
    return this.#busyVersions?.directoryGapAt(revision) ?? null;
  }

  #isDroppableAt(revision: number): boolean {
    return this.isRoutineAt(revision) || this.isBusyAt(revision);
  }

  /** Returns the last revision of the log entry that a retained event belongs to. */
  entryEndAt(revision: number): Revision {
    return this.#events.entryEndAt(revision) as Revision;
  }

  /** Returns the request that caused a retained event, if it was recorded. */
  sourceAt(revision: number): WriteSource | undefined {
    return this.#events.sourceAt(revision);
  }

  /**
   * Returns a revision after which no retained event deleted `path`. That is the revision of its last
   * delete, or 0 if there is none, unless many files near it were deleted at once.
   */
  lastDeleteRevision(path: Path): number {
    return this.#events.lastDeleteRevision(path);
  }

  /**
   * Returns a revision such that no event from `revision` up to it, exclusively, can match `glob`.
   * It does a bounded amount of work, so the event at the result need not match either.
   * `revision` must be retained.
   */
  skipEventsOutside({ exactPath, literalPrefix }: Glob, revision: number): number {
    const endPath = literalPrefix + (exactPath === null ? '\x7f' : '\0');
    return this.#events.skipOutside(revision, literalPrefix, endPath);
  }

  /**
   * Returns the events from `revision` onwards, in order. A revision below 1 is treated as 1. The
   * result must be consumed synchronously. To read in slices, use `eventAt`, which reports
   * compaction.
   */
  eventsFrom(revision: number): Iterable<Event> | 'compacted' {
    return this.eventAt(revision) === 'compacted'
      ? 'compacted'
      : this.#iterateEventsFrom(Math.max(1, revision));
  }

  *#iterateEventsFrom(revision: number): Generator<Event, void> {
    for (let at = revision; ; at++) {
      const event = this.eventAt(at);
      if (event === 'future') return;
      assert(event !== 'compacted', 'eventsFrom() must be consumed before the next sweep');
      yield event;
    }
  }

  /**
   * Evicts views beyond `revisionsMax` or `viewRetentionSweeps`, and events whose views were
   * evicted `eventRetentionSweeps` sweeps ago. The owner calls this once a second, like the
   * original doozerd. Between sweeps, only the byte limits apply.
   *
   * @param wallSeconds  the current Unix time, if it is known.
   */
  sweep(wallSeconds = 0): void {
    this.#startSeconds ||= wallSeconds;
    this.#sparse.startSeconds ||= wallSeconds;
    this.etcdTimeline.startSeconds ||= wallSeconds;
    this.#trimViewsTo(this.#options.revisionsMax);
    const expiredBefore =
      this.#viewExpiryDelayLine?.recordAndGetDelayed(this.current.revision) ?? 0;
    while (this.oldestRevision < expiredBefore) this.#evictOldestView();
    this.#pins.expireIdlePins();
    const readable = Math.min(
      this.#eventExpiryDelayLine.recordAndGetDelayed(this.oldestRevision),
      this.#pins.oldestRevision,
    );
    this.#sparse.dropBefore(readable);
    while (this.#events.oldestRevision < readable) this.#evictOldestEvent(false);
  }

  #resetRetentionDelays(): void {
    const { eventRetentionSweeps, viewRetentionSweeps } = this.#options;
    this.#viewExpiryDelayLine =
      viewRetentionSweeps === undefined ? null : new DelayedValue(viewRetentionSweeps);
    this.#eventExpiryDelayLine = new DelayedValue(eventRetentionSweeps);
  }

  /**
   * Evicts all views but the latest. Call this when more revisions are about to be applied than the
   * history retains. Otherwise, replaying a long log would fill memory with views that are never
   * read.
   */
  evictPastViews(): void {
    this.#trimViewsTo(1);
  }

  #trimViewsTo(count: number): void {
    const { revision } = this.current;
    while (this.oldestRevision <= revision - count) this.#evictOldestView();
  }

  get #pastViews(): PastViews {
    return must(this.#views, 'start() must be called before using the history');
  }

  #evictOldestView(): void {
    const size = this.#events.sizeAt(this.#oldestRevision);
    const event = this.#pins.isEmpty ? null : this.#events.at(this.#oldestRevision);
    if (event !== null) this.#pins.recordCompacted(event);
    this.#countAsViewless(this.#oldestRevision);
    this.#pastViews.evict(this.#oldestRevision++);
    if (this.#oldestRevision >= this.#currentStateFirstRevision) this.#pastViews.clear();
    this.#readableRevisionsBytes -= viewBytes + size;
    const { eventBytesMax } = this.#options;
    while (this.#olderBytes > eventBytesMax) {
      if (this.#sparse.bytes > this.#droppableBytes) this.#sparse.dropOldest();
      else if (this.#hasDroppableLoad) this.#moveOldest();
      else this.#evictOldestEvent(false);
    }
    if (this.#hasDroppableLoad) this.#moveEarly(eventBytes + size);
  }

  /** Makes the oldest event sparse, or drops it. Versions of busy files leave with their whole entry. */
  #moveOldest(): void {
    const events = this.#events;
    const first = events.oldestRevision;
    const last = this.isBusyAt(first) ? events.entryEndAt(first) : first;
    do this.#evictOldestEvent(true);
    while (events.oldestRevision <= last && events.oldestRevision < this.#oldestRevision);
  }

  /** False if droppable events take too little space to be worth the cost of moving the others. */
  get #hasDroppableLoad(): boolean {
    return this.#droppableBytes > this.#options.eventBytesMax * droppableShareMin;
  }

  /**
   * Makes the oldest events sparse shortly before the size limit. Moving them frees nothing, so at the
   * limit a single write would have to move all that precede the next droppable one.
   */
  #moveEarly(newBytes: number): void {
    const { eventBytesMax } = this.#options;
    const freeBytes = eventBytesMax - this.#olderBytes;
    if (freeBytes > Math.max(eventBytesMax / earlyMoveRatio, earlyMoveStepsMin * newBytes)) return;
    const stepBytes = Math.max(newBytes, eventBytesMax / 2 / earlyMoveStepsMin);
    const bytesMax = Math.min(earlyMoveRatio * newBytes, stepBytes);
    const sparseBytesMax = Math.min(this.#droppableBytes, this.#sparse.bytes + bytesMax);
    for (;;) {
      const revision = this.#events.oldestRevision;
      const bytes = eventBytes + this.#events.sizeAt(revision);
      if (this.#isDroppableAt(revision) || this.#sparse.bytes + bytes > sparseBytesMax) return;
      if (this.#viewlessEventBytes - bytes < eventBytesMax / 2) return;
      this.#evictOldestEvent(true);
    }
  }

  #countAsViewless(revision: number): void {
    const bytes = eventBytes + this.#events.sizeAt(revision);
    this.#viewlessEventBytes += bytes;
    if (this.#isDroppableAt(revision)) this.#droppableBytes += bytes;
  }

  /** Evicts the oldest contiguous event. Unless `keepsSparse`, no earlier event remains either. */
  #evictOldestEvent(keepsSparse: boolean): void {
    const events = this.#events;
    const revision = events.oldestRevision;
    assert(revision < this.oldestRevision, 'the event of a readable revision must be retained');
    const bytes = eventBytes + events.sizeAt(revision);
    const isRoutine = events.isRoutineAt(revision);
    const isBusy = this.isBusyAt(revision);
    this.#viewlessEventBytes -= bytes;
    if (isRoutine || isBusy) this.#droppableBytes -= bytes;
    if (!isRoutine) this.#notableBytes -= isBusy ? this.#estimateMarker(revision) : bytes;
    // The last event of a snapshot is at `startRevision`, because it lacks the file that it replaced.
    const isKept = keepsSparse && !isRoutine && revision > this.#startRevision;
    const event = isKept ? events.at(revision) : null;
    if (event instanceof StoredEvent) {
      const source = events.sourceAt(revision);
      const marker = isBusy
        ? this.#sparse.omit({ event, source }, this.directoryGapAt(revision))
        : null;
      if (!isBusy) this.#sparse.push(event, source, bytes);
      if (marker)
        this.#sparse.push(marker.event, marker.source, estimateRetainedEvent(marker.event));
    }
    this.#busyVersions?.shift();
    this.#startRevision = revision;
    this.#startSeconds = events.shift() || this.#startSeconds;
    if (!keepsSparse) this.#sparse.restartAfter(revision, this.#startSeconds);
  }
}

function restoreSparseEvents(
  saved: SavedSparseEvents,
  endSeconds: number,
  gapBytesMax: number,
): SparseEvents {
  const sparse = new SparseEvents(saved.startRevision, saved.startSeconds, gapBytesMax);
  for (const { event, source } of saved.events.toReversed())
    sparse.push(event, source, estimateRetainedEvent(event));
  sparse.restoreBusyGaps(saved.busyGaps, endSeconds);
  return sparse;
}

/**
 * Returns, for each saved event, how many later ones belong to the same log entry. A saved history
 * does not separate adjacent entries without a source, such as lease expiries, so they count as one.
 */
function countLaterEvents(sources: SavedHistory['sources']): number[] {
  let count = 0;
  return sources.map((source, age) => {
    const isSameEntry = age > 0 && source?.firstRevision === sources[age - 1]?.firstRevision;
    count = isSameEntry ? count + 1 : 0;
    return count;
  });
}

/**
 * Limits the number of samples. This is precise enough for retention times, and one sample per
 * second for a month would take megabytes.
 */
const samplesMax = 1000;

type DelayedSample = { readonly callNumber: number; readonly value: number };

/**
 * A delay line for an increasing number: returns its value from `delayCalls` calls earlier, or up
 * to 0.1 % more.
 */
class DelayedValue {
  readonly #delayCalls: number;
  readonly #callsPerSample: number;
  readonly #samples = new Ring<DelayedSample>(0);
  #callCount = 0;
  #delayedValue = 0;

  constructor(delayCalls: number) {
    this.#delayCalls = delayCalls;
    this.#callsPerSample = Math.max(1, Math.floor(delayCalls / samplesMax));
  }

  /**
   * Records `value` and returns the delayed value, which is 0 until `delayCalls` calls have passed.
   */
  recordAndGetDelayed(value: number): number {
    const now = this.#callCount++;
    const last = this.#samples.at(this.#samples.endIndex - 1);
    if (last === null || now - last.callNumber >= this.#callsPerSample)
      this.#samples.push({ callNumber: now, value });
    for (;;) {
      const first = this.#samples.at(this.#samples.firstIndex);
      if (first === null || now - first.callNumber < this.#delayCalls) return this.#delayedValue;
      this.#delayedValue = first.value;
      this.#samples.shift();
    }
  }
}
