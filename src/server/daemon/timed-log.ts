import { Histogram, secondsBounds } from '../../base/index.ts';
import type { Clock, LogStore } from '../../io/interfaces/index.ts';

/** The recent mean covers the current window of this length and the previous one. */
const windowMs = 10_000;

/** The disk's speed is judged by the third slowest of its last eight saves, if those are recent. */
const sampleCount = 8;
const slowCount = 3;
const sampleAgeMsMax = 60_000;

/** Measures how long log saves take. */
export class SaveTimes {
  /** All saves since the start. */
  readonly seconds = new Histogram(secondsBounds);
  readonly #clock: Clock;
  readonly #samples: { readonly endedMs: number; readonly ms: number }[] = [];
  #saveStartMs: number | null = null;
  #windowStartMs: number;
  #current = { count: 0, ms: 0 };
  #previous = { count: 0, ms: 0 };

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#windowStartMs = clock.now();
  }

  async time(save: () => Promise<void>): Promise<void> {
    const startMs = this.#clock.now();
    this.#saveStartMs ??= startMs;
    try {
      await save();
    } finally {
      this.#saveStartMs = null;
    }
    const ms = this.#clock.now() - startMs;
    this.seconds.observe(ms / 1000);
    this.#samples.push({ endedMs: startMs + ms, ms });
    if (this.#samples.length > sampleCount) this.#samples.shift();
    this.#rotateWindow();
    this.#current.count += 1;
    this.#current.ms += ms;
  }

  /**
   * Returns the recent mean, or the duration of the save in progress if that is longer. Returns
   * `null` if there were no recent saves.
   */
  recentMs(): number | null {
    this.#rotateWindow();
    const count = this.#current.count + this.#previous.count;
    const meanMs = count === 0 ? null : (this.#current.ms + this.#previous.ms) / count;
    if (this.#saveStartMs === null) return meanMs;
    return Math.max(meanMs ?? 0, this.#clock.now() - this.#saveStartMs);
  }

  /**
   * A duration that several recent saves reached, or that the save in progress has. Unlike a mean, it is neither
   * raised by one slow save on an idle node nor hidden by thousands of fast saves before the disk slowed down.
   */
  sustainedMs(): number {
    const nowMs = this.#clock.now();
    const recent = this.#samples.filter(({ endedMs }) => nowMs - endedMs < sampleAgeMsMax);
    const slowest = recent.map(({ ms }) => ms).sort((a, b) => b - a);
    return Math.max(slowest[slowCount - 1] ?? 0, nowMs - (this.#saveStartMs ?? nowMs));
  }

  #rotateWindow(): void {
    const nowMs = this.#clock.now();
    if (nowMs - this.#windowStartMs < windowMs) return;
    const isNext = nowMs - this.#windowStartMs < 2 * windowMs;
    this.#previous = isNext ? this.#current : { count: 0, ms: 0 };
    this.#current = { count: 0, ms: 0 };
    this.#windowStartMs = nowMs;
  }
}

/** Wraps `log` to record the duration of each save. */
export function timedLog(log: LogStore, times: SaveTimes): LogStore {
  const { upkeep } = log;
  const read = log.read?.bind(log);
  return {
    save: (batch) => times.time(() => log.save(batch)),
    compact: (through) => log.compact(through),
    stop: () => log.stop(),
    ...(upkeep && { upkeep }),
    ...(read && { read }),
  };
}
