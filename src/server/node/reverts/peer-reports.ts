import {
  isMember,
  isVoter,
  listMembers,
  type Membership,
  type NodeId,
  type Term,
} from '../../../base/index.ts';
import { comparePositions, hasQuorum, type Position } from '../../../core/raft/index.ts';
import type { StartsReport } from '../../../protocol/index.ts';
import type { CommonDeps } from '../common.ts';
import type { Handshake, Recovery, Tick } from './decide.ts';

export const isLater = (a: Position, b: Position): boolean => comparePositions(a, b) > 0;

const isIntact = (report: StartsReport | undefined): boolean =>
  report !== undefined && !report.isReverted && !report.isInDoubt;

/** The reports from the handshakes of the peers, and the facts for `decide` that follow from it. */
export class PeerReports {
  /** The latest report of each peer. */
  readonly byPeer = new Map<NodeId, StartsReport>();
  /** The address from which each peer reported, which may differ from its address in the membership. */
  readonly addressByPeer = new Map<NodeId, string>();
  /** The linked peers whose reports showed no conflict with this node's start. */
  readonly confirmers = new Set<NodeId>();
  /** The peers of a separate copy of the cluster, and whether each is active there. */
  readonly rivals = new Map<NodeId, boolean>();
  /** The peers that were reverted at their last handshake, and whether a later start has sent a frame since. */
  readonly hasSentFrameByRevertedPeer = new Map<NodeId, boolean>();
  /** True once any peer has been found reverted. */
  hasSeenRevert = false;
  readonly #deps: Pick<CommonDeps, 'id' | 'raft'>;

  constructor(deps: Pick<CommonDeps, 'id' | 'raft'>) {
    this.#deps = deps;
  }

  /** The highest term that this node or any peer has reported. */
  get highestTerm(): Term {
    let highest = this.#deps.raft.term;
    for (const { term } of this.byPeer.values()) if (term > highest) highest = term;
    return highest;
  }

  /** The latest membership that this node or any peer has reported. */
  get latestMembership(): Membership {
    let latest: Pick<StartsReport, 'membership' | 'membershipAt'> = this.#deps.raft.view();
    for (const report of this.byPeer.values())
      if (isLater(report.membershipAt, latest.membershipAt)) latest = report;
    return latest.membership;
  }

  /**
   * The position of the latest membership reported by a peer that is a voter in it and could be leader. This node may
   * no longer be in that membership.
   */
  get latestVoterMembershipAt(): Position | null {
    let latest: Position | null = null;
    for (const [peer, { isReverted, membership, membershipAt }] of this.byPeer) {
      if (isReverted || !isVoter(membership, peer)) continue;
      if (latest === null || isLater(membershipAt, latest)) latest = membershipAt;
    }
    return latest;
  }

  get areIntact(): boolean {
    const reports = this.#listReports(this.listOthers(this.#deps.raft.membership));
    return reports.length > 0 && reports.every(isIntact) && !this.hasSeenRevert;
  }

