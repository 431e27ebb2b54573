import {
  emptyMembership,
  listMembers,
  listVoters,
  type Membership,
  type NodeId,
} from '../../src/base/index.ts';
import { controlDirectory, isInEtcd } from '../../src/core/paths/index.ts';
import type { PersistRequest } from '../../src/core/raft/index.ts';
import type { Event, TreeState } from '../../src/core/tree/index.ts';
import type { PeerFrame } from '../../src/protocol/index.ts';
import type { NodeStatus } from '../../src/server/node/index.ts';
import { EtcdChecker } from '../etcd/checker.ts';
import type { ClientHistory, HistoryOperation } from '../history.ts';
import { type InstanceId, type NodeObserver, Violation } from '../witness.ts';
import { StalenessChecker } from './ages.ts';
import { ClusterModel } from './cluster-model.ts';
import { CommandChecker, decodeEntryCommand } from './commands.ts';
import { type Counts, createCounts } from './counts.ts';
import { ElectionChecker } from './election.ts';
import { EventTable } from './events.ts';
import { FeedChecker } from './feed.ts';
import { checkFencing } from './fencing.ts';
import { keptDirectory } from './kept-writes.ts';
import { LeaseChecker } from './leases.ts';
import { LocalReadChecker } from './local-reads.ts';
import { MembershipChecker } from './membership.ts';
import { ReferenceModel } from './naive/model.ts';
import type { NaiveTree } from './naive/tree.ts';
import type { LogCopy, NodeModel } from './node-log.ts';
import { OutcomeChecker } from './outcomes.ts';
import { checkQueue } from './queue.ts';
import { ReplicaChecker } from './replicas.ts';
import { checkSchedule } from './schedule.ts';
import { findMembershipEntry, formatPosition } from './seen-entries.ts';
import { checkShards } from './shards.ts';
import { StateChecker } from './states.ts';
import { StreamChecker } from './streams.ts';
import { checkWatch, haveWatchesCaughtUp } from './watches.ts';
import { WriteChecker } from './writes.ts';
import type { WrittenValues } from './written-values.ts';

export type CheckersDeps = {
  readonly history: ClientHistory;
  readonly writtenValues: WrittenValues;
  /** The minimum number of voters that the autopilot keeps. */
  readonly minVoters: number;
  /** Whether an operator requested fewer voters at any time during the run. */
  readonly hasOperatorShrunkCluster: () => boolean;
  /** Whether this node was ever rolled back to an outdated copy of its data directory. */
  readonly wasRolledBack: (node: NodeId) => boolean;
  /** Whether a revert, its own or a peer's, may make this node request its own removal. */
  readonly mayRemoveItself: (node: NodeId) => boolean;
  /** Whether this node was reachable by its peers throughout the run. */
  readonly hasStayedReachable: (node: NodeId) => boolean;
  /**
   * Whether a disk fault may have made this node lose durable data without noticing. A data loss
   * that the node does suspect is reported in its status instead.
   */
  readonly mayHaveLostData: (node: NodeId) => boolean;
  /**
   * Whether a node may have answered the legacy REV request without a quorum, because the request
   * lasted as long as the quorum timeout.
   */
  readonly mayHaveSkippedQuorum: (operation: HistoryOperation) => boolean;
  /**
   * Whether this client guarantees monotonic revisions across all its connections, as the native
   * client does.
   */
  readonly hasMonotonicRevisions: (workload: string) => boolean;
  /** Whether this client numbers its writes within a session. */
  readonly hasSession: (workload: string) => boolean;
  /**
   * The rate of the fastest node clock relative to simulated time, and how far a clock may be
   * ahead, in ms.
   */
  readonly getClockBounds: () => { readonly fastestRate: number; readonly aheadMs: number };
  /** How much earlier than that the run's clocks may let a file expire. */
  readonly getExpiryErrorMs: () => number;
};

/** The result of replaying the committed log. */
export type ReplayedLog = Pick<CommandChecker, 'getEntryEndRevision' | 'revisionAt'> & {
  readonly tree: NaiveTree;
  readonly etcdRevision: number;
};

/**
 * Combines the checkers for all rules that must hold in a run. They observe the nodes during the
 * run and check the client history afterwards. A broken rule throws a `Violation`.
 */
