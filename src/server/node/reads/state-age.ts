import {
  type LogIndex,
  limits,
  logIndex,
  type Membership,
  type NodeId,
  noIndex,
  type Term,
} from '../../../base/index.ts';
import type { Entry, Message, Position, RaftView } from '../../../core/raft/index.ts';

/**
 * Returns the time since a peer's last message in ms, including this node's own stalls, or `null`
 * for an unknown peer.
 */
type GetSilenceMs = (peer: NodeId) => number | null;

/**
 * Of the leader's messages with a new commit index, only the first within this window is recorded.
 * Beyond the maximum count, every second record is dropped.
 */
const reportWindowMs = 10;
const reportsMax = 1024;

/**
 * The longest gap between the leader's commit index updates, as during an election, for which a
 * commit time still counts as known.
 */
const reportGapMsMax = 2000;

/**
 * The leader reported `index` as its commit index from `firstReportedAtMs` until at least
 * `lastReportedAtMs`.
 */
type CommitReport = {
  readonly index: LogIndex;
  readonly firstReportedAtMs: number;
  lastReportedAtMs: number;
};

/**
 * Tracks how far this node is behind its leader. Heartbeats prove that a leader exists, but not
 * that the local state is fresh: the node may have just started or reconnected, have a slow disk,
 * or be receiving a snapshot.
 */
export class CommitTracker {
  #term: Term | null = null;
  /**
   * The commit index in the first append request of this term that arrived since the node started.
   */
  #firstCommitReportedInTerm: LogIndex | null = null;
  /**
   * The commit indexes that the leader reported, sorted by index and by time. The first may already
   * be applied; the others are not known to be.
   */
  #reports: CommitReport[] = [];

