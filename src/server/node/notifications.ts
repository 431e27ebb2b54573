import {
  getAdvice,
  isMember,
  type Lineage,
  type LogIndex,
  type Membership,
  type NodeId,
  sameLineage,
  type Term,
} from '../../base/index.ts';
import type { Notice, Position } from '../../core/raft/index.ts';
import type { TreeState } from '../../core/tree/index.ts';
import type { Components } from './components.ts';
import type { NodeEvents } from './options.ts';

type NoticeOf<Kind extends Notice['kind']> = Extract<Notice, { kind: Kind }>;

/**
 * Logs notices from the Raft core and the tree, and dispatches them to the node's components and
 * its owner.
 */
export class Notifications {
  readonly #components: Components;
  readonly #events: NodeEvents;
  /** The last index in the log at startup. */
  readonly #lastIndexAtStartup: LogIndex;
  #lineage: Lineage | null = null;
  #behaviourVersion = 0;
  #formattedVoters: string;
  #lastKnownLeader: NodeId | null = null;
  #hasJoinedCluster = false;

  constructor(components: Components, events: NodeEvents, recoveredThrough: LogIndex) {
    this.#components = components;
    this.#events = events;
    this.#lastIndexAtStartup = recoveredThrough;
    this.#formattedVoters = formatVoters(components.applier.snapshotMeta().membership);
  }

  /** True once this node knows its cluster and has been a member of it. */
  get hasJoinedCluster(): boolean {
    return this.#hasJoinedCluster;
  }

  onRaftNotice(notice: Notice): void {
    const { logger, options, revertGuard } = this.#components;
    switch (notice.kind) {
      case 'role':
        return this.#onRoleChanged(notice);
      case 'membership':
        return this.onMembershipAppended(notice.membership);
      case 'removalReported':
        return this.#events.onRemovalNotice(notice.peer, notice.membershipAt);
      case 'entriesAbandoned':
        return this.#logDiscardedEntries(notice);
      case 'committedConflict':
        return revertGuard.onConflict('committed');
      case 'contestedConflict':
        return revertGuard.onConflict('contested');
      case 'soleVoterSuspect':
        return logger.error(
          { suspectIndex: notice.suspect.index, suspectTerm: notice.suspect.term },
          `not serving: this node is the only voter it knows, and its log is damaged. Start the other voters if there are any; otherwise accept the data loss with ${getAdvice(options.program).newEpoch} (docs/operations/troubleshooting.md, "Loss of the quorum")`,
        );
    }
  }

  /** Updates the peers. A membership takes effect as soon as its entry is appended (R10). */
  onMembershipAppended({ addresses }: Membership): void {
    const { peers, liveness, clock } = this.#components;
    const nowMs = clock.now();
    peers.setMembers(addresses, nowMs);
    liveness.track(peers.ids(), nowMs);
  }

  /**
   * Called when the first entry of `term` is applied. On that term's leader, this is its own no-op.
   */
  onTermApplied(term: Term): void {
    const { raft, writes, leases } = this.#components;
    writes.onTermApplied(term);
    if (raft.role !== 'leader') return;
    this.#startLeaderClock();
    if (raft.term === term) leases.onLeadershipEstablished(term);
  }

  onMembershipApplied(membership: Membership, at: Position): void {
    const { membershipChanges, liveness, writes, peers, clock, logger } = this.#components;
    membershipChanges.onMembershipApplied(membership, at);
    const isKnown = (id: NodeId) => isMember(membership, id) || peers.isPeer(id);
    liveness.evictNonPeers(isKnown);
    writes.evictUnknownPeers(isKnown);
    const { voters, outgoing, learners } = membership;
    const text = formatVoters(membership);
    if (text === this.#formattedVoters) return;
    if (this.#formattedVoters !== noVoters) liveness.onVotersChanged(clock.now());
    this.#formattedVoters = text;
    const joint = outgoing !== null;
    const fields = { voters, learners, joint, index: at.index };
    // Entries that are replayed at startup are not new changes.
    const isOld = joint || at.index <= this.#lastIndexAtStartup;
    logger[isOld ? 'debug' : 'info'](fields, 'voters changed');
  }

  /**
   * Notifies the node's owner when the cluster's id and epoch (its lineage) are first known, and
   * whenever they or the behaviour version change.
   */
  onTreeStateChanged({ lineage, behaviourVersion }: TreeState): void {
    const known = this.#lineage;
    if (lineage === null) return;
    const { raft, id } = this.#components;
    this.#hasJoinedCluster ||= isMember(raft.membership, id);
    const isSameVersion = behaviourVersion === this.#behaviourVersion;
    if (lineage === known && isSameVersion) return;
    this.#lineage = lineage;
    this.#behaviourVersion = behaviourVersion;
    if (known !== null && sameLineage(known, lineage) && isSameVersion) return;
    this.#events.onLineageChange(lineage);
  }

  #onRoleChanged({ role, term, leader }: NoticeOf<'role'>): void {
    const { liveness, leaderClock, membershipChanges, clock, logger, counters } = this.#components;
    if (role === 'candidate') counters.electionCount += 1;
    if (leader !== null && leader !== this.#lastKnownLeader) {
      this.#lastKnownLeader = leader;
      counters.leaderChangeCount += 1;
    }
    liveness.setLeading(role === 'leader', clock.now());
    if (role === 'leader') {
      this.#startLeaderClock();
    } else {
      leaderClock.stopLeading();
      membershipChanges.settleTransfers('steppedDown');
    }
    const isSettled = role === 'leader' || (role === 'follower' && leader !== null);
    logger[isSettled ? 'info' : 'debug']({ role, term, leader }, 'role changed');
  }

  #logDiscardedEntries({
    lastKept,
    lastAbandoned,
    neverReachedQuorum,
  }: NoticeOf<'entriesAbandoned'>): void {
    const { logger } = this.#components;
    const fields = {
      lastIndex: lastKept.index,
      lastTerm: lastKept.term,
      suspectIndex: lastAbandoned.index,
      suspectTerm: lastAbandoned.term,
    };
    if (neverReachedQuorum) {
      logger.info(fields, 'suspect entries discarded: they never reached a quorum');
    } else {
      logger.error(
        fields,
        'suspect entries discarded: no voter has the entries that may have followed this log. After a power failure they were never acknowledged; after disk corruption, acknowledged writes may be lost',
      );
    }
  }

  #startLeaderClock(): void {
    const { leaderClock, applier, awakeMs } = this.#components;
    leaderClock.startLeading(applier.state.clusterTime, awakeMs());
  }
}

const formatVoters = ({ voters, outgoing }: Pick<Membership, 'voters' | 'outgoing'>): string =>
  `${voters.join()}/${outgoing?.join() ?? ''}`;

const noVoters = formatVoters({ voters: [], outgoing: null });
