import { type LogIndex, limits, logIndex, nextIndex } from '../../../base/index.ts';
import type { Entry, Position } from '../../../core/raft/index.ts';
import { type DigestPoint, encodeEntry } from '../../../protocol/index.ts';
import type { Applier } from '../applier.ts';
import type { CommonDeps } from '../common.ts';
import type { DigestExchange } from '../integrity/digest-exchange.ts';
import type { Cancel } from '../types.ts';
import type { StateAge } from './state-age.ts';

export type FeedDeps = CommonDeps & {
  readonly stateAge: StateAge;
  readonly applier: Applier;
  readonly digestExchange: DigestExchange;
  /** Returns wall-clock time in ms since the Unix epoch. `null` if the node has no wall clock. */
  readonly wallMs: (() => number) | null;
};

/** A reader's position in the log of an epoch. */
export type FeedPosition = Position & { readonly epochId: string };

/**
 * The encoded entries that follow a position, with `clock` giving their commit time. The outcome is
 * `compacted` if the log starts after the position, and `diverged` if the position belongs to a
 * different history.
 */
export type FeedChunk = {
  readonly outcome: 'entries' | 'compacted' | 'diverged';
  readonly entries: readonly Uint8Array[];
  readonly clock: ClockPair | null;
};

type FeedWaiter = { readonly index: LogIndex; readonly onCommitted: () => void };

/**
 * Serves the log to readers outside the cluster. The only state per reader is the index that it
 * waits for.
 */
export class Feed {
  readonly #deps: FeedDeps;
  readonly #commitTimes = new CommitTimes();
  #committedTerm = 0;
  readonly #waiters = new Set<FeedWaiter>();
  /** The lowest index that any reader waits for. */
  #lowestAwaitedIndex = Infinity;
  /** Serialises disk reads, so that only one response is in memory at a time. */
  #diskReadQueue: Promise<unknown> = Promise.resolve();

  constructor(deps: FeedDeps) {
    this.#deps = deps;
  }

  /** The last position that is committed and applied on this node. */
  get committed(): Position {
    return this.#deps.applier.applied;
  }

  /** The digests on which a majority of voters agrees, latest first. */
  get agreedDigests(): readonly DigestPoint[] {
    return this.#deps.digestExchange.agreedDigests;
  }

  /**
   * Returns about `bytesMax` of committed entries following `after`, or one larger entry, or `null`
   * if there are none yet. A position that is not committed here is not checked for divergence,
   * since the local entry may still be overwritten. Entries that are no longer in memory are read
   * from disk, provided that `isWaiting` still returns true.
   *
   * @throws ERR_DISK_CORRUPT, as a rejection, if the entries on disk are damaged.
   */
  readAfter(
    after: FeedPosition,
    bytesMax: number,
    isWaiting: () => boolean,
  ): FeedChunk | Promise<FeedChunk> | null {
    const { raft, applier } = this.#deps;
    const { lineage } = applier.state;
    if (lineage === null) return null;
    if (after.epochId !== lineage.epochId) return emptyChunk('diverged');
    const committed = applier.applied.index;
    if (after.index > committed) return null;
    const term = raft.termAt(after.index);
    if (term !== null && term !== after.term) return emptyChunk('diverged');
    if (after.index === committed) return null;
    const first = nextIndex(after.index);
    const { clock, validBeforeIndex } = this.#commitTimes.clockPairAt(first);
    const through = logIndex(Math.min(committed, validBeforeIndex - 1));
    const bytes = Math.min(bytesMax, limits.feedBytesMax);
    if (term === null) return this.#readFromDisk(after, through, bytes, clock, isWaiting);
    const found = raft.sliceEntries(first, through, limits.feedEntriesMax, bytes);
    return { outcome: 'entries', entries: found.map(encodeEntry), clock };
  }

