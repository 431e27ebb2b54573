// Monitors free disk space and maintains the reserve file.
import { isDiskFull, limits } from '../../base/index.ts';
import type { Disk, DiskSpace } from '../../io/interfaces/index.ts';
import { names } from './layout.ts';
import type { OldSegments } from './old-segments.ts';
import { createZeroFilled, type SegmentPreallocator } from './segment-preallocator.ts';

/** Skip the refill on the first check, so that it does not compete with startup for the disk. */
const refillFromCheck = 2;

export type ReserveDeps = {
  readonly disk: Disk;
  readonly preparer: SegmentPreallocator;
  /** Old segments are the first to be removed when space is short. */
  readonly old: OldSegments;
  /** 0 disables the reserve. */
  readonly reserveBytes: number;
  /** Returns the size of the next segment. */
  readonly nextSize: () => number;
};

/**
 * Detects a full disk well before the log runs out of space. The active segment is already
 * allocated, and the next is allocated as soon as the active one starts. If that fails, a whole
 * segment remains, followed by the reserve.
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

  /** Based on the last check and the last allocation. Does no I/O. */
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

  /** Signals that the log may have used the reserve as a segment. */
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
