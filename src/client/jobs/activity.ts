// Lets the clock of a test cluster see when a job has nothing to do, and wake it.
import { pause } from '../../io/async/index.ts';
import type { Runner } from './runner.ts';
import type { Rest } from './test-clock.ts';

/** A job that has work except while it calls `rest`. The caller must call `end`. */
export class Activity {
  readonly #runner: Runner;
  #leave: (() => void) | undefined;
  #resting: { readonly rest: Rest; readonly woken: AbortController } | null = null;

  constructor(runner: Runner) {
    this.#runner = runner;
    this.#join();
  }

  /** The time that a test has skipped. */
  get skippedMs(): number {
    return this.#runner.deps.calendar.findTestClock?.()?.aheadMs ?? 0;
  }

  /** Returns the monotonic time, including what a test has skipped. */
  steadyMs(): number {
    return this.#runner.deps.clock.now() + this.skippedMs;
  }

  /** Waits like `pause`. Returns true if a test has ended the wait, by moving the time. */
  async rest(ms: number, rest: Rest, ...signals: readonly AbortSignal[]): Promise<boolean> {
    const { clock } = this.#runner.deps;
    if (!this.#join()) return pause(clock, ms, ...signals).then(() => false);
    const woken = new AbortController();
    this.#resting = { rest, woken };
    await pause(clock, ms, woken.signal, ...signals);
    this.#resting = null;
    return woken.signal.aborted;
  }

  end(): void {
    this.#leave?.();
  }

  /** A client may learn its cluster only when it first connects. */
  #join(): boolean {
    this.#leave ??= this.#runner.deps.calendar.findTestClock?.()?.join({
      path: this.#runner.shownPath,
      probe: () => this.#resting?.rest ?? null,
      wake: (isDue) => {
        if (!isDue && this.#resting?.rest.retryAtMs !== undefined) return;
        this.#resting?.woken.abort(null);
        this.#resting = null;
      },
    });
    return this.#leave !== undefined;
  }
}
