import { assert, type Prng } from '../../src/base/index.ts';
import { createTally } from '../tally.ts';

export const diskCountNames = [
  'powerCuts',
  /** Operations in flight when their process ended. */
  'inFlight',
  /** Unsynced sectors at power cuts, by outcome. */
  'sectorsKept',
  'sectorsLost',
  'sectorsTorn',
  'sectorsGarbage',
  /** Unsynced directory changes at power cuts. */
  'namesKept',
  'namesLost',
  /** Unsynced file sizes that a power cut changed. */
  'sizesLost',
  'readsFailed',
  'writesFailed',
  'syncsFailed',
  /** Sectors dropped by a failed sync. */
  'sectorsDropped',
  /** Operations that failed with ENOSPC. */
  'full',
  'bitsFlipped',
  'pagesUnreadable',
  'misdirected',
  'valuesWritten',
  'valuesRead',
  'valueFilesRemoved',
  'filesAllocated',
  /** Writes within a file that a full copy-on-write disk rejected. */
  'overwritesRejected',
  'valueFilesDamaged',
  /** Durable directory entries that vanished. */
  'entriesVanished',
  'snapshotsCut',
  'syncs',
] as const;

export type DiskCounts = Record<(typeof diskCountNames)[number], number>;

/**
 * The fate of unsynced data at a power cut. With 'each for itself', each sector and directory
 * change is decided separately.
 */
export type PowerCutMode = 'each for itself' | 'all kept' | 'all lost';

/** Decides the fate of an unsynced sector, or of an unsynced directory change or size (`name`). */
export type Survival = (what: 'sector' | 'name') => 'kept' | 'lost' | 'torn';

/** The unit of writing. A sector is written atomically, except during a power cut. */
export const sectorBytes = 512;

/** The unit of reading. */
export const pageBytes = 4096;

/** Sectors tear at eight-byte word boundaries. */
const wordBytes = 8;

const noBytes = new Uint8Array(0);

/** The contents of `[from, to)` before a write. `null` means zeros. */
type UndoRecord = {
  readonly from: number;
  readonly to: number;
  readonly previousBytes: Uint8Array | null;
};

const roundUp = (bytes: number): number => Math.ceil(bytes / sectorBytes) * sectorBytes;

/**
 * The contents of a file as processes read it (the page cache), plus an undo log that leads back to
 * the durable contents. A write records what it overwrites, and a sync clears the records.
 * Appending therefore needs no copy.
 *
 * A power cut never changes bytes that were not written since the last sync, even in a sector that
 * was written to. Disks write whole sectors, and files that append within a sector rely on this
 * (SQLite calls it "powersafe overwrite").
 */
export class FileImage {
  /** A whole number of sectors, zero-filled from `size` on. */
  #bytes = noBytes;
  #size = 0;
  #durableSize = 0;
  /** Oldest first. */
  #undoLog: UndoRecord[] = [];
  /**
   * Sectors that read as written, but are not on disk and that no sync will write, mapped to their
   * real contents on disk. A failed sync leaves this state on ext4 and XFS (Rebello et al., "Can
   * Applications Recover from fsync Failures?", ATC 2020).
   */
  #sectorsDroppedByFailedSync: Map<number, Uint8Array> | null = null;

  /** The numbers of pages that are unreadable until they are completely overwritten. */
  readonly unreadablePages = new Set<number>();

  get size(): number {
    return this.#size;
  }

  get isDirty(): boolean {
    return (
      this.#undoLog.length > 0 ||
      this.#size !== this.#durableSize ||
      this.#sectorsDroppedByFailedSync !== null
    );
  }

  read(position: number, length: number): Uint8Array {
    return this.#bytes.slice(position, Math.min(position + length, this.#size));
  }

