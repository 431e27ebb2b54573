/** A gap between two ticks that counts as a stall. */
const stallMs = 1000;

/**
 * Detects that this process was suspended or starved of CPU, or that its machine slept. After a
 * stall every other process looks unresponsive, so timeouts from that period must be ignored.
 */
export class StallDetector {
  #lastTick = readClocks();
  #stalledAtMs = Number.NEGATIVE_INFINITY;

  /** Call several times a second. */
  tick(): void {
    const now = readClocks();
    const gaps = [
      now.sinceStartMs - this.#lastTick.sinceStartMs,
      now.wallMs - this.#lastTick.wallMs,
    ];
    if (gaps.some((gap) => Math.abs(gap) > stallMs)) this.#stalledAtMs = now.sinceStartMs;
    this.#lastTick = now;
  }

  /** Returns true if there was no stall since the given `performance.now()` time. */
  hasNoStallSince(sinceStartMs: number): boolean {
    this.tick();
    return this.#stalledAtMs < sinceStartMs;
  }
}

/** Only the wall clock advances while the machine sleeps. Setting it counts as one stall. */
const readClocks = () => ({ sinceStartMs: performance.now(), wallMs: Date.now() });
