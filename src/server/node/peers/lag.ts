import { type LogIndex, type NodeId, noIndex } from '../../../base/index.ts';
import type { RaftView } from '../../../core/raft/index.ts';

type LeaderView = Pick<RaftView, 'role' | 'last' | 'commitIndex' | 'progress'>;

/** Measures how long one log index has trailed another that keeps advancing. */
class LagTimer {
  /** The value that the advancing index had at `#goalAtMs`. */
  #goal: LogIndex = noIndex;
  #goalAtMs: number;
  #sinceMs: number;

  constructor(nowMs: number) {
    this.#goalAtMs = nowMs;
    this.#sinceMs = nowMs;
  }

  sample(reached: LogIndex, newest: LogIndex, nowMs: number): void {
    if (reached >= newest) this.#sinceMs = nowMs;
    else if (reached >= this.#goal) this.#sinceMs = this.#goalAtMs;
    else return;
    this.#goal = newest;
    this.#goalAtMs = nowMs;
  }

  ms(nowMs: number): number {
    return Math.max(0, nowMs - this.#sinceMs);
  }
}

/**
 * Measures, on the leader, the commit latency and the replication lag of each member, by periodic
 * sampling.
 */
export class LagTracker {
  #commit: LagTimer | null = null;
  #committed: { readonly index: LogIndex; readonly atMs: number } | null = null;
  readonly #members = new Map<NodeId, LagTimer>();

  /** Takes a sample. `nowMs` must exclude this node's own stalls. */
  sample({ role, last, commitIndex, progress }: LeaderView, nowMs: number): void {
    if (role !== 'leader') {
      this.#commit = null;
      this.#committed = null;
      this.#members.clear();
      return;
    }
    this.#commit ??= new LagTimer(nowMs);
    this.#commit.sample(commitIndex, last.index, nowMs);
    if (this.#committed?.index !== commitIndex)
      this.#committed = { index: commitIndex, atMs: nowMs };
    for (const { id, matched } of progress) {
      const member = this.#members.get(id) ?? new LagTimer(nowMs);
      this.#members.set(id, member);
      member.sample(matched, commitIndex, nowMs);
    }
    if (this.#members.size === progress.length) return;
    const ids = new Set(progress.map(({ id }) => id));
    for (const id of this.#members.keys()) if (!ids.has(id)) this.#members.delete(id);
  }

  /**
   * Returns how long entries have waited to be committed and the time since the last commit, or
   * `null` if this node is not the leader.
   */
  commits(nowMs: number): { readonly waitingMs: number; readonly sinceMs: number } | null {
    if (this.#commit === null || this.#committed === null) return null;
    return {
      waitingMs: this.#commit.ms(nowMs),
      sinceMs: Math.max(0, nowMs - this.#committed.atMs),
    };
  }

  /** Returns how long a member has been missing a committed entry, or `null` if that is unknown. */
  behindMs(member: NodeId, nowMs: number): number | null {
    return this.#members.get(member)?.ms(nowMs) ?? null;
  }
}
