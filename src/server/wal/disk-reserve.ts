// Monitors free disk space and maintains the reserve file, which holds back space for use when the
// disk is full.

import { isDiskFull, limits } from '../../base/index.ts';
import type { Disk, DiskSpace } from '../../io/interfaces/index.ts';
import type { Values } from '../values/index.ts';
import { isFileMissing, withFile } from './files.ts';
import { dataDirNames } from './format/layout.ts';
import type { Headroom } from './headroom.ts';
import type { OldSegments } from './old-segments.ts';
import type { OpenSnapshots } from './open-snapshots.ts';
import { preallocateFile, type SegmentPreallocator } from './segment-preallocator.ts';

/**
 * The reserve file is not refilled on the first disk space check, so that this does not compete
 * with startup for the disk.
 */
const refillFromCheck = 2;

export type ReserveDeps = {
  readonly disk: Disk;
  /** `null` unless the file system is copy-on-write. */
  readonly headroom: Headroom | null;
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
  #pendingFill: Promise<void> = Promise.resolve();
  #isStopped = false;

  constructor(deps: ReserveDeps) {
    this.#deps = deps;
  }

  /**
   * True if the last space check, a segment allocation or a write of the log found the disk full. Once
   * reported, only a check ends that: a smaller segment that fits shows little. Does no I/O.
   */
  get isFull(): boolean {
    const { headroom, preallocator } = this.#deps;
    this.#isFull ||= preallocator.failedAllocationBytes > 0 || headroom?.isDepleted === true;
    return this.#isFull;
  }

  async checkAndMaintainSpace(awaitedBytes: number): Promise<DiskSpace> {
    const { disk, preallocator, oldSegments, openSnapshots, nextSegmentBytes, values } = this.#deps;
    const { headroom, reserveBytes } = this.#deps;
    // Deleted values free their space only after some more has been used, which a new segment must
    // not take away.
    const { workingSpaceBytes } = values;
    const keptBytes = workingSpaceBytes === 0 ? 0 : workingSpaceBytes + nextSegmentBytes();
    const neededBytes = Math.max(awaitedBytes, keptBytes + limits.diskClearBytes);
    if (headroom !== null && !this.#isStopped) {
      this.#pendingFill = headroom.maintain(neededBytes + reserveBytes);
      await this.#pendingFill;
    }
    let freeBytes = (await disk.getFreeBytes?.()) ?? null;
    const hasSpaceFor = (bytes: number) => freeBytes === null || freeBytes >= bytes;
    const hasShrunk = hasSpaceFor(Math.max(awaitedBytes, keptBytes))
      ? await oldSegments.shrinkForFreeSpace(freeBytes)
      : await oldSegments.shrinkTo(0);
    if (hasShrunk) freeBytes = (await disk.getFreeBytes?.()) ?? null;
    const lacking = preallocator.failedAllocationBytes;
    const isLow = !hasSpaceFor(this.#isFull ? neededBytes : keptBytes + limits.diskLowBytes);
    this.#isFull = lacking > 0 || awaitedBytes > 0 || isLow || headroom?.isDepleted === true;
    const isShort = this.#isFull || !hasSpaceFor(keptBytes + limits.diskAlarmBytes);
    if (isShort) await openSnapshots.closeReplaced();
    if (lacking > 0 && hasSpaceFor(limits.diskClearBytes)) preallocator.retry(nextSegmentBytes());
    this.#checkCount++;
    if (this.#isFull || this.#checkCount >= refillFromCheck) {
      this.#pendingFill = this.#refill(freeBytes ?? Infinity);
      await this.#pendingFill;
    }
    const heldBytes = openSnapshots.heldBytes + (values.files?.heldBytes ?? 0);
    const deficit = (await headroom?.measureDeficit()) ?? 0;
    return {
      isFull: this.#isFull,
      isShort,
      freeBytes,
      neededBytes: neededBytes + deficit,
      heldBytes,
    };
  }

  async releaseReservedSpace(): Promise<boolean> {
    const { disk, oldSegments } = this.#deps;
    if (await oldSegments.shrinkTo(0)) return true;
    await this.#pendingFill;
    if (!(await disk.exists(dataDirNames.reserve))) return false;
    await disk.remove(dataDirNames.reserve);
    await disk.syncDirectory('');
    return true;
  }

  /** Removes reserves that are too short, provided that the next space check can refill them. */
  async removeTruncated(): Promise<void> {
    const { disk, reserveBytes } = this.#deps;
    for (const [path, bytes] of [
      [dataDirNames.reserve, reserveBytes],
      [dataDirNames.startReserve, Math.min(limits.startReserveBytes, reserveBytes)],
    ] as const) {
      const file = await disk.open(path, 'poll');
      if (file === null || (await withFile(file, () => file.size())) >= bytes) continue;
      const freeBytes = (await disk.getFreeBytes?.()) ?? Infinity;
      if (!this.isFull && freeBytes >= limits.diskClearBytes) await disk.remove(path);
    }
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#pendingFill.catch(() => undefined);
  }

  async #refill(freeBytes: number): Promise<void> {
    const { reserveBytes } = this.#deps;
    if (reserveBytes === 0) return;
    // A start on a full disk leaves a little less than it found, which must do for the next one.
    const startBytes = Math.min(limits.startReserveBytes, freeBytes - limits.smallFilesBytes / 4);
    if (startBytes >= limits.smallFilesBytes)
      await this.#createIfMissing(dataDirNames.startReserve, Math.min(startBytes, reserveBytes));
    if (!this.#isFull && freeBytes >= limits.diskClearBytes)
      await this.#createIfMissing(dataDirNames.reserve, reserveBytes);
  }

  async #createIfMissing(path: string, bytes: number): Promise<void> {
    const { disk } = this.#deps;
    if (this.#isStopped || (await disk.exists(path))) return;
    // Written zeros may be compressed to nothing, and XFS shares them with a copy.
    const fill = disk.isCopyOnWrite ? 'allocated' : 'written';
    try {
      await (await preallocateFile(disk, path, bytes, () => this.#isStopped, fill))?.file.close();
    } catch (error) {
      // Another writer used the space or removed the file. The next check detects that.
      if (!isDiskFull(error) && !isFileMissing(error)) throw error;
    }
  }
}
