// Rebuilds a state from a full copy and the increments that follow it.
import {
  ClusterError,
  type Lineage,
  type LogIndex,
  noTerm,
  type Revision,
} from '../../base/index.ts';
import type { Entry } from '../../core/raft/index.ts';
import {
  describeLaterVersion,
  type Event,
  emptyTree,
  formatStateDigest,
  LaterReleaseError,
  type TreeState,
} from '../../core/tree/index.ts';
import type { Clock } from '../../io/interfaces/index.ts';
import { decodeIncrement, findUnsupportedVersion, type Increment } from '../../protocol/index.ts';
import {
  type BackupStore,
  firstObject,
  iterateIncrements,
  listFullCopies,
  readObject,
  type StoredFullCopy,
  type StoredIncrement,
} from './catalogue.ts';
import { ClockHistory, type DateEntry, skewMsMax } from './clock-steps.ts';
import { type DatedEntry, dateEntries, getLastWriteMs } from './clocks.ts';
import { type EntryIdentity, hashEntry, identifyEntryAt, isSameEntry, noHash } from './entries.ts';
import { type ProgressListener, readFullCopy, readFullState } from './full-copy.ts';
import { iterateIncrementsFrom, LogListing } from './log-listing.ts';
import { ScratchValues } from './scratch/values.ts';
import { corruptObjectError, isCorrupt } from './seal.ts';
import {
  findDisordered,
  findFirstSuspect,
  isAhead,
  readStoreTime,
  redateFullCopies,
} from './store-clock.ts';

/** The state to restore: the latest, the one at a time, or the one at a revision of the tree or of etcd. */
export type RestoreTarget =
  | { readonly kind: 'newest' }
  | { readonly kind: 'time'; readonly wallMs: number }
  | { readonly kind: 'revision' | 'etcdRevision'; readonly revision: number };

export type RestoredState = {
  readonly state: TreeState;
  /** Holds the large values of `state`. The receiver must close it. */
  readonly values: ScratchValues;
  /** When the state's last entry was committed. */
  readonly wallMs: number;
  readonly lastEntry: EntryIdentity;
  /** True if the backup has no later entry of this epoch. */
  readonly isEndOfEpoch: boolean;
  /** The state is verified against the digests of a majority of voters up to this index. */
  readonly verifiedIndex: number;
  /** Damage that the restore worked around. */
  readonly damageWarnings: readonly string[];
  /** Explains why the requested time may also mean another state. `null` if it is unambiguous. */
  readonly clockWarning: string | null;
};

export type RestoreDeps = BackupStore &
  ProgressListener & {
    /** Used to yield to the event loop. */
    readonly clock: Clock;
    /** Called for each replayed entry. A restore by time ignores it. */
    readonly dateEntry?: DateEntry;
  };

/** Number of entries applied before yielding. */
const entriesPerYield = 2000;
/**
 * Number of increments to prefetch. This hides the store's latency, and digests arrive slightly
 * after their entries.
 */
const prefetchCountMin = 4;
/** A small cluster stores a tiny increment each second, so more of those are prefetched. */
const prefetchCountMax = 16;
const prefetchBytesMax = 1 << 20;

/**
 * Restores the requested state of an epoch. Verifies every object, the continuity between objects,
 * and the digests.
 *
 * @param startMs  a time before the epoch, which replaces that of its first full copy.
 * @throws ERR_BACKUP_CORRUPT for the first damage that cannot be worked around, with the last
 * revision before it; ERR_BAD_ARGUMENT if the backup does not go back far enough;
 * LaterReleaseError if the state has a behaviour version that this release lacks;
 * ERR_STORE_UNREACHABLE, ERR_STORE_REFUSED.
 */
