import type { NodeId } from '../../base/index.ts';
import type { Persist } from '../../core/raft/index.ts';
import type { Event, TreeState } from '../../core/tree/index.ts';
import type { PeerFrame } from '../../protocol/index.ts';
import type { NodeStatus } from '../../server/node/index.ts';
import { type InstanceId, Violation, type Witness } from '../witness.ts';
import type { Checkers } from './checkers.ts';
import { emptyCopy, type LogCopy } from './node-log.ts';
import { StartHistory } from './start-history.ts';

/** The expected state of a node that is rolled back to a copy of its data directory. */
export type KnownCopy = {
  /**
   * The node that owned the data directory, or `null` if none had been observed when the copy was
   * taken.
   */
  readonly of: NodeId | null;
  readonly atMs: number;
  readonly log: LogCopy;
  readonly known: ReturnType<StartHistory['knownTo']>;
};

/** A peer that rejects a connection is dialled again within 2 s. */
const handshakeWithinMs = 5000;

type DuplicateNode = {
  readonly id: NodeId;
  readonly log: LogCopy;
  status: NodeStatus | null;
  view: TreeState | null;
};

/**
 * Checks the rule `oldCopy`: a node on an outdated copy of its data directory does not participate if
 * a peer that it met can detect the rollback and the others have a quorum without it.
 *
 * If no peer can detect it, or only copies remain, acknowledged data may be lost permanently. From
 * then on the only rules checked are that a term has one leader and, in `Run`, that all nodes agree
 * in the end.
 *
 * This class sits between the machines and the other checkers, and hides from them any copy that
 * runs alongside the original node.
 */
export class RollbackChecker implements Witness {
  readonly #checkers: Checkers;
  readonly #starts: StartHistory;
  readonly #now: () => number;
  /** Nodes that have ever run on an outdated copy. */
  readonly #copied = new Set<NodeId>();
  readonly #instances = new Set<InstanceId>();
  /** When each node last reported that its log may have lost entries. */
  readonly #suspectedLossAtMs = new Map<NodeId, number>();
  /**
   * The machine on which each node first ran. An instance with the same id on another machine runs
   * on a copy.
   */
  readonly #originalMachines = new Map<NodeId, string | undefined>();
  /**
   * The machines that hold a copy of another machine's data directory, with the state of the
   * instance started there.
   */
  readonly #duplicates = new Map<InstanceId['on'], DuplicateNode>();
  /**
   * The node whose data directory each machine holds. Votes and acknowledgements in a directory
   * that was set aside or overwritten by a copy no longer count.
   */
  readonly #present = new Map<InstanceId['on'], NodeId>();
  /** The copy placed on each machine, until a node starts there. */
  readonly #copyOn = new Map<InstanceId['on'], KnownCopy>();
  /** Instances that reported at startup that they may have lost acknowledged entries. */
  readonly #instancesSuspectingLoss = new WeakSet<InstanceId>();
  /** Describes the permanent data loss, or is `null` if there was none. */
  loss: string | null = null;
  #mayLeadTwice = false;

  constructor(checkers: Checkers, now: () => number, savedWithinMs: (id: NodeId) => number) {
    this.#checkers = checkers;
    this.#now = now;
    this.#starts = new StartHistory(now, savedWithinMs);
  }

  wasCopied(id: NodeId): boolean {
    return this.#copied.has(id);
  }

