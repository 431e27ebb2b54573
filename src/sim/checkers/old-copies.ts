import type { NodeId } from '../../base/index.ts';
import type { Persist } from '../../core/raft/index.ts';
import type { Event, TreeState } from '../../core/tree/index.ts';
import type { PeerFrame } from '../../protocol/index.ts';
import type { NodeStatus } from '../../server/node/index.ts';
import { type LifeName, Violation, type Witness } from '../witness.ts';
import type { Checkers } from './checkers.ts';
import { emptyCopy, type LogCopy } from './node-log.ts';
import { Starts } from './starts.ts';

/** The expected state of a node that is rolled back to a copy of its data directory. */
export type KnownCopy = {
  /**
   * The node that owned the data directory, or `null` if none had been observed when the copy was
   * taken.
   */
  readonly of: NodeId | null;
  readonly atMs: number;
  readonly log: LogCopy;
  readonly known: ReturnType<Starts['knownTo']>;
};

/** A peer that rejects a connection is dialled again within 2 s. */
const greetedWithinMs = 5000;

type Beside = {
  readonly id: NodeId;
  readonly log: LogCopy;
  status: NodeStatus | null;
  view: TreeState | null;
};

/**
 * Checks the rule `oldCopy`: a node on an older copy of its data directory does not participate if
 * a peer that it met can detect the rollback and the others have a quorum without it.
 *
 * If no peer can detect it, or only copies remain, acknowledged data may be lost permanently. From
 * then on the only rules checked are that a term has one leader and, in `Run`, that all nodes agree
 * in the end.
 *
 * This class sits between the machines and the other checkers, and hides from them any copy that
 * runs alongside the original node.
 */
export class OldCopies implements Witness {
  readonly #rules: Checkers;
  readonly #starts: Starts;
  readonly #now: () => number;
  /** Nodes that have ever run on an older copy. */
  readonly #copied = new Set<NodeId>();
  readonly #lives = new Set<LifeName>();
  /** When each node last reported suspect log entries. */
  readonly #doubtedMs = new Map<NodeId, number>();
  /**
   * The machine on which each node first ran. An instance with the same id on another machine runs
   * on a copy.
   */
  readonly #homes = new Map<NodeId, string | undefined>();
  /**
   * The machines that hold a copy of another machine's data directory, with the state of the
   * instance started there.
   */
  readonly #beside = new Map<LifeName['on'], Beside>();
  /**
   * The node whose data directory each machine holds. Promises in a directory that was set aside or
   * overwritten by a copy no longer count.
   */
  readonly #present = new Map<LifeName['on'], NodeId>();
  /** The copy placed on each machine, until a node starts there. */
  readonly #copyOn = new Map<LifeName['on'], KnownCopy>();
  /** Instances that reported at startup that they may have lost acknowledged entries. */
  readonly #inDoubt = new WeakSet<LifeName>();
  /** Describes the permanent data loss, or is `null` if there was none. */
  loss: string | null = null;
  #mayLeadTwice = false;

  constructor(rules: Checkers, now: () => number, savedWithinMs: (id: NodeId) => number) {
    this.#rules = rules;
    this.#now = now;
    this.#starts = new Starts(now, savedWithinMs);
  }

  wasCopied(id: NodeId): boolean {
    return this.#copied.has(id);
  }

