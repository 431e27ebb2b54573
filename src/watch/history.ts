import { assert, must, type Revision } from '../base/index.ts';
import type { Path } from '../paths/index.ts';
import type { Event, TreeState, View } from '../tree/index.ts';
import { Earlier } from './earlier.ts';
import { PastEvents } from './past-events.ts';
import { PastViews } from './past-views.ts';
import { type PinStep, Pins } from './pins.ts';

export type HistoryOptions = {
  /** `sweep` forgets the views of revisions that are this far behind the newest, and older ones, */
  readonly revisionsMax: number;
  /** and those of revisions that were followed by others so many sweeps ago. Absent: however old they are. */
  readonly viewSweeps?: number | undefined;
  /** Beyond so many remembered bytes the oldest views are forgotten at once. Pinned views may take half. */
  readonly bytesMax: number;
  /** Events outlive their views by so many sweeps, */
  readonly eventSweeps: number;
  /** and by so many bytes at most. */
  readonly eventBytesMax: number;
};

/** What an event and its view keep in memory beside path and bodies: a view, and the file that was there. An estimate. */
const viewBytes = 512;
/** The same of an event whose view is forgotten. */
const eventBytes = 256;

/**
 * The recent past of one node: for every revision since the oldest the view it led to, and, from further
 * back, its event. It begins at the snapshot that this node loaded; what is older was never here.
 *
 * Views may cost more than events, and their number is what the operator sets. Events are kept for a
 * time besides: whoever watches a busy cluster and loses his node needs those of the seconds until he has
 * found another one, however many they are.
 */
export class History {
  readonly #options: HistoryOptions;
  #events = new PastEvents(0);
  #views: PastViews | null = null;
  #pins = new Pins(0);
  #oldest = 0;
  /** Of the revisions that have views, and of the events before those. */
  #bytes = 0;
  #eventBytes = 0;
  /** The newest revision, and the oldest one that had a view, at earlier sweeps. */
  #newestThen: Earlier | null = null;
  #oldestThen = new Earlier(0);
  #current: TreeState | null = null;
  /** The first revision that is answered with it. */
  #currentFrom = 0;

  constructor(options: HistoryOptions) {
    assert(options.revisionsMax > 0, 'history keeps at least one revision');
    this.#options = options;
    this.#forgetSweeps();
  }

  /**
   * Begins anew at `state`: its revision is readable and its event known, nothing before. What was
   * remembered is forgotten, since there may be a gap between.
   */
  start(state: TreeState): void {
    const { lastEvent, revision } = state;
    this.#events = new PastEvents(revision);
    this.#events.push(lastEvent);
    this.#views = new PastViews(state, { get: (key) => this.current.leases.get(key) });
    this.#pins = new Pins(this.#options.bytesMax / 2);
    this.#oldest = revision;
    this.#bytes = viewBytes + this.#events.sizeAt(revision);
    this.#eventBytes = 0;
    this.#forgetSweeps();
    this.#current = state;
    this.#currentFrom = revision;
  }

