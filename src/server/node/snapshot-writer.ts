import { errorMessage, isDiskFull, type LogIndex, limits, noIndex } from '../../base/index.ts';
import type { Entry, SnapshotMeta } from '../../core/raft/index.ts';
import { encodeSnapshot, type TreeState, treeUsage } from '../../core/tree/index.ts';
import type { Clock, SnapshotSink, SnapshotStore } from '../../io/interfaces/index.ts';
import { encodedEntryLength } from '../../protocol/index.ts';
import type { Applier } from './applier.ts';
import type { Common } from './common.ts';
import { SlicePause } from './slice-pause.ts';
import type { SnapshotReceiver } from './snapshot-receiver.ts';
import type { SnapshotSender } from './snapshot-sender.ts';

export type SnapshotWriterParts = Common & {
  readonly applier: Applier;
  readonly snapshotStore: SnapshotStore;
  readonly snapshotSender: SnapshotSender;
  readonly snapshotReceiver: SnapshotReceiver;
};

/** What writing a state down cost. */
type WritingFigures = {
  readonly bytes: number;
  readonly tookMs: number;
  readonly slices: number;
  /** How long the event loop stood still for it, at most. */
  readonly longestSliceMs: number;
};

type Mark = { readonly index: LogIndex; readonly bytes: number };

/** At most so many marks for one snapshot's worth of log, to know where the kept part begins. */
const marksPerSnapshot = 256;

/**
 * Who is being fed pins the log for so many snapshots' worth, and as many bytes as it is fed. If more than that is
 * written meanwhile its link is too slow for the log, too, and it can never catch up.
 */
const pinnedSnapshotsMax = 4;

/** A tree that has shrunk to half, and by at least this much, is written at once. */
const shrunkBytesMin = 2 * 1024 * 1024;

/** Of one snapshot on a full disk: as it is, without old log segments, without the reserve. */
const triesMax = 3;

/** Writes this node's own snapshots, in slices, when the log has grown enough. */
export class SnapshotWriter {
  readonly #parts: SnapshotWriterParts;
  #bytes = 0;
  /** Of them, those before the newest snapshot. */
  #coveredBytes = 0;
  /** The end of the log after each so many bytes. */
  #marks: Mark[] = [];
  #running: Promise<void> | null = null;
  /** The newest that was begun. */
  #index: LogIndex = noIndex;
  /** A snapshot here or later makes good for something that rotted. */
  #heal: LogIndex = noIndex;
  /** After a full disk. */
  #retryAtMs = 0;
  /** A snapshot that cannot be read is written again no sooner. */
  #againAtMs = 0;
  /** The largest size of the tree since the latest snapshot was started. */
  #peakUsage = 0;
  #isCancelled = false;
  /** Somebody cannot go on without the one that is being written. */
  #isAwaited = false;
  #isStopped = false;
  #keepingAside: Promise<void> = Promise.resolve();

  constructor(parts: SnapshotWriterParts) {
    this.#parts = parts;
  }

  get busy(): boolean {
    return this.#running !== null;
  }

  committed(entries: readonly Entry[]): void {
    const markEveryBytes = this.#parts.options.snapshotEveryBytes / marksPerSnapshot;
    for (const entry of entries) {
      this.#bytes += encodedEntryLength(entry);
      const last = this.#marks.at(-1);
      if (last === undefined || this.#bytes - last.bytes >= markEveryBytes) {
        this.#marks.push({ index: entry.index, bytes: this.#bytes });
      }
    }
  }

  /** A leader's snapshot took the place of all that was committed here. */
  installed(): void {
    this.#peakUsage = 0;
    this.#coveredBytes = this.#bytes;
  }

  /** Bytes of committed entries after the newest snapshot. */
  get tailBytes(): number {
    return this.#bytes - this.#coveredBytes;
  }

  /** About as many of them as a snapshot of now would cover. After a start a long log may still have to be applied. */
  get coverableBytes(): number {
    return this.#bytesThrough(this.#parts.applier.applied.index) - this.#coveredBytes;
  }

  /** Writes have outrun the running snapshot. Only its end frees the log's memory, so large writes must wait. */
  get isLogFull(): boolean {
    return this.busy && this.tailBytes >= this.#parts.memory.logBytes;
  }

  /** Call after entries were applied. */
  applied(): void {
    this.#peakUsage = Math.max(this.#peakUsage, treeUsage(this.#parts.applier.state));
  }

