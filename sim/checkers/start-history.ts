import { limits, type NodeId } from '../../src/base/index.ts';
import type { InstanceId } from '../witness.ts';

type MachineName = InstanceId['machineName'];

/** The latest instance of a node that a peer has heard from, and the period of contact. */
type PeerContact = {
  readonly instanceId: InstanceId;
  readonly firstContactMs: number;
  lastContactMs: number;
};

type PeerContacts = ReadonlyMap<NodeId, Readonly<PeerContact>>;

/** A node on an outdated copy of its data directory that has not yet participated. */
type OlderCopy = {
  readonly id: NodeId;
  readonly copiedAtMs: number;
  start: { readonly instanceId: InstanceId; readonly atMs: number } | null;
  /** The peers that it has exchanged messages with since that start. */
  readonly contactedPeers: Set<NodeId>;
};

/**
 * A running node announces its progress every 10 s on a clock that may be slow, and peers persist
 * it together with their own announcement.
 */
const progressKnownWithinMs = 25_000;

/**
 * If a peer is still connected to the original node this long after a duplicate started, it knows
 * that both are running. A connection that closes sooner may already have been dead.
 */
const staleLinkMs =
  (limits.peerIdleIntervalsMax + 1) * limits.peerIdleMs + 2 * limits.peerRedialMsMax;

/**
 * Determines which peers can detect that a node's data directory is an outdated copy: those that
 * heard from a later instance, or from the same instance long enough after the copy was taken.
 * While all of them are absent, the rollback is undetectable, and the votes and acknowledgements
 * that the node sent after the copy are lost.
 */
export class StartHistory {
  readonly #now: () => number;
  readonly #getSaveDelayMsMax: (id: NodeId) => number;
  readonly #latestInstanceByNode = new Map<NodeId, InstanceId>();
  /** For each node, what its data directory records about its peers. */
  readonly #peerContactsByNode = new Map<NodeId, Map<NodeId, PeerContact>>();
  readonly #endedInstances = new WeakSet<InstanceId>();
  readonly #olderCopiesByMachine = new Map<MachineName, OlderCopy>();

  /**
   * @param getSaveDelayMsMax  returns the time after which a node has persisted that it heard from
   * an instance.
   */
  constructor(now: () => number, getSaveDelayMsMax: (id: NodeId) => number) {
    this.#now = now;
    this.#getSaveDelayMsMax = getSaveDelayMsMax;
  }

  /** Returns what a copy of this node's data directory, taken now, would record about its peers. */
  copyPeerContacts(id: NodeId): PeerContacts {
    return new Map(
      [...(this.#peerContactsByNode.get(id) ?? [])].map(([of, heard]) => [of, { ...heard }]),
    );
  }

  /** Restores the records that `copyPeerContacts` returned when the copy was taken. */
  restorePeerContacts(id: NodeId, known: PeerContacts): void {
    this.#peerContactsByNode.set(id, new Map([...known].map(([of, heard]) => [of, { ...heard }])));
  }

  /** Records that the machine holds the data directory of `id` as of `copiedAtMs`. */
  recordCopy(machine: MachineName, id: NodeId, copiedAtMs: number): void {
    this.#olderCopiesByMachine.set(machine, {
      id,
      copiedAtMs,
      start: null,
      contactedPeers: new Set(),
    });
  }

  /**
   * Records that, since its last start on this machine, the node has moved to another machine with
   * a copy of its data directory.
   */
  recordMoveFrom(machine: MachineName, id: NodeId): void {
    this.recordCopy(machine, id, this.#latestInstanceByNode.get(id)?.openedAtMs ?? this.#now());
  }

  /**
   * Records that an instance started. An instance on an outdated data directory sends no frames
   * until it participates, so it does not yet count as the node's latest instance.
   */
  onStarted(instanceId: InstanceId): void {
    const older = this.#olderCopiesByMachine.get(instanceId.machineName);
    if (older?.id !== instanceId.node) {
      this.#latestInstanceByNode.set(instanceId.node, instanceId);
      return;
    }
    older.start = { instanceId, atMs: this.#now() };
    older.contactedPeers.clear();
  }

  /** A frame of `from` reached `by`. */
  onReceive(by: NodeId, from: NodeId): void {
    const instanceId = this.#latestInstanceByNode.get(from);
    if (instanceId === undefined) return;
    const known = this.#peerContactsByNode.getOrInsert(by, new Map<NodeId, PeerContact>());
    const heard = known.get(from);
    if (heard?.instanceId === instanceId) heard.lastContactMs = this.#now();
    else known.set(from, { instanceId, firstContactMs: this.#now(), lastContactMs: this.#now() });
  }

  /** Records that this instance has learned which node starts `peer` knows of. */
  onPeerStartsReceived(instanceId: InstanceId, peer: NodeId): void {
    const older = this.#olderCopiesByMachine.get(instanceId.machineName);
    if (older?.start?.instanceId === instanceId) older.contactedPeers.add(peer);
  }

  onEnded(instanceId: InstanceId): void {
    this.#endedInstances.add(instanceId);
  }

  /** Returns true if the instance runs on an outdated copy and has not participated. */
  runsOnOlderCopy(instanceId: InstanceId): boolean {
    return this.#olderCopiesByMachine.get(instanceId.machineName)?.start?.instanceId === instanceId;
  }

  /**
   * Returns a peer that this instance has met and that can detect the rollback, or `null` if there
   * is none.
   */
  findPeerDetectingRollback({ node, machineName }: InstanceId): NodeId | null {
    const older = this.#olderCopiesByMachine.get(machineName);
    for (const peer of older?.contactedPeers ?? []) {
      const heard = this.#peerContactsByNode.get(peer)?.get(node);
      if (older === undefined || heard === undefined) continue;
      const isSaved = heard.lastContactMs - heard.firstContactMs > this.#getSaveDelayMsMax(peer);
      if (isSaved && this.#provesRollback(heard, older)) return peer;
    }
    return null;
  }

  #provesRollback({ instanceId, lastContactMs }: PeerContact, older: OlderCopy): boolean {
    if (instanceId.openedAtMs >= older.copiedAtMs) return true;
    const overlapMs = lastContactMs - (older.start?.atMs ?? lastContactMs);
    return (
      (!this.#endedInstances.has(instanceId) && overlapMs > staleLinkMs) ||
      lastContactMs - older.copiedAtMs > progressKnownWithinMs
    );
  }

  /**
   * Returns true if the copy was taken during the previous instance. The node may then have
   * forgotten a vote in the current term.
   */
  wasCopiedDuringLastInstance({ node, machineName }: InstanceId): boolean {
    return (
      (this.#latestInstanceByNode.get(node)?.openedAtMs ?? 0) <
      (this.#olderCopiesByMachine.get(machineName)?.copiedAtMs ?? 0)
    );
  }

  /** Records that the copy is now the node's real data directory. */
  recordParticipation({ node, machineName }: InstanceId): void {
    const start = this.#olderCopiesByMachine.get(machineName)?.start ?? null;
    if (start !== null) this.#latestInstanceByNode.set(node, start.instanceId);
    this.#olderCopiesByMachine.delete(machineName);
  }
}
