import type { Clock } from '../../io/interfaces/index.ts';
import { warn } from '../warnings.ts';
import { AwaitingFrame, checkWhileWaiting } from './awaiting-frame.ts';

/** How often a drain checks whether it is waiting for its own caller. */
const callerCheckMs = 20;

/** Counts the requests and multi-request operations in progress, so that `close` can wait for them. */
export class PendingWork {
  readonly #clock: Clock;
  #count = 0;
  /** The callbacks that are counted, each with its description. */
  readonly #callbacks = new Map<AwaitingFrame, string>();
  readonly #idleListeners = new Set<() => void>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get isIdle(): boolean {
    return this.#count === 0;
  }

  begin(): void {
    this.#count++;
  }

  end(): void {
    if (--this.#count === 0) for (const check of this.#idleListeners) check();
  }

  async track<T>(work: () => Promise<T>): Promise<T> {
    this.begin();
    try {
      return await work();
    } finally {
      this.end();
    }
  }

  /** Like `track`, for work that runs the program's code, which may itself drain the client. */
  async trackCallback<T>(what: string, work: (frame: AwaitingFrame) => Promise<T>): Promise<T> {
    const frame = new AwaitingFrame();
    this.#callbacks.set(frame, what);
    this.begin();
    try {
      return await frame.run(() => work(frame));
    } finally {
      if (this.#callbacks.delete(frame)) this.end();
    }
  }

  /** Returns the outcome of `draining`, and stops counting the callbacks that await the caller. */
  excludeCaller<T>(draining: Promise<T>): Promise<T> {
    return checkWhileWaiting(this.#clock, draining, callerCheckMs, () => {
      for (const [frame, what] of this.#callbacks) {
        if (!frame.awaitsCaller()) continue;
        warn(
          `The client is drained by ${what}, so the drain does not wait for that code to finish; drain the client outside it`,
        );
        this.#callbacks.delete(frame);
        this.end();
      }
    });
  }

  /** Resolves with true when no work is in progress, or with false after `timeoutMs`. */
  drain(timeoutMs: number): Promise<boolean> {
    return new Promise((resolve) => {
      const finish = (): void => {
        timer.cancel();
        this.#idleListeners.delete(check);
        resolve(this.isIdle);
      };
      const timer = this.#clock.after(timeoutMs, finish);
      // Check a loop iteration later, because the caller of a finished request may send its next one.
      const check = (): void =>
        this.#clock.soon(() => {
          if (this.isIdle) finish();
        });
      this.#idleListeners.add(check);
      check();
    });
  }
}
