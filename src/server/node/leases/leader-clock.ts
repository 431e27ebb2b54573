import { type ClusterTime, clusterTime, noTime } from '../../../base/index.ts';

/**
 * The cluster time with which the leader stamps entries: the last known stamp plus the monotonic
 * time spent as leader. Wall clocks are not used, and time without a leader does not count (as in
 * LogCabin's ClusterClock). It never decreases during a leadership (T5).
 */
export class LeaderClock {
  #base: ClusterTime = noTime;
  #sinceMs: number | null = null;
  /**
   * The highest timestamp issued since this node became leader. It is needed because a stall that
   * is detected late moves `awakeMs` back.
   */
  #highest: ClusterTime = noTime;

  /**
   * Continues the cluster time from `last`. Call when this node becomes leader, or finds later
   * timestamps in the log. `awakeMs` is monotonic time without this node's stalls.
   */
  lead(last: ClusterTime, awakeMs: number): void {
    if (this.#sinceMs !== null && last <= this.now(awakeMs)) return;
    this.#base = last;
    this.#highest = last;
    this.#sinceMs = awakeMs;
  }

  follow(): void {
    this.#base = this.#highest;
    this.#sinceMs = null;
  }

  now(awakeMs: number): ClusterTime {
    if (this.#sinceMs === null) return this.#base;
    const elapsedMs = Math.max(0, Math.floor(awakeMs - this.#sinceMs));
    this.#highest = clusterTime(Math.max(this.#highest, this.#base + elapsedMs));
    return this.#highest;
  }
}
