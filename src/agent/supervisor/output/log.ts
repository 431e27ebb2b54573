import {
  appendFileSync,
  closeSync,
  fstatSync,
  openSync,
  readSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { limits } from '../../../base/index.ts';
import type { Chunk } from './line-reader.ts';
import type { Stream } from './spool.ts';

/**
 * The log file `output`, which the status command reads. It holds the latest lines of stdout and
 * stderr, and the supervisor's own messages.
 */
export class Log {
  readonly path: string;
  /** The stream whose line is unfinished at the end of the file. */
  #midLine: Stream | null = null;

  constructor(directory: string) {
    this.path = join(directory, 'output');
  }

  /** Returns true if the file reached its limit and was emptied. */
  append({ bytes, stream }: Chunk): boolean {
    const isInterrupted = this.#midLine !== null && this.#midLine !== stream;
    this.#midLine = bytes.at(-1) === 0x0a ? null : stream;
    try {
      if (isInterrupted) appendFileSync(this.path, '\n', { mode: 0o600 });
      appendFileSync(this.path, bytes, { mode: 0o600 });
      if (statSync(this.path).size <= limits.runOutputBytesMax) return false;
      const tail = readTail(this.path);
      truncateSync(this.path);
      writeFileSync(`${this.path}.old`, tail, { mode: 0o600 });
      return true;
    } catch {
      // The disk is full or the directory was removed. Printing does not depend on this file.
      return false;
    }
  }

  /** Returns the end of the log. */
  read(): string {
    const tail = Buffer.concat([readTail(`${this.path}.old`), readTail(this.path)]);
    return tail.subarray(-limits.runOutputKeptBytes).toString();
  }
}

/** Returns no bytes if the file cannot be read. */
function readTail(path: string): Buffer {
  const bytes = Buffer.alloc(limits.runOutputKeptBytes);
  try {
    const fd = openSync(path, 'r');
    try {
      const at = Math.max(0, fstatSync(fd).size - bytes.length);
      return bytes.subarray(0, readSync(fd, bytes, 0, bytes.length, at));
    } finally {
      closeSync(fd);
    }
  } catch {
    return Buffer.alloc(0);
  }
}
