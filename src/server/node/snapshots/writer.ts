import {
  ClusterError,
  errorMessage,
  isDiskFull,
  type LogIndex,
  limits,
  noIndex,
} from '../../../base/index.ts';
import type { Entry, SnapshotMeta } from '../../../core/raft/index.ts';
import { stateUsage, type TreeState } from '../../../core/tree/index.ts';
import type { SnapshotSink, SnapshotStore, Timer } from '../../../io/interfaces/index.ts';
import { encodedEntryLength } from '../../../protocol/index.ts';
import { LocalSnapshot, type ValueCensus, type Values } from '../../values/index.ts';
import type { Applier } from '../applier.ts';
import type { CommonDeps } from '../common.ts';
import type { SnapshotReceiver } from './receiver.ts';
import type { SnapshotSender } from './sender.ts';
import { type SnapshotWriteStats, writeInSlices } from './write-in-slices.ts';

export type SnapshotWriterDeps = CommonDeps & {
  readonly applier: Applier;
  readonly snapshotStore: SnapshotStore;
  readonly snapshotSender: SnapshotSender;
  readonly snapshotReceiver: SnapshotReceiver;
  readonly historySaver: {
    readonly isReady: boolean;
    readonly request: (state: TreeState) => void;
  };
  readonly logReplay: { readonly isRunning: boolean };
  readonly values: Values;
  readonly valueMaintenance: {
    readonly onSnapshotWritten: (state: TreeState, census: ValueCensus) => void;
  };
};

type LogMark = { readonly index: LogIndex; readonly bytes: number };

/**
 * How often the log's size and last index are sampled between two snapshots, at most. The samples
 * locate the start of the log to retain.
 */
const marksPerSnapshot = 256;

/**
 * For a follower that is receiving a snapshot, the log is retained up to this many snapshot
 * intervals plus the size of that snapshot. If more is written meanwhile, its link is too slow and
 * it can never catch up.
 */
const pinnedSnapshotsMax = 4;

/** A snapshot is written if the tree has shrunk to half its size and by at least this many bytes. */
const shrunkBytesMin = 2 * 1024 * 1024;
/** Lets a large deletion finish first, so that the snapshot does not save the files that it is about to delete. */
const shrunkDelayMs = 2000;

/**
 * Attempts per snapshot on a full disk: the initial one, one after deleting old log segments, and
 * one after deleting the reserve file.
 */
const attemptsMax = 3;

/**
 * Applying a byte of the log costs about as much as writing and loading a snapshot costs per byte
 * of the tree's memory. Each entry adds the cost of this many bytes.
 */
export const entryCostBytes = 1000;

/** Applying the changes since a snapshot must cost this many times as much as another snapshot. */
const replayCostFactorMin = 8;

/** A burst has ended after this many seconds in which the log grew at a small share of its peak rate. */
const calmSecondsMin = 2;
const calmRateShare = 1 / 8;

/** A new member waits at most this long for a snapshot, well within the timeout of its request. */
const newMemberWaitMs = 2000;

/** Writes this node's own snapshots, in slices, when the log has grown enough. */
export class SnapshotWriter {
  readonly #deps: SnapshotWriterDeps;
  #committedLogBytes = 0;
  /** The part of `#committedLogBytes` that the latest snapshot covers. */
  #logBytesCoveredBySnapshot = 0;
  /** The part of `#committedLogBytes` that was dropped from memory without a snapshot. */
  #logBytesEvictedFromMemory = 0;
  /** The log's last index, sampled at regular byte intervals. */
  #logMarks: LogMark[] = [];
  #logBytesAtLastTick = 0;
  /** The fastest growth of the log since the latest snapshot was started. */
  #peakBytesPerSecond = 0;
  #calmSeconds = 0;
  /** The point from which a restart would replay the log, or `null` until entries are applied. */
  #replayStart: { readonly index: LogIndex; readonly revision: number } | null = null;
  #runningWrite: Promise<void> | null = null;
  #startedAtMs = 0;
  /** The index of the latest snapshot that was started. */
  #lastStartedSnapshotIndex: LogIndex = noIndex;
  /** A snapshot at or after this index is needed to repair corruption on disk. */
  #repairSnapshotIndexMin: LogIndex = noIndex;
  /** The earliest time to retry after the disk was full. */
  #retryAtMs = 0;
  /** The earliest time to rewrite an unreadable snapshot. */
  #nextUnreadableRewriteAtMs = 0;
  /** The largest size of the tree since the latest snapshot was started. */
  #peakTreeBytes = 0;
  #shrunkTimer: Timer | null = null;
  /** True if the tree had shrunk when the latest snapshot was started. */
  #startedAfterShrinking = false;
  /** True if the stored snapshot must be replaced, even if nothing has been applied since. */
  #isRewriteDue = false;
  #isRunningRewrite = false;
  #isCancelled = false;
  /** True if a reader or a peer is waiting for the snapshot that is being written. */
  #isAwaited = false;
  #isStopped = false;
  #savingDiverged: Promise<void> = Promise.resolve();

