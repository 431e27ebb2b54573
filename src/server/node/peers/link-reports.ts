import { limits, type NodeId } from '../../../base/index.ts';
import type { CommonDeps } from '../common.ts';
import type { Peers } from './peers.ts';

type LinkReportsDeps = CommonDeps & {
  readonly peers: Peers;
  readonly revertGuard: { readonly mayParticipate: boolean };
};

/**
 * Reports to the leader which voters this node has no link to. Followers need those links only for an
 * election, so the loss of one would otherwise go unnoticed until the leader fails. A node that
 * reaches all voters sends nothing.
 */
export class LinkReports {
  readonly #deps: LinkReportsDeps;
  readonly #reportByMember = new Map<NodeId, { voters: readonly NodeId[]; atMs: number }>();
  /** Identifies the last report that was sent. Empty if that listed no voter. */
  #sentKey = '';
  #sentAtMs = 0;

  constructor(deps: LinkReportsDeps) {
    this.#deps = deps;
  }

  /** Sends a report if the links or the leader have changed, and repeats it while a link is missing. */
  sendIfDue(nowMs: number): void {
    const { id, links, outbox, owner, raft, revertGuard } = this.#deps;
    const { leader, membership, term } = raft;
    if (leader === null || leader === id || !revertGuard.mayParticipate) return;
    if (links.getProtocolVersion(leader) === null) return;
    const voters = membership.voters.filter(
      (voter) => voter !== id && links.getProtocolVersion(voter) === null,
    );
    const key = voters.length === 0 ? '' : `${term} ${voters.join()}`;
    const isRepeatDue = key !== '' && nowMs - this.#sentAtMs >= limits.linkReportEveryMs;
    if (key === this.#sentKey && !isRepeatDue) return;
    this.#sentKey = key;
    this.#sentAtMs = nowMs;
    outbox.add(leader, { kind: 'unlinked', term, voters });
    owner.wakeLoop();
  }

  onReport(from: NodeId, voters: readonly NodeId[]): void {
    const { awakeMs, peers } = this.#deps;
    this.#reportByMember.set(from, { voters, atMs: awakeMs() });
    for (const id of this.#reportByMember.keys())
      if (!peers.isPeer(id)) this.#reportByMember.delete(id);
  }

  /**
   * Returns the voters to which `member` has recently reported no link. Omits those that this node does
   * not reach either, because they are probably down.
   */
  listUnlinkedVoters(member: NodeId): readonly NodeId[] {
    const { awakeMs, links } = this.#deps;
    const report = this.#reportByMember.get(member);
    if (report === undefined || awakeMs() - report.atMs >= limits.linkReportValidMs) return [];
    return report.voters.filter((voter) => links.getProtocolVersion(voter) !== null);
  }
}
