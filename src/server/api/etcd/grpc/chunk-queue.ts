import { limits } from '../../../../base/index.ts';
import type { Clock } from '../../../../io/interfaces/index.ts';

export type ChunkQueueDeps = {
  readonly clock: Pick<Clock, 'now' | 'soon'>;
  readonly handle: (chunk: Uint8Array) => void;
  /** Calls to `pauseReading` and `resumeReading` alternate. */
  readonly pauseReading: () => void;
  readonly resumeReading: () => void;
};

/**
 * Passes on the chunks that a connection receives. After `limits.requestSliceMs` of handling them, it
 * pauses the connection for one event loop iteration, so that it does not delay other connections.
 */
export class ChunkQueue {
  isClosed = false;
  readonly #deps: ChunkQueueDeps;
  readonly #chunks: Uint8Array[] = [];
  #busyMsSinceYield = 0;
  #isPaused = false;

  constructor(deps: ChunkQueueDeps) {
    this.#deps = deps;
  }

  /** A paused connection may still deliver the chunks that it has already read. */
  push(chunk: Uint8Array): void {
    if (this.isClosed) return;
    this.#chunks.push(chunk);
    if (!this.#isPaused) this.#process();
  }

  /** Discards queued chunks and ignores further ones. */
  close(): void {
    this.isClosed = true;
    this.#chunks.length = 0;
  }

  #process(): void {
    const { clock, handle, pauseReading, resumeReading } = this.#deps;
    const startMs = clock.now() - this.#busyMsSinceYield;
    while (this.#chunks.length > 0 && this.#busyMsSinceYield < limits.requestSliceMs) {
      handle(this.#chunks.shift() as Uint8Array);
      this.#busyMsSinceYield = clock.now() - startMs;
    }
    if (this.isClosed) return;
    const mustYield = this.#chunks.length > 0;
    if (mustYield) {
      clock.soon(() => {
        this.#busyMsSinceYield = 0;
        this.#process();
      });
    }
    if (mustYield === this.#isPaused) return;
    this.#isPaused = mustYield;
    if (mustYield) pauseReading();
    else resumeReading();
  }
}
