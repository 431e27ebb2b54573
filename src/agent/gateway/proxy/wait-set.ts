import { limits } from '../../../base/index.ts';

/** A bounded set of callbacks that wait for a change, each with a timeout. */
export class WaitSet {
  readonly #callbacks = new Set<() => void>();

  get size(): number {
    return this.#callbacks.size;
  }

  /**
   * Calls `callback` once, on `wake` or after `ms`. Returns a function that cancels the wait, or
   * `null` if the set is full.
   */
  wait(ms: number, callback: () => void): (() => void) | null {
    if (this.#callbacks.size >= limits.proxyWaitingMax) return null;
    const cancel = (): void => {
      clearTimeout(timer);
      this.#callbacks.delete(call);
    };
    const call = (): void => {
      cancel();
      callback();
    };
    const timer = setTimeout(call, ms);
    this.#callbacks.add(call);
    return cancel;
  }

  wake(): void {
    for (const call of [...this.#callbacks]) call();
  }
}
