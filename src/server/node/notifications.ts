import {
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
  readonly #recoveredThrough: LogIndex;
  #lineage: Lineage | null = null;
  #behaviourVersion = 0;
  #voters: string;
  #leader: NodeId | null = null;
  #isReady = false;

  constructor(components: Components, events: NodeEvents, recoveredThrough: LogIndex) {
    this.#components = components;
    this.#events = events;
    this.#recoveredThrough = recoveredThrough;
    this.#voters = formatVoters(components.applier.meta().membership);
  }

  /** True once this node knows its cluster and has been a member of it. */
  get isReady(): boolean {
    return this.#isReady;
  }

  notice(notice: Notice): void {
    const { logger, starts } = this.#components;
    switch (notice.kind) {
      case 'role':
        return this.#roleChanged(notice);
      case 'membership':
        return this.membershipAppended(notice.membership);
      case 'onRemovalNotice':
        return this.#events.onRemovalNotice(notice.by, notice.membershipAt);
      case 'givenUp':
        return this.#logDiscardedEntries(notice);
      case 'overruled':
        return starts.overruled();
      case 'aloneInDoubt':
        return logger.error(
          { suspectIndex: notice.suspect.index, suspectTerm: notice.suspect.term },
          'not serving: this node is the only voter it knows, and its log is damaged. Start the other voters if there are any; otherwise accept the data loss with `doozerd new-epoch` (docs/operations/troubleshooting.md, "Loss of the quorum")',
        );
    }
  }

  /** Updates the peers. A membership takes effect as soon as its entry is appended (R10). */
  membershipAppended({ addresses }: Membership): void {
    const { peers, liveness, clock } = this.#components;
    const nowMs = clock.now();
    peers.set(addresses, nowMs);
    liveness.track(peers.ids(), nowMs);
  }

  /**
   * Called when the first entry of `term` is applied. On that term's leader, this is its own no-op.
   */
  termApplied(term: Term): void {
    const { core, writes, leases } = this.#components;
    writes.termApplied(term);
    if (core.role !== 'leader') return;
    this.#lead();
    if (core.term === term) leases.established(term);
  }

  membershipApplied(membership: Membership, at: Position): void {
    const { changes, liveness, writes, peers, clock, logger } = this.#components;
    changes.applied(membership, at);
    const isKnown = (id: NodeId) => isMember(membership, id) || peers.isPeer(id);
    liveness.retain(isKnown);
    writes.forget(isKnown);
    const { voters, outgoing, learners } = membership;
    const text = formatVoters(membership);
    if (text === this.#voters) return;
    if (this.#voters !== noVoters) liveness.votersChanged(clock.now());
    this.#voters = text;
    const joint = outgoing !== null;
    const fields = { voters, learners, joint, index: at.index };
    // Entries that are replayed at startup are not new changes.
    const isOld = joint || at.index <= this.#recoveredThrough;
    logger[isOld ? 'debug' : 'info'](fields, 'voters changed');
  }

  /**
   * Notifies the node's owner when the cluster's id and epoch (its lineage) are first known, and
   * whenever they or the behaviour version change.
   */
  stateChanged({ lineage, behaviourVersion }: TreeState): void {
    const known = this.#lineage;
    if (lineage === null) return;
    const { core, id } = this.#components;
    this.#isReady ||= isMember(core.membership, id);
    const isSameVersion = behaviourVersion === this.#behaviourVersion;
    if (lineage === known && isSameVersion) return;
    this.#lineage = lineage;
    this.#behaviourVersion = behaviourVersion;
    if (known !== null && sameLineage(known, lineage) && isSameVersion) return;
    this.#events.lineageKnown(lineage);
  }

  #roleChanged({ role, term, leader }: NoticeOf<'role'>): void {
    const { liveness, leaderClock, changes, clock, logger, counters } = this.#components;
    if (role === 'candidate') counters.elections += 1;
    if (leader !== null && leader !== this.#leader) {
      this.#leader = leader;
      counters.leaderChanges += 1;
    }
    liveness.leading(role === 'leader', clock.now());
    if (role === 'leader') {
      this.#lead();
    } else {
      leaderClock.follow();
      changes.transfersEnded('no more');
    }
    const isSettled = role === 'leader' || (role === 'follower' && leader !== null);
    logger[isSettled ? 'info' : 'debug']({ role, term, leader }, 'role changed');
  }

  #logDiscardedEntries({ after, through, neverHeld }: NoticeOf<'givenUp'>): void {
    const { logger } = this.#components;
    const fields = {
      lastIndex: after.index,
      lastTerm: after.term,
      suspectIndex: through.index,
      suspectTerm: through.term,
    };
    if (neverHeld) {
      logger.info(fields, 'suspect entries discarded: they never reached a quorum');
    } else {
      logger.error(
        fields,
        'suspect entries discarded: no voter has the entries that may have followed this log. After a power failure they were never acknowledged; after disk corruption, acknowledged writes may be lost',
      );
    }
  }

  #lead(): void {
    const { leaderClock, applier, awakeMs } = this.#components;
    leaderClock.lead(applier.state.clusterTime, awakeMs());
  }
}

const formatVoters = ({ voters, outgoing }: Pick<Membership, 'voters' | 'outgoing'>): string =>
  `${voters.join()}/${outgoing?.join() ?? ''}`;

const noVoters = formatVoters({ voters: [], outgoing: null });
