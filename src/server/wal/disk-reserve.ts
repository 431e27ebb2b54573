// Monitors free disk space and maintains the reserve file, which holds back space for use when the
// disk is full.
import { isDiskFull, limits } from '../../base/index.ts';
import type { Disk, DiskSpace } from '../../io/interfaces/index.ts';
import { names } from './format/layout.ts';
import type { OldSegments } from './old-segments.ts';
import { createZeroFilled, type SegmentPreallocator } from './segment-preallocator.ts';

/**
 * The reserve file is not refilled on the first disk space check, so that this does not compete
 * with startup for the disk.
 */
const refillFromCheck = 2;

export type ReserveDeps = {
  readonly disk: Disk;
  readonly preparer: SegmentPreallocator;
  /** Segments that recovery no longer needs. They are removed first when space is short. */
  readonly old: OldSegments;
  /** The size of the reserve file; 0 disables it. */
  readonly reserveBytes: number;
  /** Returns the size of the next segment. */
  readonly nextSize: () => number;
};

/**
 * Detects a full disk well before the log runs out of space. Each segment is allocated one segment
 * ahead, so when an allocation fails, the log can still fill the whole active segment and then the
 * reserve file.
 */
export class DiskReserve {
  readonly #deps: ReserveDeps;
  #isFull = false;
  #checkCount = 0;
  #hasReserve: boolean | null = null;
  #filling: Promise<void> = Promise.resolve();
  #stopped = false;

  constructor(deps: ReserveDeps) {
    this.#deps = deps;
  }

  /** True if the last space check or segment allocation found the disk full. Does no I/O. */
  get isFull(): boolean {
    return this.#isFull || this.#deps.preparer.lackingBytes > 0;
  }

  async check(): Promise<DiskSpace> {
    const { disk, preparer, old, nextSize } = this.#deps;
    let freeBytes = (await disk.free?.()) ?? null;
    if (await old.fit(freeBytes)) freeBytes = (await disk.free?.()) ?? null;
    const lacking = preparer.lackingBytes;
    const hasSpaceFor = (bytes: number) => freeBytes === null || freeBytes >= bytes;
    const isLow = !hasSpaceFor(this.#isFull ? limits.diskClearBytes : limits.diskLowBytes);
    this.#isFull = lacking > 0 || isLow;
    if (lacking > 0 && hasSpaceFor(limits.diskClearBytes)) preparer.retry(nextSize());
    this.#checkCount++;
    if (
      !this.#isFull &&
      this.#checkCount >= refillFromCheck &&
      hasSpaceFor(limits.diskClearBytes)
    ) {
      await this.#refill();
    }
    return { isFull: this.#isFull, freeBytes };
  }

  async spendReserve(): Promise<boolean> {
    const { disk, old } = this.#deps;
    if (await old.shrink(0)) return true;
    await this.#filling;
    if (!(await disk.exists(names.reserve))) return false;
    this.#hasReserve = false;
    await disk.remove(names.reserve);
    await disk.syncDirectory('');
    return true;
  }

  /** Records that the log may have used up the reserve file by turning it into a segment. */
  markPossiblySpent(): void {
    this.#hasReserve = null;
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#filling.catch(() => undefined);
  }

  #refill(): Promise<void> {
    this.#filling = this.#fill();
    return this.#filling;
  }

  async #fill(): Promise<void> {
    const { disk, reserveBytes } = this.#deps;
    if (reserveBytes === 0 || this.#stopped) return;
    this.#hasReserve ??= await disk.exists(names.reserve);
    if (this.#hasReserve) return;
    try {
      const file = await createZeroFilled(disk, names.reserve, reserveBytes, () => this.#stopped);
      await file?.close();
      this.#hasReserve = file !== null;
    } catch (error) {
      // Another writer used the space in the meantime. The next check detects that.
      if (!isDiskFull(error)) throw error;
    }
  }
}