  /** Captures the state of the data directory of `id` on `machine`, which may itself be a copy. */
  copy(id: NodeId | null, machine: string): KnownCopy {
    const atMs = this.#now();
    if (id === null) return { of: id, atMs, log: emptyCopy, known: new Map() };
    const log = this.#getDuplicate(machine, id)?.log ?? this.#checkers.cluster.node(id).copy();
    return { of: id, atMs, log, known: this.#starts.knownTo(id) };
  }

  /** Records that the machine's data directory was replaced by the copy. */
  putBack(machine: string, copy: KnownCopy): void {
    this.#copyOn.set(machine, copy);
    const { of: id, atMs, log, known } = copy;
    if (id === null) return;
    this.#copied.add(id);
    this.#present.set(machine, id);
    this.#starts.recordCopy(machine, id, atMs);
    if (this.#originalMachines.get(id) !== machine) {
      this.#duplicates.set(machine, { id, log, status: null, view: null });
      this.#checkers.putBack(id, null);
      return;
    }
    this.#checkers.putBack(id, log);
    this.#starts.putBack(id, known);
    if (this.loss !== null) this.#mayLeadTwice = true;
  }

  /** Called when a data directory is unreadable and its machine returns as a new node. */
  givenUp(): void {
    if (this.loss !== null || this.#checkers.cluster.hasQuorumWithout(this.#copied)) return;
    this.#mayLeadTwice = true;
    this.#checkers.forgetTerms(new Set(this.#present.values()));
    this.loss = 'copies needed for a quorum are unreadable';
  }

  /**
   * Checks that an instance on an outdated data directory is allowed to participate. Called before
   * any action that other nodes may rely on. `isVisible` is true if they observe the action now.
   * Until they do, a copy on another machine affects no other node.
   */
  #checkParticipation(instanceId: InstanceId, isVisible = false): void {
    if (this.loss !== null || !this.#starts.isOlder(instanceId)) return;
    if (this.#isDuplicate(instanceId) && !isVisible && !this.#mayMove(instanceId)) return;
    const { node } = instanceId;
    const log = this.#checkers.cluster.node(node);
    const isRecent = this.#starts.isRecentCopy(instanceId);
    const detector = this.#starts.findDetector(instanceId);
    this.#starts.participates(instanceId);
    const isDuplicate = this.#isDuplicate(instanceId);
    const isHome = !isDuplicate || this.#movesTo(instanceId);
    if (isHome && !log.forgot) return;
    log.forgot = false;
    // A non-voter on a copied data directory does not wait for its peers to confirm that its data
    // is current.
    const hasVote = this.#checkers.cluster.effectiveVoterSets().flat().includes(node);
    const isNeeded =
      (isDuplicate && !hasVote) ||
      this.#instancesSuspectingLoss.has(instanceId) ||
      !this.#checkers.cluster.hasQuorumWithout(this.#getUnreliableNodes());
    if (detector !== null && !isNeeded) {
      throw new Violation(
        'oldCopy',
        `${node} participates on an outdated copy of its data directory, although it met ${detector}, which knows of a later state, and the others have a quorum without it`,
      );
    }
    if (detector !== null && !isDuplicate && this.#checkers.isCommittedHeld(node)) return;
    this.#mayLeadTwice = isRecent;
    this.#checkers.forgetTerms(new Set(this.#present.values()));
    this.loss =
      detector === null
        ? `no peer could detect the rollback of ${node}`
        : `only ${node} and other copies are left`;
  }

  /**
   * Returns the nodes that cannot confirm that a data directory is current: nodes that run on
   * copies themselves, and nodes that may have reported possible data loss in their last handshake.
   */
  #getUnreliableNodes(): ReadonlySet<NodeId> {
    const sinceMs = this.#now() - handshakeWithinMs;
    const doubted = [...this.#suspectedLossAtMs].filter(([, atMs]) => atMs >= sinceMs);
    return new Set([...this.#copied, ...doubted.map(([id]) => id)]);
  }

  /**
   * Returns true if the node has done nothing since its data directory was copied to this machine.
   */
  #mayMove({ node, on }: InstanceId): boolean {
    const duplicate = this.#getDuplicate(on, node);
    const log = this.#checkers.cluster.node(node);
    const isNew = log.everDurable === 0 && log.durableTerm === 0;
    return duplicate !== undefined && !log.hasAdvancedSince(duplicate.log) && (!log.alive || isNew);
  }

  /**
   * Treats this machine as the node's original machine from now on, if the node has done nothing
   * since it was copied here. Returns whether it did so.
   */
  #movesTo(instanceId: InstanceId): boolean {
    const { node, on } = instanceId;
    const duplicate = this.#getDuplicate(on, node);
    const log = this.#checkers.cluster.node(node);
    if (duplicate === undefined || !this.#mayMove(instanceId)) return false;
    const { status, view } = duplicate;
    if (status === null || view === null) return false;
    const before = this.#originalMachines.get(node);
    if (before !== undefined) {
      // The previous machine now holds the outdated copy.
      this.#starts.movedFrom(before, node);
      this.#duplicates.set(before, { id: node, log: log.copy(), status: null, view: null });
    }
    this.#originalMachines.set(node, on);
    this.#duplicates.delete(on);
    if (log.alive) this.#checkers.ended(instanceId);
    log.rollBack(duplicate.log);
    this.#checkers.started(instanceId, status, view);
    return true;
  }

  /** Returns true if the other checkers apply to this instance. */
  isChecked(instanceId: InstanceId): boolean {
    return this.loss === null && !this.#isDuplicate(instanceId);
  }

  #getDuplicate(machine: InstanceId['on'], id: NodeId): DuplicateNode | undefined {
    const duplicate = this.#duplicates.get(machine);
    return duplicate?.id === id ? duplicate : undefined;
  }

  #isDuplicate({ node, on }: InstanceId): boolean {
    return this.#originalMachines.get(node) !== on;
  }

  readonly started = (instanceId: InstanceId, status: NodeStatus, view: TreeState): void => {
    const { node, on } = instanceId;
    if (!this.#originalMachines.has(node)) this.#originalMachines.set(node, on);
    this.#present.set(on, node);
    const log = this.#checkers.cluster.node(node);
    const copy = this.#copyOn.get(on);
    this.#copyOn.delete(on);
    // The copy was taken before this node was first observed.
    if (copy !== undefined && copy.of !== node && log.boot !== null) {
      this.#copied.add(node);
      this.#starts.recordCopy(on, node, copy.atMs);
      if (this.#isDuplicate(instanceId)) {
        this.#duplicates.set(on, { id: node, log: emptyCopy, status: null, view: null });
        this.#checkers.putBack(node, null);
      } else {
        this.#checkers.putBack(node, emptyCopy);
        this.#starts.putBack(node, new Map());
      }
    }
    if (status.raft.suspect !== null) this.#instancesSuspectingLoss.add(instanceId);
    this.#starts.started(instanceId);
    const duplicate = this.#getDuplicate(on, node);
    if (duplicate !== undefined) this.#duplicates.set(on, { ...duplicate, status, view });
    this.#instances.add(instanceId);
    if (this.isChecked(instanceId)) this.#checkers.started(instanceId, status, view);
  };

  readonly ended = (instanceId: InstanceId): void => {
    this.#instances.delete(instanceId);
    this.#starts.ended(instanceId);
    if (!this.#isDuplicate(instanceId)) this.#checkers.ended(instanceId);
  };

  readonly saving = (instanceId: InstanceId, batch: Persist): void => {
    this.#checkParticipation(instanceId);
    if (this.isChecked(instanceId)) this.#checkers.saving(instanceId, batch);
  };

  readonly saved = (instanceId: InstanceId): void => {
    if (this.isChecked(instanceId)) this.#checkers.saved(instanceId);
  };

  readonly sent = (instanceId: InstanceId, to: NodeId, frame: PeerFrame): void => {
    this.#checkParticipation(instanceId, true);
    if (frame.messages.length === 0) return;
    if (this.isChecked(instanceId)) this.#checkers.sent(instanceId, to, frame);
    else if (this.loss !== null && !this.#mayLeadTwice)
      this.#checkers.sentAfterLoss(instanceId, frame);
  };

  readonly onReceive = (instanceId: InstanceId, from: NodeId, localMs: number): void => {
    if (!this.#isDuplicate(instanceId)) this.#starts.heard(instanceId.node, from);
    if (this.isChecked(instanceId)) this.#checkers.onReceive(instanceId, from, localMs);
  };

  readonly met = (instanceId: InstanceId, peer: NodeId): void => {
    this.#starts.met(instanceId, peer);
  };

  readonly applied = (instanceId: InstanceId, view: TreeState): void => {
    const { outgoing, voters } = view.membership;
    // A sole voter needs no peer: its writes are visible to clients at once.
    const isAlone = outgoing === null && voters.length === 1 && voters[0] === instanceId.node;
    this.#checkParticipation(instanceId, isAlone);
    if (this.isChecked(instanceId)) this.#checkers.applied(instanceId, view);
  };

  readonly event = (instanceId: InstanceId, event: Event): void => {
    if (this.isChecked(instanceId)) this.#checkers.event(instanceId, event);
  };

  readonly jumped = (instanceId: InstanceId, oldest: number): void => {
    if (this.isChecked(instanceId)) this.#checkers.jumped(instanceId, oldest);
  };

  readonly status = (instanceId: InstanceId, status: NodeStatus): void => {
    if (status.raft.suspect !== null) this.#suspectedLossAtMs.set(instanceId.node, this.#now());
    if (this.isChecked(instanceId)) this.#checkers.status(instanceId, status);
  };

  readonly setsAside = (instanceId: InstanceId): void => {
    // The instance is giving way to another instance with the same node id, which runs on a
    // different copy of the data directory.
    for (const other of this.#instances)
      if (other !== instanceId && other.node === instanceId.node) return;
    if (this.isChecked(instanceId)) this.#checkers.setsAside(instanceId);
  };
}
