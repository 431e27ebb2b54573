import {
  emptyMembership,
  listMembers,
  listVoters,
  type Membership,
  type NodeId,
} from '../../base/index.ts';
import { controlDirectory, isInEtcd } from '../../core/paths/index.ts';
import type { Persist } from '../../core/raft/index.ts';
import type { Event, TreeState } from '../../core/tree/index.ts';
import type { PeerFrame } from '../../protocol/index.ts';
import type { NodeStatus } from '../../server/node/index.ts';
import { EtcdChecker } from '../etcd/checker.ts';
import type { History, HistoryOperation } from '../history.ts';
import { type InstanceId, Violation, type Witness } from '../witness.ts';
import { AgeChecker } from './ages.ts';
import { ClusterModel } from './cluster-model.ts';
import { CommandChecker, decodeEntryCommand } from './commands.ts';
import { type Counts, createCounts } from './counts.ts';
import { ElectionChecker } from './election.ts';
import { EventTable } from './events.ts';
import { FeedChecker } from './feed.ts';
import { checkFencing } from './fencing.ts';
import { LeaseChecker } from './leases.ts';
import { MembershipChecker } from './membership.ts';
import { ReferenceModel } from './naive/model.ts';
import type { NaiveTree } from './naive/tree.ts';
import type { LogCopy, NodeLog } from './node-log.ts';
import { OutcomeChecker } from './outcomes.ts';
import { ReplicaChecker } from './replicas.ts';
import { findMembershipEntry, formatPosition } from './seen-entries.ts';
import { StateChecker } from './states.ts';
import { StreamChecker } from './streams.ts';
import { areDrained, checkWatch } from './watches.ts';
import { WriteChecker } from './writes.ts';

export type CheckersDeps = {
  readonly history: History;
  /** The minimum number of voters that the autopilot keeps. */
  readonly minVoters: number;
  /** Whether an operator requested fewer voters at any time during the run. */
  readonly operatorShrinks: () => boolean;
  /** Whether this node was ever rolled back to an outdated copy of its data directory. */
  readonly wasCopied: (node: NodeId) => boolean;
  /** Whether this node was reachable by its peers throughout the run. */
  readonly isAlwaysReachable: (node: NodeId) => boolean;
  /**
   * Whether a disk fault may have made this node lose durable data without noticing. A data loss
   * that the node does suspect is reported in its status instead.
   */
  readonly lostByFault: (node: NodeId) => boolean;
  /**
   * Whether a node may have answered the legacy REV request without a quorum, because the request
   * lasted as long as the quorum timeout.
   */
  readonly mayBeStale: (operation: HistoryOperation) => boolean;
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
  readonly clocks: () => { readonly fastest: number; readonly aheadMs: number };
};

/** The result of replaying the committed log. */
export type ReplayedLog = Pick<CommandChecker, 'endOfRange' | 'revisionAt'> & {
  readonly tree: NaiveTree;
  readonly etcdRevision: number;
};

/**
 * Combines the checkers for all rules that must hold in a run. They observe the nodes during the
 * run and check the client history afterwards. A broken rule throws a `Violation`.
 */
