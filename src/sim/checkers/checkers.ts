import {
  emptyMembership,
  type Membership,
  membersOf,
  type NodeId,
  votersOf,
} from '../../base/index.ts';
import { controlFolder } from '../../core/paths/index.ts';
import type { Persist } from '../../core/raft/index.ts';
import type { Event, TreeState } from '../../core/tree/index.ts';
import type { PeerFrame } from '../../protocol/index.ts';
import type { NodeStatus } from '../../server/node/index.ts';
import type { History, Operation } from '../history.ts';
import { type LifeName, Violation, type Witness } from '../witness.ts';
import { Ages } from './ages.ts';
import { Cluster } from './cluster.ts';
import { Commands, commandOf } from './commands.ts';
import { Copies } from './copies.ts';
import { type Counts, noCounts } from './counts.ts';
import { Elections } from './election.ts';
import { EventTable } from './events.ts';
import { LeaseClock } from './lease-clock.ts';
import { Memberships } from './membership.ts';
import { Book } from './naive/book.ts';
import type { NaiveTree } from './naive/tree.ts';
import type { LogCopy, NodeLog } from './node-log.ts';
import { Outcomes } from './outcomes.ts';
import { Replicas } from './replicas.ts';
import { configOf, placeText } from './seen-entries.ts';
import { States } from './states.ts';
import { Streams } from './streams.ts';
import { checkTurns } from './turns.ts';
import { areDrained, checkWatch } from './watches.ts';
import { Writes } from './writes.ts';

export type CheckersParts = {
  readonly history: History;
  /** The minimum number of voters that the autopilot keeps. */
  readonly minVoters: number;
  /** Whether an operator requested fewer voters at any time during the run. */
  readonly operatorShrinks: () => boolean;
  /** Whether this node was ever rolled back to an older copy of its data directory. */
  readonly wasCopied: (node: NodeId) => boolean;
  /** Whether this node was reachable by its peers throughout the run. */
  readonly isAlwaysThere: (node: NodeId) => boolean;
  /**
   * Whether a disk fault may have made this node lose durable data without noticing. Losses that
   * the node suspects appear in its status instead.
   */
  readonly lostByFault: (node: NodeId) => boolean;
  /**
   * Whether a node may have answered REV without a quorum, because the request lasted as long as
   * the quorum timeout.
   */
  readonly mayBeStale: (operation: Operation) => boolean;
  /**
   * Whether this client guarantees monotonic revisions across all its connections, as the native
   * client does.
   */
  readonly keepsFloor: (workload: string) => boolean;
  /** Whether this client numbers its writes within a session. */
  readonly hasSession: (workload: string) => boolean;
  /**
   * The rate of the fastest node clock relative to simulated time, and how far a clock may be
   * ahead, in ms.
   */
  readonly clocks: () => { readonly fastest: number; readonly aheadMs: number };
};

/** The result of replaying the committed log. */
export type Log = Pick<Commands, 'endOfRange' | 'revisionAt'> & { readonly tree: NaiveTree };

/**
 * Combines the checkers for all rules that must hold in a run. They observe the nodes during the
 * run and check the client history afterwards. A broken rule throws a `Violation`.
 */