  #readFromDisk(
    { index, term }: Position,
    through: LogIndex,
    bytesMax: number,
    clock: ClockPair | null,
    isWaiting: () => boolean,
  ): FeedChunk | Promise<FeedChunk> {
    const { log, raft } = this.#deps;
    if (log.read === undefined) return emptyChunk('compacted');
    const read = log.read.bind(log);
    // Only entries that the core has evicted from memory are certain to be on disk.
    const last = logIndex(Math.min(through, raft.firstIndex - 1));
    const chunk = this.#diskReadQueue.then(async () => {
      if (!isWaiting()) return emptyChunk('entries');
      const found = await read({ index, term }, last, bytesMax);
      if (found.kind !== 'entries') return emptyChunk(found.kind);
      return { outcome: found.kind, entries: found.entries, clock };
    });
    this.#diskReadQueue = chunk.catch(() => {});
    return chunk;
  }

  /**
   * Calls the callback once, when an entry after `index` is committed here. Never calls it
   * synchronously.
   */
  waitForEntryAfter(index: LogIndex, onCommitted: () => void): Cancel {
    const waiting = { index: nextIndex(index), onCommitted };
    this.#waiters.add(waiting);
    this.#lowestAwaitedIndex = Math.min(this.#lowestAwaitedIndex, waiting.index);
    return () => {
      this.#waiters.delete(waiting);
    };
  }

  /**
   * Records the commit time of newly committed entries, if it is known. A node that is catching up
   * may not know it.
   */
  recordCommitted(entries: readonly Entry[]): void {
    const { stateAge, clock, raft, wallMs } = this.#deps;
    const last = entries.at(-1);
    if (last === undefined || wallMs === null) return;
    // The cluster time has paused before a new term, so earlier records do not apply to it.
    const next = entries.find(({ term }) => term > this.#committedTerm);
    if (next !== undefined) this.#commitTimes.record(next.index, null);
    this.#committedTerm = last.term;
    const nowMs = clock.now();
    const ownMs = last.term === raft.term ? nowMs : null;
    const atMs =
      raft.role === 'leader' ? ownMs : stateAge.commitTracker.committedAtMs(last.index, nowMs);
    if (atMs === null) return;
    const first = entries.find(({ term }) => term === last.term) ?? last;
    const ageMs = nowMs - atMs + last.time - first.time;
    this.#commitTimes.record(first.index, {
      clusterMs: first.time,
      wallMs: Math.round(wallMs() - ageMs),
    });
  }

  /** Notifies waiting readers. Call after entries were applied. */
  notifyWaiters(): void {
    const { index } = this.committed;
    if (index < this.#lowestAwaitedIndex) return;
    this.#lowestAwaitedIndex = Infinity;
    const ready: FeedWaiter[] = [];
    for (const waiting of this.#waiters) {
      if (waiting.index <= index) ready.push(waiting);
      else this.#lowestAwaitedIndex = Math.min(this.#lowestAwaitedIndex, waiting.index);
    }
    for (const waiting of ready) if (this.#waiters.delete(waiting)) waiting.onCommitted();
  }
}

/** The part of the feed that request handlers use. */
export type LogFeed = Omit<Feed, 'recordCommitted' | 'notifyWaiters'>;

const emptyChunk = (outcome: FeedChunk['outcome']): FeedChunk => ({
  outcome,
  entries: [],
  clock: null,
});

/** A cluster time and the wall-clock time at the same moment. */
type ClockPair = { readonly clusterMs: number; readonly wallMs: number };

/** The pair that converts the timestamps of entries from `firstIndex` onwards, or `null` if it is unknown. */
type ClockRecord = { readonly firstIndex: LogIndex; readonly clock: ClockPair | null };

/**
 * Smaller changes in the offset between the clocks are ignored, because a node learns of commits
 * slightly late.
 */
const offsetToleranceMs = 500;
/** Beyond this count, the commit times of the oldest entries are dropped. */
const recordsMax = 256;

/**
 * Maps log entries to the wall-clock time of their commit. Entries carry cluster time, which pauses
 * while there is no leader and otherwise advances with the wall clock. So one record covers all
 * entries up to the next pause or clock step.
 */
class CommitTimes {
  readonly #records: ClockRecord[] = [];

  record(firstIndex: LogIndex, clock: ClockPair | null): void {
    const last = this.#records.at(-1)?.clock;
    if (last && clock && Math.abs(clockOffset(clock) - clockOffset(last)) < offsetToleranceMs)
      return;
    this.#records.push({ firstIndex, clock });
    if (this.#records.length > recordsMax) this.#records.shift();
  }

  /**
   * Returns the pair of cluster time and wall-clock time for the entry at `index`. It is valid for
   * all later entries before `validBeforeIndex`.
   */
  clockPairAt(index: LogIndex): {
    readonly clock: ClockPair | null;
    readonly validBeforeIndex: number;
  } {
    const next = this.#records.findIndex(({ firstIndex: from }) => from > index);
    const note = this.#records.at(next < 0 ? -1 : next - 1);
    const validBeforeIndex = next < 0 ? Infinity : (this.#records[next]?.firstIndex ?? Infinity);
    if (next === 0 || note === undefined) return { clock: null, validBeforeIndex };
    return { clock: note.clock, validBeforeIndex };
  }
}

const clockOffset = ({ clusterMs, wallMs }: ClockPair): number => wallMs - clusterMs;