  /**
   * Records the commit index in a leader's message, which is processed at `nowMs` and arrived at
   * `arrivedMs` or later.
   */
  onLeaderMessage(message: Message, nowMs: number, arrivedMs = nowMs): void {
    if (message.kind !== 'appendRequest' && message.kind !== 'heartbeat') return;
    if (this.#term !== null && message.term < this.#term) return;
    this.#recordCommitIndex(
      message.kind === 'heartbeat' ? message.newest : message.commit,
      nowMs,
      arrivedMs,
    );
    // A new leader may not yet know everything its predecessor committed, so its reports cannot
    // prove that a state from an earlier term is fresh.
    if (message.term !== this.#term) this.#firstCommitReportedInTerm = null;
    this.#term = message.term;
    if (message.kind === 'appendRequest') this.#firstCommitReportedInTerm ??= message.commit;
  }

  /**
   * Records that this node, as leader, has just committed `entries`. The previous commit index was
   * current until now.
   */
  onCommitted(entries: readonly Entry[], nowMs: number): void {
    const [first, last] = [entries[0], entries.at(-1)];
    if (first === undefined || last === undefined) return;
    this.#recordCommitIndex(logIndex(first.index - 1), nowMs);
    this.#recordCommitIndex(last.index, nowMs);
  }

  /**
   * Returns when the leader last reported a commit index no higher than `applied`, or `null` if it
   * never did.
   */
  freshAtMs(applied: Position): number | null {
    const next = this.#reports.findIndex(({ index }) => index > applied.index);
    const past = (next < 0 ? this.#reports.length : next) - 1;
    if (past > 0) this.#reports.splice(0, past);
    return past < 0 ? null : (this.#reports[0]?.lastReportedAtMs ?? null);
  }

  /**
   * Returns when the leader first reported `index` as committed, or `null` if the commit may have
   * been much earlier.
   */
  committedAtMs(index: LogIndex, nowMs: number): number | null {
    const before = this.#reports.findLastIndex((report) => report.index < index);
    const last = this.#reports[before];
    // Reports that closely follow another are not recorded, so there may be no next report.
    const atMs = this.#reports[before + 1]?.firstReportedAtMs ?? nowMs;
    return last !== undefined && atMs - last.lastReportedAtMs <= reportGapMsMax ? atMs : null;
  }

  /** The highest index that is known to be committed on any node. */
  get highestKnownCommit(): LogIndex {
    return this.#reports.at(-1)?.index ?? noIndex;
  }

  /**
   * Returns true once this node has applied an entry of `term` and everything that the leader had
   * committed at first contact.
   */
  hasCaughtUpInTerm(term: Term, applied: Position): boolean {
    if (
      this.#term !== term ||
      this.#firstCommitReportedInTerm === null ||
      applied.index < this.#firstCommitReportedInTerm
    )
      return false;
    return applied.term === term;
  }

  #recordCommitIndex(index: LogIndex, nowMs: number, arrivedMs = nowMs): void {
    const last = this.#reports.at(-1);
    if (last !== undefined && index <= last.index) {
      if (index === last.index) last.lastReportedAtMs = arrivedMs;
      return;
    }
    // Dropping a report can only make the state look older, never fresher.
    if (last !== undefined && nowMs - last.firstReportedAtMs < reportWindowMs) return;
    this.#reports.push({ index, firstReportedAtMs: nowMs, lastReportedAtMs: arrivedMs });
    if (this.#reports.length > reportsMax)
      this.#reports = this.#reports.filter((_, i) => i % 2 === 0);
  }
}

/**
 * Returns the time since the leader last heard from a majority of each voter set, counting itself.
 * No other node can have been leader before that moment. Returns 0 for a sole voter, and `null` if
 * the majority would need an unknown peer.
 */
export function majoritySilenceMs(
  { voters, outgoing }: Pick<Membership, 'voters' | 'outgoing'>,
  self: NodeId,
  unheardMs: GetSilenceMs,
): number | null {
  let maxMs = 0;
  for (const ids of outgoing === null ? [voters] : [voters, outgoing]) {
    const each = ids.map((id) => (id === self ? 0 : (unheardMs(id) ?? Number.POSITIVE_INFINITY)));
    const ms = each.sort((a, b) => a - b)[Math.floor(ids.length / 2)] ?? 0;
    maxMs = Math.max(maxMs, ms);
  }
  return maxMs === Number.POSITIVE_INFINITY ? null : maxMs;
}

/**
 * Tracks when each peer last replied to this node as leader of its term. Replies from other terms
 * do not count: the sender may have elected another leader, which a leader with a stalled disk has
 * not noticed yet.
 */
export class LeaderContact {
  #term: Term | null = null;
  readonly #repliedAtMs = new Map<NodeId, number>();

  onMessage(from: NodeId, message: Message, nowMs: number): void {
    if (!isReply(message) || (this.#term !== null && message.term < this.#term)) return;
    if (message.term !== this.#term) this.#repliedAtMs.clear();
    this.#term = message.term;
    this.#repliedAtMs.set(from, nowMs);
    if (this.#repliedAtMs.size <= 2 * limits.membersMax) return;
    // Any number of members can come and go in one term.
    const [longestSilent] = [...this.#repliedAtMs].reduce((a, b) => (b[1] < a[1] ? b : a));
    this.#repliedAtMs.delete(longestSilent);
  }

  silenceMs(peer: NodeId, term: Term, nowMs: number): number | null {
    const atMs = this.#term === term ? this.#repliedAtMs.get(peer) : undefined;
    return atMs === undefined ? null : Math.max(0, nowMs - atMs);
  }
}

const isReply = ({ kind }: Message): boolean =>
  kind === 'appendReply' || kind === 'appendRefusal' || kind === 'heartbeatReply';

type LeaderView = Pick<RaftView, 'membership' | 'term' | 'commitIndex'>;

/**
 * Estimates how stale this node's state may be. The methods return `null` if the node cannot tell.
 */
export class StateAge {
  readonly commitTracker = new CommitTracker();
  readonly #leaderContact = new LeaderContact();

  /**
   * `arrivedMs` is the earliest possible arrival time. A message that was queued during a stall does
   * not prove freshness now.
   */
  onMessage(from: NodeId, message: Message, nowMs: number, arrivedMs: number): void {
    this.commitTracker.onLeaderMessage(message, nowMs, arrivedMs);
    this.#leaderContact.onMessage(from, message, arrivedMs);
  }

  /**
   * Returns the age of a leader's state: the time since a majority last confirmed its leadership,
   * or since it last had applied all committed entries, whichever is longer. Followers may have
   * applied more than the leader.
   */
  leaderAgeMs(self: NodeId, view: LeaderView, applied: Position, nowMs: number): number | null {
    const { membership, term, commitIndex } = view;
    const unheardMs = majoritySilenceMs(membership, self, (peer) =>
      this.#leaderContact.silenceMs(peer, term, nowMs),
    );
    if (unheardMs === null || commitIndex <= applied.index) return unheardMs;
    const freshAtMs = this.commitTracker.freshAtMs(applied);
    return freshAtMs === null ? null : Math.max(unheardMs, nowMs - freshAtMs);
  }

  /**
   * Returns the age of a follower's state: the time since the leader last confirmed that nothing
   * newer was committed.
   */
  followerAgeMs(term: Term, applied: Position, nowMs: number): number | null {
    if (!this.commitTracker.hasCaughtUpInTerm(term, applied)) return null;
    const freshAtMs = this.commitTracker.freshAtMs(applied);
    return freshAtMs === null ? null : nowMs - freshAtMs;
  }
}
