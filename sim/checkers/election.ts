import type { NodeId } from '../../src/base/index.ts';
import type { Message } from '../../src/core/raft/index.ts';
import type { PeerFrame } from '../../src/protocol/index.ts';
import type { NodeStatus } from '../../src/server/node/index.ts';
import { type InstanceId, Violation } from '../witness.ts';
import type { ClusterModel } from './cluster-model.ts';
import type { Counts } from './counts.ts';
import type { NodeModel } from './node-log.ts';
import { findMembershipEntry, formatPosition } from './seen-entries.ts';

/**
 * Checks these rules:
 *
 * - `election`: a term has at most one leader (R4), which holds every entry committed in earlier
 *   terms (R7) and steps down when it is no longer a voter.
 * - `vote`: a node votes once per term, across restarts (R3).
 * - `promise`: a node sends a vote, vote request or acknowledgement only after the state behind it
 *   is durable (R8).
 */
export class ElectionChecker {
  readonly #cluster: ClusterModel;
  readonly #counts: Counts;
  /** The leader of each term. */
  readonly #leadersByTerm = new Map<number, NodeId>();

  constructor(cluster: ClusterModel, counts: Counts) {
    this.#cluster = cluster;
    this.#counts = counts;
  }

  onStatus(node: NodeModel, { raft }: NodeStatus): void {
    if (raft.term > node.term) node.term = raft.term;
    if (raft.role !== 'leader') {
      node.leaderTerm = null;
      return;
    }
    this.#recordLeader(node.id, raft.term, 'claims leadership');
    if (node.leaderTerm === raft.term) return;
    node.leaderTerm = raft.term;
    this.checkLeaderCompleteness(node);
  }

  /** A leader's log holds everything that was committed before its term. */
  checkLeaderCompleteness(node: NodeModel): void {
    const term = node.leaderTerm;
    if (term === null || node.term > term) return;
    const index = this.#cluster.commitIndexBeforeTerm(term);
    const committedEntry = this.#cluster.committedEntries[index];
    if (committedEntry === undefined || node.containsEntry(committedEntry)) return;
    const actual = node.entryAt(index);
    throw new Violation(
      'election',
      `${node.id} is leader in term ${term} without the previously committed entry ${formatPosition(committedEntry)}; ${actual === null ? `its log ends at ${formatPosition(node.lastEntry)}` : `it holds ${formatPosition(actual)} at that index`}`,
    );
  }

  /** Checks that leaders of later terms hold the newly committed entries. */
  checkAllLeadersComplete(): void {
    for (const node of this.#cluster.nodes.values()) {
      if (node.isAlive && node.leaderTerm !== null) this.checkLeaderCompleteness(node);
    }
  }

  onSent(node: NodeModel, instanceId: InstanceId, to: NodeId, { messages }: PeerFrame): void {
    for (const message of messages) this.#checkMessage(node, instanceId, to, message);
  }

