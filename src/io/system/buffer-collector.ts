// V8 starts a minor collection only for new objects, but a full one for every 64 MiB of new buffers. A large
// list creates few objects and many buffers, and most of those are dead by the next minor collection.
import { getHeapStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

const newBufferBytesMax = 16 * 1024 * 1024;
const checkEveryMs = 20;
/** The checks end after this many without any collection, so that they do not wake an idle node. */
const idleChecksMax = 50;

/** Runs a minor collection whenever many buffers have been created since the last one. */
export class BufferCollector {
  #collect: NodeJS.GCFunction | null = null;
  #timer: NodeJS.Timeout | null = null;
  #idleChecks = 0;
  /** V8 frees dead buffers in the background, so the size right after a collection is too high. */
  #lowestBytes = 0;

  /** Call after each collection. */
  onGarbageCollected(): void {
    this.#idleChecks = 0;
    if (this.#timer !== null) return;
    this.#lowestBytes = Infinity;
    this.#timer = setInterval(() => this.#check(), checkEveryMs).unref();
  }

  #check(): void {
    const bytes = getHeapStatistics().external_memory;
    this.#lowestBytes = Math.min(this.#lowestBytes, bytes);
    if (bytes - this.#lowestBytes > newBufferBytesMax) {
      this.#collect ??= exposeCollector();
      this.#collect({ type: 'minor' });
      this.#lowestBytes = bytes;
    } else if (++this.#idleChecks >= idleChecksMax && this.#timer !== null) {
      clearInterval(this.#timer);
      this.#timer = null;
    }
  }
}

function exposeCollector(): NodeJS.GCFunction {
  setFlagsFromString('--expose-gc');
  return runInNewContext('gc');
}