  /** Captures the state of the data directory of `id` on `machine`, which may itself be a copy. */
  copy(id: NodeId | null, machine: string): KnownCopy {
    const atMs = this.#now();
    if (id === null) return { of: id, atMs, log: emptyCopy, known: new Map() };
    const log = this.#besideOn(machine, id)?.log ?? this.#rules.cluster.node(id).copy();
    return { of: id, atMs, log, known: this.#starts.knownTo(id) };
  }

  /** Records that the machine's data directory was replaced by the copy. */
  putBack(machine: string, copy: KnownCopy): void {
    this.#copyOn.set(machine, copy);
    const { of: id, atMs, log, known } = copy;
    if (id === null) return;
    this.#copied.add(id);
    this.#present.set(machine, id);
    this.#starts.isOn(machine, id, atMs);
    if (this.#homes.get(id) !== machine) {
      this.#beside.set(machine, { id, log, status: null, view: null });
      this.#rules.putBack(id, null);
      return;
    }
    this.#rules.putBack(id, log);
    this.#starts.putBack(id, known);
    if (this.loss !== null) this.#mayLeadTwice = true;
  }

  /** Called when a data directory is unreadable and its machine returns as a new node. */
  givenUp(): void {
    if (this.loss !== null || this.#rules.cluster.hasQuorumWithout(this.#copied)) return;
    this.#mayLeadTwice = true;
    this.#rules.forgetTerms(new Set(this.#present.values()));
    this.loss = 'copies needed for a quorum are unreadable';
  }

  /**
   * Called before any action that other nodes may rely on. `isVisible` is true if they observe it
   * now. Until then, a copy on another machine affects no other node.
   */
  #takesPart(life: LifeName, isSaid = false): void {
    if (this.loss !== null || !this.#starts.isOlder(life)) return;
    if (this.#isBeside(life) && !isSaid && !this.#mayMove(life)) return;
    const { node } = life;
    const log = this.#rules.cluster.node(node);
    const isYoung = this.#starts.isYoung(life);
    const teller = this.#starts.teller(life);
    this.#starts.takesPart(life);
    const isBeside = this.#isBeside(life);
    const isHome = !isBeside || this.#movesTo(life);
    if (isHome && !log.forgot) return;
    log.forgot = false;
    // A copy that is not a voter does not wait for confirmation from its peers.
    const hasVote = this.#rules.cluster.votersInForce().flat().includes(node);
    const isNeeded =
      (isBeside && !hasVote) ||
      this.#inDoubt.has(life) ||
      !this.#rules.cluster.hasQuorumWithout(this.#unsound());
    if (teller !== null && !isNeeded) {
      throw new Violation(
        'oldCopy',
        `${node} participates on an older copy of its data directory, although it met ${teller}, which knows of a later state, and the others have a quorum without it`,
      );
    }
    if (teller !== null && !isBeside && this.#rules.isCommittedHeld(node)) return;
    this.#mayLeadTwice = isYoung;
    this.#rules.forgetTerms(new Set(this.#present.values()));
    this.loss =
      teller === null
        ? `no peer could detect the rollback of ${node}`
        : `only ${node} and other copies are left`;
  }

  /**
   * Returns the nodes that a copy cannot count on: other copies, and nodes that were suspect
   * recently enough to have said so in their last handshake.
   */
  #unsound(): ReadonlySet<NodeId> {
    const sinceMs = this.#now() - greetedWithinMs;
    const doubted = [...this.#doubtedMs].filter(([, atMs]) => atMs >= sinceMs);
    return new Set([...this.#copied, ...doubted.map(([id]) => id)]);
  }

  /**
   * Returns true if the node has done nothing since its data directory was copied to this machine.
   */
  #mayMove({ node, on }: LifeName): boolean {
    const beside = this.#besideOn(on, node);
    const log = this.#rules.cluster.node(node);
    const isNew = log.everDurable === 0 && log.durableTerm === 0;
    return beside !== undefined && !log.wentOnSince(beside.log) && (!log.alive || isNew);
  }

  /** Makes this machine the node's home if the node may move, and returns whether it did. */
  #movesTo(life: LifeName): boolean {
    const { node, on } = life;
    const beside = this.#besideOn(on, node);
    const log = this.#rules.cluster.node(node);
    if (beside === undefined || !this.#mayMove(life)) return false;
    const { status, view } = beside;
    if (status === null || view === null) return false;
    const before = this.#homes.get(node);
    if (before !== undefined) {
      // The previous machine now holds the older copy.
      this.#starts.movedFrom(before, node);
      this.#beside.set(before, { id: node, log: log.copy(), status: null, view: null });
    }
    this.#homes.set(node, on);
    this.#beside.delete(on);
    if (log.alive) this.#rules.ended(life);
    log.putBack(beside.log);
    this.#rules.started(life, status, view);
    return true;
  }

  /** Returns true if the other checkers apply to this instance. */
  isHeard(life: LifeName): boolean {
    return this.loss === null && !this.#isBeside(life);
  }

  #besideOn(machine: LifeName['on'], id: NodeId): Beside | undefined {
    const beside = this.#beside.get(machine);
    return beside?.id === id ? beside : undefined;
  }

  #isBeside({ node, on }: LifeName): boolean {
    return this.#homes.get(node) !== on;
  }

  readonly started = (life: LifeName, status: NodeStatus, view: TreeState): void => {
    const { node, on } = life;
    if (!this.#homes.has(node)) this.#homes.set(node, on);
    this.#present.set(on, node);
    const log = this.#rules.cluster.node(node);
    const copy = this.#copyOn.get(on);
    this.#copyOn.delete(on);
    // The copy was taken before this node was first observed.
    if (copy !== undefined && copy.of !== node && log.boot !== null) {
      this.#copied.add(node);
      this.#starts.isOn(on, node, copy.atMs);
      if (this.#isBeside(life)) {
        this.#beside.set(on, { id: node, log: emptyCopy, status: null, view: null });
        this.#rules.putBack(node, null);
      } else {
        this.#rules.putBack(node, emptyCopy);
        this.#starts.putBack(node, new Map());
      }
    }
    if (status.raft.suspect !== null) this.#inDoubt.add(life);
    this.#starts.started(life);
    const beside = this.#besideOn(on, node);
    if (beside !== undefined) this.#beside.set(on, { ...beside, status, view });
    this.#lives.add(life);
    if (this.isHeard(life)) this.#rules.started(life, status, view);
  };

  readonly ended = (life: LifeName): void => {
    this.#lives.delete(life);
    this.#starts.ended(life);
    if (!this.#isBeside(life)) this.#rules.ended(life);
  };

  readonly saving = (life: LifeName, batch: Persist): void => {
    this.#takesPart(life);
    if (this.isHeard(life)) this.#rules.saving(life, batch);
  };

  readonly saved = (life: LifeName): void => {
    if (this.isHeard(life)) this.#rules.saved(life);
  };

  readonly sent = (life: LifeName, to: NodeId, frame: PeerFrame): void => {
    this.#takesPart(life, true);
    if (frame.messages.length === 0) return;
    if (this.isHeard(life)) this.#rules.sent(life, to, frame);
    else if (this.loss !== null && !this.#mayLeadTwice) this.#rules.sentAfterLoss(life, frame);
  };

  readonly heard = (life: LifeName, from: NodeId, localMs: number): void => {
    if (!this.#isBeside(life)) this.#starts.heard(life.node, from);
    if (this.isHeard(life)) this.#rules.heard(life, from, localMs);
  };

  readonly met = (life: LifeName, peer: NodeId): void => {
    this.#starts.met(life, peer);
  };

  readonly applied = (life: LifeName, view: TreeState): void => {
    const { outgoing, voters } = view.membership;
    // A sole voter needs no peer: its writes are visible to clients at once.
    const isAlone = outgoing === null && voters.length === 1 && voters[0] === life.node;
    this.#takesPart(life, isAlone);
    if (this.isHeard(life)) this.#rules.applied(life, view);
  };

  readonly event = (life: LifeName, event: Event): void => {
    if (this.isHeard(life)) this.#rules.event(life, event);
  };

  readonly jumped = (life: LifeName, oldest: number): void => {
    if (this.isHeard(life)) this.#rules.jumped(life, oldest);
  };

  readonly status = (life: LifeName, status: NodeStatus): void => {
    if (status.raft.suspect !== null) this.#doubtedMs.set(life.node, this.#now());
    if (this.isHeard(life)) this.#rules.status(life, status);
  };

  readonly setsAside = (life: LifeName): void => {
    // The instance is yielding to another one with the same id, on another copy.
    for (const other of this.#lives) if (other !== life && other.node === life.node) return;
    if (this.isHeard(life)) this.#rules.setsAside(life);
  };
}
