import { assert, limits, type Revision, revision } from '../base/index.ts';
import type { Cancel, ClientNode, EventWatcher, Lane, Slice, Task } from '../node/index.ts';
import type { Glob } from '../paths/index.ts';
import type { Event } from '../tree/index.ts';
import type { Abandonable } from './client-connection.ts';
import { eventSteps, revisionSteps } from './pending.ts';

/** Whoever a stream's events go to. */
export type StreamEvents = {
  /** All events up to `progress` have been given with this. None: a progress notification. */
  readonly events: (events: readonly Event[], progress: Revision) => void;
  /** The last call: history before `oldest` is forgotten, and `next` was wanted. */
  readonly compacted: (next: Revision, oldest: Revision) => void;
  /** False while the connection has enough unsent bytes. */
  readonly room: () => boolean;
  /** The last call: the stream ended with an unexpected exception. */
  readonly threw: (error: unknown) => void;
};

export type StreamParts = {
  readonly node: ClientNode;
  readonly lane: Lane;
  readonly glob: Glob;
  readonly from: Revision;
  /** What was there before goes with each event, and counts among its bytes. */
  readonly previous: boolean;
  readonly to: StreamEvents;
};

/**
 * A watch as long as its client wants it. W1: every matching event from `from` on, once, in order, or
 * `compacted`, which says where to resume.
 *
 * A client gives credits, one an event. A stream is live, events come as they happen, until one comes
 * for which there is no credit or no room in the connection. Then nothing is kept but the revision
 * wanted next, and nothing of the node's; later it reads on from history, in slices, until it has caught up.
 * So a slow client costs a number, and a client that is only idle never falls behind.
 */
export class WatchStream implements Abandonable, Task {
  readonly #parts: StreamParts;
  #next: Revision;
  /** The client knows that it has everything up to here. */
  #told: number;
  #credits = 0;
  #live: Live | null = null;
  /** It waits for its next slice. */
  #reading = false;
  #over = false;

  constructor(parts: StreamParts) {
    this.#parts = parts;
    this.#next = parts.from;
    this.#told = parts.from - 1;
  }

  /** The client takes `count` more events. */
  credit(count: number): void {
    this.#credits = Math.min(this.#credits + count, Number.MAX_SAFE_INTEGER);
    this.resume();
  }

  /** Goes on if it stood still for want of credits or room. */
  resume(): void {
    if (this.#over || this.#live !== null || this.#reading) return;
    this.#reading = true;
    this.#parts.lane.start(this);
  }

  /** Nothing more is sent. */
  abandon(): void {
    this.#over = true;
    this.#parts.lane.cancel(this);
    this.#live?.stop();
    this.#live = null;
  }

  /** Ends the stream, since events may be missing from here on. */
  threw(error: unknown): void {
    this.abandon();
    this.#parts.to.threw(error);
  }

  /**
   * Tells the client how far it has come, if that is `revisionsMin` further than it knows. Never called
   * while events are being delivered: those of `newest` and before have been.
   */
  notifyProgress(newest: Revision, revisionsMin: number): void {
    if (this.#live?.isDelayed === false) this.#sendProgress(newest, revisionsMin);
  }

  #sendProgress(newest: Revision, revisionsMin: number): void {
    if (this.#live === null || newest - this.#told < revisionsMin) return;
    if (!this.#parts.to.room()) return;
    assert(newest >= this.#told, 'W2: progress never falls');
    this.#next = revision(newest + 1);
    this.#told = newest;
    this.#parts.to.events([], newest);
  }

  /** Only for the lane. Reads one slice of history, and then continues later, goes live, or pauses. */
  slice(slice: Slice): boolean {
    const [from, credits] = [this.#next, this.#credits];
    try {
      this.#readSlice();
    } catch (error) {
      this.threw(error);
    }
    const revisions = Math.min(Math.max(this.#next - from, 0), limits.catchUpRevisions);
    slice.spend(revisions * revisionSteps + (credits - this.#credits) * eventSteps);
    return this.#reading && !this.#over;
  }

  #readSlice(): void {
    this.#reading = false;
    if (this.#over) return;
    const { node, glob, previous } = this.#parts;
    const events: Event[] = [];
    let [bytes, work, left] = [0, 0, limits.catchUpRevisions as number];
    while (left > 0 && events.length < limits.catchUpEvents && bytes < limits.batchBytesMax) {
      const past = node.pastEvent(glob, this.#next, left);
      if (past.kind === 'compacted') return this.#end(events, past.oldest);
      if (past.kind === 'none') {
        this.#next = past.next;
        if (past.next > node.view().revision) return this.#goLive(events);
        break;
      }
      const { event } = past;
      left -= event.revision - this.#next + 1;
      this.#next = event.revision;
      // Stands still until there are credits, or room.
      if (events.length >= this.#credits || !this.#parts.to.room()) return this.#give(events);
      events.push(event);
      bytes += event.body.length + (previous ? (event.previous?.length ?? 0) : 0);
      this.#next = after(event);
      work += past.work;
      if (work >= limits.watchSearchWork) break;
    }
    this.#give(events);
    if (this.#over) return;
    this.#reading = true;
  }

  #goLive(events: readonly Event[]): void {
    this.#give(events);
    if (this.#over) return;
    // No turn lies between the last look and this: nothing slips through.
    this.#live = new Live(this);
    this.#live.start(this.#parts.node, this.#parts.glob, this.#next);
    // Who reads the past is told that this was all.
    this.#sendProgress(this.#parts.node.view().revision, 1);
  }

  /** Only for `Live`. False: the event was not taken, the stream stands still. */
  take(event: Event): boolean {
    assert(event.revision >= this.#next, 'W2: a watch sees nothing twice and nothing older');
    this.#next = event.revision;
    if (this.#credits === 0 || !this.#parts.to.room()) {
      this.#live = null;
      return false;
    }
    this.#give([event]);
    this.#next = after(event);
    return true;
  }

  /** Only for `Live`. */
  forgotten(oldest: Revision): void {
    this.#live = null;
    this.#end([], oldest);
  }

  #give(events: readonly Event[]): void {
    const last = events.at(-1);
    if (last === undefined) return;
    this.#credits -= events.length;
    assert(this.#credits >= 0, 'a watch sends no more events than its client asked for');
    this.#told = last.revision;
    this.#parts.to.events(events, last.revision);
  }

  #end(events: readonly Event[], oldest: Revision): void {
    this.#give(events);
    if (this.#over) return;
    this.abandon();
    this.#parts.to.compacted(this.#next, oldest);
  }
}

const after = (event: Event): Revision => revision(event.revision + 1);

/** One subscription at the node. It may be called before `start` returns, and is deaf once stopped. */
class Live implements EventWatcher {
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

  /** True while the node may still owe this watch events that it has applied. */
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
      if (!this.#stopped && !this.#stream.take(event)) this.stop();
    } catch (error) {
      this.threw(error);
    }
  }

  compacted(oldest: Revision): void {
    if (this.#stopped) return;
    this.stop();
    try {
      this.#stream.forgotten(oldest);
    } catch (error) {
      this.threw(error);
    }
  }

  threw(error: unknown): void {
    this.stop();
    this.#stream.threw(error);
  }
}
