import { type LogIndex, type NodeId, noIndex } from '../../../base/index.ts';
import type { RaftView } from '../../../core/raft/index.ts';

type LeaderView = Pick<RaftView, 'role' | 'lastPosition' | 'commitIndex' | 'followerProgress'>;

/** Measures how long one log index has trailed another that keeps advancing. */
class LagTimer {
  /** The value that the advancing index had at `#targetSetAtMs`. */
  #targetIndex: LogIndex = noIndex;
  #targetSetAtMs: number;
  #behindSinceMs: number;

  constructor(nowMs: number) {
    this.#targetSetAtMs = nowMs;
    this.#behindSinceMs = nowMs;
  }

  sample(reached: LogIndex, newest: LogIndex, nowMs: number): void {
    if (reached >= newest) this.#behindSinceMs = nowMs;
    else if (reached >= this.#targetIndex) this.#behindSinceMs = this.#targetSetAtMs;
    else return;
    this.#targetIndex = newest;
    this.#targetSetAtMs = nowMs;
  }

  lagMs(nowMs: number): number {
    return Math.max(0, nowMs - this.#behindSinceMs);
  }
}

/**
 * Measures, on the leader, the commit latency and the replication lag of each member, by periodic
 * sampling.
 */
export class LagTracker {
  #commitLagTimer: LagTimer | null = null;
  #lastCommit: { readonly index: LogIndex; readonly atMs: number } | null = null;
  readonly #timersByMember = new Map<NodeId, LagTimer>();

  /** Takes a sample. `nowMs` must exclude this node's own stalls. */
  sample({ role, lastPosition, commitIndex, followerProgress }: LeaderView, nowMs: number): void {
    if (role !== 'leader') {
      this.#commitLagTimer = null;
      this.#lastCommit = null;
      this.#timersByMember.clear();
      return;
    }
    this.#commitLagTimer ??= new LagTimer(nowMs);
    this.#commitLagTimer.sample(commitIndex, lastPosition.index, nowMs);
    if (this.#lastCommit?.index !== commitIndex)
      this.#lastCommit = { index: commitIndex, atMs: nowMs };
    for (const { id, matched } of followerProgress) {
      const member = this.#timersByMember.get(id) ?? new LagTimer(nowMs);
      this.#timersByMember.set(id, member);
      member.sample(matched, commitIndex, nowMs);
    }
    if (this.#timersByMember.size === followerProgress.length) return;
    const ids = new Set(followerProgress.map(({ id }) => id));
    for (const id of this.#timersByMember.keys()) if (!ids.has(id)) this.#timersByMember.delete(id);
  }

  /**
   * Returns how long entries have waited to be committed and the time since the last commit, or
   * `null` if this node is not the leader.
   */
  commitLag(nowMs: number): { readonly waitingMs: number; readonly sinceCommitMs: number } | null {
    if (this.#commitLagTimer === null || this.#lastCommit === null) return null;
    return {
      waitingMs: this.#commitLagTimer.lagMs(nowMs),
      sinceCommitMs: Math.max(0, nowMs - this.#lastCommit.atMs),
    };
  }

  /** Returns how long a member has been missing a committed entry, or `null` if that is unknown. */
  behindMs(member: NodeId, nowMs: number): number | null {
    return this.#timersByMember.get(member)?.lagMs(nowMs) ?? null;
  }
}
