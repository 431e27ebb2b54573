import { limits } from '../../../base/index.ts';
import { pause } from '../../../io/async/index.ts';
import type { Clock } from '../../../io/interfaces/index.ts';
import type { ConfigCache } from '../cache.ts';
import type { ConfigFile } from '../snapshot.ts';

/** Each write of the cache has all documents, so the writes are spaced out, and no update waits for one. */
export class CacheWriter {
  readonly #cache: ConfigCache;
  readonly #clock: Clock;
  readonly #closing: AbortSignal;
  readonly #files: ReadonlyMap<string, ConfigFile>;
  #isOutdated = false;
  #isBusy = false;

  constructor(
    cache: ConfigCache,
    clock: Clock,
    closing: AbortSignal,
    files: ReadonlyMap<string, ConfigFile>,
  ) {
    this.#cache = cache;
    this.#clock = clock;
    this.#closing = closing;
    this.#files = files;
  }

  /** Writes the files now, and resolves after that. If a write is recent, it only schedules the next one. */
  async save(): Promise<void> {
    this.#isOutdated = true;
    if (this.#isBusy) return;
    this.#isBusy = true;
    await new Promise<void>((resolve) => this.#clock.soon(resolve));
    this.#isOutdated = false;
    await this.#cache.write({ files: [...this.#files.values()] });
    // Closing ends the delay, so that the last changes are written at once.
    void pause(this.#clock, limits.configCacheIntervalMs, this.#closing).then(() => {
      this.#isBusy = false;
      return this.#isOutdated ? this.save() : undefined;
    });
  }
}
