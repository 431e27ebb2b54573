import { closeSync, fstatSync, openSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { limits } from '../../../base/index.ts';
import { readFully } from '../../../io/directories/index.ts';
import { StateWriter } from '../state-writer.ts';
import type { Chunk } from './line-reader.ts';
import type { Stream } from './spool.ts';

/**
 * The log file `output`, which the status command reads. It holds the latest lines of stdout and
 * stderr, and the supervisor's own messages.
 */
export class OutputLog {
  readonly path: string;
  readonly #writer: StateWriter;
  /** The stream whose line is unfinished at the end of the file. */
  #unfinishedLineStream: Stream | null = null;

  constructor(directory: string, writer = new StateWriter()) {
    this.#writer = writer;
    this.path = join(directory, 'output');
  }

  /** Returns true if the file reached its limit and was emptied. */
  append({ bytes, stream }: Chunk): boolean {
    const isInterrupted =
      this.#unfinishedLineStream !== null && this.#unfinishedLineStream !== stream;
    this.#unfinishedLineStream = bytes.at(-1) === 0x0a ? null : stream;
    const writer = this.#writer;
    try {
      if (isInterrupted) writer.call('appendFileSync', this.path, '\n', { mode: 0o600 });
      if (!writer.call('appendFileSync', this.path, bytes, { mode: 0o600 })) return false;
      const { size } = statSync(this.path);
      if (size <= limits.runOutputBytesMax) return false;
      const start = this.startOffset() + size;
      const tail = readTail(this.path);
      writer.call('truncateSync', this.path);
      writer.call('writeFileSync', `${this.path}.old`, tail, { mode: 0o600 });
      writer.call('writeFileSync', `${this.path}.start.next`, String(start), { mode: 0o600 });
      writer.call('renameSync', `${this.path}.start.next`, `${this.path}.start`);
      return true;
    } catch {
      // The disk is full or the directory was removed. Printing does not depend on this file.
      return false;
    }
  }

  /** Returns how many bytes were logged before the first one in the file. */
  startOffset(): number {
    try {
      return Number(readFileSync(`${this.path}.start`, 'utf8')) || 0;
    } catch {
      return 0;
    }
  }

  /** Returns the file from `offset` on, or `null` if it is shorter than that. */
  readFrom(offset: number): Buffer | null {
    const size = statSync(this.path, { throwIfNoEntry: false })?.size ?? 0;
    if (size < offset) return null;
    return size === offset ? Buffer.alloc(0) : readRange(this.path, () => [offset, size]);
  }

  /** Returns the end of what the file contained when it was last emptied. */
  readPreviousTail(): Buffer {
    return readTail(`${this.path}.old`);
  }

  /** Returns the end of the log. */
  readTail(): string {
    const tail = Buffer.concat([this.readPreviousTail(), readTail(this.path)]);
    return tail.subarray(-limits.runOutputKeptBytes).toString();
  }
}

const readTail = (path: string): Buffer =>
  readRange(path, (size) => [Math.max(0, size - limits.runOutputKeptBytes), size]);

/** Returns no bytes if the file cannot be read. */
function readRange(path: string, range: (size: number) => readonly [number, number]): Buffer {
  try {
    const fd = openSync(path, 'r');
    try {
      const [at, end] = range(fstatSync(fd).size);
      return readFully(fd, Buffer.alloc(end - at), at);
    } finally {
      closeSync(fd);
    }
  } catch {
    return Buffer.alloc(0);
  }
}
