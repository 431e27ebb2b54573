// Monitors free disk space and maintains the reserve file, which holds back space for use when the
// disk is full.

import { isDiskFull, limits } from '../../base/index.ts';
import type { Disk, DiskSpace } from '../../io/interfaces/index.ts';
import type { Values } from '../values/index.ts';
import { isFileMissing } from './files.ts';
import { dataDirNames } from './format/layout.ts';
import type { OldSegments } from './old-segments.ts';
import type { OpenSnapshots } from './open-snapshots.ts';
import { createZeroFilled, type SegmentPreallocator } from './segment-preallocator.ts';

/**
 * The reserve file is not refilled on the first disk space check, so that this does not compete
 * with startup for the disk.
 */
const refillFromCheck = 2;

export type ReserveDeps = {
  readonly disk: Disk;
  readonly preallocator: SegmentPreallocator;
  /** Segments that recovery no longer needs. They are removed first when space is short. */
  readonly oldSegments: OldSegments;
  /** The size of the reserve file; 0 disables it. */
  readonly reserveBytes: number;
  /** Returns the size of the next segment. */
  readonly nextSegmentBytes: () => number;
  readonly values: Pick<Values, 'workingSpaceBytes' | 'files'>;
  readonly openSnapshots: OpenSnapshots;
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
  #pendingFill: Promise<void> = Promise.resolve();
  #isStopped = false;

  constructor(deps: ReserveDeps) {
    this.#deps = deps;
  }

  /** True if the last space check or segment allocation found the disk full. Does no I/O. */
  get isFull(): boolean {
    return this.#isFull || this.#deps.preallocator.failedAllocationBytes > 0;
  }

  async checkAndMaintainSpace(awaitedBytes: number): Promise<DiskSpace> {
    const { disk, preallocator, oldSegments, openSnapshots, nextSegmentBytes, values } = this.#deps;
    // Deleted values free their space only after some more has been used, which a new segment must
    // not take away.
    const { workingSpaceBytes } = values;
    const keptBytes = workingSpaceBytes === 0 ? 0 : workingSpaceBytes + nextSegmentBytes();
    const neededBytes = Math.max(awaitedBytes, keptBytes + limits.diskClearBytes);
    let freeBytes = (await disk.getFreeBytes?.()) ?? null;
    const hasSpaceFor = (bytes: number) => freeBytes === null || freeBytes >= bytes;
    const hasShrunk = hasSpaceFor(Math.max(awaitedBytes, keptBytes))
      ? await oldSegments.shrinkForFreeSpace(freeBytes)
      : await oldSegments.shrinkTo(0);
    if (hasShrunk) freeBytes = (await disk.getFreeBytes?.()) ?? null;
    const lacking = preallocator.failedAllocationBytes;
    const isLow = !hasSpaceFor(this.#isFull ? neededBytes : keptBytes + limits.diskLowBytes);
    this.#isFull = lacking > 0 || awaitedBytes > 0 || isLow;
    const isShort = this.#isFull || !hasSpaceFor(keptBytes + limits.diskAlarmBytes);
    if (isShort) await openSnapshots.closeReplaced();
    if (lacking > 0 && hasSpaceFor(limits.diskClearBytes)) preallocator.retry(nextSegmentBytes());
    this.#checkCount++;
    if (
      !this.#isFull &&
      this.#checkCount >= refillFromCheck &&
      hasSpaceFor(limits.diskClearBytes)
    ) {
      await this.#refill();
    }
    const heldBytes = openSnapshots.heldBytes + (values.files?.heldBytes ?? 0);
    return { isFull: this.#isFull, isShort, freeBytes, neededBytes, heldBytes };
  }

  async releaseReservedSpace(): Promise<boolean> {
    const { disk, oldSegments } = this.#deps;
    if (await oldSegments.shrinkTo(0)) return true;
    await this.#pendingFill;
    if (!(await disk.exists(dataDirNames.reserve))) return false;
    this.#hasReserve = false;
    await disk.remove(dataDirNames.reserve);
    await disk.syncDirectory('');
    return true;
  }

  /** Records that the log may have used up the reserve file by turning it into a segment. */
  markPossiblyConsumed(): void {
    this.#hasReserve = null;
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#pendingFill.catch(() => undefined);
  }

  #refill(): Promise<void> {
    this.#pendingFill = this.#fill();
    return this.#pendingFill;
  }

  async #fill(): Promise<void> {
    const { disk, reserveBytes } = this.#deps;
    if (reserveBytes === 0 || this.#isStopped) return;
    this.#hasReserve ??= await disk.exists(dataDirNames.reserve);
    if (this.#hasReserve) return;
    try {
      const file = await createZeroFilled(
        disk,
        dataDirNames.reserve,
        reserveBytes,
        () => this.#isStopped,
      );
      await file?.close();
      this.#hasReserve = file !== null;
    } catch (error) {
      // Another writer used the space or removed the file. The next check detects that.
      if (!isDiskFull(error) && !isFileMissing(error)) throw error;
    }
  }
}