  isReadable(position: number, length: number): boolean {
    const end = Math.min(position + length, this.#size);
    for (const page of this.unreadablePages) {
      if (page * pageBytes < end && (page + 1) * pageBytes > position) return false;
    }
    return true;
  }

  write(position: number, parts: readonly Uint8Array[]): void {
    let at = position;
    for (const part of parts) {
      this.#writePart(at, part);
      at += part.length;
    }
  }

  #writePart(at: number, part: Uint8Array): void {
    if (part.length === 0) return;
    const end = at + part.length;
    this.#reserve(end);
    this.#redirtyDroppedSectors(at, end);
    this.#undoLog.push({
      from: at,
      to: end,
      previousBytes: at >= this.#size ? null : this.#bytes.slice(at, end),
    });
    for (const page of this.unreadablePages) {
      if (page * pageBytes >= at && (page + 1) * pageBytes <= end)
        this.unreadablePages.delete(page);
    }
    this.#bytes.set(part, at);
    if (end > this.#size) this.#size = end;
  }

  resize(size: number): void {
    if (size < this.#size) {
      this.#redirtyDroppedSectors(size, this.#size);
      this.#undoLog.push({
        from: size,
        to: this.#size,
        previousBytes: this.#bytes.slice(size, this.#size),
      });
      this.#bytes.fill(0, size, this.#size);
    }
    this.#reserve(size);
    this.#size = size;
  }

  /** Makes the file durable, except for sectors that an earlier failed sync dropped. */
  sync(): void {
    if (this.#undoLog.length > 0) this.#undoLog = [];
    this.#durableSize = this.#size;
  }

  /**
   * Simulates a failed sync. Each dirty sector is marked clean without being written, and then
   * reads as either its old or its new contents.
   */
  failSync(prng: Prng, counts: DiskCounts): void {
    for (const [sector, undos] of this.#dirtySectors()) {
      counts.sectorsDropped++;
      const written = this.#getSectorBytes(sector).slice();
      this.#rollBack(sector, undos, 0);
      if (prng.below(2) === 0) continue;
      this.#sectorsDroppedByFailedSync ??= new Map();
      this.#sectorsDroppedByFailedSync.set(sector, this.#getSectorBytes(sector).slice());
      this.#getSectorBytes(sector).set(written);
    }
    this.#bytes.fill(0, this.#size);
    this.#undoLog = [];
  }

  /** Decides the fate of unsynced data, and resets the file to what is on disk. */
  powerCut(prng: Prng, mode: PowerCutMode, counts: DiskCounts): void {
    if (!this.isDirty) return;
    const size = this.#drawSizeAfterPowerCut(prng, mode);
    if (size !== this.#size) counts.sizesLost++;
    for (const [sector, undos] of this.#dirtySectors())
      this.#decideSectorFate(sector, undos, prng, mode, counts);
    this.#resetToDisk(size);
  }

  /** Like `powerCut`, but `survival` decides. A torn sector is updated almost up to its middle. */
  powerCutWith(survival: Survival): void {
    if (!this.isDirty) return;
    const isSizeKept = this.#size === this.#durableSize || survival('name') === 'kept';
    for (const [sector, undos] of this.#dirtySectors()) {
      const fate = survival('sector');
      if (fate === 'kept') continue;
      const bytes = this.#getSectorBytes(sector);
      const front = fate === 'torn' ? bytes.slice(0, sectorBytes / 2 - wordBytes) : noBytes;
      this.#rollBack(sector, undos, 0);
      bytes.set(front);
    }
    this.#resetToDisk(isSizeKept ? this.#size : this.#durableSize);
  }

  #resetToDisk(size: number): void {
    for (const [sector, held] of this.#sectorsDroppedByFailedSync ?? [])
      this.#getSectorBytes(sector).set(held);
    this.#bytes.fill(0, size);
    this.#size = size;
    this.#durableSize = size;
    this.#undoLog = [];
    this.#sectorsDroppedByFailedSync = null;
  }

  /** Returns the file as it would be on disk after a power cut at this moment. */
  copyAfterPowerCut(prng: Prng, mode: PowerCutMode): FileImage {
    const copy = new FileImage();
    copy.#bytes = this.#bytes.slice();
    copy.#size = this.#size;
    copy.#durableSize = this.#durableSize;
    copy.#undoLog = [...this.#undoLog];
    copy.#sectorsDroppedByFailedSync = this.#sectorsDroppedByFailedSync;
    copy.powerCut(prng, mode, createTally(diskCountNames));
    return copy;
  }

  #drawSizeAfterPowerCut(prng: Prng, mode: PowerCutMode): number {
    const [size, durable] = [this.#size, this.#durableSize];
    if (size === durable || mode === 'all kept') return size;
    if (mode === 'all lost') return durable;
    const outcome = prng.below(3);
    if (outcome === 2 && size > durable) {
      const sectors = Math.ceil((size - durable) / sectorBytes);
      return Math.min(size, roundUp(durable) + prng.below(sectors) * sectorBytes);
    }
    return outcome === 0 ? durable : size;
  }

  #decideSectorFate(
    sector: number,
    undos: readonly UndoRecord[],
    prng: Prng,
    mode: PowerCutMode,
    counts: DiskCounts,
  ): void {
    const outcome = mode === 'all kept' ? 0 : mode === 'all lost' ? 7 : prng.below(16);
    if (outcome < 7) {
      counts.sectorsKept++;
      // The disk may have received only an earlier version of the sector.
      if (mode === 'each for itself' && undos.length > 1 && prng.below(4) === 0)
        this.#rollBack(sector, undos, 1 + prng.below(undos.length - 1));
    } else if (outcome < 13) {
      counts.sectorsLost++;
      this.#rollBack(sector, undos, 0);
    } else if (outcome < 15) {
      counts.sectorsTorn++;
      this.#tearSector(sector, undos, prng);
    } else {
      counts.sectorsGarbage++;
      this.#fillWithGarbage(sector, undos, prng);
    }
  }

  /** Undoes all but the first `keep` writes to this sector. */
  #rollBack(sector: number, undos: readonly UndoRecord[], keep: number): void {
    for (let i = undos.length - 1; i >= keep; i--) {
      const undo = undos[i];
      assert(undo !== undefined, 'every write to roll back must have an undo record');
      const [from, to] = within(sector, undo);
      if (undo.previousBytes === null) this.#bytes.fill(0, from, to);
      else this.#bytes.set(undo.previousBytes.subarray(from - undo.from, to - undo.from), from);
    }
  }

  /** Tears a write, so that only the front or the back of the sector is updated. */
  #tearSector(sector: number, undos: readonly UndoRecord[], prng: Prng): void {
    const version = prng.below(undos.length);
    this.#rollBack(sector, undos, version + 1);
    const bytes = this.#getSectorBytes(sector);
    const written = bytes.slice();
    this.#rollBack(sector, undos.slice(0, version + 1), version);
    const cut = (1 + prng.below(sectorBytes / wordBytes - 1)) * wordBytes;
    if (prng.below(4) === 0) bytes.set(written.subarray(cut), cut);
    else bytes.set(written.subarray(0, cut));
  }

  /** Fills the written ranges of the sector with garbage. */
  #fillWithGarbage(sector: number, undos: readonly UndoRecord[], prng: Prng): void {
    let word = prng.below(2 ** 32);
    for (const undo of undos) {
      const [from, to] = within(sector, undo);
      for (let at = from; at < to; at++) {
        word = (Math.imul(word, 1664525) + 1013904223) >>> 0;
        this.#bytes[at] = word >>> 24;
      }
    }
  }

  /** Silently overwrites durable bytes. Unsynced writes in the range stay unsynced. */
  overwriteSilently(position: number, bytes: Uint8Array): void {
    assert(position + bytes.length <= this.#size, 'the overwritten range must be inside the file');
    this.#bytes.set(bytes, position);
  }

  /** Truncates the file durably. */
  truncateDurably(size: number): void {
    this.resize(size);
    this.sync();
    for (const sector of this.#sectorsDroppedByFailedSync?.keys() ?? [])
      if (sector * sectorBytes >= size) this.#sectorsDroppedByFailedSync?.delete(sector);
  }

  flipBit(at: number, bit: number): void {
    assert(at < this.#size, 'the flipped bit must be inside the file');
    this.#bytes[at] = (this.#bytes[at] ?? 0) ^ bit;
  }

  /** Returns the sectors that are durable and not all zeros. */
  nonZeroDurableSectors(): number[] {
    const dirty = this.#undoLog.length === 0 ? null : new Set(this.#dirtySectors().keys());
    const sectors: number[] = [];
    const end = Math.min(this.#size, this.#durableSize);
    for (let sector = 0; sector * sectorBytes < end; sector++) {
      if (dirty?.has(sector) === true || this.#sectorsDroppedByFailedSync?.has(sector) === true)
        continue;
      if (this.findLastNonZeroByte(sector) >= 0) sectors.push(sector);
    }
    return sectors;
  }

  /** Returns the offset of the last non-zero byte in a sector, or -1. */
  findLastNonZeroByte(sector: number): number {
    const bytes = this.#getSectorBytes(sector);
    let at = bytes.length - 1;
    while (at >= 0 && bytes[at] === 0) at--;
    return at;
  }

  #getSectorBytes(sector: number): Uint8Array {
    return this.#bytes.subarray(sector * sectorBytes, (sector + 1) * sectorBytes);
  }

  /** Returns the sectors written since the last sync, each with its writes, oldest first. */
  #dirtySectors(): Map<number, UndoRecord[]> {
    const touched = new Map<number, UndoRecord[]>();
    for (const undo of this.#undoLog) {
      const last = Math.ceil(undo.to / sectorBytes);
      for (let sector = Math.floor(undo.from / sectorBytes); sector < last; sector++) {
        const undos = touched.get(sector);
        if (undos === undefined) touched.set(sector, [undo]);
        else undos.push(undo);
      }
    }
    return touched;
  }

  /**
   * Makes dropped sectors in this range dirty again. A write dirties the whole sector, so the next
   * sync writes all of it.
   */
  #redirtyDroppedSectors(from: number, to: number): void {
    if (this.#sectorsDroppedByFailedSync === null) return;
    for (let sector = Math.floor(from / sectorBytes); sector * sectorBytes < to; sector++) {
      const previousBytes = this.#sectorsDroppedByFailedSync.get(sector);
      if (previousBytes === undefined) continue;
      this.#sectorsDroppedByFailedSync.delete(sector);
      this.#undoLog.push({
        from: sector * sectorBytes,
        to: (sector + 1) * sectorBytes,
        previousBytes,
      });
    }
    if (this.#sectorsDroppedByFailedSync.size === 0) this.#sectorsDroppedByFailedSync = null;
  }

  #reserve(end: number): void {
    if (end <= this.#bytes.length) return;
    const next = new Uint8Array(roundUp(Math.max(end, this.#bytes.length * 2)));
    next.set(this.#bytes);
    this.#bytes = next;
  }
}

const within = (sector: number, { from, to }: UndoRecord): readonly [number, number] => [
  Math.max(from, sector * sectorBytes),
  Math.min(to, (sector + 1) * sectorBytes),
];
