import {
  isVoter,
  limits,
  listMembers,
  type Membership,
  type NodeId,
} from '../../src/base/index.ts';
import { Violation } from '../witness.ts';
import type { ClusterModel } from './cluster-model.ts';
import type { Counts } from './counts.ts';
import type { NodeModel } from './node-log.ts';
import { findMembershipEntry, formatPosition, type SeenEntry } from './seen-entries.ts';

export type MembershipRules = {
  /** The minimum number of voters that the autopilot keeps. */
  readonly minVoters: number;
  /** Whether an operator requested a smaller cluster. */
  readonly hasOperatorShrunkCluster: () => boolean;
  /** Whether the node was rolled back to an outdated copy of its data directory. */
  readonly wasRolledBack: (id: NodeId) => boolean;
  /** Whether a revert, its own or a peer's, may make the node request its own removal. */
  readonly mayRemoveItself: (id: NodeId) => boolean;
  /** Whether the node was reachable by its peers throughout the run. */
  readonly hasStayedReachable: (id: NodeId) => boolean;
};

const formatMembership = ({ voters, outgoing, learners }: Membership): string =>
  `voters ${voters.join(' ')}${outgoing === null ? '' : `, leaving ${outgoing.join(' ')}`}${learners.length === 0 ? '' : `, learners ${learners.join(' ')}`}`;

const sameSet = (a: readonly NodeId[], b: readonly NodeId[]): boolean =>
  a.length === b.length && a.every((id) => b.includes(id));

/**
 * Checks these rules:
 *
 * - `membership`: the quorums of consecutive memberships intersect, because every voter change is
 *   joint. Changes happen one at a time, under a leader that has committed an entry of its term
 *   (R10, R11). A removed node never returns, the autopilot keeps enough voters, and a member never
 *   sets its data aside.
 * - `quorum`: an entry is durable on a majority (on both, while joint) before any node applies it.
 */
export class MembershipChecker {
  readonly #cluster: ClusterModel;
  readonly #counts: Counts;
  readonly #rules: MembershipRules;
  /**
   * Nodes that were removed and then moved their old data out of the way. Nodes that were still
   * attaching are not included, because they may be dropped and join again.
   */
  readonly #removedNodes = new Set<NodeId>();
  /** The last committed membership that was not joint. */
  #lastNonJointMembership: Membership | null = null;

  constructor(cluster: ClusterModel, counts: Counts, rules: MembershipRules) {
    this.#cluster = cluster;
    this.#counts = counts;
    this.#rules = rules;
  }

  /** A new membership entry was appended. */
  onAppended(node: NodeModel, entry: SeenEntry): void {
    const { membership, previous } = entry;
    if (membership === null || previous === null) return;
    this.#checkMemberLimits(node, entry, membership);
    const before = findMembershipEntry(previous);
    if (before === null || before.membership === null) return;
    this.#checkTransition(node, entry, membership, before.membership);
    this.#checkNewVoters(entry, membership, before.membership);
    const { termStart } = entry;
    if (termStart === entry || !this.#cluster.hasReachedAnyQuorum(termStart, previous)) {
      throw new Violation(
        'membership',
        `${node.id} appends the membership ${formatPosition(entry)} before any entry of term ${entry.term} is committed: ${formatPosition(termStart)} is held by ${this.#cluster.formatHolders(termStart)}`,
      );
    }
    if (
      before.index > termStart.index &&
      !this.#cluster.hasReachedQuorumOf(before, before.membership)
    ) {
      throw new Violation(
        'membership',
        `${node.id} appends the membership ${formatPosition(entry)} while ${formatPosition(before)} is not committed: held by ${this.#cluster.formatHolders(before)}`,
      );
    }
  }