  /**
   * Forgets the leaders of later terms. No node remembers those terms, so they may get a new
   * leader.
   */
  forgetLeadersAfterTerm(term: number): void {
    for (const later of this.#leadersByTerm.keys())
      if (later > term) this.#leadersByTerm.delete(later);
  }

  checkSingleLeaderAfterDataLoss(id: NodeId, { kind, term }: Message): void {
    if (kind === 'heartbeat' || kind === 'appendRequest')
      this.#recordLeader(id, term, `sends "${kind}"`);
  }

  #checkMessage(node: NodeModel, instanceId: InstanceId, to: NodeId, message: Message): void {
    switch (message.kind) {
      case 'appendRequest':
      case 'heartbeat':
      case 'snapshot':
      case 'timeoutNow':
        if (message.kind === 'heartbeat') this.#checkLeaderIsVoter(node, message.term);
        if (message.kind === 'heartbeat' || message.kind === 'appendRequest')
          this.#checkCommit(node, message);
        if (this.#leadersByTerm.get(message.term) === instanceId.node) return;
        this.#recordLeader(instanceId.node, message.term, `sends "${message.kind}"`);
        return;
      case 'voteReply':
        if (!message.granted) return;
        this.#counts.votes++;
        node.recordVote(message.term, to);
        this.#checkVoteIsDurable(node, message.term, to, `grants ${to} its vote`);
        return;
      case 'voteRequest':
        node.recordVote(message.term, instanceId.node);
        this.#checkVoteIsDurable(node, message.term, instanceId.node, 'requests votes');
        return;
      case 'appendReply':
        this.#checkMatchIndex(node, to, message.term, message.matched);
        return;
      default:
        return;
    }
  }

  /**
   * A leader commits entries of earlier terms only through an entry of its own term, never by
   * counting replicas (Raft 5.4.2).
   */
  #checkCommit(
    node: NodeModel,
    { kind, term, commit }: { kind: string; term: number; commit: number },
  ): void {
    if (commit <= this.#cluster.committableIndex()) return;
    this.#cluster.recomputeCommittable();
    const committable = this.#cluster.committableIndex();
    if (commit <= committable) return;
    throw new Violation(
      'quorum',
      `${node.id} sends "${kind}" in term ${term} with commit index ${commit}, but a majority held an entry of a current leader's term only up to ${committable}`,
    );
  }

  #recordLeader(id: NodeId, term: number, action: string): void {
    const leader = this.#leadersByTerm.get(term);
    if (leader === undefined) {
      this.#leadersByTerm.set(term, id);
      this.#counts.elections++;
    } else if (leader !== id) {
      throw new Violation('election', `${id} ${action} in term ${term}, whose leader is ${leader}`);
    }
  }

  /**
   * A leader steps down once it has applied a membership in which it is not a voter (Raft thesis
   * 4.2.2).
   */
  #checkLeaderIsVoter(node: NodeModel, term: number): void {
    const { committedMembershipEntry: membershipEntry } = this.#cluster;
    const membership = membershipEntry?.membership ?? null;
    if (membershipEntry === null || membership === null || membership.outgoing !== null) return;
    if (node.appliedIndex < membershipEntry.index || membership.voters.includes(node.id)) return;
    // A leader that is no longer a voter may stay leader until it has committed an entry of its own
    // term, which brings a voter up to date.
    if ((this.#cluster.committedEntries[node.appliedIndex]?.term ?? 0) < term) return;
    // The node may be a voter in a membership that is in force but not yet committed.
    const own = findMembershipEntry(node.lastEntry)?.membership ?? null;
    if (own?.voters.includes(node.id) === true || own?.outgoing?.includes(node.id) === true) return;
    throw new Violation(
      'election',
      `${node.id} sends heartbeats in term ${term} after applying ${formatPosition(membershipEntry)}, in which it is not a voter`,
    );
  }

  #checkVoteIsDurable(node: NodeModel, term: number, candidate: NodeId, action: string): void {
    const { durableTerm, durableVote } = node;
    if (durableTerm > term) return;
    if (durableTerm === term && (durableVote === candidate || durableVote === 'any')) return;
    throw new Violation(
      'promise',
      `${node.id} ${action} in term ${term}, but has durable term ${durableTerm}, vote ${durableVote ?? 'none'}`,
    );
  }

  #checkMatchIndex(node: NodeModel, to: NodeId, term: number, matched: number): void {
    const { lastDurableEntry } = node;
    if (node.durableTerm < term) {
      throw new Violation(
        'promise',
        `${node.id} acknowledges ${matched} to ${to} in term ${term}, but has durable term ${node.durableTerm}`,
      );
    }
    if (matched > lastDurableEntry.index) {
      throw new Violation(
        'promise',
        `${node.id} acknowledges ${matched} to ${to} in term ${term}, but its log is durable only to ${formatPosition(lastDurableEntry)}`,
      );
    }
    const leader = this.#cluster.nodes.get(to);
    if (leader?.leaderTerm !== term || !leader.isAlive || leader.term !== term) return;
    const [mine, theirs] = [node.entryAt(matched), leader.entryAt(matched)];
    if (mine !== null && theirs !== null && mine !== theirs) {
      throw new Violation(
        'promise',
        `${node.id} acknowledges ${matched} to ${to} in term ${term}, but holds ${formatPosition(mine)} where the leader holds ${formatPosition(theirs)}`,
      );
    }
  }
}
