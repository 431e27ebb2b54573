import { type LogIndex, limits, logIndex, nextIndex } from '../../base/index.ts';
import type { Entry, Position } from '../../core/raft/index.ts';
import { type DigestPoint, encodeEntry } from '../../protocol/index.ts';
import type { StateAge } from './age.ts';
import type { Applier } from './applier.ts';
import { type ClockPair, CommitTimes } from './commit-times.ts';
import type { Common } from './common.ts';
import type { Digests } from './digests.ts';
import type { Cancel } from './types.ts';

export type FeedParts = Common & {
  readonly age: StateAge;
  readonly applier: Applier;
  readonly digests: Digests;
  /** What the machine's clock shows, since 1970; `null`: there is none. */
  readonly wallMs: (() => number) | null;
};

/** How far somebody has the log of an epoch. */
export type FeedPosition = Position & { readonly epochId: string };

/**
 * What follows a position. `compacted`: the log begins later. `diverged`: the position is of another history.
 * Entries are in bytes; `clock` tells when they were committed.
 */
export type FeedPiece = {
  readonly outcome: 'entries' | 'compacted' | 'diverged';
  readonly entries: readonly Uint8Array[];
  readonly clock: ClockPair | null;
};

type Waiting = { readonly index: LogIndex; readonly come: () => void };

/** The log, for readers outside the cluster. Nothing is kept for them but who waits for which entry. */
export class Feed {
  readonly #parts: FeedParts;
  readonly #times = new CommitTimes();
  readonly #waiting = new Set<Waiting>();
  /** Nobody waits for less. */
  #lowest = Infinity;
  /** Of the disk: for one reader after the other, so that no more than one answer is held for all. */
  #reading: Promise<unknown> = Promise.resolve();

  constructor(parts: FeedParts) {
    this.#parts = parts;
  }

  /** All through here is committed, and applied by this node. */
  get committed(): Position {
    return this.#parts.applier.applied;
  }

  /** What the trees of a majority of the voters held, newest first. */
  get digests(): readonly DigestPoint[] {
    return this.#parts.digests.agreed;
  }

  /**
   * About `bytesMax` of the committed entries after `after`, or a single larger one; `null`: there are none yet. A
   * position that is not committed here is not judged, since what this node holds there may still be overruled.
   * What the core has forgotten comes from the disk, if the reader `isWaiting` by then.
   *
   * @throws ERR_DISK_CORRUPT, later, when the disk has lost it.
   */
  after(
    after: FeedPosition,
    bytesMax: number,
    isWaiting: () => boolean,
  ): FeedPiece | Promise<FeedPiece> | null {
    const { core, applier } = this.#parts;
    const { lineage } = applier.state;
    if (lineage === null) return null;
    if (after.epochId !== lineage.epochId) return none('diverged');
    const committed = applier.applied.index;
    if (after.index > committed) return null;
    const term = core.termAt(after.index);
    if (term !== null && term !== after.term) return none('diverged');
    if (after.index === committed) return null;
    const first = nextIndex(after.index);
    const { clock, upto } = this.#times.at(first);
    const through = logIndex(Math.min(committed, upto - 1));
    const bytes = Math.min(bytesMax, limits.feedBytesMax);
    if (term === null) return this.#fromDisk(after, through, bytes, clock, isWaiting);
    const found = core.window(first, through, limits.feedEntriesMax, bytes);
    return { outcome: 'entries', entries: found.map(encodeEntry), clock };
  }

  #fromDisk(
    { index, term }: Position,
    through: LogIndex,
    bytesMax: number,
    clock: ClockPair | null,
    isWaiting: () => boolean,
  ): FeedPiece | Promise<FeedPiece> {
    const { log, core } = this.#parts;
    if (log.read === undefined) return none('compacted');
    const read = log.read.bind(log);
    // Only what the core has forgotten is certainly on this disk.
    const last = logIndex(Math.min(through, core.firstIndex - 1));
    const piece = this.#reading.then(async () => {
      if (!isWaiting()) return none('entries');
      const found = await read({ index, term }, last, bytesMax);
      if (found.kind !== 'entries') return none(found.kind);
      return { outcome: found.kind, entries: found.entries, clock };
    });
    this.#reading = piece.catch(() => {});
    return piece;
  }

  /** Calls `come` once, as soon as something after `index` is committed here; not at once. */
  whenAfter(index: LogIndex, come: () => void): Cancel {
    const waiting = { index: nextIndex(index), come };
    this.#waiting.add(waiting);
    this.#lowest = Math.min(this.#lowest, waiting.index);
    return () => {
      this.#waiting.delete(waiting);
    };
  }

  /** These turned out to be committed. When that was is noted where this node can know: it may be catching up. */
  heardCommitted(entries: readonly Entry[]): void {
    const { age, clock, core, wallMs } = this.#parts;
    const last = entries.at(-1);
    if (last === undefined || wallMs === null) return;
    const nowMs = clock.now();
    const ownMs = last.term === core.term ? nowMs : null;
    const atMs = core.role === 'leader' ? ownMs : age.caughtUp.committedAtMs(last.index, nowMs);
    if (atMs === null) return;
    const first = entries.find(({ term }) => term === last.term) ?? last;
    this.#times.note(first.index, last.time, Math.round(wallMs() - (nowMs - atMs)));
  }

  /** The tree moved on. */
  progressed(): void {
    const { index } = this.committed;
    if (index < this.#lowest) return;
    this.#lowest = Infinity;
    const ready: Waiting[] = [];
    for (const waiting of this.#waiting) {
      if (waiting.index <= index) ready.push(waiting);
      else this.#lowest = Math.min(this.#lowest, waiting.index);
    }
    for (const waiting of ready) if (this.#waiting.delete(waiting)) waiting.come();
  }
}

/** As the server sees it. */
export type LogFeed = Omit<Feed, 'heardCommitted' | 'progressed'>;

const none = (outcome: FeedPiece['outcome']): FeedPiece => ({ outcome, entries: [], clock: null });
