import type { Event } from './bodies.ts';

/** Collects the events of one log entry, which may arrive in several responses and from several nodes. */
export class EntryCollector {
  #events: Event[] = [];
  #lastRevision = 0;

  get isEmpty(): boolean {
    return this.#events.length === 0;
  }

  /** @param entryEnd  the last revision of the event's entry. */
  add(event: Event, entryEnd: number): void {
    this.#events.push(event);
    this.#lastRevision = Math.max(this.#lastRevision, entryEnd);
  }

  /** Returns the collected events if none can follow, given that all below `nextRevision` have arrived. */
  takeIfComplete(nextRevision: number): readonly Event[] | null {
    if (this.isEmpty || nextRevision <= this.#lastRevision) return null;
    const events = this.#events;
    this.#events = [];
    return events;
  }
}
