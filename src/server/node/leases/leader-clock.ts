import { type ClusterTime, clusterTime, noTime } from '../../../base/index.ts';

/**
 * The cluster time with which the leader stamps entries: the last known stamp plus the monotonic
 * time spent as leader. Wall clocks are not used, and time without a leader does not count (as in
 * LogCabin's ClusterClock). It never decreases during a leadership (T5).
 */
export class LeaderClock {
  #baseTime: ClusterTime = noTime;
  #leadingSinceMs: number | null = null;
  /**
   * The highest timestamp issued since this node became leader. It is needed because a stall that
   * is detected late moves `awakeMs` back.
   */
  #highestIssued: ClusterTime = noTime;

  /**
   * Continues the cluster time from `last`. Call when this node becomes leader, or finds later
   * timestamps in the log. `awakeMs` is monotonic time without this node's stalls.
   */
  startLeading(last: ClusterTime, awakeMs: number): void {
    if (this.#leadingSinceMs !== null && last <= this.now(awakeMs)) return;
    this.#baseTime = last;
    this.#highestIssued = last;
    this.#leadingSinceMs = awakeMs;
  }

  stopLeading(): void {
    this.#baseTime = this.#highestIssued;
    this.#leadingSinceMs = null;
  }

  now(awakeMs: number): ClusterTime {
    if (this.#leadingSinceMs === null) return this.#baseTime;
    const elapsedMs = Math.max(0, Math.floor(awakeMs - this.#leadingSinceMs));
    this.#highestIssued = clusterTime(Math.max(this.#highestIssued, this.#baseTime + elapsedMs));
    return this.#highestIssued;
  }
}
