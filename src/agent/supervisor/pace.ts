/** A gap between two beats that makes a judge late. */
const lateMs = 1000;

/**
 * Whether this process itself runs on time. One that stood still, alone or with its machine, or got no processor, finds
 * everybody else silent, and must not judge them.
 */
export class Pace {
  #last = moment();
  #lateAtMs = Number.NEGATIVE_INFINITY;

  /** To be called several times a second. */
  beat(): void {
    const now = moment();
    const gaps = [now.sinceStartMs - this.#last.sinceStartMs, now.wallMs - this.#last.wallMs];
    if (gaps.some((gap) => Math.abs(gap) > lateMs)) this.#lateAtMs = now.sinceStartMs;
    this.#last = now;
  }

  /** Since a moment of `performance.now()`. */
  isOnTimeSince(sinceStartMs: number): boolean {
    this.beat();
    return this.#lateAtMs < sinceStartMs;
  }
}

/** Only the wall clock runs on while a machine sleeps. If it was set, that counts as late once. */
const moment = () => ({ sinceStartMs: performance.now(), wallMs: Date.now() });
