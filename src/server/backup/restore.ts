// Rebuilds a state from a full copy and the increments that follow it.
import {
  ClusterError,
  type Lineage,
  type LogIndex,
  noTerm,
  type Revision,
} from '../../base/index.ts';
import { apply, digestText, emptyTree, type TreeState } from '../../core/tree/index.ts';
import type { Clock } from '../../io/interfaces/index.ts';
import { changeOf, decodeEntry, decodeIncrement, type Increment } from '../../protocol/index.ts';
import {
  type FullObject,
  fullsOf,
  type LogObject,
  logsOf,
  readObject,
  type Vault,
} from './catalogue.ts';
import { ClockSteps } from './clock-steps.ts';
import { wallMsAt } from './clocks.ts';
import { hashOf, isSame, noHash, type Place, placeIn } from './entries.ts';
import { type Progress, readFullCopy, readFullState } from './full-copy.ts';
import { corrupt, isCorrupt } from './seal.ts';

/** The state to restore: the latest, the one at a time, or the one at a revision. */
export type Wanted =
  | { readonly kind: 'newest' }
  | { readonly kind: 'time'; readonly wallMs: number }
  | { readonly kind: 'revision'; readonly revision: number };

export type Restored = {
  readonly state: TreeState;
  /** When the state's last entry was committed. */
  readonly wallMs: number;
  readonly place: Place;
  /** The state is verified against the digests of a majority of voters up to this index. */
  readonly provenIndex: number;
  /** Damage that the restore worked around. */
  readonly damage: readonly string[];
  /** Explains why the requested time may also mean another state. `null` if it is unambiguous. */
  readonly clockWarning: string | null;
};

export type RestoreParts = Vault &
  Progress & {
    /** Used to yield to the event loop. */
    readonly clock: Clock;
  };

/** Number of entries applied before yielding. */
const entriesTogether = 2000;
/**
 * Number of increments to prefetch. This hides the store's latency, and digests arrive slightly
 * after their entries.
 */
const readAhead = 4;

/**
 * Restores the requested state of an epoch. Verifies every object, the continuity between objects,
 * and the digests.
 *
 * @throws ERR_BACKUP_CORRUPT for the first damage that cannot be worked around, with the last
 * revision before it; ERR_BAD_ARGUMENT if the backup does not go back far enough;
 * ERR_STORE_UNREACHABLE, ERR_STORE_REFUSED.
 */
export async function restore(
  parts: RestoreParts,
  lineage: Lineage,
  wanted: Wanted,
): Promise<Restored> {
  const [fulls, logs] = await Promise.all([
    fullsOf(parts.store, lineage),
    logsOf(parts.store, lineage),
  ]);
  const found = await restoreFrom(parts, lineage, fulls, logs, wanted);
  if (wanted.kind !== 'time') return found;
  const { index } = found.place;
  const isFullCopy = fulls.some((full) => full.index === index && full.wallMs <= wanted.wallMs);
  if (!isFullCopy || !logs.some(({ first, last }) => first <= index && index <= last)) return found;
  // The time of a full copy may come from a clock that was set back. Only the log before it shows that.
  const earlierFulls = fulls.filter((full) => full.index < index);
  try {
    const replayed = await restoreFrom(parts, lineage, earlierFulls, logs, wanted);
    return replayed.clockWarning === null ? found : replayed;
  } catch (error) {
    if (!(error instanceof ClusterError) || error.code === 'ERR_STORE_UNREACHABLE') throw error;
    return found;
  }
}

async function restoreFrom(
  parts: RestoreParts,
  lineage: Lineage,
  fulls: readonly FullObject[],
  logs: readonly LogObject[],
  wanted: Wanted,
): Promise<Restored> {
  const damage: string[] = [];
  for (const full of fulls.toReversed()) {
    if (wanted.kind === 'time' && full.wallMs > wanted.wallMs) continue;
    const start = await startAt(parts, full, wanted, damage);
    if (start === null) continue;
    return new Chain(parts, lineage, logs, start, damage).run(wanted);
  }
  const [first] = fulls;
  const isWhole = first === undefined ? logs.length > 0 : logs.some((log) => log.first === 1);
  if (!isWhole && first !== undefined && damage.length > 0) {
    const { epoch } = lineage;
    const at = textOfMs(first.wallMs - 1);
    if (epoch > 1) damage.push(`the states before epoch ${epoch} can be restored with -at ${at}`);
    throw new ClusterError('ERR_BACKUP_CORRUPT', damage.join('; '));
  }
  if (!isWhole) throw tooEarly(fulls, wanted);
  return new Chain(parts, lineage, logs, origin, damage).run(wanted);
}