export class Checkers implements Omit<Witness, 'met'> {
  readonly counts: Counts = noCounts();
  readonly #parts: CheckersParts;
  readonly cluster = new Cluster();
  readonly #elections = new Elections(this.cluster, this.counts);
  readonly #memberships: Memberships;
  readonly #states = new States();
  readonly #events = new EventTable();
  readonly replicas = new Replicas(this.#states, this.#events);
  /** Checks the staleness that nodes report. */
  readonly ages = new Ages(this.counts);
  /** Checks the watch messages sent to native clients, at the wire level. */
  readonly streams = new Streams(this.counts);
  /** Checks the entries that readers of the log feed receive. */
  readonly copies = new Copies(this.counts);
  readonly #leases: LeaseClock;

  constructor(parts: CheckersParts) {
    this.#parts = parts;
    this.#memberships = new Memberships(this.cluster, this.counts, parts);
    this.#leases = new LeaseClock(parts.history, this.counts, parts.clocks);
  }

  /** The latest committed membership that any node has applied. It is empty until the first one. */
  get membership(): Membership {
    return this.cluster.membership ?? emptyMembership;
  }

  /**
   * Returns true if some voter still has every committed entry, and all members except `asker` know
   * that it is a voter. (`asker` has already been informed.) Members with an older membership could
   * decide without that voter.
   */
  isCommittedHeld(asker: NodeId): boolean {
    const { cluster, membership } = this;
    const others = membersOf(membership).filter((id) => id !== asker);
    const members = others.map((id) => cluster.node(id));
    const isKnown = (id: NodeId): boolean =>
      members.every(({ tip }) => votersOf(configOf(tip)?.membership ?? membership).includes(id));
    return votersOf(membership).some(
      (id) => cluster.node(id).hasDurable(cluster.tip) && isKnown(id),
    );
  }

  /** Returns true if every open watch has received all events so far. */
  watchesDrained(): boolean {
    return areDrained(this.#parts.history.watches, this.#events);
  }

  // Node events

  readonly started = (life: LifeName, status: NodeStatus, view: TreeState): void => {
    const node = this.cluster.node(life.node);
    const again = node.boot !== null;
    // A node that only waited for peers and now bootstraps the cluster keeps its boot number.
    const isSame = life.boot === node.boot && node.everDurable === 0;
    if (node.alive || (node.boot !== null && life.boot <= node.boot && !isSame)) {
      throw new Violation(
        'boot',
        `${life.node} starts with boot ${life.boot}, but boot ${node.boot} ${node.alive ? 'is still running' : 'has already run'}`,
      );
    }
    node.boot = life.boot;
    this.ages.started(life.node);
    node.alive = true;
    if (again) this.counts.restarts++;
    if (status.raft.suspect !== null) this.counts.suspects++;
    node.recover(status.raft, this.cluster.seenEntries, this.#parts.lostByFault(life.node));
    this.#events.started(node, view.revision);
    this.#commit(node, view);
    this.#states.started(node, view);
  };

  readonly ended = (life: LifeName): void => {
    const node = this.cluster.node(life.node);
    node.alive = false;
    node.leadsIn = null;
  };

  readonly saving = (life: LifeName, batch: Persist): void => {
    this.counts.saves++;
    const node = this.cluster.node(life.node);
    if (batch.snapshot !== null) this.counts.installs++;
    else if (batch.truncateFrom !== null) this.counts.truncations++;
    node.save(
      batch,
      this.cluster.seenEntries,
      (made, fresh) => {
        if (fresh && made.membership !== null) this.#memberships.appended(node, made);
      },
      (made) => {
        if (this.cluster.committedBefore(node.term + 1) < made.index) return;
        if (this.cluster.committed[made.index] !== made) return;
        throw new Violation(
          'durable',
          `${node.id} truncates the committed entry ${placeText(made)} in term ${node.term}`,
        );
      },
    );
  };

  readonly saved = (life: LifeName): void => {
    const node = this.cluster.node(life.node);
    node.saved();
    this.cluster.held(node);
  };

  readonly sent = (life: LifeName, to: NodeId, frame: PeerFrame): void => {
    if (frame.messages.length > 0) {
      this.#elections.sent(this.cluster.node(life.node), life, to, frame);
    }
  };

  /** Checks the rules that still hold after permanent data loss. */
  sentAfterLoss({ node }: LifeName, { messages }: PeerFrame): void {
    const log = this.cluster.node(node);
    for (const message of messages) {
      this.#elections.leadsAfterLoss(node, message);
      if (message.kind === 'heartbeat' || message.kind === 'heartbeatReply') {
        log.durableTerm = Math.max(log.durableTerm, message.term);
      }
    }
  }

  /**
   * Forgets the leaders of terms that no present node remembers. Called when a rollback to an older
   * copy causes or follows a permanent loss.
   */
  forgetTerms(present: ReadonlySet<NodeId>): void {
    const terms = [...present].map((id) => this.cluster.node(id).durableTerm);
    this.#elections.forgetAfter(Math.max(...terms));
  }

  /**
   * Records that an older copy of the data directory of `id` exists and may request to join. `log`
   * is `null` if the copy exists alongside the original instead of replacing it.
   */
  putBack(id: NodeId, log: LogCopy | null): void {
    if (log !== null) this.cluster.node(id).putBack(log);
    this.#memberships.putBack(id);
  }

  readonly heard = (life: LifeName, from: NodeId, localMs: number): void => {
    this.ages.heard(life.node, from, localMs);
  };

  readonly applied = (life: LifeName, view: TreeState): void => {
    const node = this.cluster.node(life.node);
    this.#commit(node, view);
    this.#states.applied(node, view);
  };

  readonly event = (life: LifeName, event: Event): void => {
    const { history } = this.#parts;
    if (event.revision > history.ceiling) history.ceiling = event.revision;
    this.#events.event(this.cluster.node(life.node), event);
  };

  readonly jumped = (life: LifeName, oldest: number): void => {
    this.#events.jumped(this.cluster.node(life.node), oldest);
  };

  readonly status = (life: LifeName, status: NodeStatus): void => {
    const node = this.cluster.node(life.node);
    const { commitIndex, last } = status.raft;
    if (commitIndex < node.commit || commitIndex > last.index) {
      throw new Violation(
        'stateMachine',
        `${node.id} has commit index ${commitIndex}, previously ${node.commit}, and its log ends at ${placeText(last)}`,
      );
    }
    node.commit = commitIndex;
    this.#elections.status(node, status);
  };

  readonly setsAside = (life: LifeName): void => {
    this.counts.setAside++;
    this.#memberships.setsAside(this.cluster.node(life.node));
  };

  // Client history

  /**
   * Checks everything that clients observed against the global event history. Called once, at the
   * end of the run.
   *
   * @param isDrained true if the cluster was healed and had time to settle, so outstanding events
   * will never arrive.
   */
  finish(isDrained = true): Log {
    const { counts } = this;
    const { history } = this.#parts;
    this.#events.checkWhole();
    const book = new Book();
    const { tree } = book;
    const writes = new Writes({ history, tree, isShared });
    const views = new Map<string, TreeState>();
    for (const { id, view } of this.cluster.nodes.values()) if (view !== null) views.set(id, view);
    const commands = new Commands({ counts, events: this.#events, book, writes, views });
    commands.run(this.cluster.committed);
    this.copies.check(this.cluster.committed);
    const { endOfRange } = commands;
    this.#leases.check();
    new Outcomes({ ...this.#parts, counts, tree, writes, endOfRange }).check();
    for (const watch of history.watches) {
      counts.watches++;
      for (const { kind } of watch.notes) {
        if (kind !== 'ended') counts[kind === 'event' ? 'watchEvents' : 'compacted']++;
      }
      checkWatch(watch, tree, isDrained);
    }
    checkTurns(history, tree, counts);
    this.streams.check(tree, endOfRange);
    return { tree, endOfRange, revisionAt: commands.revisionAt };
  }

  #commit(node: NodeLog, view: TreeState): void {
    const { history } = this.#parts;
    if (view.revision > history.ceiling) history.ceiling = view.revision;
    this.ages.applied(view.revision, history.nowMs);
    if (view.appliedIndex === 0) return;
    const made = this.cluster.seenEntries.find({
      index: view.appliedIndex,
      term: view.appliedTerm,
    });
    if (made === null) {
      throw new Violation(
        'stateMachine',
        `${node.id} applied ${view.appliedIndex}@${view.appliedTerm}, which no node appended`,
      );
    }
    const fresh = this.cluster.commit(node, made);
    if (fresh.length > 0) this.#memberships.checkQuorum(node, made);
    for (const one of fresh) {
      this.#memberships.committed(node, one);
      const envelope = commandOf(one);
      if (envelope !== null) this.#leases.committed(one, envelope.command, view);
    }
    this.#elections.checkLeaders();
  }
}

/** Returns true for paths that the nodes or the run driver also write to. */
const isShared = (path: string): boolean =>
  path === '/alive' || path === controlFolder || path.startsWith(`${controlFolder}/`);
