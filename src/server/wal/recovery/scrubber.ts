// Periodically rereads old data to detect corruption while it can still be repaired from the
// in-memory tree or from other nodes.
import { type LogIndex, limits, logIndex } from '../../../base/index.ts';
import type {
  Clock,
  Disk,
  DiskFile,
  Logger,
  ReadableFile,
  Timer,
} from '../../../io/interfaces/index.ts';
import { withFile } from '../files.ts';
import { headerBytes, recordsOffset } from '../format/layout.ts';
import { decodeHeader } from '../format/segment-header.ts';
import type { Segment } from '../segments.ts';
import { type StoredSnapshot, verifySnapshotFile } from '../snapshot-list.ts';
import { CorruptError, type Damage } from './corrupt.ts';
import { SegmentScanner } from './segment-scanner.ts';
import { isUnreadable, unreadable } from './unreadable.ts';

export type ScrubDeps = {
  readonly disk: Disk;
  readonly logger: Logger;
  readonly clock: Clock;
  /** The segments retained only for log readers, in order. They precede `segments`. */
  readonly oldSegments: () => readonly Segment[];
  /**
   * Removes a corrupt segment and all earlier ones. Returns false if the segment is not in `old`.
   */
  readonly removeOldSegmentsThrough: (segment: Segment) => Promise<boolean>;
  /** In log order. The last one is the active segment. */
  readonly segments: () => readonly Segment[];
  readonly snapshots: () => readonly StoredSnapshot[];
  /**
   * Reports corruption in `path`. A snapshot at or after `through`, followed by compaction, repairs
   * it.
   */
  readonly onDamage: (path: string, through: LogIndex) => void;
  /** Reports an I/O error, after which the disk cannot be trusted. */
  readonly onDiskError: (error: unknown) => void;
};

/**
 * Repeatedly verifies the closed segments and the snapshots in the background, pausing between
 * reads.
 */
export class Scrubber {
  readonly #deps: ScrubDeps;
  /**
   * Paths already reported. Without this, every pass would report a file again until it is
   * repaired.
   */
  readonly #reportedDamagedPaths = new Set<string>();
  #isStopped = false;
  #timer: Timer | null = null;
  #wake: () => void = () => {};
  #running: Promise<void> | null = null;

  constructor(deps: ScrubDeps) {
    this.#deps = deps;
  }

  /** Schedules the first scan. It is delayed, because recovery has just read everything. */
  start(): void {
    this.#running ??= this.#run().catch((error: unknown) => this.#deps.onDiskError(error));
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#timer?.cancel();
    this.#wake();
    await this.#running;
  }

  async #run(): Promise<void> {
    for (;;) {
      await this.#pause(limits.scrubPassIntervalMs);
      if (this.#isStopped) return;
      await this.#scrubAllFiles();
    }
  }

  async #scrubAllFiles(): Promise<void> {
    const old = this.#deps.oldSegments().length;
    const segments = [...this.#deps.oldSegments(), ...this.#deps.segments()];
    for (const [i, segment] of segments.entries()) {
      const next = segments[i + 1];
      if (next === undefined || this.#isStopped) break;
      const damage = await this.#verifyFile(segment.path, (file) =>
        this.#verifySegment(file, segment, next),
      );
      if (damage === null) continue;
      if (await this.#deps.removeOldSegmentsThrough(segment)) {
        const advice =
          'the segment is not needed and was removed along with earlier ones; check the disk';
        this.#deps.logger.error({ ...damage, advice }, 'old segment is damaged');
        continue;
      }
      const ends = segments.slice(old, i + 2).map(({ header }) => header.previousPosition.index);
      this.#report(damage, 'segment is damaged', logIndex(Math.max(...ends)));
    }
    for (const { path, meta } of [...this.#deps.snapshots()]) {
      const damage = await this.#verifyFile(path, (file) => this.#verifySnapshot(file, path));
      if (damage !== null) this.#report(damage, 'snapshot is damaged', meta.index);
    }
  }

  /** Returns `null` if the file is intact or has been removed in the meantime. */
  async #verifyFile(
    path: string,
    verify: (file: ReadableFile) => Promise<Damage | null>,
  ): Promise<Damage | null> {
    if (this.#isStopped || this.#reportedDamagedPaths.has(path)) return null;
    const file = await this.#deps.disk.open(path, 'read');
    if (file === null) return null;
    try {
      return await withFile(file, () => verify(this.#throttle(file)));
    } catch (error) {
      if (!isUnreadable(error)) throw error;
      return { file: path, offset: 0, expected: 'the data that was written', found: unreadable };
    }
  }

  async #verifySegment(
    file: ReadableFile,
    segment: Segment,
    next: Segment,
  ): Promise<Damage | null> {
    const { path, header, checksumSeed } = segment;
    const decoded = decodeHeader(await file.read(0, headerBytes));
    if (typeof decoded === 'string') {
      const expected = `the header of segment ${header.segmentNumber}`;
      return { file: path, offset: 0, expected, found: decoded };
    }
    const scanner = new SegmentScanner(
      file,
      await file.size(),
      checksumSeed,
      limits.scrubSliceBytes,
    );
    const start = {
      offset: recordsOffset,
      syncNumber: header.previousSyncNumber,
      chainChecksum: header.previousChecksum,
    };
    const { lastSyncMark, chainBreak } = await scanner.followChecksumChain(start, () => {});
    const { previousSyncNumber, previousChecksum } = next.header;
    if (
      this.#isStopped ||
      (lastSyncMark.syncNumber === previousSyncNumber &&
        lastSyncMark.chainChecksum === previousChecksum)
    )
      return null;
    return {
      file: path,
      offset: chainBreak?.offset ?? lastSyncMark.offset,
      expected: `a record of sync ${lastSyncMark.syncNumber + 1}, because ${next.path} continues after sync ${previousSyncNumber}`,
      found: chainBreak?.reason ?? 'zeros',
    };
  }

  async #verifySnapshot(file: ReadableFile, path: string): Promise<Damage | null> {
    try {
      await verifySnapshotFile(file, path);
      return null;
    } catch (error) {
      if (!(error instanceof CorruptError)) throw error;
      return error.damage;
    }
  }

  #report(damage: Damage, what: string, through: LogIndex): void {
    if (this.#isStopped) return;
    this.#reportedDamagedPaths.add(damage.file);
    const advice = 'this node will write a new snapshot and remove the file; check the disk';
    this.#deps.logger.error({ ...damage, through, advice }, what);
    this.#deps.onDamage(damage.file, through);
  }

  #throttle(file: DiskFile): ReadableFile {
    return {
      size: () => file.size(),
      read: async (position, length) => {
        await this.#pause(limits.scrubPauseMs);
        return file.read(position, length);
      },
    };
  }

  #pause(ms: number): Promise<void> {
    return new Promise((resolve) => {
      if (this.#isStopped) return resolve();
      this.#wake = resolve;
      this.#timer = this.#deps.clock.after(ms, resolve);
    });
  }
}