type Start = { readonly state: TreeState; readonly place: Place; readonly wallMs: number };

const origin: Start = {
  state: emptyTree(),
  place: { index: 0 as LogIndex, term: noTerm, hash: noHash },
  wallMs: 0,
};

/**
 * Loads a full copy as the starting point. Returns `null` if it is later than the target or
 * damaged, in which case an earlier copy and the log may suffice.
 */
async function startAt(
  parts: RestoreParts,
  { full, wallMs }: FullObject,
  wanted: Wanted,
  damage: string[],
): Promise<Start | null> {
  try {
    const copy = await readFullCopy(parts, full);
    if (wanted.kind === 'revision' && copy.revision > wanted.revision) return null;
    const state = await readFullState(parts, full, copy);
    return { state, place: { ...copy.meta, hash: copy.entryHash }, wallMs };
  } catch (error) {
    if (!isCorrupt(error)) throw error;
    damage.push(error.message);
    return null;
  }
}

function tooEarly(stored: readonly { readonly wallMs: number }[], wanted: Wanted): ClusterError {
  const what = wantedText(wanted);
  const [first] = stored;
  const from =
    first === undefined
      ? 'nothing is stored yet'
      : `the backup starts later; the earliest state is -at ${textOfMs(first.wallMs)}`;
  return new ClusterError('ERR_BAD_ARGUMENT', `Cannot restore ${what}: ${from}`);
}

const wantedText = (wanted: Wanted): string =>
  wanted.kind === 'revision' ? `revision ${wanted.revision}` : 'that time';

/** The latest time that a `Date` can hold. */
const wallMsMax = 8.64e15;

/** Formats a time in UTC, with milliseconds. */
export const textOfMs = (wallMs: number): string =>
  // oxlint-disable-next-line no-restricted-globals -- Formats a given time without reading the clock.
  new Date(Math.min(wallMs, wallMsMax)).toISOString();

/** Replays the stored log from a starting state. */
class Chain {
  readonly #parts: RestoreParts;
  readonly #lineage: Lineage;
  #logs: readonly LogObject[];
  /** The entry for which the increments were last listed again. */
  #listedFor = 0;
  readonly #damage: string[];
  readonly #last: number;
  #state: TreeState;
  #place: Place;
  #wallMs: number;
  #provenIndex: number;
  #provenRevision: Revision;
  /** The majority's digests for indexes that have not been applied yet. */
  readonly #expected = new Map<number, { readonly version: number; readonly digest: string }>();
  readonly #ahead = new Map<string, Promise<Increment>>();
  /**
   * The candidate state for the requested time. It is dropped if the next entries only seem later
   * because a clock ran ahead.
   */
  #earlier: Restored | null = null;
  #steps: ClockSteps<Restored> | null = null;
  /**
   * Offset of the first increment that may still be needed. Avoids rescanning, as a busy day has
   * 100,000 increments.
   */
  #from = 0;

  constructor(
    parts: RestoreParts,
    lineage: Lineage,
    logs: readonly LogObject[],
    { state, place, wallMs }: Start,
    damage: string[],
  ) {
    this.#parts = parts;
    this.#lineage = lineage;
    this.#logs = logs;
    this.#damage = damage;
    this.#last = logs.reduce((most, { last }) => Math.max(most, last), 0);
    this.#state = state;
    this.#place = place;
    this.#wallMs = wallMs;
    this.#provenIndex = place.index;
    this.#provenRevision = state.revision;
  }

