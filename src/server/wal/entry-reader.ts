// Serves log reads from the segment files. A read error affects only that reader, never the log's
// writer.
import { ClusterError, type LogIndex } from '../../base/index.ts';
import type { Disk, LogReadResult, LogReadStart } from '../../io/interfaces/index.ts';
import type { LogExtent } from './extent.ts';
import { withFile } from './files.ts';
import { RecordReplay } from './recovery/replay.ts';
import { type ScannedRecord, SegmentScanner, type SyncMark } from './recovery/segment-scanner.ts';
import { type ReadRange, SparseIndex } from './sparse-index.ts';

/** The number of bytes that are parsed without yielding to the event loop. */
const windowBytes = 256 * 1024;
/** A replay competes with its own applying, which delays every read by an event loop iteration. */
const replayWindowBytes = 1024 * 1024;

const compacted: LogReadResult = { kind: 'compacted' };
const diverged: LogReadResult = { kind: 'diverged' };
const noEntries: LogReadResult = { kind: 'entries', entries: [] };

export type EntryReaderDeps = {
  readonly disk: Disk;
  /** The range of positions that the durable log contains. */
  readonly extent: LogExtent;
  readonly sparseIndex: SparseIndex;
};

export class EntryReader {
  readonly #deps: EntryReaderDeps;
  readonly #pendingReads = new Set<Promise<unknown>>();
  #pendingIndexing: Promise<void> = Promise.resolve();
  #isStopped = false;

  constructor(deps: EntryReaderDeps) {
    this.#deps = deps;
  }

  async read(
    after: LogReadStart,
    through: LogIndex,
    bytesMax: number,
    isReplay = false,
  ): Promise<LogReadResult> {
    const { extent } = this.#deps;
    const upTo = through < extent.lastPosition.index ? through : extent.lastPosition.index;
    if (after.index > upTo) return noEntries;
    const term = extent.termAt(after.index);
    if (term !== null && term !== (after.term ?? term)) return diverged;
    if (term !== null && after.index === upTo) return noEntries;
    if (this.#isStopped) return compacted;
    const reading = this.#read(after, upTo, bytesMax, isReplay);
    this.#pendingReads.add(reading);
    return reading.finally(() => this.#pendingReads.delete(reading));
  }

  /** Resolves once all reads have closed their files. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.allSettled(this.#pendingReads);
  }

  async #read(
    after: LogReadStart,
    upTo: LogIndex,
    bytesMax: number,
    isReplay: boolean,
  ): Promise<LogReadResult> {
    const { sparseIndex } = this.#deps;
    let range = sparseIndex.findRangeAfter(after.index, bytesMax);
    if (range?.isScanned === false) {
      await this.#indexSegment(range);
      range = sparseIndex.findRangeAfter(after.index, bytesMax);
    }
    if (range === null || !range.isScanned) return compacted;
    const { segment, previousPosition, lastIndex } = range;
    const replay = new RecordReplay(previousPosition, previousPosition, after.index);
    const isIntact = await this.#scan(
      range,
      (records) => {
        for (const record of records) replay.apply(record, segment.path);
      },
      isReplay,
    );
    const term = replay.extent.termAt(after.index);
    if (!isIntact || term === null) return compacted;
    if (term !== (after.term ?? term)) return diverged;
    const count = Math.min(lastIndex, upTo) - after.index;
    const entries = replay.encodedEntries.slice(0, count);
    return { kind: 'entries', entries: isReplay ? entries : takeUpToBytes(entries, bytesMax) };
  }

  /**
   * Indexes a segment that was written before the node started, when it is first read. An
   * unreadable segment is dropped from the index.
   */
  #indexSegment(range: ReadRange): Promise<void> {
    const { sparseIndex } = this.#deps;
    const { segment, startMark, previousPosition, lastIndex } = range;
    const buildIndex = async () => {
      if (this.#isStopped || sparseIndex.isScanned(segment)) return;
      const segmentIndex = new SparseIndex();
      segmentIndex.beginSegment(segment, startMark, previousPosition);
      const replay = new RecordReplay(previousPosition, previousPosition, lastIndex);
      const isIntact = await this.#scan(range, (records, mark) => {
        for (const record of records) replay.apply(record, segment.path);
        segmentIndex.addSync(records, mark, replay.extent.lastPosition);
      });
      if (isIntact) sparseIndex.replaceSegmentSpans(segment, segmentIndex);
      else sparseIndex.dropThroughSegment(segment);
    };
    this.#pendingIndexing = this.#pendingIndexing.then(buildIndex, buildIndex);
    return this.#pendingIndexing;
  }

  /** Returns true if the whole range could be read. */
  async #scan(
    { segment, startMark, endMark, endOffset }: ReadRange,
    take: (records: readonly ScannedRecord[], mark: SyncMark) => void,
    isReplay = false,
  ): Promise<boolean> {
    try {
      const file = await this.#deps.disk.open(segment.path, 'read');
      if (file === null) return false;
      const readBytes = isReplay ? replayWindowBytes : windowBytes;
      const scanner = new SegmentScanner(file, endOffset, segment.checksumSeed, readBytes);
      const { lastSyncMark } = await withFile(file, () =>
        scanner.followChecksumChain(startMark, take),
      );
      return (
        lastSyncMark.syncNumber === endMark.syncNumber &&
        lastSyncMark.chainChecksum === endMark.chainChecksum
      );
    } catch (error) {
      // Corruption is reported by the scrubber, and I/O errors by the writer. A replay has no other
      // source, so the node stops with the cause.
      if (error instanceof ClusterError && !isReplay) return false;
      throw error;
    }
  }
}

/** Returns as many encoded entries as fit in `bytesMax`, but at least one. */
function takeUpToBytes(bodies: readonly Uint8Array[], bytesMax: number): readonly Uint8Array[] {
  let bytes = 0;
  const count = bodies.findIndex((body, i) => {
    bytes += body.length;
    return i > 0 && bytes > bytesMax;
  });
  return count < 0 ? bodies : bodies.slice(0, count);
}