export class Checkers implements Omit<NodeObserver, 'onPeerStartsReceived'> {
  readonly counts: Counts = createCounts();
  readonly #deps: CheckersDeps;
  readonly clusterModel = new ClusterModel();
  readonly #electionChecker = new ElectionChecker(this.clusterModel, this.counts);
  readonly #membershipChecker: MembershipChecker;
  readonly #stateChecker = new StateChecker();
  readonly #eventTable = new EventTable();
  readonly replicaChecker = new ReplicaChecker(this.#stateChecker, this.#eventTable);
  readonly localReadChecker = new LocalReadChecker(this.#eventTable, this.counts);
  /** Checks the staleness that nodes report. */
  readonly stalenessChecker = new StalenessChecker(this.counts);
  /** Checks the watch messages sent to native clients, at the wire level. */
  readonly streamChecker = new StreamChecker(this.counts);
  /** Checks the entries that readers of the log feed receive. */
  readonly feedChecker = new FeedChecker(this.counts);
  readonly etcdChecker = new EtcdChecker();
  readonly #leaseChecker: LeaseChecker;

  constructor(deps: CheckersDeps) {
    this.#deps = deps;
    this.#membershipChecker = new MembershipChecker(this.clusterModel, this.counts, deps);
    this.#leaseChecker = new LeaseChecker(deps.history, this.counts, deps.getClockBounds);
  }

  /** The latest committed membership that any node has applied. It is empty until the first one. */
  get membership(): Membership {
    return this.clusterModel.membership ?? emptyMembership;
  }

  /**
   * Returns true if some voter still has every committed entry, and all members except `requester` know
   * that it is a voter. (`requester` has already been informed.) Members with an older membership could
   * decide without that voter.
   */
  hasVoterWithAllCommits(requester: NodeId): boolean {
    const { clusterModel, membership } = this;
    const others = listMembers(membership).filter((id) => id !== requester);
    const members = others.map((id) => clusterModel.getNode(id));
    const isKnown = (id: NodeId): boolean =>
      members.every(({ lastEntry }) =>
        listVoters(findMembershipEntry(lastEntry)?.membership ?? membership).includes(id),
      );
    return listVoters(membership).some(
      (id) => clusterModel.getNode(id).hasDurable(clusterModel.lastCommittedEntry) && isKnown(id),
    );
  }

  /** Returns true if every open watch has received all events so far. */
  haveWatchesCaughtUp(): boolean {
    return haveWatchesCaughtUp(this.#deps.history.watches, this.#eventTable);
  }

  // Node events

  readonly onStarted = (instanceId: InstanceId, status: NodeStatus, view: TreeState): void => {
    const node = this.clusterModel.getNode(instanceId.node);
    const isRestart = node.boot !== null;
    // A node that only waited for peers and now bootstraps the cluster keeps its boot number.
    const isSame = instanceId.boot === node.boot && node.everDurableIndex === 0;
    if (node.isAlive || (node.boot !== null && instanceId.boot <= node.boot && !isSame)) {
      throw new Violation(
        'boot',
        `${instanceId.node} starts with boot ${instanceId.boot}, but boot ${node.boot} ${node.isAlive ? 'is still running' : 'has already run'}`,
      );
    }
    node.boot = instanceId.boot;
    this.stalenessChecker.onStarted(instanceId.node);
    node.isAlive = true;
    if (isRestart) this.counts.restarts++;
    this.counts.quotasLoaded += view.quotas.size;
    if (status.raft.firstIndex > view.appliedIndex + 1) this.counts.replaysFromDisk++;
    if (status.raft.suspect !== null) this.counts.suspects++;
    node.checkAndAdoptRecoveredState(
      status.raft,
      this.clusterModel.seenEntries,
      this.#deps.mayHaveLostData(instanceId.node),
    );
    this.#eventTable.onStarted(node, view.revision);
    this.#recordCommit(node, view);
    this.#stateChecker.onStarted(node, view);
  };

  readonly onEnded = (instanceId: InstanceId): void => {
    const node = this.clusterModel.getNode(instanceId.node);
    node.isAlive = false;
    node.leaderTerm = null;
  };

  readonly onSaveStarted = (instanceId: InstanceId, batch: PersistRequest): void => {
    this.counts.saves++;
    const node = this.clusterModel.getNode(instanceId.node);
    if (batch.snapshot !== null) this.counts.installs++;
    else if (batch.truncateFrom !== null) this.counts.truncations++;
    node.onSaveStarted(
      batch,
      this.clusterModel.seenEntries,
      (entry, fresh) => {
        if (fresh && entry.membership !== null) this.#membershipChecker.onAppended(node, entry);
      },
      (entry) => {
        if (this.clusterModel.commitIndexBeforeTerm(node.term + 1) < entry.index) return;
        if (this.clusterModel.committedEntries[entry.index] !== entry) return;
        throw new Violation(
          'durable',
          `${node.id} truncates the committed entry ${formatPosition(entry)} in term ${node.term}`,
        );
      },
    );
  };

  readonly onSaved = (instanceId: InstanceId): void => {
    const node = this.clusterModel.getNode(instanceId.node);
    node.onSaved();
    this.clusterModel.onEntriesDurable(node);
    this.localReadChecker.onProgress(node);
  };

  readonly onSent = (instanceId: InstanceId, to: NodeId, frame: PeerFrame): void => {
    if (frame.messages.length > 0) {
      this.#electionChecker.onSent(
        this.clusterModel.getNode(instanceId.node),
        instanceId,
        to,
        frame,
      );
    }
  };

  /** Checks the rules that still hold after permanent data loss. */
  onSentAfterDataLoss({ node }: InstanceId, { messages }: PeerFrame): void {
    const log = this.clusterModel.getNode(node);
    for (const message of messages) {
      this.#electionChecker.checkSingleLeaderAfterDataLoss(node, message);
      if (message.kind === 'heartbeat' || message.kind === 'heartbeatReply') {
        log.durableTerm = Math.max(log.durableTerm, message.term);
      }
    }
  }

  /**
   * Forgets the leaders of terms that no remaining node remembers. Called when restoring an
   * outdated data directory causes or follows permanent data loss.
   */
  forgetLostTerms(present: ReadonlySet<NodeId>): void {
    const terms = [...present].map((id) => this.clusterModel.getNode(id).durableTerm);
    this.#electionChecker.forgetLeadersAfterTerm(Math.max(...terms));
  }

  /**
   * Records that an outdated copy of the data directory of `id` exists and may request to join. `log`
   * is `null` if the copy exists alongside the original instead of replacing it.
   */
  onRolledBack(id: NodeId, log: LogCopy | null): void {
    if (log !== null) this.clusterModel.getNode(id).rollBack(log);
    this.#membershipChecker.onRolledBack(id);
  }

  readonly onReceive = (instanceId: InstanceId, from: NodeId, localMs: number): void => {
    this.stalenessChecker.onReceive(instanceId.node, from, localMs);
  };

  readonly onApplied = (instanceId: InstanceId, view: TreeState): void => {
    const node = this.clusterModel.getNode(instanceId.node);
    this.#recordCommit(node, view);
    this.#stateChecker.onApplied(node, view);
    this.localReadChecker.onProgress(node);
  };

  readonly onEvent = (instanceId: InstanceId, event: Event): void => {
    const { history } = this.#deps;
    if (event.revision > history.highestAppliedRevision)
      history.highestAppliedRevision = event.revision;
    this.#leaseChecker.onEvent(event);
    this.#eventTable.onEvent(this.clusterModel.getNode(instanceId.node), event);
  };

  readonly onSnapshotInstalled = (instanceId: InstanceId, oldest: number): void => {
    this.#eventTable.onSnapshotInstalled(this.clusterModel.getNode(instanceId.node), oldest);
  };

  readonly onStatus = (instanceId: InstanceId, status: NodeStatus): void => {
    const node = this.clusterModel.getNode(instanceId.node);
    const { commitIndex, lastPosition } = status.raft;
    if (commitIndex < node.commitIndex || commitIndex > lastPosition.index) {
      throw new Violation(
        'stateMachine',
        `${node.id} has commit index ${commitIndex}, previously ${node.commitIndex}, and its log ends at ${formatPosition(lastPosition)}`,
      );
    }
    node.commitIndex = commitIndex;
    this.#electionChecker.onStatus(node, status);
  };

  readonly onDataSetAside = (instanceId: InstanceId): void => {
    this.counts.setAside++;
    this.#membershipChecker.onDataSetAside(this.clusterModel.getNode(instanceId.node));
  };

  readonly onEntriesSentFromDisk = (count: number): void => {
    this.counts.entriesFromDisk += count;
  };

  // Client history

  /**
   * Checks everything that clients observed against the global event history. Called once, at the
   * end of the run.
   *
   * @param isDrained true if the cluster was healed and had time to settle, so outstanding events
   * will never arrive.
   */
  finish(isDrained = true): ReplayedLog {
    const { counts, etcdChecker } = this;
    const { history } = this.#deps;
    this.#eventTable.checkNoGaps();
    const referenceModel = new ReferenceModel();
    const { tree } = referenceModel;
    const writeChecker = new WriteChecker({ history, tree, isWrittenExternally: isShared });
    const finalStatesByNode = new Map<string, TreeState>();
    for (const { id, view } of this.clusterModel.nodes.values())
      if (view !== null) finalStatesByNode.set(id, view);
    const commands = new CommandChecker({
      counts,
      eventTable: this.#eventTable,
      referenceModel,
      writeChecker,
      finalStatesByNode,
      etcd: etcdChecker,
    });
    this.#deps.writtenValues.inspectStates([...finalStatesByNode.values()], () =>
      commands.replay(this.clusterModel.committedEntries),
    );
    this.#stateChecker.quotaChecker.check(tree, counts);
    this.feedChecker.check(this.clusterModel.committedEntries);
    const { getEntryEndRevision } = commands;
    this.#leaseChecker.check();
    this.#leaseChecker.checkExpiredFiles(tree, this.#deps.getExpiryErrorMs());
    new OutcomeChecker({ ...this.#deps, counts, tree, writeChecker, getEntryEndRevision }).check();
    for (const watch of history.watches) {
      counts.watches++;
      for (const { kind } of watch.receivedItems) {
        if (kind !== 'ended') counts[kind === 'event' ? 'watchEvents' : 'compacted']++;
      }
      checkWatch(watch, tree, isDrained);
    }
    checkFencing(history, tree, counts);
    checkShards(history, tree, this.#leaseChecker.expiredAtMs, counts);
    checkSchedule(history, tree, this.#leaseChecker.expiredAtMs, counts);
    checkQueue(history, tree, this.#leaseChecker.expiredAtMs, counts);
    this.streamChecker.check(tree, getEntryEndRevision);
    etcdChecker.finish(this.#deps.getClockBounds());
    return {
      tree,
      getEntryEndRevision,
      revisionAt: commands.revisionAt,
      etcdRevision: etcdChecker.revision,
    };
  }

  #recordCommit(node: NodeModel, view: TreeState): void {
    const { history } = this.#deps;
    if (view.revision > history.highestAppliedRevision)
      history.highestAppliedRevision = view.revision;
    this.stalenessChecker.onApplied(view.revision, history.nowMs);
    if (view.appliedIndex === 0) return;
    const entry = this.clusterModel.seenEntries.find({
      index: view.appliedIndex,
      term: view.appliedTerm,
    });
    if (entry === null) {
      throw new Violation(
        'stateMachine',
        `${node.id} applied ${view.appliedIndex}@${view.appliedTerm}, which no node appended`,
      );
    }
    const fresh = this.clusterModel.recordAppliedThrough(node, entry);
    if (fresh.length > 0) this.#membershipChecker.checkEntryReachedQuorum(node, entry);
    for (const freshEntry of fresh) {
      this.#membershipChecker.onCommitted(node, freshEntry);
      this.etcdChecker.onApplied(freshEntry.index, history.nowMs);
      const envelope = decodeEntryCommand(freshEntry);
      if (envelope !== null) this.#leaseChecker.onCommitted(freshEntry, envelope.command, view);
    }
    this.#electionChecker.checkAllLeadersComplete();
  }
}

/** Returns true for paths that the nodes, the run driver or the etcd clients also write to. */
const isShared = (path: string): boolean =>
  path === '/alive' ||
  path.startsWith(`${keptDirectory}/`) ||
  isInEtcd(path) ||
  path === controlDirectory ||
  path.startsWith(`${controlDirectory}/`);
