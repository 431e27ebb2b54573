import type { NodeId } from '../../src/base/index.ts';
import type { PersistRequest } from '../../src/core/raft/index.ts';
import type { Event, TreeState } from '../../src/core/tree/index.ts';
import type { PeerFrame } from '../../src/protocol/index.ts';
import type { NodeStatus } from '../../src/server/node/index.ts';
import { type InstanceId, type NodeObserver, Violation } from '../witness.ts';
import type { Checkers } from './checkers.ts';
import type { KeptWritesChecker } from './kept-writes.ts';
import { emptyCopy, type LogCopy } from './node-log.ts';
import { StartHistory } from './start-history.ts';

/** The expected state of a node that is rolled back to a copy of its data directory. */
export type ExpectedCopyState = {
  /**
   * The node that owned the data directory, or `null` if none had been observed when the copy was
   * taken.
   */
  readonly ownerId: NodeId | null;
  readonly copiedAtMs: number;
  readonly log: LogCopy;
  readonly peerContacts: ReturnType<StartHistory['copyPeerContacts']>;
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
 * then on the only rules checked are that a term has one leader and, in `Run`, `keptWrites` and that
 * all nodes agree in the end.
 *
 * This class sits between the machines and the other checkers, and hides from them any copy that
 * runs alongside the original node.
 */
export class RollbackChecker implements NodeObserver {
  readonly #checkers: Checkers;
  readonly #keptWrites: KeptWritesChecker;
  readonly #startHistory: StartHistory;
  readonly #now: () => number;
  /** Nodes that have ever run on an outdated copy. */
  readonly #rolledBackNodes = new Set<NodeId>();
  /** Nodes that have stopped serving because of a revert, which may be a peer's. */
  readonly #stoppedNodes = new Set<NodeId>();
  readonly #runningInstances = new Set<InstanceId>();
  readonly #commitIndexAtStart = new WeakMap<InstanceId, number>();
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
  readonly #clonesByMachine = new Map<InstanceId['machineName'], DuplicateNode>();
  /**
   * The node whose data directory each machine holds. Votes and acknowledgements in a directory
   * that was set aside or overwritten by a copy no longer count.
   */
  readonly #nodeByMachine = new Map<InstanceId['machineName'], NodeId>();
  /** The copy placed on each machine, until a node starts there. */
  readonly #pendingCopyByMachine = new Map<InstanceId['machineName'], ExpectedCopyState>();
  /** Instances that reported at startup that they may have lost acknowledged entries. */
  readonly #instancesSuspectingLoss = new WeakSet<InstanceId>();
  /** Describes the permanent data loss, or is `null` if there was none. */
  permanentLossReason: string | null = null;
  #mayTermHaveTwoLeaders = false;

  constructor(
    checkers: Checkers,
    keptWrites: KeptWritesChecker,
    now: () => number,
    savedWithinMs: (id: NodeId) => number,
  ) {
    this.#checkers = checkers;
    this.#keptWrites = keptWrites;
    this.#now = now;
    this.#startHistory = new StartHistory(now, savedWithinMs);
  }

  wasRolledBack(id: NodeId): boolean {
    return this.#rolledBackNodes.has(id);
  }

  /** A node whose entries conflict after a peer's revert leaves too. Without any revert, no node may. */
  mayRemoveItself(id: NodeId): boolean {
    return this.wasRolledBack(id) || (this.#rolledBackNodes.size > 0 && this.#stoppedNodes.has(id));
  }

  /** Captures the state of the data directory of `id` on `machine`, which may itself be a copy. */
  captureCopyState(id: NodeId | null, machine: string): ExpectedCopyState {
    const copiedAtMs = this.#now();
    if (id === null) return { ownerId: id, copiedAtMs, log: emptyCopy, peerContacts: new Map() };
    const log =
      this.#getClone(machine, id)?.log ??
      this.#checkers.clusterModel.getNode(id).captureDurableState();
    return { ownerId: id, copiedAtMs, log, peerContacts: this.#startHistory.copyPeerContacts(id) };
  }

  /** Records that the machine's data directory was replaced by the copy. */
  onRolledBack(machine: string, copy: ExpectedCopyState): void {
    this.#pendingCopyByMachine.set(machine, copy);
    const { ownerId: id, copiedAtMs, log, peerContacts } = copy;
    if (id === null) return;
    this.#rolledBackNodes.add(id);
    this.#nodeByMachine.set(machine, id);
    this.#startHistory.recordCopy(machine, id, copiedAtMs);
    if (this.#originalMachines.get(id) !== machine) {
      this.#clonesByMachine.set(machine, { id, log, status: null, view: null });
      this.#checkers.onRolledBack(id, null);
      return;
    }
    this.#checkers.onRolledBack(id, log);
    this.#startHistory.restorePeerContacts(id, peerContacts);
    if (this.permanentLossReason !== null) this.#mayTermHaveTwoLeaders = true;
  }

  /** Called when a data directory is unreadable and its machine returns as a new node. */
  onDataDirectoryAbandoned(): void {
    if (
      this.permanentLossReason !== null ||
      this.#checkers.clusterModel.hasQuorumWithout(this.#rolledBackNodes)
    )
      return;
    this.#mayTermHaveTwoLeaders = true;
    this.#checkers.forgetLostTerms(new Set(this.#nodeByMachine.values()));
    this.permanentLossReason = 'copies needed for a quorum are unreadable';
  }

  /**
   * Checks that an instance on an outdated data directory is allowed to participate. Called before
   * any action that other nodes may rely on. `isVisible` is true if they observe the action now.
   * Until they do, a copy on another machine affects no other node.
   */
  #checkParticipation(instanceId: InstanceId, isVisible = false): void {
    if (this.permanentLossReason !== null || !this.#startHistory.runsOnOlderCopy(instanceId))
      return;
    if (
      this.#runsOnCloneMachine(instanceId) &&
      !isVisible &&
      !this.#isUnchangedSinceCopy(instanceId)
    )
      return;
    const { node } = instanceId;
    const log = this.#checkers.clusterModel.getNode(node);
    const isRecent = this.#startHistory.wasCopiedDuringLastInstance(instanceId);
    const detector = this.#startHistory.findPeerDetectingRollback(instanceId);
    this.#startHistory.recordParticipation(instanceId);
    const isDuplicate = this.#runsOnCloneMachine(instanceId);
    const isHome = !isDuplicate || this.#tryMoveToMachine(instanceId);
    if (isHome && !log.mayHaveForgottenVotes) return;
    log.mayHaveForgottenVotes = false;
    // A non-voter on a copied data directory does not wait for its peers to confirm that its data
    // is current.
    const hasVote = this.#checkers.clusterModel.possibleVoterSets().flat().includes(node);
    const isNeeded =
      (isDuplicate && !hasVote) ||
      this.#instancesSuspectingLoss.has(instanceId) ||
      !this.#checkers.clusterModel.hasQuorumWithout(this.#getUnreliableNodes());
    if (detector !== null && !isNeeded) {
      throw new Violation(
        'oldCopy',
        `${node} participates on an outdated copy of its data directory, although it met ${detector}, which knows of a later state, and the others have a quorum without it`,
      );
    }
    if (detector !== null && !isDuplicate && this.#checkers.hasVoterWithAllCommits(node)) return;
    this.#mayTermHaveTwoLeaders = isRecent;
    this.#checkers.forgetLostTerms(new Set(this.#nodeByMachine.values()));
    this.permanentLossReason =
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
    return new Set([...this.#rolledBackNodes, ...doubted.map(([id]) => id)]);
  }

  /**
   * Returns true if the node has done nothing since its data directory was copied to this machine.
   */
  #isUnchangedSinceCopy({ node, machineName }: InstanceId): boolean {
    const duplicate = this.#getClone(machineName, node);
    const log = this.#checkers.clusterModel.getNode(node);
    const isNew = log.everDurableIndex === 0 && log.durableTerm === 0;
    return (
      duplicate !== undefined && !log.hasAdvancedSince(duplicate.log) && (!log.isAlive || isNew)
    );
  }

  /**
   * Treats this machine as the node's original machine from now on, if the node has done nothing
   * since it was copied here. Returns whether it did so.
   */
  #tryMoveToMachine(instanceId: InstanceId): boolean {
    const { node, machineName } = instanceId;
    const duplicate = this.#getClone(machineName, node);
    const log = this.#checkers.clusterModel.getNode(node);
    if (duplicate === undefined || !this.#isUnchangedSinceCopy(instanceId)) return false;
    const { status, view } = duplicate;
    if (status === null || view === null) return false;
    const before = this.#originalMachines.get(node);
    if (before !== undefined) {
      // The previous machine now holds the outdated copy.
      this.#startHistory.recordMoveFrom(before, node);
      this.#clonesByMachine.set(before, {
        id: node,
        log: log.captureDurableState(),
        status: null,
        view: null,
      });
    }
    this.#originalMachines.set(node, machineName);
    this.#clonesByMachine.delete(machineName);
    if (log.isAlive) this.#checkers.onEnded(instanceId);
    log.rollBack(duplicate.log);
    this.#checkers.onStarted(instanceId, status, view);
    return true;
  }

  /** Returns true if the other checkers apply to this instance. */
  shouldCheckInstance(instanceId: InstanceId): boolean {
    return this.permanentLossReason === null && !this.#runsOnCloneMachine(instanceId);
  }

  #getClone(machine: InstanceId['machineName'], id: NodeId): DuplicateNode | undefined {
    const duplicate = this.#clonesByMachine.get(machine);
    return duplicate?.id === id ? duplicate : undefined;
  }

  #runsOnCloneMachine({ node, machineName }: InstanceId): boolean {
    return this.#originalMachines.get(node) !== machineName;
  }

  readonly onStarted = (instanceId: InstanceId, status: NodeStatus, view: TreeState): void => {
    const { node, machineName } = instanceId;
    if (!this.#originalMachines.has(node)) this.#originalMachines.set(node, machineName);
    this.#nodeByMachine.set(machineName, node);
    const log = this.#checkers.clusterModel.getNode(node);
    const copy = this.#pendingCopyByMachine.get(machineName);
    this.#pendingCopyByMachine.delete(machineName);
    // The copy was taken before this node was first observed.
    if (copy !== undefined && copy.ownerId !== node && log.boot !== null) {
      this.#rolledBackNodes.add(node);
      this.#startHistory.recordCopy(machineName, node, copy.copiedAtMs);
      if (this.#runsOnCloneMachine(instanceId)) {
        this.#clonesByMachine.set(machineName, {
          id: node,
          log: emptyCopy,
          status: null,
          view: null,
        });
        this.#checkers.onRolledBack(node, null);
      } else {
        this.#checkers.onRolledBack(node, emptyCopy);
        this.#startHistory.restorePeerContacts(node, new Map());
      }
    }
    if (status.raft.suspect !== null) this.#instancesSuspectingLoss.add(instanceId);
    this.#commitIndexAtStart.set(instanceId, status.raft.commitIndex);
    this.#startHistory.onStarted(instanceId);
    const duplicate = this.#getClone(machineName, node);
    if (duplicate !== undefined)
      this.#clonesByMachine.set(machineName, { ...duplicate, status, view });
    this.#runningInstances.add(instanceId);
    if (this.shouldCheckInstance(instanceId)) this.#checkers.onStarted(instanceId, status, view);
  };

  readonly onEnded = (instanceId: InstanceId): void => {
    this.#runningInstances.delete(instanceId);
    this.#startHistory.onEnded(instanceId);
    if (!this.#runsOnCloneMachine(instanceId)) this.#checkers.onEnded(instanceId);
  };

  readonly onSaveStarted = (instanceId: InstanceId, batch: PersistRequest): void => {
    if (batch.snapshot !== null || batch.truncateFrom !== null)
      this.#keptWrites.onDiscard(instanceId);
    this.#keptWrites.onParticipation(instanceId);
    this.#checkParticipation(instanceId);
    if (this.shouldCheckInstance(instanceId)) this.#checkers.onSaveStarted(instanceId, batch);
  };

  readonly onSaved = (instanceId: InstanceId): void => {
    if (this.shouldCheckInstance(instanceId)) this.#checkers.onSaved(instanceId);
  };

  readonly onSent = (instanceId: InstanceId, to: NodeId, frame: PeerFrame): void => {
    this.#keptWrites.onParticipation(instanceId);
    this.#checkParticipation(instanceId, true);
    if (frame.messages.length === 0) return;
    if (this.shouldCheckInstance(instanceId)) this.#checkers.onSent(instanceId, to, frame);
    else if (this.permanentLossReason !== null && !this.#mayTermHaveTwoLeaders)
      this.#checkers.onSentAfterDataLoss(instanceId, frame);
  };

  readonly onReceive = (instanceId: InstanceId, from: NodeId, localMs: number): void => {
    if (!this.#runsOnCloneMachine(instanceId)) this.#startHistory.onReceive(instanceId.node, from);
    if (this.shouldCheckInstance(instanceId)) this.#checkers.onReceive(instanceId, from, localMs);
  };

  readonly onPeerStartsReceived = (instanceId: InstanceId, peer: NodeId): void => {
    this.#startHistory.onPeerStartsReceived(instanceId, peer);
  };

  readonly onOutdatedCopyFound = (instanceId: InstanceId, id: NodeId): void =>
    this.#keptWrites.onDetected(instanceId, id);

  readonly onApplied = (instanceId: InstanceId, view: TreeState): void => {
    const { outgoing, voters } = view.membership;
    // A sole voter needs no peer: its writes are visible to clients at once.
    const isAlone = outgoing === null && voters.length === 1 && voters[0] === instanceId.node;
    // A copy is checked from the state that it has when it first participates.
    const { machineName, node } = instanceId;
    const duplicate = this.#getClone(machineName, node);
    if (duplicate?.view) this.#clonesByMachine.set(machineName, { ...duplicate, view });
    // Replaying its own committed entries affects no other node.
    const isReplay = view.appliedIndex <= (this.#commitIndexAtStart.get(instanceId) ?? 0);
    if (!isReplay) this.#checkParticipation(instanceId, isAlone);
    if (this.shouldCheckInstance(instanceId)) this.#checkers.onApplied(instanceId, view);
  };

  readonly onEvent = (instanceId: InstanceId, event: Event): void => {
    if (this.shouldCheckInstance(instanceId)) this.#checkers.onEvent(instanceId, event);
  };

  readonly onSnapshotInstalled = (instanceId: InstanceId, oldest: number): void => {
    this.#keptWrites.onDiscard(instanceId);
    if (this.shouldCheckInstance(instanceId))
      this.#checkers.onSnapshotInstalled(instanceId, oldest);
  };

  readonly onStatus = (instanceId: InstanceId, status: NodeStatus): void => {
    if (status.isDataDirectoryReverted) this.#stoppedNodes.add(instanceId.node);
    if (status.raft.suspect !== null) this.#suspectedLossAtMs.set(instanceId.node, this.#now());
    if (this.shouldCheckInstance(instanceId)) this.#checkers.onStatus(instanceId, status);
  };

  readonly onEntriesSentFromDisk = (count: number): void =>
    this.#checkers.onEntriesSentFromDisk?.(count);

  readonly onDataSetAside = (instanceId: InstanceId): void => {
    this.#keptWrites.onDiscard(instanceId);
    // The instance is giving way to another instance with the same node id, which runs on a
    // different copy of the data directory.
    for (const other of this.#runningInstances)
      if (other !== instanceId && other.node === instanceId.node) return;
    if (this.shouldCheckInstance(instanceId)) this.#checkers.onDataSetAside(instanceId);
  };
}
