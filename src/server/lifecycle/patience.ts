// Rate-limited logging for long waits.
import type { Clock, Logger } from '../../io/interfaces/index.ts';

/**
 * The interval between log lines doubles each time, so that changing reasons cannot flood the log.
 */
const tellAgainMsMin = 1000;
const tellAgainMsMax = 60_000;

/**
 * Logs what the node is waiting for: immediately at first, whenever the wait starts to need an
 * operator, and otherwise with backoff.
 */
export class Awaited {
  readonly #clock: Clock;
  readonly #logger: Logger;
  #wasWrong = false;
  #toldAtMs = Number.NEGATIVE_INFINITY;
  #pauseMs = tellAgainMsMin;

  constructor(clock: Clock, logger: Logger) {
    this.#clock = clock;
    this.#logger = logger;
  }

  /** `needsOperator` is true if the wait cannot end without operator action. */
  tell(why: string, isWrong: boolean): void {
    const nowMs = this.#clock.now();
    const isNewlyWrong = isWrong && !this.#wasWrong;
    if (!isNewlyWrong && nowMs - this.#toldAtMs < this.#pauseMs) return;
    if (this.#toldAtMs >= 0) this.#pauseMs = Math.min(2 * this.#pauseMs, tellAgainMsMax);
    this.#toldAtMs = nowMs;
    this.#wasWrong = isWrong;
    if (isWrong) this.#logger.error({ why }, 'waiting; operator action required');
    else this.#logger.info({ why }, 'waiting');
  }
}
