import { assert, type Lineage, type LogIndex, logIndex, noTerm } from '../../base/index.ts';
import type { Entry, HardState, Persist, Position } from '../../core/raft/index.ts';
import type {
  Clock,
  Disk,
  DiskFile,
  Logger,
  LogPiece,
  LogStore,
  Upkeep,
} from '../../io/interfaces/index.ts';
import { encodedEntryLength } from '../../protocol/index.ts';
import { Batch } from './batch.ts';
import { EntryReader } from './entry-reader.ts';
import type { LogExtent } from './extent.ts';
import type { HardStateFile } from './hard-state.ts';
import { names, nextAt, recordsFrom, ringSlotAt } from './layout.ts';
import { OldSegments } from './old-segments.ts';
import { reaches } from './position.ts';
import { Preparer } from './preparer.ts';
import { restartKind, truncateKind } from './record.ts';
import type { LogImage } from './recovery.ts';
import { Reserve } from './reserve.ts';
import type { Mark } from './scanner.ts';
import { Scrubber } from './scrub.ts';
import { encodeNext, encodeRingEntry, ringEntryBytes } from './segment.ts';
import { beginSegment, type Segment } from './segments.ts';
import type { Snapshots } from './snapshots.ts';
import type { Stretches } from './stretches.ts';

/** The maximum size of one sync, unless a single record is larger. */
const syncBytesMax = 8 * 1024 * 1024;

export type LogParts = {
  readonly disk: Disk;
  readonly logger: Logger;
  readonly hardState: HardStateFile;
  readonly snapshots: Snapshots;
  readonly lineage: () => Lineage | null;
  readonly segmentBytes: number;
  readonly reserveBytes: number;
  readonly readableBytes: number;
  /** `null` disables scrubbing. */
  readonly clock: Clock | null;
};

/**
 * Appends to the log on disk. A save costs one write for the records, one for a ring slot, and one
 * sync. A new term or vote adds two syncs before that.
 */
export class Log implements LogStore {
  readonly #parts: LogParts;
  readonly #preparer: Preparer;
  readonly #reserve: Reserve;
  #scrubber: Scrubber | null = null;
  readonly #batch: Batch;
  readonly #ringEntry = new Uint8Array(ringEntryBytes);
  readonly #extent: LogExtent;
  readonly #stretches: Stretches;
  readonly #reader: EntryReader;
  /** The segments that immediately precede `#segments`. */
  readonly #old: OldSegments;
  /** In log order. The last one is the active segment. */
  #segments: Segment[];
  /** Paths of earlier, unusable segments that a snapshot covers. */
  #dead: readonly string[];
  #file: DiskFile;
  #size: number;
  #mark: Mark;
  #alone = false;
  #base: Position;
  /** The last position, including the records in the batch. */
  #pending: Position;
  /** Changes to apply to the extent once the batch is durable. */
  #truncatedFrom: LogIndex | null = null;
  #appended: Entry[] = [];
  #saving = false;
  #compacting: Promise<void> = Promise.resolve();
  /** The first I/O error. After it the state on disk is unknown, so nothing more is written. */
  #failure: unknown = null;
  #stopped = false;