  listOthers(membership: Membership): NodeId[] {
    return listMembers(membership).filter((id) => id !== this.#deps.id);
  }

  listUnconfirmed(membership: Membership): NodeId[] {
    return this.listOthers(membership).filter((id) => !this.confirmers.has(id));
  }

  listOtherVoters(): NodeId[] {
    const membership = this.latestMembership;
    return this.listOthers(membership).filter((id) => isVoter(membership, id));
  }

  /** Returns the end of the longest log among this node and the other voters. */
  findLongestLog(own: Position): Position {
    return this.#listReports(this.listOtherVoters())
      .map(({ revertReport }) => revertReport.lastPosition)
      .reduce((a, b) => (isLater(b, a) ? b : a), own);
  }

  countConfirmers(): Tick['confirmers'] {
    const { id, raft } = this.#deps;
    const agrees = (voter: NodeId): boolean => voter === id || this.confirmers.has(voter);
    // Only this node may know of a joint membership, so the voters from before the change decide.
    const isQuorumOf = (membership: Membership): boolean =>
      hasQuorum(
        { ...membership, voters: membership.outgoing ?? membership.voters, outgoing: null },
        agrees,
      );
    // A peer may know a later membership, in which there is a quorum.
    if (![raft.membership, this.latestMembership].some(isQuorumOf)) return 'noQuorum';
    const missingCount = this.listUnconfirmed(raft.membership).length;
    if (missingCount === this.listOthers(raft.membership).length) return 'noPeer';
    return missingCount > 0 ? 'somePeers' : 'allPeers';
  }

  /** Returns the facts that follow from the memberships of this node and of a peer. */
  compareMemberships(
    peer: NodeId,
    report: StartsReport,
    isPeerActive: boolean,
  ): Pick<Handshake, 'hasForgottenVoters' | 'outranksPeer' | 'quorum'> {
    const { raft } = this.#deps;
    const isOurs = (voter: NodeId): boolean => voter !== peer && isVoter(raft.membership, voter);
    return {
      hasForgottenVoters: this.#hasForgottenVoters(report),
      outranksPeer:
        report.isWaiting && raft.leader !== null && hasQuorum(report.membership, isOurs),
      quorum: this.#findQuorum(new Map(this.rivals).set(peer, isPeerActive)),
    };
  }

  /** `isStuck` is true if the others have failed to remove this node. */
  assessVoters(isStuck: boolean): Pick<Recovery, 'isNeeded' | 'otherVoters'> {
    const { id } = this.#deps;
    const membership = this.latestMembership;
    const voters = this.listOtherVoters();
    const reports = this.#listReports(voters);
    // Another voter may be reverted without its knowledge. It then uses an earlier membership, in which it may need
    // this node's vote.
    const theirs = isStuck ? reports.map((report) => report.membership) : [];
    const isNeeded = [membership, ...theirs.filter((one) => isVoter(one, id))].some(
      (one) => !hasQuorum(one, (voter) => isIntact(this.byPeer.get(voter))),
    );
    const areReported = reports.length === voters.length;
    return {
      isNeeded: isNeeded && isMember(membership, id),
      otherVoters: voters.length === 0 ? 'none' : areReported ? 'reported' : 'unreported',
    };
  }

  evict(shouldEvict: (peer: NodeId) => boolean): void {
    const { addressByPeer, byPeer, confirmers, hasSentFrameByRevertedPeer, rivals } = this;
    for (const part of [addressByPeer, byPeer, confirmers, hasSentFrameByRevertedPeer, rivals])
      for (const peer of part.keys()) if (shouldEvict(peer)) part.delete(peer);
  }

  #listReports(peers: readonly NodeId[]): StartsReport[] {
    return peers.flatMap((peer) => this.byPeer.get(peer) ?? []);
  }

  #findQuorum(rivals: ReadonlyMap<NodeId, boolean>): Handshake['quorum'] {
    const { id, raft } = this.#deps;
    if (hasQuorum(raft.membership, (voter) => rivals.get(voter) === true)) return 'activeRivals';
    if (!hasQuorum(raft.membership, (voter) => !rivals.has(voter))) return 'neither';
    return hasQuorum(raft.membership, (voter) => voter === id) ? 'thisNodeAlone' : 'thisSide';
  }

  /**
   * Other voters could not have been added after the end of a sole voter's log without an entry that was durable
   * here. Joint memberships are excluded, since this node may never have saved one.
   */
  #hasForgottenVoters({ membership, membershipAt }: StartsReport): boolean {
    const { id, raft } = this.#deps;
    const { outgoing, voters } = raft.membership;
    // A node that knows it may have lost entries already relies on the other voters' logs.
    const isLogTrusted = raft.view().suspect === null;
    const isAlone = isLogTrusted && outgoing === null && voters.length === 1 && voters[0] === id;
    const areOthers = membership.outgoing === null && membership.voters.some((one) => one !== id);
    return isAlone && areOthers && isLater(membershipAt, raft.lastPosition);
  }
}
