import { assert, type Lineage, type LogIndex, logIndex, noTerm } from '../../base/index.ts';
import type { Entry, HardState, PersistRequest, Position } from '../../core/raft/index.ts';
import type {
  Clock,
  Disk,
  DiskFile,
  DiskMaintenance,
  Logger,
  LogReadResult,
  LogReadStart,
  LogStore,
} from '../../io/interfaces/index.ts';
import { encodedEntryLength } from '../../protocol/index.ts';
import type { Values } from '../values/index.ts';
import { DiskReserve } from './disk-reserve.ts';
import { EntryReader } from './entry-reader.ts';
import type { LogExtent } from './extent.ts';
import { isFileMissing, syncSubdirectory } from './files.ts';
import { dataDirNames, nextMarkerOffset, recordsOffset, ringSlotOffset } from './format/layout.ts';
import { isAtLeastAsUpToDate } from './format/position.ts';
import { restartKind, truncateKind } from './format/record.ts';
import { RecordBatch } from './format/record-batch.ts';
import { encodeNextMarker, RingEntryEncoder, type SyncRingEntry } from './format/segment-header.ts';
import type { HardStateFile } from './hard-state.ts';
import type { Headroom } from './headroom.ts';
import type { HistoryFile } from './history-file.ts';
import { pruneLeftovers } from './leftovers.ts';
import type { FileCheck } from './monitor/file-monitor.ts';
import { SegmentRepair } from './monitor/segment-repair.ts';
import { OldSegments } from './old-segments.ts';
import type { ScannedLog } from './recovery/recovery.ts';
import { Scrubber } from './recovery/scrubber.ts';
import type { SyncMark } from './recovery/segment-scanner.ts';
import { type PreparedSegment, SegmentPreallocator } from './segment-preallocator.ts';
import { activateSegment, type Segment, takeIntactSegment } from './segments.ts';
import type { DiskSnapshotStore } from './snapshots.ts';
import type { SparseIndex } from './sparse-index.ts';
import { ZeroFillPolicy } from './zero-fill-policy.ts';

/** The maximum number of bytes written per sync, unless a single record is larger. */
const syncBytesMax = 8 * 1024 * 1024;

export type LogDeps = {
  readonly disk: Disk;
  readonly headroom: Headroom | null;
  readonly logger: Logger;
  readonly hardState: HardStateFile;
  readonly snapshots: DiskSnapshotStore;
  readonly history: HistoryFile;
  readonly values: Values;
  readonly scrubIntervalMs: number;
  readonly lineage: () => Lineage | null;
  readonly segmentBytes: number;
  readonly largeSyncBytes: number;
  readonly reserveBytes: number;
  readonly readableBytes: number;
  /** Paces the background scan for corruption; `null` disables the scan. */
  readonly clock: Clock | null;
};

/**
 * Appends to the log on disk. A save costs one write for the records, one for a slot in the
 * segment's ring of recent syncs, and one sync. A new term or vote adds two syncs before that.
 */
export class DiskLog implements LogStore {
  readonly #deps: LogDeps;
  readonly #preallocator: SegmentPreallocator;
  readonly #zeroFill: ZeroFillPolicy;
  readonly #reserve: DiskReserve;
  #scrubber: Scrubber | null = null;
  readonly #segmentRepair: SegmentRepair;
  #requestSnapshot: (through: LogIndex) => void = () => {};
  readonly #batch: RecordBatch;
  readonly #ringEntries = new RingEntryEncoder();
  readonly #extent: LogExtent;
  readonly #sparseIndex: SparseIndex;
  readonly #reader: EntryReader;
  /** The segments before `#segments`, which are retained only for log readers. */
  readonly #segmentsKeptForReaders: OldSegments;
  /** In log order. The last one is the active segment. */
  #segments: Segment[];
  /** Paths of earlier, unusable segments that a snapshot covers. */
  #obsoleteSegmentPaths: readonly string[];
  #activeFile: DiskFile;
  #activeSegmentCapacityBytes: number;
  #lastSyncMark: SyncMark;
  #isSoleVoter = false;
  #commitIndex: LogIndex = logIndex(0);
  #hasUnsyncedCommit = false;
  #lastRestartPosition: Position;
  /** The last position, including the records in the batch. */
  #lastPositionIncludingBatch: Position;
  /** Changes to apply to `#extent` once the current batch of records is durable. */
  #pendingTruncationIndex: LogIndex | null = null;
  #pendingEntries: Entry[] = [];
  #runningSave: Promise<void> | null = null;
  /** Set while a damaged segment is being closed, which saves wait for. */
  #runningRoll: Promise<unknown> | null = null;
  #pendingCompaction: Promise<void> = Promise.resolve();
  /** The first I/O error. After it the state on disk is unknown, so nothing more is written. */
  #failure: unknown = null;
  #isStopped = false;