  constructor(parts: LogParts, image: LogImage, file: DiskFile, size: number) {
    this.#parts = parts;
    this.#extent = image.replay.extent;
    this.#stretches = image.stretches;
    this.#reader = new EntryReader({
      disk: parts.disk,
      extent: this.#extent,
      stretches: this.#stretches,
    });
    this.#segments = image.segments.slice(image.old);
    const old = { disk: parts.disk, stretches: this.#stretches, bytesMax: parts.readableBytes };
    this.#old = new OldSegments(old, image.segments.slice(0, image.old));
    this.#preparer = new Preparer(parts.disk, parts.logger, () => this.#old.shrink(0));
    this.#reserve = new Reserve({
      disk: parts.disk,
      preparer: this.#preparer,
      old: this.#old,
      reserveBytes: parts.reserveBytes,
      nextSize: () => this.#nextSize(),
    });
    this.#batch = new Batch();
    this.#dead = image.dead;
    this.#file = file;
    this.#size = size;
    this.#mark = image.mark;
    this.#base = image.replay.base;
    this.#pending = this.#extent.last;
    this.#beginBatch();
    this.#preparer.start(this.#nextSize());
  }

  readonly upkeep: Upkeep = {
    isFull: () => this.#reserve.isFull,
    look: async () => {
      if (this.#failure !== null) throw this.#failure;
      if (this.#preparer.failure !== null) throw this.#preparer.failure;
      return this.#reserve.look();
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
    await this.#makeRoom(0);
    this.#stretches.forget();
    this.#batch.add({ kind: restartKind, index: base.index, term: base.term });
    this.#pending = { index: base.index, term: base.term };
    await this.#flush();
    this.#extent.restart(this.#pending);
    this.#base = this.#pending;
  }

  /** Rewrites a truncation that was durable but whose record has been lost. */
  async truncateAgain(to: Position): Promise<void> {
    await this.#truncate(logIndex(to.index + 1));
    await this.#flush();
  }

  compact(through: LogIndex): Promise<void> {
    this.#compacting = this.#compacting.then(() => this.#guarded(() => this.#compact(through)));
    return this.#compacting;
  }

  read(after: Position, through: LogIndex, bytesMax: number): Promise<LogPiece> {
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
    await this.#parts.hardState.close();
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
    this.#alone = batch.alone ?? false;
    const { snapshots } = this.#parts;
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
      if (!this.#fits(length)) await this.#makeRoom(length);
      const { index, term } = entry;
      assert(index === this.#pending.index + 1, 'D1: appended entries must be consecutive');
      assert(
        term <= this.#parts.hardState.state.term,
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
    const { hardState } = this.#parts;
    const { boot, suspect } = hardState.state;
    // A suspect position that the log has reached is harmless, so it is only cleared with the next
    // write.
    const stays = suspect !== null && !reaches(this.#extent.last, suspect);
    await hardState.save({ term, votedFor, boot, suspect: stays ? suspect : null });
  }

  async #truncate(from: LogIndex): Promise<void> {
    if (from > this.#pending.index) return;
    assert(
      from > this.#extent.floor.index,
      'D1: entries covered by a snapshot must not be truncated',
    );
    await this.#makeRoom(0);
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
  async #makeRoom(bodyLength: number): Promise<void> {
    if (this.#fits(bodyLength)) return;
    if (!this.#batch.isEmpty) await this.#flush();
    // A record that is larger than a whole segment extends its segment.
    if (!this.#fits(bodyLength) && this.#mark.offset > recordsFrom) await this.#roll();
  }

  /** Makes the batch durable: writes the records and the ring slot, then syncs once. */
  async #flush(): Promise<void> {
    const last = this.#pending;
    const { parts, bytes, chain } = this.#batch.finish(last);
    const sync = this.#mark.sync + 1;
    const end = this.#mark.offset + bytes;
    await this.#file.write(this.#mark.offset, parts);
    encodeRingEntry(this.#ringEntry, { sync, last, end, checksum: chain }, this.#active.seed);
    const slot = ringSlotAt(sync);
    if (!this.#alone) await this.#file.write(slot, [this.#ringEntry]);
    await this.#file.sync();
    // A power failure may persist a slot but not its records, which makes the node suspect. A sole
    // voter has no peer to clear that and could never start again. It therefore writes the slot
    // after the sync, and the slot becomes durable one sync later.
    if (this.#alone) await this.#file.write(slot, [this.#ringEntry]);
    this.#mark = { offset: end, sync, chain };
    this.#size = Math.max(this.#size, end);
    this.#settle();
    this.#stretches.synced(this.#mark, last);
    this.#beginBatch();
  }

  #settle(): void {
    if (this.#truncatedFrom !== null) {
      this.#extent.truncateFrom(this.#truncatedFrom);
      this.#stretches.truncate(logIndex(this.#truncatedFrom - 1));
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
    return Math.min(this.#parts.segmentBytes, this.#size * 2);
  }

  async #roll(): Promise<void> {
    const { disk, logger, lineage } = this.#parts;
    assert(this.#batch.isEmpty, 'a sync must not span segments');
    const { header } = this.#active;
    const prepared = await this.#preparer.take(this.#nextSize());
    this.#reserve.spent();
    const segment = await beginSegment(disk, prepared, {
      nodeId: header.nodeId,
      lineage: lineage(),
      number: header.number + 1,
      previous: this.#extent.last,
      base: this.#base,
      previousSync: this.#mark.sync,
      previousChecksum: this.#mark.chain,
    });
    const { number } = segment.header;
    await this.#file.write(nextAt, [encodeNext({ number, lowest: this.#stretches.lowest })]);
    await this.#file.sync();
    await this.#file.close();
    this.#active.bytes = this.#size;
    this.#segments.push(segment);
    this.#file = prepared.file;
    this.#size = prepared.size;
    this.#mark = { ...this.#mark, offset: recordsFrom };
    this.#stretches.begin(segment, this.#mark, this.#extent.last);
    this.#beginBatch();
    this.#preparer.start(this.#nextSize());
    logger.debug({ segment: number }, 'log segment started');
  }

  async #compact(through: LogIndex): Promise<void> {
    const { disk, snapshots, logger } = this.#parts;
    await snapshots.confirmHeld();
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
    this.#extent.forgetBefore(upTo);
    if (upTo > 0) await this.#old.removeUseless();
    await this.#old.fit((await disk.free?.()) ?? null);
    if (closed === 0) return;
    logger.debug({ through: upTo, segments: closed }, 'log compacted');
  }

  #scrub(damaged: (through: LogIndex) => void): void {
    const { disk, logger, clock, snapshots } = this.#parts;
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
    const { disk } = this.#parts;
    const dead = this.#dead;
    this.#dead = [];
    for (const path of dead) await disk.remove(path);
    if (dead.length > 0) await disk.syncFolder(names.log);
    return dead.length;
  }
}
