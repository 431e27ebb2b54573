import { rootPath } from '../../../core/paths/index.ts';
import type { Clock, Timer } from '../../../io/interfaces/index.ts';
import type { Cancel, NodeHandle } from '../../node/index.ts';

const pollMs = 20;

/**
 * Opens once a member has caught up with a leader for the first time since it started. Until then
 * its keys and permissions can be hours old. On a replica, which exists to serve reads while the
 * members are unreachable, it opens as soon as the replica has data.
 */
export class StartupGate {
  readonly #node: NodeHandle;
  readonly #clock: Clock;
  readonly #isReplica: boolean;
  readonly #listeners = new Set<() => void>();
  /** `null` once the gate is open. */
  #timer: Timer | null = null;

  constructor(node: NodeHandle, clock: Clock) {
    this.#node = node;
    this.#clock = clock;
    this.#isReplica = node.status().replica !== null;
    this.#poll();
  }

  get isOpen(): boolean {
    return this.#timer === null || this.#isReady();
  }

  /** Calls `listener`, which must not throw, when the gate opens. It must still be closed. */
  onOpen(listener: () => void): Cancel {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  stop(): void {
    this.#timer?.cancel();
  }

  #isReady(): boolean {
    const node = this.#node;
    return this.#isReplica ? node.checkLocalRead(rootPath) === null : node.stateAgeMs() !== null;
  }

  #poll(): void {
    if (!this.#isReady()) {
      this.#timer = this.#clock.after(pollMs, () => this.#poll());
      return;
    }
    this.#timer = null;
    for (const listener of this.#listeners) listener();
    this.#listeners.clear();
  }
}
