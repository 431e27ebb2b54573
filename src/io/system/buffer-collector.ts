// V8 starts a minor collection only for new objects, but a full one for every 64 MiB of new buffers. A large
// list creates few objects and many buffers, and most of those are dead by the next minor collection.
import { getHeapStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

const newBufferBytesMax = 16 * 1024 * 1024;
const checkEveryMs = 20;
/** The checks end after this many in which the size of the buffers has hardly changed. */
const idleChecksMax = 50;
const changeBytesMin = 256 * 1024;

/** Runs a minor collection whenever many buffers have been created since the last one. */
export class BufferCollector {
  readonly #readBytes: () => number;
  #collect: NodeJS.GCFunction | null = null;
  #timer: NodeJS.Timeout | null = null;
  #checksLeft = 0;
  #lastBytes: number;
  /** V8 frees dead buffers in the background, so the size right after a collection is too high. */
  #lowestBytes = 0;

  constructor(readBytes = () => getHeapStatistics().external_memory) {
    this.#readBytes = readBytes;
    this.#lastBytes = readBytes();
  }

  /** Call after each collection. An idle node has them too, so only a change of the buffers starts the checks. */
  onGarbageCollected(): void {
    this.#measure();
    if (this.#timer !== null || this.#checksLeft === 0) return;
    this.#lowestBytes = Infinity;
    this.#timer = setInterval(() => this.#check(), checkEveryMs).unref();
  }

  #measure(): number {
    const bytes = this.#readBytes();
    if (Math.abs(bytes - this.#lastBytes) >= changeBytesMin) this.#checksLeft = idleChecksMax;
    this.#lastBytes = bytes;
    return bytes;
  }

  #check(): void {
    const bytes = this.#measure();
    this.#lowestBytes = Math.min(this.#lowestBytes, bytes);
    if (bytes - this.#lowestBytes > newBufferBytesMax) {
      this.#collect ??= exposeCollector();
      this.#collect({ type: 'minor' });
      this.#lowestBytes = bytes;
    } else if (--this.#checksLeft === 0 && this.#timer !== null) {
      clearInterval(this.#timer);
      this.#timer = null;
    }
  }
}

function exposeCollector(): NodeJS.GCFunction {
  setFlagsFromString('--expose-gc');
  return runInNewContext('gc');
}
