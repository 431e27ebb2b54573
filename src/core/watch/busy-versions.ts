// Finds the versions of busy files, which the history drops before the only versions of other files.
import { limits, Ring } from '../../base/index.ts';
import { isInEtcd, type Path } from '../paths/index.ts';
import { type Event, StoredEvent } from '../tree/index.ts';
import { BusyDirectories } from './busy-directories.ts';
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
  readonly getEventBytes: (revision: number) => number;
  readonly onDroppable: (revision: number) => void;
};

/** Notable events may fill half of the space. Above this share, every long series makes its file busy. */
const crowdedShare = 1 / 4;
/** Above this share, a busy file also gives up the first event of its series. */
const overcrowdedShare = 3 / 8;
/** Above this share, a series of any length gives up all its versions, unless it is among the lightest. */
const fullShare = 13 / 32;
/** The space for the rewrites of those lightest series. */
const lightShare = 1 / 32;

/** A directory that is refilled this often is in steady use. In a crowded history, once is enough. */
const steadyRefillsMin = 3;

/** The weights in a class differ by less than a factor of two. */
const toWeightClass = (weight: number): number => 32 - Math.clz32(weight);

/**
 * Links the events of each file into series, which end when the file rests for `historyBusySeconds`. Each
 * event has a weight: its size, plus the weight of the previous one, which fades with time. That needs no
 * table of paths. A file is busy for the rest of a series that becomes heavy, or long while space is short.
 * Its events are then surplus once they are replaced, except for the first few. When space runs out, all
 * but the lightest series are surplus as a whole. So are the short-lived files of a busy directory.
 */
export class BusyVersions {
  readonly #events: PastEvents;
  readonly #deps: BusyVersionsDeps;
  readonly #busyBytesMin: number;
  /** The weight and state of each event. */
  readonly #marks: Ring<number>;
  /** For each event, the revision of the file's last earlier event that is not routine. */
  readonly #links: Ring<number>;
  /** For each event that is surplus because its directory is busy, the path of that directory's gap. */
  readonly #directoryGaps: Ring<Path>;
  readonly #directories = new BusyDirectories();
  /** The entries with both surplus and needed events, by their last revision. */
  readonly #openEntries = new Map<number, OpenEntry>();
  /** The size of the events in the state `later`, by weight class. */
  readonly #laterBytes = new Float64Array(toWeightClass(weightMax) + 1);