  constructor(deps: SnapshotWriterDeps) {
    this.#deps = deps;
  }

  get isBusy(): boolean {
    return this.#runningWrite !== null;
  }

  /** True from a call of `rewrite` until its snapshot is durable. */
  get isRewriting(): boolean {
    return this.#isRewriteDue || (this.isBusy && this.#isRunningRewrite);
  }

  onCommitted(entries: readonly Entry[]): void {
    const markEveryBytes = this.#deps.options.snapshotEveryBytes / marksPerSnapshot;
    for (const entry of entries) {
      this.#committedLogBytes += encodedEntryLength(entry);
      const last = this.#logMarks.at(-1);
      if (last === undefined || this.#committedLogBytes - last.bytes >= markEveryBytes) {
        this.#logMarks.push({ index: entry.index, bytes: this.#committedLogBytes });
      }
    }
  }

  /** Call when a snapshot from the leader has replaced all committed entries. */
  onSnapshotInstalled(): void {
    this.#peakTreeBytes = 0;
    this.#replayStart = null;
    this.#logBytesCoveredBySnapshot = this.#committedLogBytes;
  }

  /** Bytes of committed entries after the latest snapshot. */
  get logTailBytes(): number {
    return this.#committedLogBytes - this.#logBytesCoveredBySnapshot;
  }

  /**
   * The approximate log bytes that a snapshot would cover now. After a restart, much of the log may
   * not be applied yet.
   */
  get appliedLogTailBytes(): number {
    return this.#bytesThrough(this.#deps.applier.applied.index) - this.#logBytesCoveredBySnapshot;
  }

  /**
   * True if the log has grown too large while a snapshot is being written. A restart must replay
   * all of it, and a small state's log stays in memory, so large writes must wait.
   */
  get isLogFull(): boolean {
    return this.isBusy && this.logTailBytes >= this.#deps.memory.logGrowthBytesMax;
  }

  /** Call after entries were applied. */
  onApplied(): void {
    const { applied, state } = this.#deps.applier;
    this.#replayStart ??= { index: applied.index, revision: state.revision };
    this.#peakTreeBytes = Math.max(this.#peakTreeBytes, stateUsage(state));
    this.#scheduleIfShrunk();
    this.#evictLog();
  }

  /** A large state has a long log between snapshots, which lagging followers can get from the disk. */
  #evictLog(): void {
    const { applier, options, owner, values } = this.#deps;
    const isLarge = values.hasValueFiles || values.snapshotBytes > options.snapshotEveryBytes;
    if (!isLarge || values.files === null) return;
    const evictableBytes = this.#committedLogBytes - options.catchUpLogBytes;
    if (evictableBytes - this.#logBytesEvictedFromMemory < options.catchUpLogBytes / 4) return;
    const mark = this.#logMarks.findLast(
      ({ index, bytes }) => bytes <= evictableBytes && index <= applier.applied.index,
    );
    if (mark === undefined || mark.bytes <= this.#logBytesEvictedFromMemory) return;
    this.#logBytesEvictedFromMemory = mark.bytes;
    owner.queueRaftInput({ kind: 'evict', through: mark.index });
  }