export async function restore(
  deps: RestoreDeps,
  lineage: Lineage,
  target: RestoreTarget,
  startMs?: number,
): Promise<RestoredState> {
  const stored = await listFullCopies(deps.store, lineage);
  if (target.kind !== 'time') return restoreFrom(deps, lineage, stored, target);
  const storeNowMs = await readStoreTime(deps.store, target.wallMs);
  const fulls = redateFullCopies(stored, storeNowMs);
  if (fulls[0] !== undefined && startMs !== undefined) fulls[0] = { ...fulls[0], wallMs: startMs };
  const restoreWith = (some: readonly StoredFullCopy[]) => (dating: Dating) =>
    restoreFrom({ ...deps, storeNowMs, startMs, ...dating }, lineage, some, target);
  const firstLog = await firstObject(iterateIncrements(deps.store, lineage));
  const disordered = findDisordered(fulls, firstLog, storeNowMs);
  const createClock = () => new ClockHistory(target.wallMs, disordered.size > 0);
  const clock = createClock();
  const result = await restoreByClock(clock, restoreWith(fulls));
  const start = fulls.findLastIndex((full) => full.wallMs <= target.wallMs);
  const isDoubtful = (at: number) => disordered.has(at) || fulls[at]?.wallMs !== stored[at]?.wallMs;
  const isResult = fulls[start]?.index === result.lastEntry.index;
  if (start < 0 || !(isResult || clock.needsEarlierStart || isDoubtful(start))) return result;
  // The timestamp of a full copy may come from a wrong clock. That can only be detected by replaying
  // the log from an earlier full copy.
  const at = findFirstSuspect(fulls.slice(0, start + 1), firstLog, isDoubtful);
  const { index } = fulls[at] as StoredFullCopy;
  try {
    const listing = new LogListing(iterateIncrementsFrom(deps.store, lineage, index));
    await listing.extendBeyond(index);
    if (listing.findContaining(index).length === 0) return result;
    const replayed = await restoreByClock(createClock(), restoreWith(fulls.slice(0, at)));
    await result.values.close();
    return replayed;
  } catch (error) {
    if (error instanceof ClusterError && error.code !== 'ERR_STORE_UNREACHABLE') return result;
    await result.values.close();
    throw error;
  }
}

type Dating = Pick<ReplayDeps, 'dateEntry' | 'needsLaterEntries'>;

/** Restores with the recorded times, and again with each correction that they turn out to need. */
async function restoreByClock(
  clock: ClockHistory,
  restoreWith: (dating: Dating) => Promise<RestoredState>,
): Promise<RestoredState> {
  const { needsLaterEntries, record } = clock;
  let chosen = await restoreWith({ dateEntry: record, needsLaterEntries });
  const others: number[] = [];
  for (const correction of clock.findCorrections().toReversed()) {
    others.unshift(chosen.state.revision);
    await chosen.values.close();
    chosen = await restoreWith({ dateEntry: correction });
  }
  return { ...chosen, clockWarning: clock.describeAmbiguity(chosen.state.revision, others) };
}

async function restoreFrom(
  deps: Omit<ReplayDeps, 'values'>,
  lineage: Lineage,
  fulls: readonly StoredFullCopy[],
  target: RestoreTarget,
): Promise<RestoredState> {
  const values = await ScratchValues.open(deps.scratchSpace);
  try {
    const damage: string[] = [];
    const start = await findStart({ ...deps, values }, lineage, fulls, target, damage);
    return await new LogReplay({ ...deps, values }, lineage, start, damage).run(target);
  } catch (error) {
    await values.close();
    throw error;
  }
}

/** `values` can read the bodies of the events until the result settles. */
type ReplayListener = (
  entry: Entry,
  events: readonly Event[],
  values: ScratchValues,
) => Promise<void>;

/**
 * Passes every entry after `revision` to `listener`, and possibly earlier ones. Returns the last
 * revision in the backup.
 *
 * @throws the errors of `restore`.
 */
