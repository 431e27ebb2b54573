import { limits } from '../../../base/index.ts';
import type { Clock, Timer } from '../../../io/interfaces/index.ts';
import type { Cancel, NodeHandle } from '../../node/index.ts';

const pollMs = 250;

/** Tracks whether the node has a leader, for calls with the header `hasleader`. */
export class LeaderMonitor {
  readonly #node: NodeHandle;
  readonly #clock: Clock;
  readonly #listeners = new Set<() => void>();
  #timer: Timer | null = null;
  /** Counting polls instead of time keeps a stall of this process from closing streams. */
  #leaderlessPolls = 0;

  constructor(node: NodeHandle, clock: Clock) {
    this.#node = node;
    this.#clock = clock;
  }

  hasLeader(): boolean {
    // `ageMs` is much cheaper than `status`, and settles the usual case.
    const ageMs = this.#node.ageMs();
    return (ageMs !== null && ageMs < pollMs) || this.#node.status().raft.leader !== null;
  }

  /** True if the node has been seen without a leader for `limits.etcdLeaderlessMs`, until now. */
  isLost(): boolean {
    return this.#leaderlessPolls * pollMs > limits.etcdLeaderlessMs && !this.hasLeader();
  }

  /** Calls `listener` when the node has had no leader for `limits.etcdLeaderlessMs`. */
  onLost(listener: () => void): Cancel {
    this.#listeners.add(listener);
    this.#timer ??= this.#clock.after(pollMs, this.#poll);
    return () => {
      this.#listeners.delete(listener);
      // Without a leader, polling continues so that `isLost` stays current.
      if (this.#listeners.size === 0 && this.#leaderlessPolls === 0) this.stop();
    };
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = null;
  }

  readonly #poll = (): void => {
    this.#timer = this.#clock.after(pollMs, this.#poll);
    this.#leaderlessPolls = this.hasLeader() ? 0 : this.#leaderlessPolls + 1;
    if (this.#listeners.size === 0 && this.#leaderlessPolls === 0) this.stop();
    if (!this.isLost()) return;
    for (const listener of [...this.#listeners]) listener();
  };
}
