import { pause } from '../../../io/async/index.ts';
import type { Clock } from '../../../io/interfaces/index.ts';

type WriterDeps = {
  readonly clock: Clock;
  readonly closing: AbortSignal;
  readonly intervalMs: number;
  /** Writes the current state, and does not reject. */
  readonly write: () => Promise<void>;
};

/** Runs one write at a time, and spaces them out, because each compares all files and waits for the disk. */
export class CacheWriter {
  readonly #deps: WriterDeps;
  #ready = Promise.resolve();
  /** The write that has not started yet. */
  #next: Promise<void> | null = null;

  constructor(deps: WriterDeps) {
    this.#deps = deps;
  }

  /** Resolves once the current state, or a later one, has been written. */
  save(): Promise<void> {
    if (this.#next !== null) return this.#next;
    const { clock, closing, intervalMs } = this.#deps;
    this.#next = this.#writeWhenReady();
    // Closing ends the delay, so that the last changes are written at once.
    this.#ready = this.#next.then(() =>
      intervalMs > 0 ? pause(clock, intervalMs, closing) : undefined,
    );
    return this.#next;
  }

  async #writeWhenReady(): Promise<void> {
    await this.#ready;
    await new Promise<void>((resolve) => this.#deps.clock.soon(resolve));
    this.#next = null;
    await this.#deps.write();
  }
}