export async function replayFrom(
  deps: RestoreDeps,
  lineage: Lineage,
  revision: number,
  listener: ReplayListener,
): Promise<number> {
  const fulls = await listFullCopies(deps.store, lineage);
  const target = { kind: 'revision', revision } as const;
  const values = await ScratchValues.open(deps.scratchSpace);
  try {
    const start = await findStart({ ...deps, values }, lineage, fulls, target, []);
    const replay = new LogReplay({ ...deps, values }, lineage, start, []);
    return await replay.runWithListener(target, listener);
  } finally {
    await values.close();
  }
}

type ReplayDeps = RestoreDeps & {
  readonly values: ScratchValues;
  /** See `readStoreTime`. */
  readonly storeNowMs?: number;
  /** See `restore`. */
  readonly startMs?: number | undefined;
  /** Extends the replay beyond the target, without changing the result. */
  readonly needsLaterEntries?: () => boolean;
};

/** Loads the latest usable full copy. Adds the reasons for skipping later ones to `damage`. */
async function findStart(
  deps: ReplayDeps,
  lineage: Lineage,
  fulls: readonly StoredFullCopy[],
  target: RestoreTarget,
  damage: string[],
): Promise<ReplayStart> {
  let tooNew: LaterReleaseError | null = null;
  for (const full of fulls.toReversed()) {
    if (target.kind === 'time' && full.wallMs > target.wallMs) continue;
    try {
      const start = await loadStart(deps, full, target, damage);
      if (start !== null) return start;
    } catch (error) {
      if (!(error instanceof LaterReleaseError)) throw error;
      tooNew = laterReleaseError(
        target,
        `a later release wrote the full copy from ${formatWallTime(full.wallMs)}`,
        'states from before its `doozer finish-upgrade` can be restored with --at',
      );
      // A revision may precede this copy, and the replay fails unless it reaches that revision.
      if (!('revision' in target)) throw tooNew;
    }
  }
  const [first] = fulls;
  const firstLog = await firstObject(iterateIncrements(deps.store, lineage));
  const hasLogFromStart = first === undefined ? firstLog !== null : firstLog?.firstIndex === 1;
  if (!hasLogFromStart && tooNew !== null) throw tooNew;
  if (!hasLogFromStart && first !== undefined && damage.length > 0) {
    const { epoch } = lineage;
    const at = formatWallTime(first.wallMs - 1);
    if (epoch > 1) damage.push(`the states before epoch ${epoch} can be restored with --at ${at}`);
    throw new ClusterError('ERR_BACKUP_CORRUPT', damage.join('; '));
  }
  if (!hasLogFromStart) throw tooEarlyError(fulls, target);
  return emptyStart;
}

type ReplayStart = {
  readonly state: TreeState;
  readonly lastEntry: EntryIdentity;
  readonly wallMs: number;
  /** True for a node's snapshot, which releases up to 0.4.0 dated by its upload. */
  readonly mayBeDatedLate: boolean;
};

/** An increment with the time in its name, and that of its upload. */
type LoadedIncrement = Increment & Pick<StoredIncrement, 'storedAtMs' | 'wallMs'>;

const emptyStart: ReplayStart = {
  state: emptyTree(),
  lastEntry: { index: 0 as LogIndex, term: noTerm, hash: noHash },
  wallMs: 0,
  mayBeDatedLate: false,
};

/**
 * Loads a full copy as the starting point. Returns `null` if it is later than the target or
 * damaged, in which case an earlier copy and the log may suffice.
 */
async function loadStart(
  deps: ReplayDeps,
  { prefix, wallMs }: StoredFullCopy,
  target: RestoreTarget,
  damage: string[],
): Promise<ReplayStart | null> {
  try {
    const copy = await readFullCopy(deps, prefix);
    if (target.kind === 'revision' && copy.revision > target.revision) return null;
    const state = await readFullState(deps, prefix, copy, deps.values);
    if (target.kind === 'etcdRevision' && getRevision(state, target) > target.revision) return null;
    const mayBeDatedLate = !copy.isRestored && wallMs !== deps.startMs;
    return {
      state,
      lastEntry: { ...copy.meta, hash: copy.entryHash },
      wallMs: mayBeDatedLate ? Math.min(wallMs, getLastWriteMs(state)) : wallMs,
      mayBeDatedLate,
    };
  } catch (error) {
    if (!isCorrupt(error)) throw error;
    damage.push(error.message);
    return null;
  }
}

