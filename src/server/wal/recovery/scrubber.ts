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
import type { HistoryFile } from '../history-file.ts';
import type { Segment } from '../segments.ts';
import { type StoredSnapshot, verifySnapshotFile } from '../snapshot-list.ts';
import { CorruptError, type Damage } from './corrupt.ts';
import { SegmentScanner, type SyncMark } from './segment-scanner.ts';
import { isUnreadable, unreadable } from './unreadable.ts';

export type ScrubDeps = {
  readonly disk: Disk;
  readonly logger: Logger;
  readonly clock: Clock;
  readonly intervalMs: number;
  readonly history: HistoryFile;
  /** The segments retained only for log readers, in order. They precede `segments`. */
  readonly oldSegments: () => readonly Segment[];
  /**
   * Removes a corrupt segment and all earlier ones. Returns false if the segment is not in `old`.
   */
  readonly removeOldSegmentsThrough: (segment: Segment) => Promise<boolean>;
  /** In log order. The last one is the active segment. */
  readonly segments: () => readonly Segment[];
  readonly lastSyncMark: () => SyncMark;
  readonly snapshots: () => readonly StoredSnapshot[];
  readonly onDamage: (file: Segment | StoredSnapshot, damage: Damage) => void;
  /** Requests a snapshot at or after `through`, followed by compaction. */
  readonly requestSnapshot: (through: LogIndex) => void;
  /** Reports an I/O error, after which the disk cannot be trusted. */
  readonly onDiskError: (error: unknown) => void;
};

/**
 * Repeatedly verifies the segments, the snapshots and the history in the background, pausing between
 * reads.
 */
export class Scrubber {
  readonly #deps: ScrubDeps;
  /**
   * Files already reported. Without this, every pass would report a file again until it is
   * repaired.
   */
  readonly #reported = new WeakSet<Segment | StoredSnapshot>();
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
      await this.#pause(this.#deps.intervalMs);
      if (this.#isStopped) return;
      await this.#scrubAllFiles();
    }
  }

  async #scrubAllFiles(): Promise<void> {
    const old = this.#deps.oldSegments().length;
    const segments = [...this.#deps.oldSegments(), ...this.#deps.segments()];
    const lastSyncMark = this.#deps.lastSyncMark();
    for (const [i, segment] of segments.entries()) {
      const next = segments[i + 1]?.header;
      const end =
        next === undefined
          ? lastSyncMark
          : {
              offset: segment.fileBytes,
              syncNumber: next.previousSyncNumber,
              chainChecksum: next.previousChecksum,
            };
      const damage = await this.#verifyFile(segment, (file) =>
        this.#verifySegment(file, segment, end),
      );
      if (damage === null) continue;
      if (await this.#deps.removeOldSegmentsThrough(segment)) {
        const advice =
          'the segment is not needed and was removed along with earlier ones; check the disk';
        this.#deps.logger.error({ ...damage, advice }, 'old segment is damaged');
        continue;
      }
      const ends = segments.slice(old, i + 2).map(({ header }) => header.previousPosition.index);
      this.#report(segment, damage, 'segment is damaged', logIndex(Math.max(...ends)));
    }
    for (const snapshot of [...this.#deps.snapshots()]) {
      const damage = await this.#verifyFile(snapshot, (file) =>
        this.#verifySnapshot(file, snapshot.path),
      );
      if (damage !== null)
        this.#report(snapshot, damage, 'snapshot is damaged', snapshot.meta.index);
    }
    await this.#scrubHistory();
  }

  async #scrubHistory(): Promise<void> {
    const { history, logger, requestSnapshot } = this.#deps;
    const damage = this.#isStopped
      ? null
      : await history.takeDamage(() => this.#pause(limits.scrubPauseMs));
    if (damage === null) return;
    logger.error({ ...damage }, 'saved history is damaged');
    requestSnapshot(logIndex(1));
  }

  /** Returns `null` if the file is intact or has been removed in the meantime. */
  async #verifyFile(
    stored: Segment | StoredSnapshot,
    verify: (file: ReadableFile) => Promise<Damage | null>,
  ): Promise<Damage | null> {
    if (this.#isStopped || this.#reported.has(stored)) return null;
    const { path } = stored;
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
    end: SyncMark,
  ): Promise<Damage | null> {
    const { path, header, checksumSeed } = segment;
    const decoded = decodeHeader(await file.read(0, headerBytes));
    if (typeof decoded === 'string') {
      const expected = `the header of segment ${header.segmentNumber}`;
      return { file: path, offset: 0, expected, found: decoded };
    }
    const scanner = new SegmentScanner(file, end.offset, checksumSeed, limits.scrubSliceBytes);
    const start = {
      offset: recordsOffset,
      syncNumber: header.previousSyncNumber,
      chainChecksum: header.previousChecksum,
    };
    const { lastSyncMark, chainBreak } = await scanner.followChecksumChain(start, () => {});
    if (
      this.#isStopped ||
      (lastSyncMark.syncNumber === end.syncNumber &&
        lastSyncMark.chainChecksum === end.chainChecksum)
    )
      return null;
    return {
      file: path,
      offset: chainBreak?.offset ?? lastSyncMark.offset,
      expected: `a record of sync ${lastSyncMark.syncNumber + 1}, because the segment ends with sync ${end.syncNumber}`,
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

  #report(file: Segment | StoredSnapshot, damage: Damage, what: string, through: LogIndex): void {
    if (this.#isStopped) return;
    this.#reported.add(file);
    const advice = 'this node will write a new snapshot and remove the file; check the disk';
    this.#deps.logger.error({ ...damage, through, advice }, what);
    this.#deps.onDamage(file, damage);
    this.#deps.requestSnapshot(through);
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
