import { timerMsMax } from '../../../../base/index.ts';
import type { Clock, Timer } from '../../../../io/interfaces/index.ts';
import type { EtcdCall } from '../call.ts';
import { deadlineError } from '../errors.ts';

/** Each check visits all calls of the connection. */
const checkIntervalMsMin = 50;
/** Lets the client's own timer fire first, because Go reports a truncated response as an internal error. */
const respondingGraceMs = 1000;

/** Fails the calls of one connection at their deadlines. A timer per call would be too costly. */
export class DeadlineTimer {
  readonly #clock: Clock;
  readonly #calls: Iterable<EtcdCall<unknown>>;
  #timer: Timer | null = null;
  #checkAtMs = Number.POSITIVE_INFINITY;

  constructor(clock: Clock, calls: Iterable<EtcdCall<unknown>>) {
    this.#clock = clock;
    this.#calls = calls;
  }

  setTimeout(call: EtcdCall<unknown>, timeoutMs: number): void {
    call.deadlineMs = call.startedAtMs + timeoutMs;
    if (call.deadlineMs + checkIntervalMsMin < this.#checkAtMs) this.#checkAfter(timeoutMs);
  }

  stop(): void {
    this.#timer?.cancel();
    this.#checkAtMs = Number.POSITIVE_INFINITY;
  }

  #checkAfter(timeoutMs: number): void {
    const delayMs = Math.min(Math.max(Math.ceil(timeoutMs), checkIntervalMsMin), timerMsMax);
    this.stop();
    this.#checkAtMs = this.#clock.now() + delayMs;
    this.#timer = this.#clock.after(delayMs, () => this.#failExpiredCalls());
  }

  #failExpiredCalls(): void {
    this.stop();
    const nowMs = this.#clock.now();
    let nextMs = Number.POSITIVE_INFINITY;
    for (const call of this.#calls) {
      if (call.deadlineMs === null) continue;
      const endMs = call.deadlineMs + (call.hasOnlyResponsesLeft ? respondingGraceMs : 0);
      if (endMs <= nowMs) call.fail(deadlineError);
      else nextMs = Math.min(nextMs, endMs);
    }
    if (nextMs < this.#checkAtMs) this.#checkAfter(nextMs - nowMs);
  }
}
