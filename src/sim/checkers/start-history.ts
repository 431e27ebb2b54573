import { limits, type NodeId } from '../../base/index.ts';
import type { InstanceId } from '../witness.ts';

type Machine = InstanceId['on'];

/** The latest instance of a node that a peer has heard from, and the period of contact. */
type PeerContact = { readonly start: InstanceId; readonly sinceMs: number; untilMs: number };

type PeerContacts = ReadonlyMap<NodeId, Readonly<PeerContact>>;

/** A node on an outdated copy of its data directory that has not yet participated. */
type OlderCopy = {
  readonly id: NodeId;
  readonly copiedMs: number;
  start: { readonly life: InstanceId; readonly atMs: number } | null;
  /** The peers that it has exchanged messages with since that start. */
  readonly met: Set<NodeId>;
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
  readonly #savedWithinMs: (id: NodeId) => number;
  readonly #last = new Map<NodeId, InstanceId>();
  /** For each node, what its data directory records about its peers. */
  readonly #known = new Map<NodeId, Map<NodeId, PeerContact>>();
  readonly #ended = new WeakSet<InstanceId>();
  readonly #older = new Map<Machine, OlderCopy>();

  /**
   * @param savedWithinMs  the time after which a node has persisted that it heard from an instance.
   */
  constructor(now: () => number, savedWithinMs: (id: NodeId) => number) {
    this.#now = now;
    this.#savedWithinMs = savedWithinMs;
  }

  /** Returns what a copy of this node's data directory, taken now, would record about its peers. */
  knownTo(id: NodeId): PeerContacts {
    return new Map([...(this.#known.get(id) ?? [])].map(([of, heard]) => [of, { ...heard }]));
  }

  /** Restores the records that `knownTo` returned when the copy was taken. */
  putBack(id: NodeId, known: PeerContacts): void {
    this.#known.set(id, new Map([...known].map(([of, heard]) => [of, { ...heard }])));
  }

  /** Records that the machine holds the data directory of `id` as of `copiedMs`. */
  recordCopy(machine: Machine, id: NodeId, copiedMs: number): void {
    this.#older.set(machine, { id, copiedMs, start: null, met: new Set() });
  }

  /**
   * Records that, since its last start on this machine, the node has moved to another machine with
   * a copy of its data directory.
   */
  movedFrom(machine: Machine, id: NodeId): void {
    this.recordCopy(machine, id, this.#last.get(id)?.openedMs ?? this.#now());
  }

  /**
   * Records that an instance started. An instance on an outdated data directory sends no frames
   * until it participates, so it does not yet count as the node's latest instance.
   */
  started(instanceId: InstanceId): void {
    const older = this.#older.get(instanceId.on);
    if (older?.id !== instanceId.node) {
      this.#last.set(instanceId.node, instanceId);
      return;
    }
    older.start = { life: instanceId, atMs: this.#now() };
    older.met.clear();
  }

  /** A frame of `from` reached `by`. */
  heard(by: NodeId, from: NodeId): void {
    const start = this.#last.get(from);
    if (start === undefined) return;
    const known = this.#known.get(by) ?? new Map<NodeId, PeerContact>();
    this.#known.set(by, known);
    const heard = known.get(from);
    if (heard?.start === start) heard.untilMs = this.#now();
    else known.set(from, { start, sinceMs: this.#now(), untilMs: this.#now() });
  }

  /** Records that this instance has learned which node starts `peer` knows of. */
  met(instanceId: InstanceId, peer: NodeId): void {
    const older = this.#older.get(instanceId.on);
    if (older?.start?.life === instanceId) older.met.add(peer);
  }

  ended(instanceId: InstanceId): void {
    this.#ended.add(instanceId);
  }

  /** Returns true if the instance runs on an outdated copy and has not participated. */
  isOlder(instanceId: InstanceId): boolean {
    return this.#older.get(instanceId.on)?.start?.life === instanceId;
  }

  /**
   * Returns a peer that this instance has met and that can detect the rollback, or `null` if there
   * is none.
   */
  findDetector({ node, on }: InstanceId): NodeId | null {
    const older = this.#older.get(on);
    for (const peer of older?.met ?? []) {
      const heard = this.#known.get(peer)?.get(node);
      if (older === undefined || heard === undefined) continue;
      const isSaved = heard.untilMs - heard.sinceMs > this.#savedWithinMs(peer);
      if (isSaved && this.#provesRollback(heard, older)) return peer;
    }
    return null;
  }

  #provesRollback({ start, untilMs }: PeerContact, older: OlderCopy): boolean {
    if (start.openedMs >= older.copiedMs) return true;
    const overlapMs = untilMs - (older.start?.atMs ?? untilMs);
    return (
      (!this.#ended.has(start) && overlapMs > staleLinkMs) ||
      untilMs - older.copiedMs > progressKnownWithinMs
    );
  }

  /**
   * Returns true if the copy was taken during the previous instance. The node may then have
   * forgotten a vote in the current term.
   */
  isRecentCopy({ node, on }: InstanceId): boolean {
    return (this.#last.get(node)?.openedMs ?? 0) < (this.#older.get(on)?.copiedMs ?? 0);
  }

  /** Records that the copy is now the node's real data directory. */
  participates({ node, on }: InstanceId): void {
    const start = this.#older.get(on)?.start ?? null;
    if (start !== null) this.#last.set(node, start.life);
    this.#older.delete(on);
  }
}