  /**
   * The log bytes between two snapshots. It grows with their size, so that they cost half as much as the
   * writes do, within the bound on the log's growth.
   */
  get #intervalBytes(): number {
    const { memory, options, values } = this.#deps;
    const proportional = Math.min(2 * values.snapshotBytes, memory.logGrowthBytesMax / 2);
    return Math.max(options.snapshotEveryBytes, proportional);
  }

  /** A snapshot is due when the log has grown enough. One during a replay would only delay the start. */
  get isDue(): boolean {
    if (this.#deps.logReplay.isRunning) return false;
    const hasGrown = this.appliedLogTailBytes >= this.#intervalBytes;
    return hasGrown && this.#mayWrite && !this.#isBackingOff;
  }

  /** Starts a snapshot after a burst or many small changes, so that a restart need not replay them. Call once a second. */
  tick(): void {
    const { logReplay, raft, values } = this.#deps;
    if (this.#isReplayCostly && this.#mayWrite && !this.#isBackingOff) this.startWrite();
    const bytes = this.#committedLogBytes - this.#logBytesAtLastTick;
    // A stalled disk or quorum is not the end of a burst.
    if (bytes === 0 && raft.lastPosition.index > raft.commitIndex) return;
    this.#logBytesAtLastTick = this.#committedLogBytes;
    this.#peakBytesPerSecond = Math.max(this.#peakBytesPerSecond, bytes);
    const isCalm = bytes <= calmRateShare * this.#peakBytesPerSecond && !logReplay.isRunning;
    this.#calmSeconds = isCalm ? this.#calmSeconds + 1 : 0;
    if (this.#calmSeconds < calmSecondsMin || !this.#mayWrite || this.#isBackingOff) return;
    // Frequent short bursts must not rewrite a large state each time.
    const bytesMin = Math.max(limits.burstLogBytesMin, values.snapshotBytes / 2);
    if (this.appliedLogTailBytes >= bytesMin) this.startWrite();
  }

  /** Small changes take little of the log, but as long to replay as large ones. One entry can contain many. */
  get #isReplayCostly(): boolean {
    const { applier, clock, historySaver, logReplay } = this.#deps;
    const start = this.#replayStart;
    // After a crash, a snapshot whose history was postponed would have none.
    if (start === null || logReplay.isRunning || !historySaver.isReady) return false;
    if (clock.now() - this.#startedAtMs < limits.replaySnapshotGapMs) return false;
    const { applied, state } = applier;
    const changeCount = Math.max(applied.index - start.index, state.revision - start.revision);
    return (
      changeCount >= limits.replayChangesMin &&
      changeCount * entryCostBytes >= replayCostFactorMin * stateUsage(state)
    );
  }

  /** Without a snapshot, a restart, a new member and a replica would need memory for the deleted data. */
  #scheduleIfShrunk(): void {
    if (this.#shrunkTimer !== null || this.#isStopped || !this.#hasTreeShrunkByHalf) return;
    this.#shrunkTimer = this.#deps.clock.after(shrunkDelayMs, () => {
      this.#shrunkTimer = null;
      this.replaceIfShrunk();
      this.#scheduleIfShrunk();
    });
  }

  /**
   * Starts a snapshot if the tree has shrunk. Returns true while the stored snapshot is much larger
   * than the tree and is being replaced.
   */
  replaceIfShrunk(): boolean {
    if (this.#hasTreeShrunkByHalf && this.#mayWrite && !this.#isBackingOff) this.startWrite();
    return this.isBusy && (this.#startedAfterShrinking || this.#hasTreeShrunkByHalf);
  }

  get #hasTreeShrunkByHalf(): boolean {
    const usage = stateUsage(this.#deps.applier.state);
    return this.#peakTreeBytes - usage >= Math.max(usage, shrunkBytesMin);
  }

  #bytesThrough(index: LogIndex): number {
    return this.#logMarks.findLast((mark) => mark.index <= index)?.bytes ?? 0;
  }

  /**
   * True if a snapshot may be started. The store can hold only one unfinished snapshot, and a
   * diverged state must not become a snapshot.
   */
  get #mayWrite(): boolean {
    const { applier, snapshotReceiver } = this.#deps;
    return (
      !this.isBusy &&
      !this.#isStopped &&
      !applier.isFrozen &&
      !snapshotReceiver.isReceivingOrAwaitingInstall
    );
  }

  get #isBackingOff(): boolean {
    return this.#deps.clock.now() < this.#retryAtMs;
  }

  /**
   * Starts writing the current state, unless nothing was applied since the last snapshot and no
   * repair is needed.
   */
  startWrite(): void {
    const { applier, owner } = this.#deps;
    const meta = applier.snapshotMeta();
    const isNeeded = this.#isRewriteDue || this.#repairSnapshotIndexMin !== noIndex;
    if (this.isBusy || (meta.index <= this.#lastStartedSnapshotIndex && !isNeeded)) return;
    this.#lastStartedSnapshotIndex = meta.index;
    this.#startedAtMs = this.#deps.clock.now();
    this.#startedAfterShrinking = this.#hasTreeShrunkByHalf;
    this.#peakTreeBytes = stateUsage(applier.state);
    this.#peakBytesPerSecond = 0;
    this.#replayStart = { index: meta.index, revision: applier.state.revision };
    this.#deps.historySaver.request(applier.state);
    this.#runningWrite = this.#writeAndCompactLog(applier.state, meta, this.#repairSnapshotIndexMin)
      .catch(owner.onFatalError)
      .finally(() => {
        this.#runningWrite = null;
        this.#isCancelled = false;
        this.#isAwaited = false;
        // After a burst of writes, no further entry may come to start it.
        if (this.isDue) this.startWrite();
      });
  }

  /** Starts a snapshot if possible, for a caller that needs a newer one and will retry. */
  writeFresh(): void {
    if (this.#mayWrite) this.startWrite();
    this.#isAwaited = this.isBusy;
  }

  /**
   * Writes a snapshot if that is cheaper than a new member applying the log after the latest one.
   * Returns a promise that resolves when the log has been compacted or the wait has timed out, or
   * `null` if there is nothing to wait for.
   */
  prepareForNewMember(): Promise<void> | null {
    const { clock } = this.#deps;
    if (!this.#isSnapshotCheaperThanLog || this.#isBackingOff) return null;
    this.writeFresh();
    const running = this.#runningWrite;
    const leftMs = this.#startedAtMs + newMemberWaitMs - clock.now();
    if (running === null || leftMs <= 0) return null;
    return new Promise((resolve) => {
      const timer = clock.after(leftMs, resolve);
      void running.then(() => {
        timer.cancel();
        resolve();
      });
    });
  }

  get #isSnapshotCheaperThanLog(): boolean {
    const { applier, options } = this.#deps;
    const bytes = this.appliedLogTailBytes;
    const first = this.#logMarks.find((mark) => mark.bytes > this.#logBytesCoveredBySnapshot);
    // Compaction retains `catchUpLogBytes`, and a member that can start from the log gets no snapshot.
    if (first === undefined || bytes < 2 * options.catchUpLogBytes) return false;
    const entries = applier.applied.index - first.index;
    return bytes + entries * entryCostBytes >= stateUsage(applier.state);
  }

  /**
   * Rewrites an unreadable snapshot, since the follower that needs it may be required for this
   * leader's quorum. Rate-limited, in case the disk keeps losing what is written.
   */
  rewriteUnreadable(): void {
    const nowMs = this.#deps.clock.now();
    if (this.isBusy || nowMs < this.#nextUnreadableRewriteAtMs) return;
    this.#nextUnreadableRewriteAtMs = nowMs + limits.diskRetryMs;
    this.#lastStartedSnapshotIndex = noIndex;
    this.writeFresh();
  }

  /**
   * Requests a snapshot at or after `through`, and compaction of the log up to there, as soon as
   * that index is applied.
   */
  requestRepair(through: LogIndex): void {
    if (through > this.#repairSnapshotIndexMin) this.#repairSnapshotIndexMin = through;
    this.writeIfRequested();
  }

  /** Requests a snapshot that starts after this call, for example because values have moved. */
  rewrite(): void {
    this.#isRewriteDue = this.#deps.applier.applied.index > noIndex;
    this.writeIfRequested();
  }

  /** Writes the snapshot that `requestRepair` or `rewrite` requested, if that is possible now. */
  writeIfRequested(): void {
    if (this.#isRewriteDue && this.#mayWrite && !this.#isBackingOff) this.startWrite();
    const isApplied = this.#deps.applier.applied.index >= this.#repairSnapshotIndexMin;
    if (this.#repairSnapshotIndexMin !== noIndex && isApplied && !this.#isBackingOff)
      this.writeFresh();
  }

  /** Requests a snapshot of the current state, so that the log before it can be deleted. */
  requestLogCompaction(): void {
    this.requestRepair(this.#deps.applier.applied.index);
  }

  /**
   * Cancels the running snapshot of a diverged state, and saves that state separately for
   * inspection.
   */
  onDiverged(): void {
    this.#isCancelled = this.isBusy;
    const { state } = this.#deps.applier;
    const meta = this.#deps.applier.snapshotMeta();
    this.#savingDiverged = this.#savingDiverged.then(() => this.#saveDiverged(state, meta));
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#shrunkTimer?.cancel();
    await this.#runningWrite;
    await this.#savingDiverged;
  }

  async #writeAndCompactLog(
    state: TreeState,
    meta: SnapshotMeta,
    minIndex: LogIndex,
  ): Promise<void> {
    const { log, logger, counters, owner } = this.#deps;
    const { index } = meta;
    const snapshot = new LocalSnapshot(this.#deps.values, state);
    this.#isRunningRewrite = this.#isRewriteDue;
    this.#isRewriteDue = false;
    const stats = await this.#writeWithRetry(snapshot, meta);
    this.#isRewriteDue ||= this.#isRunningRewrite && stats === null;
    if (stats === null) return;
    this.#deps.valueMaintenance.onSnapshotWritten(state, snapshot.census);
    this.#logBytesCoveredBySnapshot = Math.max(
      this.#logBytesCoveredBySnapshot,
      this.#bytesThrough(index),
    );
    if (index >= this.#repairSnapshotIndexMin) this.#repairSnapshotIndexMin = noIndex;
    counters.snapshotsWritten += 1;
    counters.latestSnapshotBytes = stats.bytes;
    logger.info({ index, ...stats }, 'snapshot written');
    const compactThrough = this.#chooseCompactionIndex(index);
    owner.queueRaftInput({ kind: 'compacted', meta, compactThrough });
    await log.compact(compactThrough > minIndex ? compactThrough : minIndex);
  }

  /**
   * Writes a snapshot. On a full disk, discards the partial file and retries after deleting old log
   * segments, then after deleting the reserve file. If that fails too, schedules a later retry.
   * Returns `null` unless the snapshot is durable.
   */
  async #writeWithRetry(
    snapshot: LocalSnapshot,
    meta: SnapshotMeta,
  ): Promise<SnapshotWriteStats | null> {
    const { log, logger } = this.#deps;
    for (let tries = 1; ; tries++) {
      try {
        return await this.#writeOnce(snapshot, meta);
      } catch (error) {
        // The previous value of the last event is damaged. It will be repaired, or no longer needed.
        if (isDamaged(error)) return this.#retryLater();
        if (!isDiskFull(error)) throw error;
      }
      if (tries < attemptsMax && ((await log.diskMaintenance?.releaseReservedSpace()) ?? false))
        continue;
      logger.error({ index: meta.index }, 'disk is full: cannot write a snapshot');
      return this.#retryLater();
    }
  }

  #retryLater(): null {
    this.#lastStartedSnapshotIndex = noIndex;
    this.#retryAtMs = this.#deps.clock.now() + limits.diskRetryMs;
    return null;
  }

  async #writeOnce(
    snapshot: LocalSnapshot,
    meta: SnapshotMeta,
  ): Promise<SnapshotWriteStats | null> {
    const { clock, snapshotStore } = this.#deps;
    const sink = await snapshotStore.begin(meta);
    const isCancelled = () => this.#isStopped || this.#isCancelled;
    // Hurry when the snapshot is overdue, because a restart must replay the whole log.
    const overdueBytes = this.#intervalBytes + this.#deps.options.snapshotEveryBytes;
    const isAwaited = () => this.#isAwaited || this.logTailBytes >= overdueBytes;
    try {
      return await writeInSlices(snapshot, sink, clock, isCancelled, isAwaited);
    } catch (error) {
      if (isDiskFull(error) || isDamaged(error)) await sink.abort();
      throw error;
    }
  }

  /**
   * Saves a diverged state for diagnosis, on a best-effort basis. The store declines if it has no
   * disk or has reached its limit of saved states.
   */
  async #saveDiverged(state: TreeState, meta: SnapshotMeta): Promise<void> {
    const { clock, logger, snapshotStore } = this.#deps;
    const { index } = meta;
    let sink: SnapshotSink | null = null;
    try {
      sink = (await snapshotStore.beginDivergedDump?.(meta)) ?? null;
      if (sink === null) return;
      const snapshot = new LocalSnapshot(this.#deps.values, state);
      const stats = await writeInSlices(snapshot, sink, clock, () => this.#isStopped);
      if (stats !== null) logger.info({ index }, 'saved the condemned state in "damaged"');
    } catch (error) {
      const text = errorMessage(error);
      logger.error({ index, error: text }, 'cannot save the condemned state');
      await sink?.abort().catch(() => {});
    }
  }

  /**
   * Returns the index through which to compact. Retains `catchUpLogBytes` for lagging followers, and
   * the entries that a joining node still needs.
   */
  #chooseCompactionIndex(index: LogIndex): LogIndex {
    const { raft, options, snapshotSender } = this.#deps;
    const pinned = snapshotSender.logRetentionForFollowers(raft.followerProgress);
    const pinnedBytesMax = this.#intervalBytes * pinnedSnapshotsMax + (pinned?.bytes ?? 0);
    let through: LogIndex = noIndex;
    let dropped = 0;
    for (const mark of this.#logMarks) {
      const behind = this.#committedLogBytes - mark.bytes;
      if (mark.index > index || behind < options.catchUpLogBytes) break;
      if (pinned !== null && mark.index > pinned.index && behind < pinnedBytesMax) break;
      through = mark.index;
      dropped++;
    }
    this.#logMarks = this.#logMarks.slice(dropped);
    return through;
  }
}

const isDamaged = (error: unknown): boolean =>
  error instanceof ClusterError && error.code === 'ERR_DISK_CORRUPT';
