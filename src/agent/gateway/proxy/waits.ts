import { limits } from '../../../base/index.ts';

/** Calls that wait for a change, each for its time at most, in bounded number. */
export class Waits {
  readonly #calls = new Set<() => void>();

  get size(): number {
    return this.#calls.size;
  }

  /** Calls `then` once, at `wake` or after `ms`. @returns what ends the wait before; `null`: too many wait. */
  wait(ms: number, then: () => void): (() => void) | null {
    if (this.#calls.size >= limits.proxyWaitingMax) return null;
    const end = (): void => {
      clearTimeout(timer);
      this.#calls.delete(call);
    };
    const call = (): void => {
      end();
      then();
    };
    const timer = setTimeout(call, ms);
    this.#calls.add(call);
    return end;
  }

  wake(): void {
    for (const call of [...this.#calls]) call();
  }
}