/** The target precedes the stored data of an epoch. */
export class TooEarlyError extends ClusterError {}

/** The target revision is after the last stored one. */
export class TooLateError extends ClusterError {
  readonly lineage: Lineage;
  readonly appliedIndex: number;
  readonly missingRevisionCount: number;

  constructor(target: number, lineage: Lineage, { appliedIndex, revision }: TreeState) {
    super(
      'ERR_BAD_ARGUMENT',
      `Cannot restore revision ${target}: the store has epoch ${lineage.epoch} up to revision ${revision}`,
    );
    this.lineage = lineage;
    this.appliedIndex = appliedIndex;
    this.missingRevisionCount = target - revision;
  }
}

function tooEarlyError(
  stored: readonly { readonly wallMs: number }[],
  target: RestoreTarget,
): ClusterError {
  const what = formatTarget(target);
  const [first] = stored;
  const from =
    first === undefined
      ? 'nothing is stored yet'
      : `the backup starts later; the earliest state is --at ${formatWallTime(first.wallMs)}`;
  return new TooEarlyError('ERR_BAD_ARGUMENT', `Cannot restore ${what}: ${from}`);
}

const laterReleaseError = (target: RestoreTarget, reason: string, hint: string) =>
  new LaterReleaseError(
    'ERR_STORE_REFUSED',
    `Cannot restore ${formatTarget(target)}: ${reason}; use the release that wrote the backup, or a later one; ${hint}`,
  );

function formatTarget(target: RestoreTarget): string {
  if (target.kind === 'newest') return 'the latest state';
  if (target.kind === 'time') return 'that time';
  return `${target.kind === 'etcdRevision' ? 'etcd ' : ''}revision ${target.revision}`;
}

/** The latest time that a `Date` can hold. */
const wallMsMax = 8.64e15;

/** Formats a time in UTC, with milliseconds. */
export const formatWallTime = (wallMs: number): string =>
  // oxlint-disable-next-line no-restricted-globals -- Formats a given time without reading the clock.
  new Date(Math.min(wallMs, wallMsMax)).toISOString();

/** Replays the stored log from a starting state. */
class LogReplay {
  readonly #deps: ReplayDeps;
  readonly #lineage: Lineage;
  #listing: LogListing;
  /** The index of the entry whose absence last caused the increments to be listed again. */
  #relistedForIndex = 0;
  readonly #damageWarnings: string[];
  /** The last index listed so far. The listing stays ahead of the replay. */
  #lastStoredIndex = 0;
  #state: TreeState;
  #lastAppliedEntry: EntryIdentity;
  #lastAppliedWallMs: number;
  /** True until an entry's time replaces that of a starting state which may be dated late. */
  #mayBeDatedLate: boolean;
  #verifiedIndex: number;
  #verifiedRevision: Revision;
  /** The majority's digests for indexes that have not been applied yet. */
  readonly #expectedDigests = new Map<
    number,
    { readonly version: number; readonly digest: string }
  >();
  readonly #prefetched = new Map<string, Promise<Increment>>();
  /**
   * The candidate state for the requested time. It is dropped if the next entries only seem later
   * because a clock ran ahead.
   */
  #candidateAtTargetTime: RestoredState | null = null;
  /** True once a state may be returned, whose values must then stay readable. */
  #mustRetainOldValues = false;
  #listener: ReplayListener | null = null;

