/** A gap between two ticks that counts as a stall. */
const lateMs = 1000;

/**
 * Detects that this process was suspended or starved of CPU, or that its machine slept. After a
 * stall every other process looks unresponsive, so timeouts from that period must be ignored.
 */
export class Pace {
  #last = moment();
  #lateAtMs = Number.NEGATIVE_INFINITY;

  /** Call several times a second. */
  beat(): void {
    const now = moment();
    const gaps = [now.sinceStartMs - this.#last.sinceStartMs, now.wallMs - this.#last.wallMs];
    if (gaps.some((gap) => Math.abs(gap) > lateMs)) this.#lateAtMs = now.sinceStartMs;
    this.#last = now;
  }

  /** Returns true if there was no stall since the given `performance.now()` time. */
  isOnTimeSince(sinceStartMs: number): boolean {
    this.beat();
    return this.#lateAtMs < sinceStartMs;
  }
}

/** Only the wall clock advances while the machine sleeps. Setting it counts as one stall. */
const moment = () => ({ sinceStartMs: performance.now(), wallMs: Date.now() });
