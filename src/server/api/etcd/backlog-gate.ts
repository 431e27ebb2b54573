import { limits } from '../../../base/index.ts';
import type { Clock, Timer } from '../../../io/interfaces/index.ts';
import type { UnsentBudget } from '../rpc/index.ts';

export type BacklogGateDeps = {
  readonly unsent: UnsentBudget;
  /** Closes the connection with the most unsent bytes. */
  readonly closeSlowestConnection: () => void;
};

const pollMs = 20;

/**
 * Delays large responses while the node has too many unsent bytes. A transport accepts one response
 * of any size from each connection, so many clients together could otherwise exhaust the memory.
 */
export class BacklogGate {
  readonly #deps: BacklogGateDeps;
  readonly #clock: Clock;
  readonly #waiters = new Set<() => void>();
  #timer: Timer | null = null;
  #unsentBytesAtLastPoll = 0;
  #stalledPolls = 0;

  constructor(deps: BacklogGateDeps, clock: Clock) {
    this.#deps = deps;
    this.#clock = clock;
  }

  /** Above this size, the transports no longer produce responses for clients that are behind. */
  get isFull(): boolean {
    const { usedBytes, bytesMax } = this.#deps.unsent;
    return usedBytes > bytesMax;
  }

  /** Calls `waiter`, which must not throw, once when the backlog is no longer full. */
  wait(waiter: () => void): void {
    this.#waiters.add(waiter);
    this.#timer ??= this.#clock.after(pollMs, this.#poll);
  }

  cancel(waiter: () => void): void {
    this.#waiters.delete(waiter);
  }

  readonly #poll = (): void => {
    if (this.#waiters.size > 0 && this.isFull) {
      this.#timer = this.#clock.after(pollMs, this.#poll);
      return this.#closeSlowestIfStalled();
    }
    this.#timer = null;
    this.#stalledPolls = 0;
    const waiters = [...this.#waiters];
    this.#waiters.clear();
    for (const waiter of waiters) waiter();
  };

  /** A client that has stopped reading must not delay the others indefinitely. */
  #closeSlowestIfStalled(): void {
    const { usedBytes } = this.#deps.unsent;
    this.#stalledPolls = usedBytes < this.#unsentBytesAtLastPoll ? 0 : this.#stalledPolls + 1;
    this.#unsentBytesAtLastPoll = usedBytes;
    if (this.#stalledPolls * pollMs < limits.etcdBacklogStallMs) return;
    this.#stalledPolls = 0;
    this.#deps.closeSlowestConnection();
  }
}