  /** `events` must be empty. */
  constructor(events: PastEvents, deps: BusyVersionsDeps) {
    this.#events = events;
    this.#deps = deps;
    this.#busyBytesMin = deps.bytesMax / limits.historyBusyDivisor;
    this.#marks = new Ring(events.oldestRevision);
    this.#links = new Ring(events.oldestRevision);
    this.#directoryGaps = new Ring(events.oldestRevision);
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
    this.#directoryGaps.push(null);
    if (!(event instanceof StoredEvent) || this.#events.isRoutineAt(revision)) {
      this.#marks.push(0);
      // An entry that is already open has counted this event as needed.
      const end = this.#events.entryEndAt(revision);
      if (this.#openEntries.has(end)) this.#releaseOneEvent(end);
      return;
    }
    const earlier = this.#weightAt(previous);
    const weight = Math.min(weightMax, bytes + Math.floor(earlier * getRemainingShare(event)));
    this.#marks.push(weight * stateCount + (weight > bytes ? states.later : states.first));
    if (weight > bytes) this.#countLater(revision, 1);
    if (this.#markInBusyDirectory(event, bytes, previous)) return;
    if (weight > bytes) {
      this.#markReplaced(previous);
      if (this.#mustMakeRoom(previous, weight, bytes)) {
        this.#markSeries(previous);
        // A deletion has the only copy of the value.
        if (event.kind === 'set') this.#markSurplus(revision);
      }
    }
    // The latest versions of a few dozen such files would fill the history.
    const isLarge = bytes >= this.#busyBytesMin && event.kind === 'set';
    if (isLarge && weight >= limits.historyBusyVersionsMin * bytes) this.#markSurplus(revision);
  }

  isDroppableAt(revision: number): boolean {
    return this.#stateAt(revision) === states.droppable;
  }

  /** Returns the path of the gap that a droppable event leaves, if it is not the event's own. */
  directoryGapAt(revision: number): Path | null {
    return this.#directoryGaps.at(revision);
  }

  shift(): void {
    if (this.#openEntries.size > 0) this.#openEntries.delete(this.#marks.firstIndex);
    this.#countLater(this.#marks.firstIndex, -1);
    this.#marks.shift();
    this.#links.shift();
    this.#directoryGaps.shift();
  }

  /** Returns true if a program creates or deletes a file of a busy directory, whose events are then surplus. */
  #markInBusyDirectory(event: StoredEvent, bytes: number, previous: number): boolean {
    const { file, path, previousFile: old, revision, wallSeconds } = event;
    // An operator cannot name a change through the etcd API.
    if ((file === null) === (old === null) || this.#isNamedAt(revision) || isInEtcd(path))
      return false;
    if (old !== null && wallSeconds - old.wallSeconds >= limits.historyBusySeconds) return false;
    const activity =
      old === null
        ? this.#directories.addCreation(event, previous === 0)
        : this.#directories.addDeletion(event, bytes);
    if (activity === null || activity.refillCount === 0) return false;
    const { bytesMax, getNotableBytes } = this.#deps;
    // A new file of a heavy directory does not wait for its deletion, because a backlog would fill the history.
    const isHeavy =
      activity.refillCount >= steadyRefillsMin && activity.weight >= this.#busyBytesMin;
    if (!isHeavy && (old === null || getNotableBytes() <= bytesMax * crowdedShare)) return false;
    const first = Math.max(old?.created ?? revision, this.#marks.firstIndex);
    for (
      let at: number = revision;
      at >= first && !this.#isNamedAt(at);
      at = this.#links.at(at) ?? 0
    ) {
      if (this.#isSurplusAt(at)) continue;
      this.#directoryGaps.setAt(at, activity.gapPath);
      this.#markSurplus(at);
      // Without a weight it starts no series, so the file's later versions do not count as busy.
      this.#marks.setAt(at, this.#stateAt(at));
    }
    return true;
  }

  #isNamedAt(revision: number): boolean {
    return typeof this.#events.sourceAt(revision)?.tag === 'string';
  }

  /** Returns true if the series that has reached `weight` after the event at `previous` must give up everything. */
  #mustMakeRoom(previous: number, weight: number, bytes: number): boolean {
    const { bytesMax, getNotableBytes } = this.#deps;
    if (getNotableBytes() <= bytesMax * fullShare) return false;
    // The weight also shows a long series whose start is no longer retained.
    if (this.#isSurplusAt(previous) || weight >= limits.historyBusyVersionsMin * bytes) return true;
    let lighterBytes = 0;
    for (let at = toWeightClass(weight); at >= 0; at--) lighterBytes += this.#laterBytes[at] ?? 0;
    return lighterBytes > bytesMax * lightShare;
  }

  #countLater(revision: number, sign: 1 | -1): void {
    if (this.#stateAt(revision) !== states.later) return;
    const at = toWeightClass(this.#weightAt(revision));
    this.#laterBytes[at] = (this.#laterBytes[at] ?? 0) + sign * this.#deps.getEventBytes(revision);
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
    if (this.#isSurplusAt(this.#findEarlier(revision))) return this.#markSurplus(revision);
    const share = this.#deps.getNotableBytes() / this.#deps.bytesMax;
    const isHeavy = this.#weightAt(revision) >= this.#busyBytesMin;
    if (!isHeavy && !(share > crowdedShare && this.#endsLongSeries(revision))) return;

    const series: number[] = [];
    for (let at = revision; at > 0; at = this.#findEarlier(at)) series.push(at);
    const sparedCount = this.#countSpared(share, series.length);
    for (const [index, at] of series.reverse().entries())
      if (index >= sparedCount || this.#weightAt(at) >= this.#busyBytesMin) this.#markSurplus(at);
  }

  /** Marks the event at `revision` and the earlier ones of its series, back to one that is surplus already. */
  #markSeries(revision: number): void {
    for (let at = revision; at > 0 && !this.#isSurplusAt(at);) {
      // Marking overwrites the state that tells where the series starts.
      const earlier = this.#findEarlier(at);
      this.#markSurplus(at);
      at = earlier;
    }
  }

  /** Returns how many of the first events of a series stay. The very first has the value that an undo restores. */
  #countSpared(share: number, seriesLength: number): number {
    const { historyBusyVersionsMin } = limits;
    if (share > fullShare) return 0;
    if (share <= crowdedShare || seriesLength < historyBusyVersionsMin)
      return historyBusyVersionsMin;
    return share <= overcrowdedShare ? 1 : 0;
  }

  #markSurplus(revision: number): void {
    if (this.#isSurplusAt(revision)) return;
    this.#countLater(revision, -1);
    this.#setState(revision, states.surplus);
    this.#releaseOneEvent(this.#events.entryEndAt(revision));
  }

  /** An entry is dropped as a whole or not at all, because an undo must not revert half a transaction. */
  #releaseOneEvent(end: number): void {
    const events = this.#events;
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

  #isSurplusAt(revision: number): boolean {
    return this.#stateAt(revision) >= states.surplus;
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
