import { assert, type Lineage, type LogIndex, logIndex, noTerm } from '../../base/index.ts';
import type { Entry, HardState, Persist, Position } from '../../core/raft/index.ts';
import type {
  Clock,
  Disk,
  DiskFile,
  DiskMaintenance,
  Logger,
  LogReadResult,
  LogStore,
} from '../../io/interfaces/index.ts';
import { encodedEntryLength } from '../../protocol/index.ts';
import { DiskReserve } from './disk-reserve.ts';
import { EntryReader } from './entry-reader.ts';
import type { LogExtent } from './extent.ts';
import { names, nextMarkerOffset, recordsOffset, ringSlotOffset } from './format/layout.ts';
import { reaches } from './format/position.ts';
import { restartKind, truncateKind } from './format/record.ts';
import { RecordBatch } from './format/record-batch.ts';
import { encodeNextMarker, encodeRingEntry, ringEntryBytes } from './format/segment-header.ts';
import type { HardStateFile } from './hard-state.ts';
import { OldSegments } from './old-segments.ts';
import type { LogImage } from './recovery/recovery.ts';
import { Scrubber } from './recovery/scrubber.ts';
import type { SyncMark } from './recovery/segment-scanner.ts';
import { SegmentPreallocator } from './segment-preallocator.ts';
import { activateSegment, type Segment } from './segments.ts';
import type { DiskSnapshotStore } from './snapshots.ts';
import type { SparseIndex } from './sparse-index.ts';

/** The maximum number of bytes written per sync, unless a single record is larger. */
const syncBytesMax = 8 * 1024 * 1024;

export type LogDeps = {
  readonly disk: Disk;
  readonly logger: Logger;
  readonly hardState: HardStateFile;
  readonly snapshots: DiskSnapshotStore;
  readonly lineage: () => Lineage | null;
  readonly segmentBytes: number;
  readonly reserveBytes: number;
  readonly readableBytes: number;
  /** Paces the background scan for corruption; `null` disables the scan. */
  readonly clock: Clock | null;
};

/**
 * Appends to the log on disk. A save costs one write for the records, one for a slot in the
 * segment's ring of recent syncs, and one sync. A new term or vote adds two syncs before that.
 */
export class Log implements LogStore {
  readonly #deps: LogDeps;
  readonly #preparer: SegmentPreallocator;
  readonly #reserve: DiskReserve;
  #scrubber: Scrubber | null = null;
  readonly #batch: RecordBatch;
  readonly #ringEntry = new Uint8Array(ringEntryBytes);
  readonly #extent: LogExtent;
  readonly #sparseIndex: SparseIndex;
  readonly #reader: EntryReader;
  /** The segments before `#segments`, which are retained only for log readers. */
  readonly #old: OldSegments;
  /** In log order. The last one is the active segment. */
  #segments: Segment[];
  /** Paths of earlier, unusable segments that a snapshot covers. */
  #dead: readonly string[];
  #file: DiskFile;
  #size: number;
  #mark: SyncMark;
  #isSoleVoter = false;
  #base: Position;
  /** The last position, including the records in the batch. */
  #pending: Position;
  /** Changes to apply to `#extent` once the current batch of records is durable. */
  #truncatedFrom: LogIndex | null = null;
  #appended: Entry[] = [];
  #saving = false;
  #compacting: Promise<void> = Promise.resolve();
  /** The first I/O error. After it the state on disk is unknown, so nothing more is written. */
  #failure: unknown = null;
  #stopped = false;

