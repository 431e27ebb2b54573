// Serves log reads from the segment files. A read error affects only that reader, never the log's
// writer.
import { ClusterError, type LogIndex } from '../../base/index.ts';
import type { Position } from '../../core/raft/index.ts';
import type { Disk, LogPiece } from '../../io/interfaces/index.ts';
import type { LogExtent } from './extent.ts';
import { withFile } from './files.ts';
import { Replay } from './replay.ts';
import { type Mark, type ReadRecord, Scanner } from './scanner.ts';
import { type Passage, Stretches } from './stretches.ts';

/** The number of bytes that are parsed without yielding to the event loop. */
const windowBytes = 256 * 1024;

const compacted: LogPiece = { kind: 'compacted' };
const diverged: LogPiece = { kind: 'diverged' };
const nothing: LogPiece = { kind: 'entries', entries: [] };

export type EntryReaderParts = {
  readonly disk: Disk;
  /** The extent of the durable log. */
  readonly extent: LogExtent;
  readonly stretches: Stretches;
};

export class EntryReader {
  readonly #parts: EntryReaderParts;
  readonly #reading = new Set<Promise<unknown>>();
  #looking: Promise<void> = Promise.resolve();
  #stopped = false;

  constructor(parts: EntryReaderParts) {
    this.#parts = parts;
  }

  async read(after: Position, through: LogIndex, bytesMax: number): Promise<LogPiece> {
    const { extent } = this.#parts;
    const upTo = through < extent.last.index ? through : extent.last.index;
    if (after.index > upTo) return nothing;
    const term = extent.termAt(after.index);
    if (term !== null && term !== after.term) return diverged;
    if (term !== null && after.index === upTo) return nothing;
    if (this.#stopped) return compacted;
    const reading = this.#read(after, upTo, bytesMax);
    this.#reading.add(reading);
    return reading.finally(() => this.#reading.delete(reading));
  }

  /** Resolves once all reads have closed their files. */
  async stop(): Promise<void> {
    this.#stopped = true;
    await Promise.allSettled(this.#reading);
  }

  async #read(after: Position, upTo: LogIndex, bytesMax: number): Promise<LogPiece> {
    const { stretches } = this.#parts;
    let passage = stretches.passageAfter(after.index, bytesMax);
    if (passage?.isRead === false) {
      await this.#lookThrough(passage);
      passage = stretches.passageAfter(after.index, bytesMax);
    }
    if (passage === null || !passage.isRead) return compacted;
    const { segment, start, through } = passage;
    const replay = new Replay(start, start, after.index);
    const isWhole = await this.#scan(passage, (records) => {
      for (const record of records) replay.take(record, segment.path);
    });
    const term = replay.extent.termAt(after.index);
    if (!isWhole || term === null) return compacted;
    if (term !== after.term) return diverged;
    const count = Math.min(through, upTo) - after.index;
    return { kind: 'entries', entries: fitting(replay.bodies.slice(0, count), bytesMax) };
  }

  /**
   * Indexes a segment from an earlier start on first use. An unreadable segment is dropped from the
   * index.
   */
  #lookThrough(passage: Passage): Promise<void> {
    const { stretches } = this.#parts;
    const { segment, from, start, through } = passage;
    const look = async () => {
      if (this.#stopped || stretches.isRead(segment)) return;
      const found = new Stretches();
      found.begin(segment, from, start);
      const replay = new Replay(start, start, through);
      const isWhole = await this.#scan(passage, (records, mark) => {
        for (const record of records) replay.take(record, segment.path);
        found.take(records, mark, replay.extent.last);
      });
      if (isWhole) stretches.replace(segment, found);
      else stretches.drop(segment);
    };
    this.#looking = this.#looking.then(look, look);
    return this.#looking;
  }

  /** Returns true if the whole range could be read. */
  async #scan(
    { segment, from, to, end }: Passage,
    take: (records: readonly ReadRecord[], mark: Mark) => void,
  ): Promise<boolean> {
    try {
      const file = await this.#parts.disk.open(segment.path, 'read');
      if (file === null) return false;
      const scanner = new Scanner(file, end, segment.seed, windowBytes);
      const { mark } = await withFile(file, () => scanner.chain(from, take));
      return mark.sync === to.sync && mark.chain === to.chain;
    } catch (error) {
      // Corruption is reported by the scrubber, and I/O errors by the writer.
      if (error instanceof ClusterError) return false;
      throw error;
    }
  }
}

/** Returns as many bodies as fit in `bytesMax`, but at least one. */
function fitting(bodies: readonly Uint8Array[], bytesMax: number): readonly Uint8Array[] {
  let bytes = 0;
  const count = bodies.findIndex((body, i) => {
    bytes += body.length;
    return i > 0 && bytes > bytesMax;
  });
  return count < 0 ? bodies : bodies.slice(0, count);
}