  constructor(
    deps: ReplayDeps,
    lineage: Lineage,
    { state, lastEntry, wallMs, mayBeDatedLate }: ReplayStart,
    damageWarnings: string[],
  ) {
    this.#deps = deps;
    this.#lineage = lineage;
    this.#listing = new LogListing(iterateIncrementsFrom(deps.store, lineage, lastEntry.index));
    this.#damageWarnings = damageWarnings;
    this.#state = state;
    this.#lastAppliedEntry = lastEntry;
    this.#lastAppliedWallMs = wallMs;
    this.#mayBeDatedLate = mayBeDatedLate;
    this.#verifiedIndex = lastEntry.index;
    this.#verifiedRevision = state.revision;
  }

  async run(target: RestoreTarget): Promise<RestoredState> {
    await this.#listBeyond(target.kind === 'newest' ? Infinity : this.#lastAppliedEntry.index);
    // The starting state may already be the target. For older days only a full copy is retained,
    // without the log after it.
    let result = hasReachedRevision(this.#state, target) ? this.#captureCurrentState() : null;
    const { index } = this.#lastAppliedEntry;
    if (index > 0 && !this.#mayBeDatedLate) {
      // The first entry's clock is compared with that of the full copy.
      const [wallMs, time] = [this.#lastAppliedWallMs, this.#state.clusterTime];
      this.#date({ ...this.#lastAppliedEntry, time }, wallMs, wallMs);
    }
    if (result === null && this.#isLogPruned && target.kind !== 'newest')
      throw this.#prunedError(target);
    while (this.#lastAppliedEntry.index < this.#lastStoredIndex && result === null) {
      const next = await (this.#candidateAtTargetTime === null
        ? this.#readNextIncrement()
        : this.#tryReadNextIncrement());
      result =
        next === null ? this.#candidateAtTargetTime : await this.#applyIncrement(next, target);
    }
    result ??= this.#candidateAtTargetTime ?? this.#captureCurrentState();
    if (result.lastEntry.index === 0) throw tooEarlyError(this.#listing.increments, target);
    await this.#verifyResult(result);
    const { revision } = result.state;
    if (target.kind === 'revision' && revision < target.revision)
      throw new TooLateError(target.revision, this.#lineage, result.state);
    if (target.kind === 'etcdRevision' && getRevision(result.state, target) !== target.revision) {
      const message = `Cannot restore ${formatTarget(target)}: the closest one in the backup is ${getRevision(result.state, target)}`;
      throw new ClusterError('ERR_BAD_ARGUMENT', message);
    }
    return { ...result, verifiedIndex: Math.min(this.#verifiedIndex, result.lastEntry.index) };
  }

  /** Replays all entries, and returns the last revision. */
  async runWithListener(start: RestoreTarget, listener: ReplayListener): Promise<number> {
    await this.#listBeyond(this.#lastAppliedEntry.index);
    if (this.#isLogPruned) throw this.#prunedError(start);
    this.#listener = listener;
    return (await this.run({ kind: 'newest' })).state.revision;
  }

  async #listBeyond(index: number): Promise<void> {
    await this.#listing.extendBeyond(index);
    this.#lastStoredIndex = Math.max(this.#lastStoredIndex, this.#listing.lastIndex);
  }

  /** True if the entries that directly follow the starting state are not retained. */
  get #isLogPruned(): boolean {
    const { index } = this.#lastAppliedEntry;
    return (
      index > 0 &&
      index < this.#lastStoredIndex &&
      this.#listing.findContaining(index + 1).length === 0
    );
  }

  /** Verifies the restored state by replaying further, up to the next digest of a majority. */
  async #verifyResult({ lastEntry }: RestoredState): Promise<void> {
    const isVerified = (): boolean => this.#verifiedIndex >= lastEntry.index;
    while (
      this.#lastAppliedEntry.index < this.#lastStoredIndex &&
      (!isVerified() || this.#deps.needsLaterEntries?.())
    ) {
      const increment = await this.#tryReadNextIncrement();
      if (increment === null) return;
      try {
        await this.#applyIncrement(increment, { kind: 'newest' });
      } catch (error) {
        if (error instanceof LaterReleaseError || (isCorrupt(error) && isVerified())) return;
        throw error;
      }
    }
  }

  #captureCurrentState(): RestoredState {
    const [state, lastEntry, wallMs] = [
      this.#state,
      this.#lastAppliedEntry,
      this.#lastAppliedWallMs,
    ];
    const [verifiedIndex, damageWarnings] = [this.#verifiedIndex, this.#damageWarnings];
    const { values } = this.#deps;
    this.#mustRetainOldValues = true;
    const isEndOfEpoch = lastEntry.index >= this.#lastStoredIndex;
    return {
      state,
      values,
      lastEntry,
      isEndOfEpoch,
      wallMs,
      verifiedIndex,
      damageWarnings,
      clockWarning: null,
    };
  }

  /**
   * Reads the increment that contains the next entry and reaches furthest. Falls back to another if
   * that one is damaged.
   */
  async #readNextIncrement(): Promise<LoadedIncrement> {
    const next = this.#lastAppliedEntry.index + 1;
    this.#listing.skipTo(next);
    const errors: string[] = [];
    for (const { lastIndex, name, storedAtMs, wallMs } of this.#listing.findContaining(next)) {
      try {
        const increment = await this.#readCached(name);
        const joined = this.#checkContinuity(name, increment);
        await this.#listBeyond(lastIndex);
        this.#prefetch(increment);
        this.#damageWarnings.push(...errors);
        return { ...joined, storedAtMs, wallMs };
      } catch (error) {
        if (!isCorrupt(error)) throw error;
        errors.push(error.message);
      }
    }
    if (this.#relistedForIndex !== next) {
      // List again, because the increment may have been merged into a larger one in the meantime.
      this.#relistedForIndex = next;
      const { store } = this.#deps;
      // The merged increment that replaces a damaged one may start anywhere before it.
      this.#listing = new LogListing(
        errors.length > 0
          ? iterateIncrements(store, this.#lineage)
          : iterateIncrementsFrom(store, this.#lineage, next),
      );
      await this.#listBeyond(next);
      return this.#readNextIncrement();
    }
    const what =
      errors.length === 0 ? `entry ${next} is missing from the backup` : errors.join('; ');
    throw new ClusterError('ERR_BACKUP_CORRUPT', `${what}; ${this.#recoveryHint()}`);
  }

  /** Like `#readNextIncrement`, but returns `null` on damage. */
  #tryReadNextIncrement(): Promise<LoadedIncrement | null> {
    return this.#readNextIncrement().catch((error: unknown) => {
      if (isCorrupt(error)) return null;
      throw error;
    });
  }

  #prunedError(target: RestoreTarget): ClusterError {
    const { revision } = this.#state;
    const what = formatTarget(target);
    return new ClusterError(
      'ERR_BAD_ARGUMENT',
      `Cannot restore ${what}: only one state is kept for that day; the closest earlier state is --at ${revision} (from ${formatWallTime(this.#lastAppliedWallMs)})`,
    );
  }

  #recoveryHint(): string {
    if (this.#state.revision === 0) return 'nothing is stored before it';
    const { revision } = this.#state;
    const at = formatWallTime(this.#lastAppliedWallMs);
    return `everything before it can be restored with --at ${revision} (revision ${revision}, from ${at})`;
  }

  #readCached(name: string): Promise<Increment> {
    const known = this.#prefetched.get(name);
    if (known !== undefined) return known;
    const read = this.#readFromStore(name);
    this.#prefetched.set(name, read);
    // The promise is awaited later, if at all.
    read.catch(() => {});
    return read;
  }

  async #readFromStore(name: string): Promise<Increment> {
    const increment = await readObject(this.#deps, name, decodeIncrement);
    if (increment === null) throw corruptObjectError(name, 'it is missing');
    for (const { index, version, digest } of increment.digests) {
      this.#expectedDigests.set(index, { version, digest });
    }
    return increment;
  }

  /**
   * Prefetches the following increments. They may contain the digests for the entries that are
   * applied now.
   */
  #prefetch({ before, entries }: Increment): void {
    let at = before.index + entries.length;
    const target = new Set<string>();
    for (let bytes = 0; target.size < prefetchCountMax; ) {
      const [next] = this.#listing.findContaining(at + 1);
      if (next === undefined) break;
      bytes += next.sizeBytes;
      if (target.size >= prefetchCountMin && bytes > prefetchBytesMax) break;
      target.add(next.name);
      at = next.lastIndex;
    }
    for (const name of this.#prefetched.keys())
      if (!target.has(name)) this.#prefetched.delete(name);
    for (const name of target) void this.#readCached(name);
  }

  /**
   * Checks that the increment continues the replayed log. @throws ERR_BACKUP_CORRUPT if it belongs
   * to another history.
   */
  #checkContinuity(name: string, increment: Increment): Increment {
    const next = this.#lastAppliedEntry.index + 1;
    // The object contradicts its name. Without this check it would be read again forever.
    if (increment.before.index + increment.entries.length < next) {
      throw corruptObjectError(name, `it does not contain entry ${next}`);
    }
    const overlap = identifyEntryAt(increment, this.#lastAppliedEntry.index);
    if (overlap !== null && isSameEntry(overlap, this.#lastAppliedEntry)) return increment;
    const [here, other] = [this.#lastAppliedEntry, overlap ?? increment.before];
    throw corruptObjectError(
      name,
      `it follows index ${other.index} of term ${other.term}, but the preceding object ends with a different entry (index ${here.index} of term ${here.term}): data directories were restored from old copies`,
    );
  }

  /**
   * Applies an increment's entries until the target is reached. Returns `null` if it is not reached
   * yet.
   */
  async #applyIncrement(
    increment: LoadedIncrement,
    target: RestoreTarget,
  ): Promise<RestoredState | null> {
    const { before, entries } = increment;
    const datedEntries = dateEntries(increment, increment.wallMs);
    if (!this.#mustRetainOldValues) await this.#deps.values.cleanIfDue(this.#state);
    for (let at = this.#lastAppliedEntry.index - before.index; at < entries.length; at++) {
      const { entry } = datedEntries[at] as DatedEntry;
      const shownMs = this.#findWallMs(datedEntries, at, increment.storedAtMs);
      if (hasReachedRevision(this.#state, target)) return this.#captureCurrentState();
      // Keep the time monotonic, because the clocks of different machines differ slightly.
      const wasAhead =
        shownMs !== null &&
        isAhead(this.#lastAppliedWallMs, Math.max(shownMs, increment.storedAtMs));
      const wallMs = wasAhead ? shownMs : Math.max(this.#lastAppliedWallMs, shownMs ?? 0);
      if (target.kind === 'time' && wallMs > target.wallMs) {
        this.#candidateAtTargetTime ??= this.#captureCurrentState();
        if (isAfter(this.#candidateAtTargetTime, entry.time, target.wallMs))
          return this.#candidateAtTargetTime;
      } else {
        this.#candidateAtTargetTime = null;
        this.#lastAppliedWallMs = wallMs;
      }
      const laterVersion = findUnsupportedVersion(entry);
      if (laterVersion !== null) {
        if (this.#candidateAtTargetTime !== null) return this.#candidateAtTargetTime;
        const reason = `entry ${entry.index} starts ${describeLaterVersion(laterVersion)}`;
        throw laterReleaseError(target, reason, this.#recoveryHint());
      }
      const { events, state } = await this.#deps.values.apply(this.#state, entry);
      this.#state = state;
      if (this.#listener !== null) await this.#listener(entry, events, this.#deps.values);
      this.#lastAppliedEntry = { index: entry.index, term: entry.term, hash: noHash };
      this.#checkDigest(entry.index);
      if (at % entriesPerYield === 0) await this.#reportProgressAndYield(entry.index);
    }
    const last = entries.at(-1);
    if (last !== undefined)
      this.#lastAppliedEntry = { ...this.#lastAppliedEntry, hash: hashEntry(last) };
    return hasReachedRevision(this.#state, target) ? this.#captureCurrentState() : null;
  }

  /** Returns an entry's time, or an estimate if the clock jumped to a time after its upload. */
  #findWallMs(entries: readonly DatedEntry[], at: number, storedAtMs: number): number | null {
    const { entry, wallMs: recordedMs } = entries[at] as DatedEntry;
    if (recordedMs === null) return null;
    const { storeNowMs = Infinity } = this.#deps;
    const { index, term } = this.#lastAppliedEntry;
    // A directory's timestamps may come from the same wrong clock.
    const uploadMs = Math.min(storedAtMs, storeNowMs);
    const wallMs = this.#date(entry, recordedMs, uploadMs);
    if (storeNowMs === Infinity || index === 0 || wallMs <= uploadMs + skewMsMax) return wallMs;
    const earliestMs = this.#lastAppliedWallMs + entry.time - this.#state.clusterTime;
    const hasJumped = isAhead(wallMs, earliestMs) && !isAhead(earliestMs, uploadMs);
    if (!hasJumped || this.#candidateAtTargetTime !== null) return wallMs;
    if (entry.term === term) return earliestMs;
    // Cluster time stops between terms, so the upload gives the better estimate.
    return Math.max(earliestMs, uploadMs - (entries.at(-1) as DatedEntry).entry.time + entry.time);
  }

  #date(entry: Pick<Entry, 'index' | 'term' | 'time'>, wallMs: number, storedAtMs: number): number {
    if (this.#mayBeDatedLate) this.#lastAppliedWallMs = Math.min(this.#lastAppliedWallMs, wallMs);
    this.#mayBeDatedLate = false;
    const [{ index, term, time: clusterMs }, { revision }] = [entry, this.#state];
    const isNewTerm = term !== this.#lastAppliedEntry.term;
    const reading = { index, clusterMs, wallMs, storedAtMs, isNewTerm, revision };
    return this.#deps.dateEntry?.(reading) ?? wallMs;
  }

  #checkDigest(index: number): void {
    const expected = this.#expectedDigests.get(index);
    if (expected === undefined) return;
    this.#expectedDigests.delete(index);
    if (expected.version !== this.#state.behaviourVersion) return;
    if (formatStateDigest(this.#state) !== expected.digest) {
      const message = `at index ${index} the restored state differs from that of a majority of the voters; revision ${this.#verifiedRevision} is verified, restore it with --at ${this.#verifiedRevision}`;
      throw new ClusterError('ERR_BACKUP_CORRUPT', message);
    }
    this.#verifiedIndex = index;
    this.#verifiedRevision = this.#state.revision;
  }

  #reportProgressAndYield(index: number): Promise<void> {
    this.#deps.onProgress?.(`entry ${index} of ${this.#lastStoredIndex}`);
    return new Promise((resolve) => this.#deps.clock.soon(resolve));
  }
}

/**
 * Returns true if an entry at cluster time `time` was certainly committed after `wallMs`, whatever
 * the wall clock showed. At least as much real time as cluster time has passed since the given
 * state, because cluster time stops while there is no leader.
 */
const isAfter = (
  { state, lastEntry, wallMs: fromMs }: RestoredState,
  time: number,
  wallMs: number,
) => lastEntry.index === 0 || fromMs + time - state.clusterTime > wallMs;

/** A revision inside a transaction selects the end of that transaction. */
const hasReachedRevision = (state: TreeState, target: RestoreTarget): boolean =>
  'revision' in target && getRevision(state, target) >= target.revision;

/** Returns the state's revision in the target's numbering. */
const getRevision = ({ etcd, revision }: TreeState, { kind }: RestoreTarget): number =>
  kind === 'etcdRevision' ? (etcd?.revision ?? 0) : revision;