  /**
   * A snapshot is due when the log has grown enough, or when the tree has shrunk: a restart, a new
   * member and a replica would otherwise need memory for the deleted data.
   */
  get due(): boolean {
    const hasGrown = this.coverableBytes >= this.#parts.options.snapshotEveryBytes;
    return (hasGrown || this.#hasShrunk) && this.#mayWrite && !this.#isWaiting;
  }

  get #hasShrunk(): boolean {
    const usage = treeUsage(this.#parts.applier.state);
    return this.#peakUsage - usage >= Math.max(usage, shrunkBytesMin);
  }

  #bytesThrough(index: LogIndex): number {
    return this.#marks.findLast((mark) => mark.index <= index)?.bytes ?? 0;
  }

  /** The store has room for one snapshot at a time, and a diverged state is none. */
  get #mayWrite(): boolean {
    const { applier, snapshotReceiver } = this.#parts;
    return !this.busy && !this.#isStopped && !applier.isFrozen && !snapshotReceiver.active;
  }

  get #isWaiting(): boolean {
    return this.#parts.clock.now() < this.#retryAtMs;
  }

  /** Begins to write the present state, unless nothing was applied since the last one and nothing rotted. */
  write(): void {
    const { applier, owner } = this.#parts;
    const meta = applier.meta();
    if (this.busy || (meta.index <= this.#index && this.#heal === noIndex)) return;
    this.#index = meta.index;
    this.#peakUsage = treeUsage(applier.state);
    this.#running = this.#write(applier.state, meta, this.#heal)
      .catch(owner.failed)
      .finally(() => {
        this.#running = null;
        this.#isCancelled = false;
        this.#isAwaited = false;
        // The last deletes may have been applied meanwhile, and no entry may follow them.
        if (this.#hasShrunk && this.due) this.write();
      });
  }

  /** Somebody needs a newer snapshot than there is, and will ask again. */
  writeFresh(): void {
    if (this.#mayWrite) this.write();
    this.#isAwaited = this.busy;
  }

  /**
   * Who needs the snapshot that cannot be read may be who this node needs to lead. Of a disk that shows nothing
   * of what it took, no more is asked than now and then.
   */
  writeAgain(): void {
    const nowMs = this.#parts.clock.now();
    if (this.busy || nowMs < this.#againAtMs) return;
    this.#againAtMs = nowMs + limits.diskRetryMs;
    this.#index = noIndex;
    this.writeFresh();
  }

  /** A snapshot at or after `through` is wanted, and no log before it. As soon as there is such a state. */
  heal(through: LogIndex): void {
    if (through > this.#heal) this.#heal = through;
    this.tend();
  }

  /** Writes the snapshot that something waits for, once it can be written. */
  tend(): void {
    const isThere = this.#parts.applier.applied.index >= this.#heal;
    if (this.#heal !== noIndex && isThere && !this.#isWaiting) this.writeFresh();
  }

  /** A snapshot of now, so that the log behind it may go. */
  shorten(): void {
    this.heal(this.#parts.applier.applied.index);
  }

  /** The state has diverged: what is being written of it is of no use. It is kept aside, for people. */
  diverge(): void {
    this.#isCancelled = this.busy;
    const { state } = this.#parts.applier;
    const meta = this.#parts.applier.meta();
    this.#keepingAside = this.#keepingAside.then(() => this.#keepAside(state, meta));
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#running;
    await this.#keepingAside;
  }

  async #write(state: TreeState, meta: SnapshotMeta, least: LogIndex): Promise<void> {
    const { log, logger, counters, owner } = this.#parts;
    const { index } = meta;
    const figures = await this.#writeOrSpend(state, meta);
    if (figures === null) return;
    this.#coveredBytes = Math.max(this.#coveredBytes, this.#bytesThrough(index));
    if (index >= this.#heal) this.#heal = noIndex;
    counters.snapshotsWritten += 1;
    counters.snapshotBytes = figures.bytes;
    logger.info({ index, ...figures }, 'snapshot written');
    const compactThrough = this.#compactThrough(index);
    owner.offer({ kind: 'compacted', meta, compactThrough });
    await log.compact(compactThrough > least ? compactThrough : least);
  }

  /**
   * On a full disk the draft is thrown away, whole, and begun anew in the room of old log segments, then in
   * that of the reserve; if that does not help either, later. @returns `null` unless the snapshot is durable.
   */
  async #writeOrSpend(state: TreeState, meta: SnapshotMeta): Promise<WritingFigures | null> {
    const { log, clock, logger } = this.#parts;
    for (let tries = 1; ; tries++) {
      try {
        return await this.#writeOnce(state, meta);
      } catch (error) {
        if (!isDiskFull(error)) throw error;
      }
      if (tries < triesMax && ((await log.upkeep?.spendReserve()) ?? false)) continue;
      this.#index = noIndex;
      this.#retryAtMs = clock.now() + limits.diskRetryMs;
      logger.error({ index: meta.index }, 'disk is full: no room for a snapshot');
      return null;
    }
  }

  async #writeOnce(state: TreeState, meta: SnapshotMeta): Promise<WritingFigures | null> {
    const { clock, snapshotStore } = this.#parts;
    const sink = await snapshotStore.begin(meta);
    const isOff = () => this.#isStopped || this.#isCancelled;
    // Beyond twice the log that makes a node write one it is the log that waits.
    const isAwaited = () =>
      this.#isAwaited || this.tailBytes >= 2 * this.#parts.options.snapshotEveryBytes;
    try {
      return await writeState(state, sink, clock, isOff, isAwaited);
    } catch (error) {
      if (isDiskFull(error)) await sink.abort();
      throw error;
    }
  }

  /** Nothing rests on it. A store without a disk, or with enough of them, does not keep it. */
  async #keepAside(state: TreeState, meta: SnapshotMeta): Promise<void> {
    const { clock, logger, snapshotStore } = this.#parts;
    const { index } = meta;
    let sink: SnapshotSink | null = null;
    try {
      sink = (await snapshotStore.setAside?.(meta)) ?? null;
      if (sink === null) return;
      const figures = await writeState(state, sink, clock, () => this.#isStopped);
      if (figures !== null) logger.info({ index }, 'the condemned state is kept in "damaged"');
    } catch (error) {
      const text = errorMessage(error);
      logger.error({ index, error: text }, 'the condemned state cannot be kept');
      await sink?.abort().catch(() => {});
    }
  }

  /** Keeps `logKeptBytes` behind the snapshot for followers that lag, and what a joiner still needs. */
  #compactThrough(index: LogIndex): LogIndex {
    const { core, options, snapshotSender } = this.#parts;
    const pinned = snapshotSender.pin(core.progress);
    const pinnedBytesMax = options.snapshotEveryBytes * pinnedSnapshotsMax + (pinned?.bytes ?? 0);
    let through: LogIndex = noIndex;
    let dropped = 0;
    for (const mark of this.#marks) {
      const behind = this.#bytes - mark.bytes;
      if (mark.index > index || behind < options.logKeptBytes) break;
      if (pinned !== null && mark.index > pinned.index && behind < pinnedBytesMax) break;
      through = mark.index;
      dropped++;
    }
    this.#marks = this.#marks.slice(dropped);
    return through;
  }
}

/** Writes a state down in slices. @returns `null`, and nothing is written, if `isOff` said to leave off. */
async function writeState(
  state: TreeState,
  sink: SnapshotSink,
  clock: Clock,
  isOff: () => boolean,
  isAwaited: () => boolean = () => false,
): Promise<WritingFigures | null> {
  const pause = new SlicePause(clock);
  const beganMs = clock.now();
  let [bytes, slices, longestSliceMs, sliceMs] = [0, 0, 0, 0];
  let atMs = beganMs;
  for (const chunk of encodeSnapshot(state)) {
    if (isOff()) break;
    bytes += chunk.length;
    const written = sink.write(chunk);
    // Not what the disk takes: meanwhile the event loop is free.
    sliceMs += clock.now() - atMs;
    longestSliceMs = Math.max(longestSliceMs, sliceMs);
    await written;
    if (sliceMs >= limits.snapshotSliceMs) {
      slices++;
      sliceMs = 0;
      await pause.run(isAwaited());
    }
    atMs = clock.now();
  }
  if (isOff()) {
    await sink.abort();
    return null;
  }
  await sink.finish();
  return {
    bytes,
    tookMs: Math.round(clock.now() - beganMs),
    slices: slices + 1,
    longestSliceMs: Math.round(longestSliceMs * 10) / 10,
  };
}