export class Checkers implements Omit<Witness, 'met'> {
  readonly counts: Counts = createCounts();
  readonly #deps: CheckersDeps;
  readonly cluster = new ClusterModel();
  readonly #elections = new ElectionChecker(this.cluster, this.counts);
  readonly #memberships: MembershipChecker;
  readonly #states = new StateChecker();
  readonly #events = new EventTable();
  readonly replicas = new ReplicaChecker(this.#states, this.#events);
  /** Checks the staleness that nodes report. */
  readonly ages = new AgeChecker(this.counts);
  /** Checks the watch messages sent to native clients, at the wire level. */
  readonly streams = new StreamChecker(this.counts);
  /** Checks the entries that readers of the log feed receive. */
  readonly copies = new FeedChecker(this.counts);
  readonly etcd = new EtcdChecker();
  readonly #leases: LeaseChecker;

  constructor(deps: CheckersDeps) {
    this.#deps = deps;
    this.#memberships = new MembershipChecker(this.cluster, this.counts, deps);
    this.#leases = new LeaseChecker(deps.history, this.counts, deps.clocks);
  }

  /** The latest committed membership that any node has applied. It is empty until the first one. */
  get membership(): Membership {
    return this.cluster.membership ?? emptyMembership;
  }

  /**
   * Returns true if some voter still has every committed entry, and all members except `requester` know
   * that it is a voter. (`requester` has already been informed.) Members with an older membership could
   * decide without that voter.
   */
  isCommittedHeld(requester: NodeId): boolean {
    const { cluster, membership } = this;
    const others = listMembers(membership).filter((id) => id !== requester);
    const members = others.map((id) => cluster.node(id));
    const isKnown = (id: NodeId): boolean =>
      members.every(({ tip }) =>
        listVoters(findMembershipEntry(tip)?.membership ?? membership).includes(id),
      );
    return listVoters(membership).some(
      (id) => cluster.node(id).hasDurable(cluster.tip) && isKnown(id),
    );
  }

  /** Returns true if every open watch has received all events so far. */
  watchesDrained(): boolean {
    return areDrained(this.#deps.history.watches, this.#events);
  }

  // Node events

  readonly started = (instanceId: InstanceId, status: NodeStatus, view: TreeState): void => {
    const node = this.cluster.node(instanceId.node);
    const isRestart = node.boot !== null;
    // A node that only waited for peers and now bootstraps the cluster keeps its boot number.
    const isSame = instanceId.boot === node.boot && node.everDurable === 0;
    if (node.alive || (node.boot !== null && instanceId.boot <= node.boot && !isSame)) {
      throw new Violation(
        'boot',
        `${instanceId.node} starts with boot ${instanceId.boot}, but boot ${node.boot} ${node.alive ? 'is still running' : 'has already run'}`,
      );
    }
    node.boot = instanceId.boot;
    this.ages.started(instanceId.node);
    node.alive = true;
    if (isRestart) this.counts.restarts++;
    if (status.raft.suspect !== null) this.counts.suspects++;
    node.recover(status.raft, this.cluster.seenEntries, this.#deps.lostByFault(instanceId.node));
    this.#events.started(node, view.revision);
    this.#commit(node, view);
    this.#states.started(node, view);
  };

  readonly ended = (instanceId: InstanceId): void => {
    const node = this.cluster.node(instanceId.node);
    node.alive = false;
    node.leadsIn = null;
  };

  readonly saving = (instanceId: InstanceId, batch: Persist): void => {
    this.counts.saves++;
    const node = this.cluster.node(instanceId.node);
    if (batch.snapshot !== null) this.counts.installs++;
    else if (batch.truncateFrom !== null) this.counts.truncations++;
    node.save(
      batch,
      this.cluster.seenEntries,
      (entry, fresh) => {
        if (fresh && entry.membership !== null) this.#memberships.appended(node, entry);
      },
      (entry) => {
        if (this.cluster.committedBefore(node.term + 1) < entry.index) return;
        if (this.cluster.committed[entry.index] !== entry) return;
        throw new Violation(
          'durable',
          `${node.id} truncates the committed entry ${formatPosition(entry)} in term ${node.term}`,
        );
      },
    );
  };

  readonly saved = (instanceId: InstanceId): void => {
    const node = this.cluster.node(instanceId.node);
    node.saved();
    this.cluster.held(node);
  };

  readonly sent = (instanceId: InstanceId, to: NodeId, frame: PeerFrame): void => {
    if (frame.messages.length > 0) {
      this.#elections.sent(this.cluster.node(instanceId.node), instanceId, to, frame);
    }
  };

  /** Checks the rules that still hold after permanent data loss. */
  sentAfterLoss({ node }: InstanceId, { messages }: PeerFrame): void {
    const log = this.cluster.node(node);
    for (const message of messages) {
      this.#elections.leadsAfterLoss(node, message);
      if (message.kind === 'heartbeat' || message.kind === 'heartbeatReply') {
        log.durableTerm = Math.max(log.durableTerm, message.term);
      }
    }
  }

  /**
   * Forgets the leaders of terms that no remaining node remembers. Called when restoring an
   * outdated data directory causes or follows permanent data loss.
   */
  forgetTerms(present: ReadonlySet<NodeId>): void {
    const terms = [...present].map((id) => this.cluster.node(id).durableTerm);
    this.#elections.forgetAfter(Math.max(...terms));
  }

  /**
   * Records that an outdated copy of the data directory of `id` exists and may request to join. `log`
   * is `null` if the copy exists alongside the original instead of replacing it.
   */
  putBack(id: NodeId, log: LogCopy | null): void {
    if (log !== null) this.cluster.node(id).rollBack(log);
    this.#memberships.putBack(id);
  }

  readonly onReceive = (instanceId: InstanceId, from: NodeId, localMs: number): void => {
    this.ages.heard(instanceId.node, from, localMs);
  };

  readonly applied = (instanceId: InstanceId, view: TreeState): void => {
    const node = this.cluster.node(instanceId.node);
    this.#commit(node, view);
    this.#states.applied(node, view);
  };

  readonly event = (instanceId: InstanceId, event: Event): void => {
    const { history } = this.#deps;
    if (event.revision > history.ceiling) history.ceiling = event.revision;
    this.#events.event(this.cluster.node(instanceId.node), event);
  };

  readonly jumped = (instanceId: InstanceId, oldest: number): void => {
    this.#events.jumped(this.cluster.node(instanceId.node), oldest);
  };

  readonly status = (instanceId: InstanceId, status: NodeStatus): void => {
    const node = this.cluster.node(instanceId.node);
    const { commitIndex, last } = status.raft;
    if (commitIndex < node.commit || commitIndex > last.index) {
      throw new Violation(
        'stateMachine',
        `${node.id} has commit index ${commitIndex}, previously ${node.commit}, and its log ends at ${formatPosition(last)}`,
      );
    }
    node.commit = commitIndex;
    this.#elections.status(node, status);
  };

  readonly setsAside = (instanceId: InstanceId): void => {
    this.counts.setAside++;
    this.#memberships.setsAside(this.cluster.node(instanceId.node));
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
    const { counts, etcd } = this;
    const { history } = this.#deps;
    this.#events.checkNoGaps();
    const book = new ReferenceModel();
    const { tree } = book;
    const writes = new WriteChecker({ history, tree, isShared });
    const views = new Map<string, TreeState>();
    for (const { id, view } of this.cluster.nodes.values()) if (view !== null) views.set(id, view);
    const commands = new CommandChecker({
      counts,
      events: this.#events,
      book,
      writes,
      views,
      etcd,
    });
    commands.run(this.cluster.committed);
    this.copies.check(this.cluster.committed);
    const { endOfRange } = commands;
    this.#leases.check();
    new OutcomeChecker({ ...this.#deps, counts, tree, writes, endOfRange }).check();
    for (const watch of history.watches) {
      counts.watches++;
      for (const { kind } of watch.notes) {
        if (kind !== 'ended') counts[kind === 'event' ? 'watchEvents' : 'compacted']++;
      }
      checkWatch(watch, tree, isDrained);
    }
    checkFencing(history, tree, counts);
    this.streams.check(tree, endOfRange);
    etcd.finish(this.#deps.clocks());
    return { tree, endOfRange, revisionAt: commands.revisionAt, etcdRevision: etcd.revision };
  }

  #commit(node: NodeLog, view: TreeState): void {
    const { history } = this.#deps;
    if (view.revision > history.ceiling) history.ceiling = view.revision;
    this.ages.applied(view.revision, history.nowMs);
    if (view.appliedIndex === 0) return;
    const entry = this.cluster.seenEntries.find({
      index: view.appliedIndex,
      term: view.appliedTerm,
    });
    if (entry === null) {
      throw new Violation(
        'stateMachine',
        `${node.id} applied ${view.appliedIndex}@${view.appliedTerm}, which no node appended`,
      );
    }
    const fresh = this.cluster.commit(node, entry);
    if (fresh.length > 0) this.#memberships.checkQuorum(node, entry);
    for (const freshEntry of fresh) {
      this.#memberships.committed(node, freshEntry);
      this.etcd.applied(freshEntry.index, history.nowMs);
      const envelope = decodeEntryCommand(freshEntry);
      if (envelope !== null) this.#leases.committed(freshEntry, envelope.command, view);
    }
    this.#elections.checkLeaders();
  }
}

/** Returns true for paths that the nodes, the run driver or the etcd clients also write to. */
const isShared = (path: string): boolean =>
  path === '/alive' ||
  isInEtcd(path) ||
  path === controlDirectory ||
  path.startsWith(`${controlDirectory}/`);
