import { limits } from '../../../base/index.ts';
import { firstObstacle } from '../../../core/health/index.ts';
import type { Timer } from '../../../io/interfaces/index.ts';
import type { Cancel } from '../../node/index.ts';
import type { ServiceContext } from './context.ts';

const pollMs = 250;

/**
 * Serves calls with the header `hasleader`. Their clients want to leave a node that does not follow
 * the cluster, whatever the reason, so knowing a leader's id is not enough.
 */
export class LeaderMonitor {
  readonly #context: ServiceContext;
  readonly #lossListeners = new Set<() => void>();
  #timer: Timer | null = null;
  /** Counting polls instead of time keeps a stall of this process from closing streams. */
  #leaderlessPollCount = 0;

  constructor(context: ServiceContext) {
    this.#context = context;
  }

  /** Returns true if a request that needs the cluster can succeed. */
  canServeRequests(): boolean {
    return firstObstacle(this.#context.obstacles(), 'requests') === null;
  }

  /** True if the node has not followed the cluster for `limits.etcdLeaderlessMs`, until now. */
  isLost(): boolean {
    return (
      this.#leaderlessPollCount * pollMs >
        limits.etcdLeaderlessMs * this.#context.node.timeoutScale &&
      !this.#isReceivingClusterChanges()
    );
  }

  /** Calls `listener` when `isLost` becomes true. */
  onLost(listener: () => void): Cancel {
    this.#lossListeners.add(listener);
    this.#timer ??= this.#context.clock.after(pollMs, this.#poll);
    return () => {
      this.#lossListeners.delete(listener);
      // After a failed poll, polling continues so that `isLost` stays current.
      if (this.#lossListeners.size === 0 && this.#leaderlessPollCount === 0) this.stop();
    };
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = null;
  }

  #isReceivingClusterChanges(): boolean {
    return firstObstacle(this.#context.obstacles(), 'changes') === null;
  }

  readonly #poll = (): void => {
    this.#timer = this.#context.clock.after(pollMs, this.#poll);
    this.#leaderlessPollCount = this.#isReceivingClusterChanges()
      ? 0
      : this.#leaderlessPollCount + 1;
    if (this.#lossListeners.size === 0 && this.#leaderlessPollCount === 0) this.stop();
    if (!this.isLost()) return;
    for (const listener of [...this.#lossListeners]) listener();
  };
}
