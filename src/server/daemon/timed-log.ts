import { Histogram, secondsBounds } from '../../base/index.ts';
import type { Clock, LogStore } from '../../io/interfaces/index.ts';

/** The recent mean covers the current window of this length and the previous one. */
const windowMs = 10_000;

/**
 * The disk's speed is estimated from the third slowest of the last eight log writes, if those are
 * recent.
 */
const sampleCount = 8;
const slowCount = 3;
const sampleAgeMsMax = 60_000;

/** Measures how long writes to the Raft log take. */
export class LogWriteTimes {
  /** The durations of all log writes since startup. */
  readonly secondsHistogram = new Histogram(secondsBounds);
  readonly #clock: Clock;
  readonly #samples: { readonly endedAtMs: number; readonly durationMs: number }[] = [];
  #pendingWriteStartedAtMs: number | null = null;
  #windowStartMs: number;
  #currentWindow = { count: 0, ms: 0 };
  #previousWindow = { count: 0, ms: 0 };

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#windowStartMs = clock.now();
  }

  async measure(save: () => Promise<void>): Promise<void> {
    const startMs = this.#clock.now();
    this.#pendingWriteStartedAtMs ??= startMs;
    try {
      await save();
    } finally {
      this.#pendingWriteStartedAtMs = null;
    }
    const endedAtMs = this.#clock.now();
    const durationMs = endedAtMs - startMs;
    this.secondsHistogram.observe(durationMs / 1000);
    this.#samples.push({ endedAtMs, durationMs });
    if (this.#samples.length > sampleCount) this.#samples.shift();
    this.#rotateWindow(endedAtMs);
    this.#currentWindow.count += 1;
    this.#currentWindow.ms += durationMs;
  }

  /**
   * Returns the mean duration of recent log writes, or the duration of the write in progress if
   * that is longer. Returns `null` if there were no recent writes.
   */
  recentMeanMs(): number | null {
    this.#rotateWindow(this.#clock.now());
    const count = this.#currentWindow.count + this.#previousWindow.count;
    const meanMs = count === 0 ? null : (this.#currentWindow.ms + this.#previousWindow.ms) / count;
    if (this.#pendingWriteStartedAtMs === null) return meanMs;
    return Math.max(meanMs ?? 0, this.#clock.now() - this.#pendingWriteStartedAtMs);
  }

  /**
   * Returns a duration that several recent log writes reached, or that the write in progress has
   * reached. Unlike a mean, it is neither raised by one slow write on an idle node nor hidden by
   * thousands of fast writes before the disk slowed down.
   */
  sustainedWriteMs(): number {
    const nowMs = this.#clock.now();
    const recent = this.#samples.filter(({ endedAtMs }) => nowMs - endedAtMs < sampleAgeMsMax);
    const slowest = recent.map(({ durationMs }) => durationMs).sort((a, b) => b - a);
    return Math.max(slowest[slowCount - 1] ?? 0, nowMs - (this.#pendingWriteStartedAtMs ?? nowMs));
  }

  #rotateWindow(nowMs: number): void {
    if (nowMs - this.#windowStartMs < windowMs) return;
    const isNext = nowMs - this.#windowStartMs < 2 * windowMs;
    this.#previousWindow = isNext ? this.#currentWindow : { count: 0, ms: 0 };
    this.#currentWindow = { count: 0, ms: 0 };
    this.#windowStartMs = nowMs;
  }
}

/** Wraps `log` to record the duration of each call to `save`. */
export function timedLog(log: LogStore, times: LogWriteTimes): LogStore {
  const { diskMaintenance } = log;
  const read = log.read?.bind(log);
  const estimateBytes = log.estimateBytes?.bind(log);
  const recordCommit = log.recordCommit?.bind(log);
  return {
    save: (batch) => times.measure(() => log.save(batch)),
    compact: (through) => log.compact(through),
    stop: () => log.stop(),
    ...(diskMaintenance && { diskMaintenance }),
    ...(read && { read }),
    ...(recordCommit && { recordCommit }),
    ...(estimateBytes && { estimateBytes }),
  };
}