  constructor(deps: LogDeps, image: LogImage, file: DiskFile, size: number) {
    this.#deps = deps;
    this.#extent = image.replay.extent;
    this.#sparseIndex = image.stretches;
    this.#reader = new EntryReader({
      disk: deps.disk,
      extent: this.#extent,
      stretches: this.#sparseIndex,
    });
    this.#segments = image.segments.slice(image.old);
    const old = { disk: deps.disk, stretches: this.#sparseIndex, bytesMax: deps.readableBytes };
    this.#old = new OldSegments(old, image.segments.slice(0, image.old));
    this.#preparer = new SegmentPreallocator(deps.disk, deps.logger, () => this.#old.shrink(0));
    this.#reserve = new DiskReserve({
      disk: deps.disk,
      preparer: this.#preparer,
      old: this.#old,
      reserveBytes: deps.reserveBytes,
      nextSize: () => this.#nextSize(),
    });
    this.#batch = new RecordBatch();
    this.#dead = image.dead;
    this.#file = file;
    this.#size = size;
    this.#mark = image.mark;
    this.#base = image.replay.base;
    this.#pending = this.#extent.last;
    this.#beginBatch();
    this.#preparer.start(this.#nextSize());
  }

  readonly upkeep: DiskMaintenance = {
    isFull: () => this.#reserve.isFull,
    checkSpace: async () => {
      if (this.#failure !== null) throw this.#failure;
      if (this.#preparer.failure !== null) throw this.#preparer.failure;
      return this.#reserve.check();
    },
    spendReserve: () => this.#reserve.spendReserve(),
    watch: (damaged) => this.#scrub(damaged),
  };

  async save(batch: Persist): Promise<void> {
    assert(!this.#saving, 'saves must not overlap');
    this.#saving = true;
    try {
      await this.#guarded(() => this.#save(batch));
    } finally {
      this.#saving = false;
    }
  }

  /** Discards the log and continues after `base`, which must be a durable snapshot. */
  async restart(base: Position): Promise<void> {
    await this.#ensureSpace(0);
    this.#sparseIndex.clear();
    this.#batch.add({ kind: restartKind, index: base.index, term: base.term });
    this.#pending = { index: base.index, term: base.term };
    await this.#flush();
    this.#extent.restart(this.#pending);
    this.#base = this.#pending;
  }

  /** Writes a truncation record again. The original was durable but has become unreadable. */
  async redoTruncation(to: Position): Promise<void> {
    await this.#truncate(logIndex(to.index + 1));
    await this.#flush();
  }

  compact(through: LogIndex): Promise<void> {
    this.#compacting = this.#compacting.then(() => this.#guarded(() => this.#compact(through)));
    return this.#compacting;
  }

  read(after: Position, through: LogIndex, bytesMax: number): Promise<LogReadResult> {
    return this.#reader.read(after, through, bytesMax);
  }

  async stop(): Promise<void> {
    if (this.#stopped) return;
    this.#stopped = true;
    assert(!this.#saving, 'the log must not be stopped during a save');
    await this.#reader.stop();
    await this.#scrubber?.stop();
    await this.#preparer.stop();
    await this.#reserve.stop();
    await this.#compacting.catch(() => undefined);
    await this.#file.close();
    await this.#deps.hardState.close();
  }

  async #guarded(run: () => Promise<void>): Promise<void> {
    assert(!this.#stopped, 'a stopped log must not be used');
    if (this.#failure !== null) throw this.#failure;
    try {
      await run();
    } catch (error) {
      this.#failure ??= error;
      this.#preparer.halt();
      throw error;
    }
  }

  async #save(batch: Persist): Promise<void> {
    this.#isSoleVoter = batch.alone ?? false;
    const { snapshots } = this.#deps;
    if (batch.snapshot !== null) {
      const { index, term } = batch.snapshot;
      const isDurable = snapshots.held.some(
        ({ meta }) => meta.index === index && meta.term === term,
      );
      assert(isDurable, 'the log must be restarted from a durable snapshot');
      await this.restart(batch.snapshot);
      await snapshots.confirm(batch.snapshot);
      await this.#compact(index);
    }
    if (batch.hardState !== null) await this.#saveHardState(batch.hardState);
    if (batch.truncateFrom !== null) await this.#truncate(batch.truncateFrom);
    for (const entry of batch.entries) {
      const length = encodedEntryLength(entry);
      if (!this.#fits(length)) await this.#ensureSpace(length);
      const { index, term } = entry;
      assert(index === this.#pending.index + 1, 'D1: appended entries must be consecutive');
      assert(
        term <= this.#deps.hardState.state.term,
        'R2: the term of an entry must not exceed the current term',
      );
      this.#batch.addEntry(entry);
      this.#pending = entry;
      this.#appended.push(entry);
    }
    if (!this.#batch.isEmpty) await this.#flush();
    assert(this.#extent.last.index === batch.through.index, 'D1: the whole batch must be durable');
  }

  async #saveHardState({ term, votedFor }: HardState): Promise<void> {
    const { hardState } = this.#deps;
    const { boot, suspect } = hardState.state;
    // The suspect position marks entries that this node may have lost. It is harmless once the log
    // has reached it, so clearing it can wait for the next write.
    const isStillSuspect = suspect !== null && !reaches(this.#extent.last, suspect);
    await hardState.save({ term, votedFor, boot, suspect: isStillSuspect ? suspect : null });
  }

  async #truncate(from: LogIndex): Promise<void> {
    if (from > this.#pending.index) return;
    assert(
      from > this.#extent.floor.index,
      'D1: entries covered by a snapshot must not be truncated',
    );
    await this.#ensureSpace(0);
    const before = logIndex(from - 1);
    const term = this.#extent.termAt(before) ?? noTerm;
    this.#batch.add({ kind: truncateKind, index: from, term });
    this.#pending = { index: before, term };
    this.#truncatedFrom = from;
  }

  #fits(bodyLength: number): boolean {
    const bytes = this.#batch.bytesWith(bodyLength);
    return bytes <= syncBytesMax && this.#mark.offset + bytes <= this.#size;
  }

  /**
   * Makes space for one more record, flushing the batch and starting a new segment if necessary.
   */
  async #ensureSpace(bodyLength: number): Promise<void> {
    if (this.#fits(bodyLength)) return;
    if (!this.#batch.isEmpty) await this.#flush();
    // A record that is larger than a whole segment makes the segment file grow.
    if (!this.#fits(bodyLength) && this.#mark.offset > recordsOffset) await this.#roll();
  }

  /**
   * Makes the batch durable: writes the records and their slot in the ring of recent syncs, then
   * syncs once.
   */
  async #flush(): Promise<void> {
    const last = this.#pending;
    const { parts, bytes, chain } = this.#batch.finish(last);
    const sync = this.#mark.sync + 1;
    const end = this.#mark.offset + bytes;
    await this.#file.write(this.#mark.offset, parts);
    encodeRingEntry(this.#ringEntry, { sync, last, end, checksum: chain }, this.#active.seed);
    const slot = ringSlotOffset(sync);
    if (!this.#isSoleVoter) await this.#file.write(slot, [this.#ringEntry]);
    await this.#file.sync();
    // A power failure may persist the ring slot but not its records, which looks like lost entries
    // at the next start. A sole voter has no peer to restore them and could never start again. It
    // therefore writes the slot after the sync, and the slot becomes durable one sync later.
    if (this.#isSoleVoter) await this.#file.write(slot, [this.#ringEntry]);
    this.#mark = { offset: end, sync, chain };
    this.#size = Math.max(this.#size, end);
    this.#applyBatchToExtent();
    this.#sparseIndex.synced(this.#mark, last);
    this.#beginBatch();
  }

  #applyBatchToExtent(): void {
    if (this.#truncatedFrom !== null) {
      this.#extent.truncateFrom(this.#truncatedFrom);
      this.#sparseIndex.truncate(logIndex(this.#truncatedFrom - 1));
    }
    for (const entry of this.#appended) {
      this.#extent.append(entry.index, entry.term);
    }
    this.#truncatedFrom = null;
    this.#appended = [];
  }

  #beginBatch(): void {
    this.#batch.begin(this.#active.seed, this.#mark.sync + 1, this.#mark.chain);
  }

  get #active(): Segment {
    const segment = this.#segments.at(-1);
    assert(segment !== undefined, 'the log must have a segment');
    return segment;
  }

  /**
   * Each segment is twice the size of the previous one, up to a limit, so that a small log stays
   * small on disk.
   */
  #nextSize(): number {
    return Math.min(this.#deps.segmentBytes, this.#size * 2);
  }

  async #roll(): Promise<void> {
    const { disk, logger, lineage } = this.#deps;
    assert(this.#batch.isEmpty, 'a sync must not span segments');
    const { header } = this.#active;
    const prepared = await this.#preparer.take(this.#nextSize());
    this.#reserve.markPossiblySpent();
    const segment = await activateSegment(disk, prepared, {
      nodeId: header.nodeId,
      lineage: lineage(),
      number: header.number + 1,
      previous: this.#extent.last,
      base: this.#base,
      previousSync: this.#mark.sync,
      previousChecksum: this.#mark.chain,
    });
    const { number } = segment.header;
    await this.#file.write(nextMarkerOffset, [
      encodeNextMarker({ number, lowest: this.#sparseIndex.lowest }),
    ]);
    await this.#file.sync();
    await this.#file.close();
    this.#active.bytes = this.#size;
    this.#segments.push(segment);
    this.#file = prepared.file;
    this.#size = prepared.size;
    this.#mark = { ...this.#mark, offset: recordsOffset };
    this.#sparseIndex.begin(segment, this.#mark, this.#extent.last);
    this.#beginBatch();
    this.#preparer.start(this.#nextSize());
    logger.debug({ segment: number }, 'log segment started');
  }

  async #compact(through: LogIndex): Promise<void> {
    const { disk, snapshots, logger } = this.#deps;
    await snapshots.confirmDurable();
    const covered = snapshots.held.findLast((held) => held.confirmed)?.meta.index ?? 0;
    const upTo = logIndex(Math.min(through, covered));
    let closed = 0;
    if (upTo > 0) closed += await this.#removeDead();
    for (;;) {
      const [first, second] = this.#segments;
      // The first segment is obsolete if all entries after `upTo` were written after the second one
      // started.
      if (first === undefined || second === undefined || second.header.previous.index > upTo) break;
      this.#segments.shift();
      this.#old.add(first);
      closed++;
    }
    this.#extent.discardBefore(upTo);
    if (upTo > 0) await this.#old.removeUnreachable();
    await this.#old.fit((await disk.free?.()) ?? null);
    if (closed === 0) return;
    logger.debug({ through: upTo, segments: closed }, 'log compacted');
  }

  #scrub(damaged: (through: LogIndex) => void): void {
    const { disk, logger, clock, snapshots } = this.#deps;
    if (clock === null || this.#scrubber !== null || this.#stopped) return;
    this.#scrubber = new Scrubber({
      disk,
      logger,
      clock,
      old: () => this.#old.held,
      removeOld: (segment) => this.#old.removeThrough(segment),
      segments: () => this.#segments,
      snapshots: () => snapshots.held,
      damaged: (path, through) => {
        snapshots.markDamaged(path);
        damaged(through);
      },
      failed: (error) => {
        this.#failure ??= error;
      },
    });
    this.#scrubber.start();
  }

  async #removeDead(): Promise<number> {
    const { disk } = this.#deps;
    const dead = this.#dead;
    this.#dead = [];
    for (const path of dead) await disk.remove(path);
    if (dead.length > 0) await disk.syncDirectory(names.log);
    return dead.length;
  }
}