  /** Called when `node` is the first to apply an entry. */
  onCommitted(node: NodeModel, entry: SeenEntry): void {
    this.#counts.committed++;
    const { membership } = entry;
    if (membership === null) return;
    for (const id of listMembers(membership)) {
      if (!this.#removedNodes.has(id)) continue;
      // An instance on a copy of the data directory may request to join until it meets a peer that
      // knows of the removal.
      if (this.#rules.wasRolledBack(id) && !isVoter(membership, id)) continue;
      throw new Violation(
        'membership',
        `${id} is a member again at ${formatPosition(entry)}, although it was removed and set its data aside`,
      );
    }
    if (membership.outgoing !== null) return;
    const before = this.#lastNonJointMembership;
    this.#lastNonJointMembership = membership;
    if (before !== null) this.#onMembershipChanged(node, entry, before, membership);
  }

  /** Checks that the log through `tip` was durable on a majority before it was applied. */
  checkEntryReachedQuorum(node: NodeModel, tip: SeenEntry): void {
    const upto = node.containsEntry(tip) ? node.lastEntry : tip;
    if (this.#cluster.hasReachedAnyQuorum(tip, upto)) return;
    // The leader may be counting with a membership that this node has not received.
    for (const other of this.#cluster.nodes.values()) {
      if (
        other !== node &&
        other.containsEntry(tip) &&
        this.#cluster.hasReachedAnyQuorum(tip, other.lastEntry)
      )
        return;
    }
    throw new Violation(
      'quorum',
      `${node.id} applied ${formatPosition(tip)}, which is durable only on ${this.#cluster.formatHolders(tip)}`,
    );
  }

  /** Called when the node's data directory is replaced by an earlier copy. */
  onRolledBack(id: NodeId): void {
    this.#removedNodes.delete(id);
  }

  onDataSetAside(node: NodeModel): void {
    const { committedMembershipEntry: membershipEntry } = this.#cluster;
    this.#removedNodes.add(node.id);
    if (membershipEntry?.membership?.addresses.has(node.id) !== true) return;
    throw new Violation(
      'membership',
      `${node.id} sets its data aside, but is still a member: ${formatPosition(membershipEntry)} is ${formatMembership(membershipEntry.membership)}`,
    );
  }

  #onMembershipChanged(
    node: NodeModel,
    entry: SeenEntry,
    before: Membership,
    after: Membership,
  ): void {
    const counts = this.#counts;
    counts.membershipChanges++;
    const membersBefore = listMembers(before);
    const membersAfter = listMembers(after);
    const removed = membersBefore.filter((id) => !membersAfter.includes(id));
    const promoted = after.voters.filter((id) => !before.voters.includes(id));
    const left = before.voters.filter((id) => !after.voters.includes(id));
    for (const id of left) this.#checkDemotion(entry, id);
    counts.removals += removed.length;
    counts.additions += membersAfter.filter((id) => !membersBefore.includes(id)).length;
    if (promoted.length > 0 && left.length > 0) counts.replacements++;
    counts.promotions += promoted.length;
    counts.demotions += left.filter((id) => membersAfter.includes(id)).length;
    if (after.voters.length >= before.voters.length) return;
    counts.shrinks++;
    const { minVoters, hasOperatorShrunkCluster, mayRemoveItself } = this.#rules;
    if (
      after.voters.length >= minVoters ||
      hasOperatorShrunkCluster() ||
      left.some(mayRemoveItself)
    )
      return;
    throw new Violation(
      'membership',
      `${node.id} applied ${formatPosition(entry)}, which leaves ${after.voters.length} of ${before.voters.length} voters without an operator's request; the minimum is ${minVoters}`,
    );
  }

  /**
   * Checks that a reachable voter is not demoted. A leader that was itself stalled must not treat
   * its peers as unresponsive.
   */
  #checkDemotion(entry: SeenEntry, id: NodeId): void {
    const { hasOperatorShrunkCluster, hasStayedReachable, mayRemoveItself } = this.#rules;
    if (hasOperatorShrunkCluster() || !hasStayedReachable(id) || mayRemoveItself(id)) return;
    throw new Violation(
      'membership',
      `${id} loses its vote at ${formatPosition(entry)} without an operator's request, although it was always reachable`,
    );
  }

  /**
   * Checks that every new voter has stored at least one entry. A node that has stored nothing may
   * be dead.
   */
  #checkNewVoters(entry: SeenEntry, { voters }: Membership, before: Membership): void {
    for (const id of voters) {
      if (before.voters.includes(id)) continue;
      const log = this.#cluster.nodes.get(id);
      if (log !== undefined && (log.everDurableIndex > 0 || log.snapshotIndex > 0)) continue;
      throw new Violation(
        'membership',
        `${id} becomes a voter at ${formatPosition(entry)}, but has never stored an entry`,
      );
    }
  }

  #checkTransition(node: NodeModel, entry: SeenEntry, after: Membership, before: Membership): void {
    const { voters, outgoing } = before;
    const isValidStep =
      outgoing === null
        ? sameSet(after.outgoing ?? after.voters, voters)
        : after.outgoing === null && sameSet(after.voters, voters);
    if (isValidStep) return;
    throw new Violation(
      'membership',
      `${node.id} appends ${formatPosition(entry)}: ${formatMembership(after)}, after ${formatMembership(before)}: their quorums may not intersect`,
    );
  }

  #checkMemberLimits(node: NodeModel, entry: SeenEntry, { voters, addresses }: Membership): void {
    if (voters.length <= limits.votersMax && addresses.size <= limits.membersMax) return;
    throw new Violation(
      'bounds',
      `${node.id} appends ${formatPosition(entry)} with ${voters.length} voters and ${addresses.size} members`,
    );
  }
}
