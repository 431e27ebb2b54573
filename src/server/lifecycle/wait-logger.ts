// Rate-limited logging for long waits.
import type { Clock, Logger } from '../../io/interfaces/index.ts';

/**
 * The initial interval between log lines. It doubles each time, so that frequently changing reasons
 * cannot flood the log.
 */
const logIntervalMsMin = 1000;
const logIntervalMsMax = 60_000;
/** After about this time, the reason is logged at every log level. */
const longWaitMs = 15_000;

/**
 * Logs what the node is waiting for: immediately at first, whenever the wait starts to need an
 * operator, and otherwise with backoff.
 */
export class WaitLogger {
  readonly #clock: Clock;
  readonly #logger: Logger;
  #neededOperator = false;
  #loggedAtMs = Number.NEGATIVE_INFINITY;
  #intervalMs = logIntervalMsMin;

  constructor(clock: Clock, logger: Logger) {
    this.#clock = clock;
    this.#logger = logger;
  }

  /** Ends the wait, so that the next one does not count as its continuation. */
  reset(): void {
    this.#neededOperator = false;
    this.#loggedAtMs = Number.NEGATIVE_INFINITY;
    this.#intervalMs = logIntervalMsMin;
  }

  /** `needsOperator` is true if the wait cannot end without operator action. */
  report(reason: string, needsOperator: boolean): void {
    const nowMs = this.#clock.now();
    const isEscalated = needsOperator && !this.#neededOperator;
    if (!isEscalated && nowMs - this.#loggedAtMs < this.#intervalMs) return;
    if (this.#loggedAtMs >= 0) this.#intervalMs = Math.min(2 * this.#intervalMs, logIntervalMsMax);
    this.#loggedAtMs = nowMs;
    this.#neededOperator = needsOperator;
    if (needsOperator) this.#logger.error({ why: reason }, 'waiting; operator action required');
    else this.#logger[this.#intervalMs < longWaitMs ? 'info' : 'error']({ why: reason }, 'waiting');
  }
}
