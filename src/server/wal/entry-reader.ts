// Serves log reads from the segment files. A read error affects only that reader, never the log's
// writer.
import { ClusterError, type LogIndex } from '../../base/index.ts';
import type { Position } from '../../core/raft/index.ts';
import type { Disk, LogReadResult } from '../../io/interfaces/index.ts';
import type { LogExtent } from './extent.ts';
import { withFile } from './files.ts';
import { Replay } from './recovery/replay.ts';
import { type ReadRecord, SegmentScanner, type SyncMark } from './recovery/segment-scanner.ts';
import { type ReadRange, SparseIndex } from './sparse-index.ts';

/** The number of bytes that are parsed without yielding to the event loop. */
const windowBytes = 256 * 1024;

const compacted: LogReadResult = { kind: 'compacted' };
const diverged: LogReadResult = { kind: 'diverged' };
const noEntries: LogReadResult = { kind: 'entries', entries: [] };

export type EntryReaderDeps = {
  readonly disk: Disk;
  /** The range of positions that the durable log contains. */
  readonly extent: LogExtent;
  readonly stretches: SparseIndex;
};

export class EntryReader {
  readonly #deps: EntryReaderDeps;
  readonly #pendingReads = new Set<Promise<unknown>>();
  #indexing: Promise<void> = Promise.resolve();
  #stopped = false;

  constructor(deps: EntryReaderDeps) {
    this.#deps = deps;
  }

  async read(after: Position, through: LogIndex, bytesMax: number): Promise<LogReadResult> {
    const { extent } = this.#deps;
    const upTo = through < extent.last.index ? through : extent.last.index;
    if (after.index > upTo) return noEntries;
    const term = extent.termAt(after.index);
    if (term !== null && term !== after.term) return diverged;
    if (term !== null && after.index === upTo) return noEntries;
    if (this.#stopped) return compacted;
    const reading = this.#read(after, upTo, bytesMax);
    this.#pendingReads.add(reading);
    return reading.finally(() => this.#pendingReads.delete(reading));
  }

  /** Resolves once all reads have closed their files. */
  async stop(): Promise<void> {
    this.#stopped = true;
    await Promise.allSettled(this.#pendingReads);
  }

  async #read(after: Position, upTo: LogIndex, bytesMax: number): Promise<LogReadResult> {
    const { stretches } = this.#deps;
    let range = stretches.findRangeAfter(after.index, bytesMax);
    if (range?.isRead === false) {
      await this.#indexSegment(range);
      range = stretches.findRangeAfter(after.index, bytesMax);
    }
    if (range === null || !range.isRead) return compacted;
    const { segment, start, through } = range;
    const replay = new Replay(start, start, after.index);
    const isIntact = await this.#scan(range, (records) => {
      for (const record of records) replay.apply(record, segment.path);
    });
    const term = replay.extent.termAt(after.index);
    if (!isIntact || term === null) return compacted;
    if (term !== after.term) return diverged;
    const count = Math.min(through, upTo) - after.index;
    return { kind: 'entries', entries: takeUpToBytes(replay.bodies.slice(0, count), bytesMax) };
  }

  /**
   * Indexes a segment that was written before the node started, when it is first read. An
   * unreadable segment is dropped from the index.
   */
  #indexSegment(range: ReadRange): Promise<void> {
    const { stretches } = this.#deps;
    const { segment, from, start, through } = range;
    const buildIndex = async () => {
      if (this.#stopped || stretches.isRead(segment)) return;
      const segmentIndex = new SparseIndex();
      segmentIndex.begin(segment, from, start);
      const replay = new Replay(start, start, through);
      const isIntact = await this.#scan(range, (records, mark) => {
        for (const record of records) replay.apply(record, segment.path);
        segmentIndex.addSync(records, mark, replay.extent.last);
      });
      if (isIntact) stretches.replace(segment, segmentIndex);
      else stretches.drop(segment);
    };
    this.#indexing = this.#indexing.then(buildIndex, buildIndex);
    return this.#indexing;
  }

  /** Returns true if the whole range could be read. */
  async #scan(
    { segment, from, to, end }: ReadRange,
    take: (records: readonly ReadRecord[], mark: SyncMark) => void,
  ): Promise<boolean> {
    try {
      const file = await this.#deps.disk.open(segment.path, 'read');
      if (file === null) return false;
      const scanner = new SegmentScanner(file, end, segment.seed, windowBytes);
      const { mark } = await withFile(file, () => scanner.followChain(from, take));
      return mark.sync === to.sync && mark.chain === to.chain;
    } catch (error) {
      // Corruption is reported by the scrubber, and I/O errors by the writer.
      if (error instanceof ClusterError) return false;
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
