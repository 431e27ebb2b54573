import { limits } from '../../../base/index.ts';
import { type Spool, type Stream, streams } from './spool.ts';

export type Spools = Readonly<Record<Stream, Spool>>;
export type Offsets = Record<Stream, number>;
export type Chunk = { readonly stream: Stream; readonly bytes: Buffer };

export const notePrefix = 'doozer: ';

const newline = 0x0a;
const chunkBytes = 64 * 1024;
/**
 * The maximum number of supervisor messages queued for a stalled reader. Beyond that, the oldest
 * are dropped.
 */
const notesMax = 1000;

/**
 * Merges stdout, stderr and the supervisor's own messages (notes) into one sequence of whole lines.
 */
export class OutputLineReader {
  /** The next unread byte of each stream. */
  readonly offsets: Offsets;
  readonly #spools: Spools;
  readonly #backlogBytesMax: number;
  /**
   * Queued supervisor messages. Each is emitted after the output that existed when it was added.
   */
  readonly #supervisorMessages: { readonly text: string; readonly afterOffsets: Offsets }[] = [];
  /** When an unfinished line was first seen at the current offset. */
  readonly #partialLineSinceMs = new Map<Stream, number>();
  #streamOrder: readonly Stream[] = streams;
  #isStdoutMidLine = false;

  constructor(spools: Spools, offsets: Offsets, backlogBytesMax: number) {
    this.#spools = spools;
    this.#backlogBytesMax = backlogBytesMax;
    this.offsets = {
      stdout: Math.min(offsets.stdout, spools.stdout.endOffset),
      stderr: Math.min(offsets.stderr, spools.stderr.endOffset),
    };
  }

  addSupervisorMessage(text: string): void {
    const { stderr, stdout } = this.#spools;
    this.#supervisorMessages.push({
      text,
      afterOffsets: { stdout: stdout.endOffset, stderr: stderr.endOffset },
    });
    if (this.#supervisorMessages.length > notesMax) this.#supervisorMessages.shift();
  }

  /** Returns the earliest offset in the stream that this reader still needs. */
  firstNeededOffset(stream: Stream): number {
    return Math.max(this.offsets[stream], this.#spools[stream].endOffset - this.#backlogBytesMax);
  }

  /**
   * Returns the next lines of one stream, or a supervisor message, or null if there is nothing yet.
   */
  next(): Chunk | null {
    const [note] = this.#supervisorMessages;
    for (const stream of this.#streamOrder) {
      const skipped = this.#skipBacklog(stream);
      if (skipped > 0) {
        return this.#createMessageChunk(
          `${skipped} bytes of ${stream} were dropped here because they were not read in time`,
        );
      }
      const end = note?.afterOffsets[stream] ?? this.#spools[stream].endOffset;
      const bytes = this.#readLines(stream, end, note === undefined);
      if (bytes.length === 0) continue;
      this.offsets[stream] += bytes.length;
      this.#partialLineSinceMs.delete(stream);
      if (stream === 'stdout') this.#isStdoutMidLine = bytes.at(-1) !== newline;
      // Alternates, so that a flood on one stream does not starve the other.
      this.#streamOrder = stream === 'stdout' ? streams.toReversed() : streams;
      return { stream, bytes };
    }
    this.#streamOrder = streams;
    this.#supervisorMessages.shift();
    return note === undefined ? null : this.#createMessageChunk(note.text);
  }

  /** An unfinished line is held back, unless it is too long or too old, like a progress bar. */
  #readLines(stream: Stream, end: number, mayExpire: boolean): Buffer {
    const from = this.offsets[stream];
    let bytes: Buffer = Buffer.alloc(0);
    for (const length of [chunkBytes, limits.runLineBytesMax]) {
      bytes = this.#spools[stream].read(from, Math.min(end, from + length));
      const last = bytes.lastIndexOf(newline);
      if (last >= 0) return bytes.subarray(0, last + 1);
      if (bytes.length < length) break;
    }
    if (bytes.length === 0 || bytes.length === limits.runLineBytesMax) return bytes;
    const sinceMs = this.#partialLineSinceMs.getOrInsertComputed(stream, () => performance.now());
    const isOld = mayExpire && performance.now() - sinceMs >= limits.runLineWaitMs;
    return isOld ? bytes : Buffer.alloc(0);
  }

  /** Skips to the first line within the backlog limit. Returns the number of bytes skipped. */
  #skipBacklog(stream: Stream): number {
    const spool = this.#spools[stream];
    const from = spool.firstStoredOffset(this.firstNeededOffset(stream));
    const skipped = from - this.offsets[stream];
    if (skipped <= 0) return 0;
    const rest = spool.read(from, from + chunkBytes).indexOf(newline) + 1;
    this.offsets[stream] = from + rest;
    return skipped + rest;
  }

  #createMessageChunk(text: string): Chunk {
    const bytes = Buffer.from(`${this.#isStdoutMidLine ? '\n' : ''}${notePrefix}${text}\n`);
    this.#isStdoutMidLine = false;
    return { stream: 'stdout', bytes };
  }
}