  /**
   * Adds the events of one change and the state it led to. A read at any of their revisions is
   * answered with that: what happens together is seen together.
   */
  push(state: TreeState, events: readonly Event[]): void {
    const before = this.current;
    const bytesBefore = this.#bytes;
    let newest = before.revision;
    for (const event of events) {
      newest++;
      assert(event.revision === newest, 'T1: history has no gap');
      this.#events.push(event);
      this.#bytes += viewBytes + this.#events.sizeAt(newest);
    }
    assert(state.revision === newest, 'T1: the last event leads to the state');
    if (events.length > 0) {
      this.#past.push(this.#currentFrom, before);
      this.#currentFrom = before.revision + 1;
    }
    // Also after a change without events: it may be one of leases.
    this.#current = state;
    this.#pins.update(this.#oldest, this.#bytes - bytesBefore);
    const bytesMax = this.#options.bytesMax - this.#pins.bytes;
    while (this.#bytes > bytesMax && this.#oldest < newest) this.#forgetView();
  }

  /** The newest state. */
  get current(): TreeState {
    assert(this.#current !== null, 'history was started');
    return this.#current;
  }

  /** The oldest readable revision; its event is remembered too. */
  get oldest(): Revision {
    return this.#oldest as Revision;
  }

  /** The oldest revision whose event is remembered, and those of all after it. */
  get oldestEvent(): Revision {
    return this.#events.first as Revision;
  }

  /** The view at a revision; less than 1 counts as 1. */
  viewAt(revision: number): View | 'compacted' | 'future' {
    const wanted = Math.max(1, revision);
    if (wanted > this.current.revision) return 'future';
    if (wanted >= this.#currentFrom && wanted >= this.#oldest) return this.current;
    const pinned = this.#pins.viewAt(wanted);
    return pinned ?? (wanted < this.#oldest ? 'compacted' : this.#past.at(wanted));
  }

  /**
   * Keeps `revision` readable for a listing in progress, and the events after it for a watch that follows
   * the listing. Does nothing if the revision is not readable.
   */
  pin(revision: number, step: PinStep): void {
    const { current, oldest } = this;
    if (step === 'end') {
      // A revision in the newer half of the history stays readable for a while anyway.
      return this.#pins.release(revision, revision - oldest < current.revision - revision);
    }
    if (revision > current.revision) return;
    let view = this.#pins.viewAt(revision);
    if (view === null && revision >= oldest) {
      view = revision >= this.#currentFrom ? this.#past.of(current) : this.#past.at(revision);
    }
    if (view === null) return;
    this.#pins.hold(revision, view, step === 'begin', { oldest, bytes: this.#bytes });
  }

  /** The event at a revision; less than 1 counts as 1. */
  eventAt(revision: number): Event | 'compacted' | 'future' {
    const wanted = Math.max(1, revision);
    if (wanted > this.current.revision) return 'future';
    return this.#events.at(wanted) ?? 'compacted';
  }

  /** The last event that left no file at `path`; 0: none is remembered. */
  goneAt(path: Path): number {
    return this.#events.goneAt(path);
  }

  /**
   * All events at `revision` (less than 1 counts as 1) and later, in order; none if it is in the
   * future. For use at once: who reads in slices asks `eventAt` and may be told that history moved
   * on.
   */
  eventsFrom(revision: number): Iterable<Event> | 'compacted' {
    return this.eventAt(revision) === 'compacted' ? 'compacted' : this.#from(Math.max(1, revision));
  }

  *#from(revision: number): Generator<Event, void> {
    for (let at = revision; ; at++) {
      const event = this.eventAt(at);
      if (event === 'future') return;
      assert(event !== 'compacted', 'history is read before it is swept again');
      yield event;
    }
  }

  /**
   * Forgets the views of revisions that are `revisionsMax` behind the newest or older than `viewSweeps`, and events
   * whose views went `eventSweeps` sweeps ago. The owner calls it once a second, as doozerd did; between two
   * sweeps only the bytes are bounded.
   */
  sweep(): void {
    this.#keepViews(this.#options.revisionsMax);
    const then = this.#newestThen?.note(this.current.revision) ?? 0;
    while (this.oldest < then) this.#forgetView();
    this.#pins.sweep();
    const readable = Math.min(this.#oldestThen.note(this.oldest), this.#pins.oldest);
    while (this.#events.first < readable) this.#forgetEvent();
  }

  #forgetSweeps(): void {
    const { eventSweeps, viewSweeps } = this.#options;
    this.#newestThen = viewSweeps === undefined ? null : new Earlier(viewSweeps);
    this.#oldestThen = new Earlier(eventSweeps);
  }

  /**
   * More revisions are on their way, at once, than are kept: no view that is here will be. Kept till
   * then, a long log that is replayed would fill the memory with views that nobody has seen.
   */
  outrun(): void {
    this.#keepViews(1);
  }

  #keepViews(count: number): void {
    const { revision } = this.current;
    while (this.oldest <= revision - count) this.#forgetView();
  }

  get #past(): PastViews {
    return must(this.#views, 'history was started');
  }

  #forgetView(): void {
    const size = this.#events.sizeAt(this.#oldest);
    this.#past.forget(this.#oldest++);
    if (this.#oldest >= this.#currentFrom) this.#past.clear();
    this.#bytes -= viewBytes + size;
    this.#eventBytes += eventBytes + size;
    while (this.#eventBytes > this.#options.eventBytesMax) this.#forgetEvent();
  }

  #forgetEvent(): void {
    assert(this.#events.first < this.oldest, 'what can be read has its event');
    this.#eventBytes -= eventBytes + this.#events.sizeAt(this.#events.first);
    this.#events.shift();
  }
}