  async run(wanted: Wanted): Promise<Restored> {
    // The starting state may already be the target. For older days only a full copy is retained,
    // without the log after it.
    let found = isThere(this.#state.revision, wanted) ? this.#found() : null;
    const { index } = this.#place;
    if (wanted.kind === 'time') {
      const offsetMs = index === 0 ? null : this.#wallMs - this.#state.clusterTime;
      this.#steps = new ClockSteps(wanted.wallMs, offsetMs);
    }
    const isAlone = index > 0 && index < this.#last && this.#with(index + 1).length === 0;
    if (found === null && isAlone && wanted.kind !== 'newest') throw this.#thinned(wanted);
    while (this.#place.index < this.#last && found === null) {
      const next = await (this.#earlier === null ? this.#next() : this.#nextSound());
      found = next === null ? this.#earlier : await this.#take(next, wanted);
    }
    found ??= this.#earlier ?? this.#found();
    const choice = this.#steps?.choose(found);
    if (choice !== undefined) found = { ...choice.chosen, clockWarning: choice.warning };
    if (found.place.index === 0) throw tooEarly(this.#logs, wanted);
    await this.#proveFound(found);
    const { revision } = found.state;
    if (wanted.kind === 'revision' && revision < wanted.revision) {
      const words = `Cannot restore revision ${wanted.revision}: the store has epoch ${this.#lineage.epoch} up to revision ${revision}`;
      throw new ClusterError('ERR_BAD_ARGUMENT', words);
    }
    return { ...found, provenIndex: Math.min(this.#provenIndex, found.place.index) };
  }

  /** Verifies the restored state by replaying further, up to the next digest of a majority. */
  async #proveFound({ place }: Restored): Promise<void> {
    while (this.#place.index < this.#last && this.#provenIndex < place.index) {
      const increment = await this.#nextSound();
      if (increment === null) return;
      await this.#take(increment, { kind: 'newest' });
    }
  }

  #found(): Restored {
    const [state, place, wallMs] = [this.#state, this.#place, this.#wallMs];
    const [provenIndex, damage] = [this.#provenIndex, this.#damage];
    return { state, place, wallMs, provenIndex, damage, clockWarning: null };
  }

  /**
   * Reads the increment that contains the next entry and reaches furthest. Falls back to another if
   * that one is damaged.
   */
  async #next(): Promise<Increment> {
    const next = this.#place.index + 1;
    while ((this.#logs[this.#from]?.last ?? next) < next) this.#from++;
    const wrong: string[] = [];
    for (const { name } of this.#with(next)) {
      try {
        const increment = await this.#read(name);
        const joined = this.#joined(name, increment);
        this.#readAhead(increment);
        this.#damage.push(...wrong);
        return joined;
      } catch (error) {
        if (!isCorrupt(error)) throw error;
        wrong.push(error.message);
      }
    }
    if (this.#listedFor !== next) {
      // List again, because the increment may have been merged into a larger one in the meantime.
      this.#listedFor = next;
      this.#logs = await logsOf(this.#parts.store, this.#lineage);
      this.#from = 0;
      return this.#next();
    }
    const what = wrong.length === 0 ? `entry ${next} is missing from the backup` : wrong.join('; ');
    throw new ClusterError('ERR_BACKUP_CORRUPT', `${what}; ${this.#wayOut()}`);
  }

  /** Like `#next`, but returns `null` on damage. */
  #nextSound(): Promise<Increment | null> {
    return this.#next().catch((error: unknown) => {
      if (isCorrupt(error)) return null;
      throw error;
    });
  }

  /** Returns the increments that contain `index`, furthest-reaching first. */
  #with(index: number): LogObject[] {
    const found: LogObject[] = [];
    for (let at = this.#from; at < this.#logs.length; at++) {
      const log = this.#logs[at] as LogObject;
      if (log.first > index) break;
      if (log.last >= index) found.push(log);
    }
    return found.sort((a, b) => b.last - a.last);
  }

  #thinned(wanted: Wanted): ClusterError {
    const { revision } = this.#state;
    const what = wantedText(wanted);
    return new ClusterError(
      'ERR_BAD_ARGUMENT',
      `Cannot restore ${what}: only one state is kept for that day; the closest earlier state is -at ${revision} (from ${textOfMs(this.#wallMs)})`,
    );
  }

  #wayOut(): string {
    if (this.#place.index === 0) return 'nothing is stored before it';
    const { revision } = this.#state;
    const at = textOfMs(this.#wallMs);
    return `everything before it can be restored with -at ${revision} (revision ${revision}, from ${at})`;
  }

  #read(name: string): Promise<Increment> {
    const known = this.#ahead.get(name);
    if (known !== undefined) return known;
    const read = this.#readNow(name);
    this.#ahead.set(name, read);
    // The promise is awaited later, if at all.
    read.catch(() => {});
    return read;
  }

  async #readNow(name: string): Promise<Increment> {
    const increment = await readObject(this.#parts, name, decodeIncrement);
    if (increment === null) throw corrupt(name, 'it is missing');
    for (const { index, version, digest } of increment.digests) {
      this.#expected.set(index, { version, digest });
    }
    return increment;
  }

  /**
   * Prefetches the following increments. They may contain the digests for the entries that are
   * applied now.
   */
  #readAhead({ before, entries }: Increment): void {
    let at = before.index + entries.length;
    const wanted = new Set<string>();
    while (wanted.size < readAhead) {
      const [next] = this.#with(at + 1);
      if (next === undefined) break;
      wanted.add(next.name);
      at = next.last;
    }
    for (const name of this.#ahead.keys()) if (!wanted.has(name)) this.#ahead.delete(name);
    for (const name of wanted) void this.#read(name);
  }

  /**
   * Checks that the increment continues the replayed log. @throws ERR_BACKUP_CORRUPT if it belongs
   * to another history.
   */
  #joined(name: string, increment: Increment): Increment {
    const next = this.#place.index + 1;
    // The object contradicts its name. Without this check it would be read again forever.
    if (increment.before.index + increment.entries.length < next) {
      throw corrupt(name, `it does not contain entry ${next}`);
    }
    const there = placeIn(increment, this.#place.index);
    if (there !== null && isSame(there, this.#place)) return increment;
    const [here, other] = [this.#place, there ?? increment.before];
    throw corrupt(
      name,
      `it follows index ${other.index} of term ${other.term}, but the preceding object ends with a different entry (index ${here.index} of term ${here.term}): data directories were restored from old copies`,
    );
  }

  /**
   * Applies an increment's entries until the target is reached. Returns `null` if it is not reached
   * yet.
   */
  async #take(increment: Increment, wanted: Wanted): Promise<Restored | null> {
    const { before, clocks, entries } = increment;
    for (let at = this.#place.index - before.index; at < entries.length; at++) {
      const bytes = entries[at] as Uint8Array;
      const entry = decodeEntry(bytes);
      const shownMs = wallMsAt(clocks, entry.time);
      if (shownMs !== null) this.#steps?.observe(entry.time, shownMs, () => this.#found());
      // Keep the time monotonic, because the clocks of different machines differ slightly.
      const wallMs = Math.max(this.#wallMs, shownMs ?? 0);
      if (wanted.kind === 'time' && wallMs > wanted.wallMs) {
        this.#earlier ??= this.#found();
        if (isAfter(this.#earlier, entry.time, wanted.wallMs)) return this.#earlier;
      } else {
        this.#earlier = null;
        this.#wallMs = wallMs;
      }
      if (isThere(this.#state.revision, wanted)) return this.#found();
      this.#state = apply(this.#state, changeOf(entry)).state;
      this.#place = { index: entry.index, term: entry.term, hash: noHash };
      this.#prove(entry.index);
      if (at % entriesTogether === 0) await this.#pause(entry.index);
    }
    const last = entries.at(-1);
    if (last !== undefined) this.#place = { ...this.#place, hash: hashOf(last) };
    return isThere(this.#state.revision, wanted) ? this.#found() : null;
  }

  #prove(index: number): void {
    const expected = this.#expected.get(index);
    if (expected === undefined) return;
    this.#expected.delete(index);
    if (expected.version !== this.#state.behaviourVersion) return;
    if (digestText(this.#state) !== expected.digest) {
      const words = `at index ${index} the restored state differs from that of a majority of the voters; revision ${this.#provenRevision} is verified, restore it with -at ${this.#provenRevision}`;
      throw new ClusterError('ERR_BACKUP_CORRUPT', words);
    }
    this.#provenIndex = index;
    this.#provenRevision = this.#state.revision;
  }

  #pause(index: number): Promise<void> {
    this.#parts.progress?.(`entry ${index} of ${this.#last}`);
    return new Promise((resolve) => this.#parts.clock.soon(resolve));
  }
}

/**
 * Returns true if an entry at cluster time `time` was certainly committed after `wallMs`, whatever
 * the wall clock showed. At least as much real time as cluster time has passed since the given
 * state, because cluster time stops while there is no leader.
 */
const isAfter = ({ state, place, wallMs: fromMs }: Restored, time: number, wallMs: number) =>
  place.index === 0 || fromMs + time - state.clusterTime > wallMs;

/** A revision inside a transaction selects the end of that transaction. */
const isThere = (revision: Revision, wanted: Wanted): boolean =>
  wanted.kind === 'revision' && revision >= wanted.revision;