  constructor(deps: LogDeps, image: ScannedLog, activeFile: DiskFile, activeSegmentBytes: number) {
    this.#deps = deps;
    this.#extent = image.replay.extent;
    this.#sparseIndex = image.sparseIndex;
    this.#reader = new EntryReader({
      disk: deps.disk,
      extent: this.#extent,
      sparseIndex: this.#sparseIndex,
    });
    this.#segments = image.segments.slice(image.skippedSegmentCount);
    const old = { disk: deps.disk, sparseIndex: this.#sparseIndex, bytesMax: deps.readableBytes };
    this.#segmentsKeptForReaders = new OldSegments(
      old,
      image.segments.slice(0, image.skippedSegmentCount),
    );
    this.#zeroFill = new ZeroFillPolicy(deps.largeSyncBytes);
    this.#zeroFill.beginSegment(activeSegmentBytes, false);
    this.#preallocator = new SegmentPreallocator(deps.disk, deps.logger, {
      tryFreeSpace: () => this.#segmentsKeptForReaders.shrinkTo(0),
      shouldSkipZeros: (size) => this.#zeroFill.shouldSkipZeros(size),
    });
    this.#reserve = new DiskReserve({
      disk: deps.disk,
      headroom: deps.headroom,
      preallocator: this.#preallocator,
      oldSegments: this.#segmentsKeptForReaders,
      reserveBytes: deps.reserveBytes,
      values: deps.values,
      openSnapshots: deps.snapshots.readers,
      nextSegmentBytes: () => this.#nextSegmentBytes(),
    });
    this.#segmentRepair = new SegmentRepair({
      disk: deps.disk,
      oldSegments: this.#segmentsKeptForReaders,
      segments: () => this.#segments,
      lastSyncMark: () => this.#lastSyncMark,
      close: (segment) => this.#closeDamaged(segment),
      requestSnapshot: (through) => this.#requestSnapshot(through),
    });
    this.#batch = new RecordBatch();
    this.#obsoleteSegmentPaths = image.obsoleteSegmentPaths;
    this.#activeFile = activeFile;
    this.#activeSegmentCapacityBytes = activeSegmentBytes;
    this.#lastSyncMark = image.lastSyncMark;
    this.#lastRestartPosition = image.replay.restartPosition;
    this.#lastPositionIncludingBatch = this.#extent.lastPosition;
    this.#beginBatch();
    this.#preallocator.start(this.#nextSegmentBytes());
  }

  readonly diskMaintenance: DiskMaintenance = {
    isFull: () => this.#reserve.isFull,
    getFailure: () => this.#failure ?? this.#preallocator.failure,
    checkSpaceAndRefillReserve: async (awaitedBytes = 0) => {
      const failure = this.diskMaintenance.getFailure();
      if (failure !== null) throw failure;
      return this.#reserve.checkAndMaintainSpace(awaitedBytes);
    },
    releaseReservedSpace: () => this.#reserve.releaseReservedSpace(),
    pruneLeftovers: (facts) => pruneLeftovers(this.#deps.disk, this.#deps.logger, facts),
    startScrubbing: (damaged) => this.#startScrubbing(damaged),
  };

  readonly fileChecks: readonly FileCheck[] = [
    (report) => this.#deps.hardState.check(this.#deps.disk, report),
    (report) => this.#segmentRepair.check(report),
    async (report) => {
      const { history, snapshots } = this.#deps;
      const found = [await snapshots.findDamage(), await history.takeDamage()].filter(
        (damage) => damage !== null,
      );
      for (const damage of found) report(damage);
      if (found.length > 0) this.#requestSnapshot(logIndex(1));
    },
    () => this.#reserve.removeTruncated(),
  ];

  get hasFailed(): boolean {
    return this.#failure !== null;
  }

  /** Records an I/O error of background work. The next save or space check throws it. */
  readonly fail = (error: unknown): void => {
    this.#failure ??= error;
  };

  save(batch: PersistRequest): Promise<void> {
    return this.#runAsSave(() => this.#save(batch));
  }

  /**
   * Writes a copy of the last sync's ring slot with the new committed position. It goes into the slot
   * of the next sync, so that a torn write cannot destroy the evidence of the last one.
   */
  recordCommit(index: LogIndex): Promise<void> {
    return this.#runAsSave(async () => {
      this.#commitIndex = index;
      const { syncNumber, offset: endOffset, chainChecksum: checksum } = this.#lastSyncMark;
      // The last sync is in the previous segment.
      if (endOffset === recordsOffset) return;
      const { lastPosition } = this.#extent;
      const ringEntry = this.#encodeRingEntry({ syncNumber, lastPosition, endOffset, checksum });
      await this.#activeFile.write(ringSlotOffset(syncNumber + 1), [ringEntry]);
      this.#hasUnsyncedCommit = true;
    });
  }

  async #runAsSave(write: () => Promise<void>): Promise<void> {
    assert(this.#runningSave === null, 'saves must not overlap');
    const save = () => this.#runUnlessFailed(write);
    this.#runningSave = this.#runningRoll?.then(save, save) ?? save();
    try {
      await this.#runningSave;
    } finally {
      this.#runningSave = null;
    }
  }

  /** Discards the log and continues after `base`, which must be a durable snapshot. */
  async restartAfter(base: Position): Promise<void> {
    await this.#flushOrRollToFit(0);
    this.#sparseIndex.clear();
    this.#batch.addBodilessRecord({ kind: restartKind, index: base.index, term: base.term });
    this.#lastPositionIncludingBatch = { index: base.index, term: base.term };
    await this.#flush();
    this.#extent.restartAfter(this.#lastPositionIncludingBatch);
    this.#lastRestartPosition = this.#lastPositionIncludingBatch;
  }

  /** Continues in a segment that names no cluster, so that the log can pass to another one. */
  async leaveCluster(): Promise<void> {
    await this.#rollSegment(await this.#takeSegment(), null);
  }

  /** Writes a truncation record again. The original was durable but has become unreadable. */
  async redoTruncation(to: Position): Promise<void> {
    await this.#truncate(logIndex(to.index + 1));
    await this.#flush();
  }

  compact(through: LogIndex): Promise<void> {
    this.#pendingCompaction = this.#pendingCompaction.then(() =>
      this.#runUnlessFailed(() => this.#compact(through)),
    );
    return this.#pendingCompaction;
  }

  estimateBytes(after: LogIndex, through: LogIndex): number | null {
    return this.#sparseIndex.estimateBytes(after, through);
  }

  read(
    after: LogReadStart,
    through: LogIndex,
    bytesMax: number,
    isReplay?: boolean,
  ): Promise<LogReadResult> {
    return this.#reader.read(after, through, bytesMax, isReplay);
  }

  async stop(): Promise<void> {
    if (this.#isStopped) return;
    this.#isStopped = true;
    assert(this.#runningSave === null, 'the log must not be stopped during a save');
    await this.#reader.stop();
    await this.#scrubber?.stop();
    await this.#preallocator.stop();
    await this.#reserve.stop();
    await this.#pendingCompaction.catch(() => undefined);
    // Nothing that was acknowledged depends on this sync.
    if (this.#hasUnsyncedCommit && !this.hasFailed) await this.#activeFile.sync().catch(this.fail);
    await this.#activeFile.close();
    await this.#deps.hardState.close();
  }

  async #runUnlessFailed(run: () => Promise<void>): Promise<void> {
    assert(!this.#isStopped, 'a stopped log must not be used');
    if (this.#failure !== null) throw this.#failure;
    try {
      await run();
    } catch (error) {
      this.#failure ??= error;
      this.#preallocator.haltAfterError();
      throw error;
    }
  }

  async #save(batch: PersistRequest): Promise<void> {
    this.#isSoleVoter = batch.isSoleVoter ?? false;
    const { snapshots } = this.#deps;
    if (batch.snapshot !== null) {
      const { index, term } = batch.snapshot;
      const isDurable = snapshots.snapshots.some(
        ({ meta }) => meta.index === index && meta.term === term,
      );
      assert(isDurable, 'the log must be restarted from a durable snapshot');
      await this.restartAfter(batch.snapshot);
      await snapshots.confirmBelongsToLog(batch.snapshot);
      await this.#compact(index);
    }
    if (batch.hardState !== null) await this.#saveHardState(batch.hardState);
    if (batch.truncateFrom !== null) await this.#truncate(batch.truncateFrom);
    // Only now, because the entries that were just discarded may have the indexes of committed ones.
    this.#commitIndex = batch.commitIndex ?? this.#commitIndex;
    for (const entry of batch.entries) {
      const length = encodedEntryLength(entry);
      if (!this.#fitsInSegment(length)) await this.#flushOrRollToFit(length);
      const { index, term } = entry;
      assert(
        index === this.#lastPositionIncludingBatch.index + 1,
        'D1: appended entries must be consecutive',
      );
      assert(
        term <= this.#deps.hardState.state.term,
        'R2: the term of an entry must not exceed the current term',
      );
      this.#batch.addEntry(entry);
      this.#lastPositionIncludingBatch = entry;
      this.#pendingEntries.push(entry);
    }
    if (!this.#batch.isEmpty) await this.#flush();
    assert(
      this.#extent.lastPosition.index === batch.lastPosition.index,
      'D1: the whole batch must be durable',
    );
  }

  async #saveHardState({ term, votedFor }: HardState): Promise<void> {
    const { hardState } = this.#deps;
    const { boot, suspect } = hardState.state;
    // The suspect position marks entries that this node may have lost. It is harmless once the log
    // has reached it, so clearing it can wait for the next write.
    const isStillSuspect =
      suspect !== null && !isAtLeastAsUpToDate(this.#extent.lastPosition, suspect);
    await hardState.save({ term, votedFor, boot, suspect: isStillSuspect ? suspect : null });
  }

  async #truncate(from: LogIndex): Promise<void> {
    if (from > this.#lastPositionIncludingBatch.index) return;
    assert(
      from > this.#extent.earliestPosition.index,
      'D1: entries covered by a snapshot must not be truncated',
    );
    await this.#flushOrRollToFit(0);
    const before = logIndex(from - 1);
    const term = this.#extent.termAt(before) ?? noTerm;
    this.#batch.addBodilessRecord({ kind: truncateKind, index: from, term });
    this.#lastPositionIncludingBatch = { index: before, term };
    this.#pendingTruncationIndex = from;
  }

  #fitsInSegment(bodyLength: number): boolean {
    const bytes = this.#batch.sizeWithRecord(bodyLength);
    const fitsInSync = bytes <= syncBytesMax || this.#batch.isEmpty;
    return fitsInSync && this.#lastSyncMark.offset + bytes <= this.#activeSegmentCapacityBytes;
  }

  /**
   * Makes space for one more record, flushing the batch and starting a new segment if necessary.
   */
  async #flushOrRollToFit(bodyLength: number): Promise<void> {
    if (this.#fitsInSegment(bodyLength)) return;
    if (!this.#batch.isEmpty) await this.#flush();
    // A record that is larger than a whole segment makes the segment file grow.
    if (!this.#fitsInSegment(bodyLength) && this.#lastSyncMark.offset > recordsOffset)
      await this.#rollSegment(await this.#takeSegment());
  }

  /**
   * Makes the batch durable: writes the records and their slot in the ring of recent syncs, then
   * syncs once.
   */
  async #flush(): Promise<void> {
    const lastPosition = this.#lastPositionIncludingBatch;
    const { buffers, bytes, chainChecksum } = this.#batch.finish(lastPosition);
    const syncNumber = this.#lastSyncMark.syncNumber + 1;
    const endOffset = this.#lastSyncMark.offset + bytes;
    const zeroBytes = this.#zeroFill.planSync(bytes, endOffset);
    const parts = zeroBytes === 0 ? buffers : [...buffers, new Uint8Array(zeroBytes)];
    await this.#activeFile.write(this.#lastSyncMark.offset, parts);
    const ringEntry = this.#encodeRingEntry({
      syncNumber,
      lastPosition,
      endOffset,
      checksum: chainChecksum,
    });
    const slot = ringSlotOffset(syncNumber);
    if (!this.#isSoleVoter) await this.#activeFile.write(slot, [ringEntry]);
    await this.#activeFile.sync();
    this.#hasUnsyncedCommit = false;
    // A power failure may persist the ring slot but not its records, which looks like lost entries
    // at the next start. A sole voter has no peer to restore them and could never start again. It
    // therefore writes the slot after the sync, and the slot becomes durable one sync later.
    if (this.#isSoleVoter) await this.#activeFile.write(slot, [ringEntry]);
    this.#lastSyncMark = { offset: endOffset, syncNumber, chainChecksum };
    this.#activeSegmentCapacityBytes = Math.max(this.#activeSegmentCapacityBytes, endOffset);
    this.#applyBatchToExtent();
    this.#sparseIndex.recordSyncEnd(this.#lastSyncMark, lastPosition);
    this.#beginBatch();
  }

  /** The committed position is one from earlier syncs, so that it stays in the log if this one is torn. */
  #encodeRingEntry(entry: SyncRingEntry): Uint8Array {
    const endIndex = this.#pendingTruncationIndex ?? this.#extent.lastPosition.index + 1;
    const index = logIndex(Math.min(this.#commitIndex, endIndex - 1));
    const term = this.#extent.termAt(index);
    const committed = index === 0 || term === null ? null : { index, term };
    return this.#ringEntries.encode(entry, this.#activeSegment.checksumSeed, committed);
  }

  #applyBatchToExtent(): void {
    if (this.#pendingTruncationIndex !== null) {
      this.#extent.truncateFrom(this.#pendingTruncationIndex);
      this.#sparseIndex.truncate(logIndex(this.#pendingTruncationIndex - 1));
    }
    for (const entry of this.#pendingEntries) {
      this.#extent.append(entry.index, entry.term);
    }
    this.#pendingTruncationIndex = null;
    this.#pendingEntries = [];
  }

  #beginBatch(): void {
    this.#batch.begin(
      this.#activeSegment.checksumSeed,
      this.#lastSyncMark.syncNumber + 1,
      this.#lastSyncMark.chainChecksum,
    );
  }

  get #activeSegment(): Segment {
    const segment = this.#segments.at(-1);
    assert(segment !== undefined, 'the log must have a segment');
    return segment;
  }

  /**
   * Each segment is twice the size of the previous one, up to a limit, so that a small log stays
   * small on disk.
   */
  #nextSegmentBytes(): number {
    return Math.min(this.#deps.segmentBytes, this.#activeSegmentCapacityBytes * 2);
  }

  async #closeDamaged(segment: Segment): Promise<void> {
    const roll = async (): Promise<void> => {
      if (segment !== this.#activeSegment) return;
      // On a full disk the node continues, because its memory may have the only copy of the data.
      const prepared = await this.#takeSegment();
      await this.#runUnlessFailed(() => this.#rollSegment(prepared));
    };
    this.#runningRoll = this.#runningSave?.then(roll) ?? roll();
    try {
      await this.#runningRoll;
    } finally {
      this.#runningRoll = null;
    }
  }

  #takeSegment(): Promise<PreparedSegment> {
    return takeIntactSegment(this.#deps.disk, this.#preallocator, this.#nextSegmentBytes());
  }

  async #rollSegment(prepared: PreparedSegment, lineage = this.#deps.lineage()): Promise<void> {
    const { disk, logger } = this.#deps;
    assert(this.#batch.isEmpty, 'a sync must not span segments');
    const { header } = this.#activeSegment;
    const segment = await activateSegment(disk, prepared, {
      nodeId: header.nodeId,
      lineage,
      segmentNumber: header.segmentNumber + 1,
      previousPosition: this.#extent.lastPosition,
      restartPosition: this.#lastRestartPosition,
      previousSyncNumber: this.#lastSyncMark.syncNumber,
      previousChecksum: this.#lastSyncMark.chainChecksum,
    }).catch((error: unknown) => {
      if (!isFileMissing(error)) throw error;
      return null;
    });
    // The file was removed before it got its number.
    if (segment === null) {
      await prepared.file.close();
      return this.#rollSegment(await this.#takeSegment(), lineage);
    }
    const { segmentNumber } = segment.header;
    await this.#activeFile.write(nextMarkerOffset, [
      encodeNextMarker({
        segmentNumber,
        lowestEndIndex: this.#sparseIndex.lowestLogEndInActiveSegment,
      }),
    ]);
    await this.#activeFile.sync();
    await this.#activeFile.close();
    this.#activeSegment.fileBytes = this.#activeSegmentCapacityBytes;
    this.#segments.push(segment);
    this.#activeFile = prepared.file;
    this.#activeSegmentCapacityBytes = prepared.size;
    this.#zeroFill.beginSegment(prepared.size, prepared.isZeroFilled);
    this.#lastSyncMark = { ...this.#lastSyncMark, offset: recordsOffset };
    this.#sparseIndex.beginSegment(segment, this.#lastSyncMark, this.#extent.lastPosition);
    this.#beginBatch();
    this.#preallocator.start(this.#nextSegmentBytes());
    logger.debug({ segment: segmentNumber }, 'log segment started');
  }

  async #compact(through: LogIndex): Promise<void> {
    const { disk, snapshots, logger } = this.#deps;
    await snapshots.confirmThoseInDurableLog();
    const covered = snapshots.snapshots.findLast((held) => held.isConfirmedByLog)?.meta.index ?? 0;
    const upTo = logIndex(Math.min(through, covered));
    let closed = 0;
    if (upTo > 0) closed += await this.#removeObsoleteSegments();
    for (;;) {
      const [first, second] = this.#segments;
      // The first segment is obsolete if all entries after `upTo` were written after the second one
      // started.
      if (
        first === undefined ||
        second === undefined ||
        second.header.previousPosition.index > upTo
      )
        break;
      this.#segments.shift();
      this.#segmentsKeptForReaders.add(first);
      closed++;
    }
    this.#extent.discardBefore(upTo);
    await this.#segmentRepair.removeCovered();
    if (upTo > 0) await this.#segmentsKeptForReaders.removeUnreachable();
    await this.#segmentsKeptForReaders.shrinkForFreeSpace((await disk.getFreeBytes?.()) ?? null);
    if (closed === 0) return;
    logger.debug({ through: upTo, segments: closed }, 'log compacted');
  }

  #startScrubbing(damaged: (through: LogIndex) => void): void {
    const { disk, logger, clock, history, snapshots } = this.#deps;
    // A seed that bootstraps its cluster starts a second node on the same log.
    this.#requestSnapshot = damaged;
    if (clock === null || this.#scrubber !== null || this.#isStopped) return;
    this.#scrubber = new Scrubber({
      disk,
      logger,
      clock,
      oldSegments: () => this.#segmentsKeptForReaders.segments,
      removeOldSegmentsThrough: (segment) => this.#segmentsKeptForReaders.removeThrough(segment),
      segments: () => this.#segments,
      snapshots: () => snapshots.snapshots,
      history,
      intervalMs: this.#deps.scrubIntervalMs,
      lastSyncMark: () => this.#lastSyncMark,
      onDamage: (file, damage) =>
        'meta' in file
          ? snapshots.markDamaged(file, damage)
          : this.#segmentRepair.markDamaged(file, damage),
      requestSnapshot: (through) => this.#requestSnapshot(through),
      onDiskError: this.fail,
    });
    this.#scrubber.start();
  }

  async #removeObsoleteSegments(): Promise<number> {
    const { disk } = this.#deps;
    const dead = this.#obsoleteSegmentPaths;
    this.#obsoleteSegmentPaths = [];
    for (const path of dead) await disk.remove(path);
    if (dead.length > 0) await syncSubdirectory(disk, dataDirNames.log);
    return dead.length;
  }
}
