// Finds the versions of busy files, which the history drops before the only versions of other files.
import { limits, Ring } from '../../base/index.ts';
import { type Event, StoredEvent } from '../tree/index.ts';
import type { PastEvents } from './past-events.ts';

/**
 * A `first` event has no recent predecessor. A `surplus` one becomes `droppable` once all others of its log
 * entry are surplus or routine.
 */
const states = { first: 0, later: 1, surplus: 2, droppable: 3 } as const;
const stateCount = 4;

/** After this many recent versions, even the latest one is surplus if it alone makes its file busy. */
const largeVersionsMin = 8;
/** Keeps the encoded weights small integers. */
const weightMax = 2 ** 28 - 1;

type OpenEntry = { readonly firstRevision: number; neededCount: number };

/**
 * Gives each contiguous event a weight: its size, plus the weight of the file's previous event, which
 * fades with time. That needs no table of paths. An event whose weight reaches `busyBytesMin` is surplus
 * once the file is written again, unless the file has only those two events.
 */
export class BusyVersions {
  readonly #events: PastEvents;
  readonly #busyBytesMin: number;
  readonly #onDroppable: (revision: number) => void;
  /** The weight and state of each event. A routine one has the revision of the file's last other event. */
  readonly #marks: Ring<number>;
  /** The entries with both surplus and needed events, by their last revision. */
  readonly #openEntries = new Map<number, OpenEntry>();

  /** `events` must be empty. */
  constructor(events: PastEvents, busyBytesMin: number, onDroppable: (revision: number) => void) {
    this.#events = events;
    this.#busyBytesMin = busyBytesMin;
    this.#onDroppable = onDroppable;
    this.#marks = new Ring(events.oldestRevision);
  }

  /** Returns the revision of the file's last event that is not routine, or 0. `event` must not be pushed yet. */
  findPrevious(event: Event | null): number {
    if (!(event instanceof StoredEvent)) return 0;
    const events = this.#events;
    const revision = event.previousFile?.changed ?? events.lastSingleDeleteRevision(event.path);
    return events.isRoutineAt(revision) ? (this.#marks.at(revision) ?? 0) : revision;
  }

  /** Adds the event that was last pushed to `events`. `previous` is the result of `findPrevious`. */
  push(event: Event | null, bytes: number, previous: number): void {
    const revision = this.#marks.endIndex;
    if (!(event instanceof StoredEvent) || this.#events.isRoutineAt(revision))
      return this.#marks.push(previous);
    const earlier = this.#weightAt(previous);
    const weight = Math.min(weightMax, bytes + Math.floor(earlier * getRemainingShare(event)));
    this.#marks.push(weight * stateCount + (weight > bytes ? states.later : states.first));
    if (weight > bytes && earlier >= this.#busyBytesMin && this.#stateAt(previous) !== states.first)
      this.#markReplaced(previous);
    // The latest versions of a few dozen such files would fill the history.
    const isLarge = bytes >= this.#busyBytesMin && event.kind === 'set';
    if (isLarge && weight >= largeVersionsMin * bytes) this.#markSurplus(revision);
  }

  isDroppableAt(revision: number): boolean {
    return this.#stateAt(revision) === states.droppable && !this.#events.isRoutineAt(revision);
  }

  shift(): void {
    if (this.#openEntries.size > 0) this.#openEntries.delete(this.#marks.firstIndex);
    this.#marks.shift();
  }

  #markReplaced(revision: number): void {
    this.#markSurplus(revision);
    // A large first version was spared when the second one came.
    if (this.#events.sizeAt(revision) < this.#busyBytesMin) return;
    const event = this.#events.at(revision);
    const before = event instanceof StoredEvent ? (event.previousFile?.changed ?? 0) : 0;
    if (!this.#events.isRoutineAt(before) && this.#weightAt(before) >= this.#busyBytesMin)
      this.#markSurplus(before);
  }

  /** An entry is dropped as a whole or not at all, because an undo must not revert half a transaction. */
  #markSurplus(revision: number): void {
    if (this.#stateAt(revision) >= states.surplus) return;
    this.#setState(revision, states.surplus);
    const events = this.#events;
    const end = events.entryEndAt(revision);
    const entry = this.#openEntries.get(end) ?? this.#readEntry(end);
    if (--entry.neededCount > 0) return void this.#openEntries.set(end, entry);
    this.#openEntries.delete(end);
    // The oldest entry may have lost its first events.
    if (entry.firstRevision <= events.oldestRevision) return;
    for (let at = entry.firstRevision; at <= end; at++) {
      if (events.isRoutineAt(at)) continue;
      this.#setState(at, states.droppable);
      this.#onDroppable(at);
    }
  }

  #readEntry(end: number): OpenEntry {
    const events = this.#events;
    let [at, neededCount] = [end, 0];
    // The last events may not be pushed yet.
    for (; at >= this.#marks.endIndex || events.entryEndAt(at) === end; at--)
      if (!events.isRoutineAt(at)) neededCount++;
    return { firstRevision: at + 1, neededCount };
  }

  #stateAt(revision: number): number {
    return (this.#marks.at(revision) ?? 0) % stateCount;
  }

  #weightAt(revision: number): number {
    return Math.floor((this.#marks.at(revision) ?? 0) / stateCount);
  }

  #setState(revision: number, state: number): void {
    this.#marks.setAt(revision, this.#weightAt(revision) * stateCount + state);
  }
}

/** Returns how much of the previous event's weight still counts. The cluster's own writes have no time. */
function getRemainingShare({ previousFile, wallSeconds }: StoredEvent): number {
  const seconds = wallSeconds - (previousFile?.wallSeconds || wallSeconds);
  return seconds <= 0 ? 1 : Math.max(0, 1 - seconds / limits.historyBusySeconds);
}
