import { setTimeout as sleep } from 'node:timers/promises';
import { backoffMs, getErrorCode } from '../../../base/index.ts';
import type { Chunk, Offsets, OutputLineReader } from './line-reader.ts';
import type { Stream } from './spool.ts';

/** Writes a prefix of `bytes` to the supervisor's own stream. Resolves with its length. */
export type Print = (bytes: Uint8Array, stream: Stream) => Promise<number>;

/** The longest delay before retrying a write to a full pipe. */
const retryMsMax = 50;

/** Prints one chunk at a time, so lines stay whole when both streams go to the same place. */
export class Printer {
  readonly #reader: OutputLineReader;
  readonly #print: Print;
  readonly #onProgress: () => void;
  readonly #brokenStreams = new Set<Stream>();
  #isClosed = false;
  #printedOffsets: Offsets;
  #currentFlush: Promise<void> | null = null;

  constructor(reader: OutputLineReader, print: Print, onProgress: () => void) {
    this.#reader = reader;
    this.#print = print;
    this.#onProgress = onProgress;
    this.#printedOffsets = { ...reader.offsets };
  }

  /** Everything before these offsets has been written. */
  get printedOffsets(): Offsets {
    return this.#printedOffsets;
  }

  /** Resolves when all available output has been printed. */
  flush(): Promise<void> {
    this.#currentFlush ??= this.#printAll().finally(() => {
      this.#currentFlush = null;
    });
    return this.#currentFlush;
  }

  /** Flushes unless `givenUp` resolves first, then stops printing. Returns true if it has flushed. */
  async close(givenUp: Promise<unknown>): Promise<boolean> {
    const done = this.flush().then(() => this.flush());
    const isFlushed = await Promise.race([done.then(() => true), givenUp.then(() => false)]);
    this.#isClosed = true;
    return isFlushed;
  }

  async #printAll(): Promise<void> {
    for (let chunk = this.#reader.next(); chunk !== null; chunk = this.#reader.next()) {
      await this.#write(chunk);
      if (this.#isClosed) return;
      this.#printedOffsets = { ...this.#reader.offsets };
      this.#onProgress();
    }
  }

  async #write({ bytes, stream }: Chunk): Promise<void> {
    let retries = 0;
    for (let at = 0; at < bytes.length && !this.#isClosed && !this.#brokenStreams.has(stream);) {
      try {
        at += await this.#print(bytes.subarray(at), stream);
        retries = 0;
      } catch (error) {
        const code = getErrorCode(error);
        // A full disk may have space for the next chunk. After other errors the reader is gone.
        if (code === 'ENOSPC') return;
        if (code !== 'EAGAIN') this.#brokenStreams.add(stream);
        await sleep(backoffMs(retries++, 1, retryMsMax));
      }
    }
  }
}
