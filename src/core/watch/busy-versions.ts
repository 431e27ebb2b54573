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

/** Keeps the encoded weights small integers. */
const weightMax = 2 ** 28 - 1;

type OpenEntry = { readonly firstRevision: number; neededCount: number };

type BusyVersionsDeps = {
  /** The size limit of the events. */
  readonly bytesMax: number;
  /** Returns the size of the retained events that are neither routine nor droppable. */
  readonly getNotableBytes: () => number;
  readonly onDroppable: (revision: number) => void;
};

/** Notable events may fill half of the space. Above this share, every long series makes its file busy. */
const crowdedShare = 1 / 4;
/** Above this share, a busy file also gives up the first event of its series. */
const overcrowdedShare = 3 / 8;

/**
 * Links the events of each file into series, which end when the file rests for `historyBusySeconds`. Each
 * event has a weight: its size, plus the weight of the previous one, which fades with time. That needs no
 * table of paths. A file is busy for the rest of a series that becomes heavy, or long while space is short.
 * Its events are then surplus once they are replaced, except for the first few.
 */
export class BusyVersions {
  readonly #events: PastEvents;
  readonly #deps: BusyVersionsDeps;
  readonly #busyBytesMin: number;
  /** The weight and state of each event. */
  readonly #marks: Ring<number>;
  /** For each event, the revision of the file's last earlier event that is not routine. */
  readonly #links: Ring<number>;
  /** The entries with both surplus and needed events, by their last revision. */
  readonly #openEntries = new Map<number, OpenEntry>();

  /** `events` must be empty. */
  constructor(events: PastEvents, deps: BusyVersionsDeps) {
    this.#events = events;
    this.#deps = deps;
    this.#busyBytesMin = deps.bytesMax / limits.historyBusyDivisor;
    this.#marks = new Ring(events.oldestRevision);
    this.#links = new Ring(events.oldestRevision);
  }

  /** Returns the revision of the file's last event that is not routine, or 0. `event` must not be pushed yet. */
  findPrevious(event: Event | null): number {
    if (!(event instanceof StoredEvent)) return 0;
    const events = this.#events;
    const revision = event.previousFile?.changed ?? events.lastSingleDeleteRevision(event.path);
    return events.isRoutineAt(revision) ? (this.#links.at(revision) ?? 0) : revision;
  }

  /** Adds the event that was last pushed to `events`. `previous` is the result of `findPrevious`. */
  push(event: Event | null, bytes: number, previous: number): void {
    const revision = this.#marks.endIndex;
    this.#links.push(previous);
    if (!(event instanceof StoredEvent) || this.#events.isRoutineAt(revision))
      return this.#marks.push(0);
    const earlier = this.#weightAt(previous);
    const weight = Math.min(weightMax, bytes + Math.floor(earlier * getRemainingShare(event)));
    this.#marks.push(weight * stateCount + (weight > bytes ? states.later : states.first));
    if (weight > bytes) this.#markReplaced(previous);
    // The latest versions of a few dozen such files would fill the history.
    const isLarge = bytes >= this.#busyBytesMin && event.kind === 'set';
    if (isLarge && weight >= limits.historyBusyVersionsMin * bytes) this.#markSurplus(revision);
  }

  isDroppableAt(revision: number): boolean {
    return this.#stateAt(revision) === states.droppable;
  }

  shift(): void {
    if (this.#openEntries.size > 0) this.#openEntries.delete(this.#marks.firstIndex);
    this.#marks.shift();
    this.#links.shift();
  }

  /** Returns the revision before `revision` in its series, or 0 if that is not retained. */
  #findEarlier(revision: number): number {
    const earlier = this.#stateAt(revision) === states.first ? 0 : (this.#links.at(revision) ?? 0);
    return earlier < this.#marks.firstIndex ? 0 : earlier;
  }

  #endsLongSeries(revision: number): boolean {
    let count = 0;
    for (let at = revision; at > 0; at = this.#findEarlier(at))
      if (++count >= limits.historyBusyVersionsMin) return true;
    return false;
  }

  /** Marks the replaced event at `revision` if its file is busy. A file that becomes busy gives up earlier ones too. */
  #markReplaced(revision: number): void {
    if (this.#stateAt(revision) !== states.later) return;
    if (this.#stateAt(this.#findEarlier(revision)) >= states.surplus)
      return this.#markSurplus(revision);
    const share = this.#deps.getNotableBytes() / this.#deps.bytesMax;
    const isHeavy = this.#weightAt(revision) >= this.#busyBytesMin;
    if (!isHeavy && !(share > crowdedShare && this.#endsLongSeries(revision))) return;

    const series: number[] = [];
    for (let at = revision; at > 0; at = this.#findEarlier(at)) series.push(at);
    const sparedCount = this.#countSpared(share, series.length);
    for (const [index, at] of series.reverse().entries())
      if (index >= sparedCount || this.#weightAt(at) >= this.#busyBytesMin) this.#markSurplus(at);
  }

  /** Returns how many of the first events of a series stay. The very first has the value that an undo restores. */
  #countSpared(share: number, seriesLength: number): number {
    const { historyBusyVersionsMin } = limits;
    if (share <= crowdedShare || seriesLength < historyBusyVersionsMin)
      return historyBusyVersionsMin;
    return share <= overcrowdedShare ? 1 : 0;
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
      this.#deps.onDroppable(at);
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
