import { assert, limits, type Membership, type NodeId } from '../../../base/index.ts';
import { hasQuorum } from '../../../core/raft/index.ts';

/**
 * How long a node that is a quorum by itself waits for peers, any of which may have seen a later start of it. In this
 * time, members that joined later can dial it, and it can find known members at their current addresses.
 */
const aloneMs = limits.peerRedialMsMax + limits.startConfirmMs;

/** The phases follow each other in this order. A node can skip `waiting` or `active`, but never goes back. */
type Phase =
  | {
      readonly kind: 'waiting';
      /** Since when a quorum has confirmed the start without interruption. */
      quorumAtMs: number | null;
      /** When the peers were last asked for their boot histories. */
      requestedAtMs: number | null;
    }
  | { readonly kind: 'active' }
  | {
      readonly kind: 'olderCopy';
      readonly wasWaiting: boolean;
      /** True if the other voters lack entries of this node that may have been committed. */
      readonly isOverruled: boolean;
    };

/** Keeps a restarted node out of Raft until enough peers have confirmed that its data directory is current. */
export class StartupConfirmation {
  readonly #id: NodeId;
  /**
   * Connected peers that have confirmed this start: the boot histories exchanged with them showed
   * no conflict.
   */
  readonly #confirmingPeers = new Set<NodeId>();
  #phase: Phase;

  constructor(id: NodeId, mustWait: boolean) {
    this.#id = id;
    this.#phase = mustWait
      ? { kind: 'waiting', quorumAtMs: null, requestedAtMs: null }
      : { kind: 'active' };
  }

  get phase(): Phase['kind'] {
    return this.#phase.kind;
  }

  /** True if the node has not been active since it started. */
  get isUnconfirmed(): boolean {
    const phase = this.#phase;
    return phase.kind === 'olderCopy' ? phase.wasWaiting : phase.kind === 'waiting';
  }

  get isOverruled(): boolean {
    return this.#phase.kind === 'olderCopy' && this.#phase.isOverruled;
  }

  confirm(peer: NodeId): void {
    this.#confirmingPeers.add(peer);
  }

  revoke(peer: NodeId): void {
    this.#confirmingPeers.delete(peer);
  }

  /** Returns those of `peers` that have not confirmed the start. */
  unconfirmedPeers(peers: readonly NodeId[]): NodeId[] {
    return peers.filter((peer) => !this.#confirmingPeers.has(peer));
  }

  hasQuorum(membership: Membership): boolean {
    // Only this node may know of a joint membership, so the voters from before the change decide.
    const { voters, outgoing } = membership;
    const agrees = (voter: NodeId) => voter === this.#id || this.#confirmingPeers.has(voter);
    return hasQuorum({ ...membership, voters: outgoing ?? voters, outgoing: null }, agrees);
  }

  /**
   * Activates the node once it has been eligible for long enough, and then returns true. It waits for all of `peers`
   * up to a timeout, which is longer if none of them has confirmed.
   */
  tryActivate(nowMs: number, isEligible: boolean, peers: readonly NodeId[]): boolean {
    const phase = this.#phase;
    assert(
      phase.kind === 'waiting',
      'N5: only a node that is waiting for confirmation may become active',
    );
    if (!isEligible) {
      phase.quorumAtMs = null;
      return false;
    }
    phase.quorumAtMs ??= nowMs;
    const missing = this.unconfirmedPeers(peers).length;
    const waitedMs = nowMs - phase.quorumAtMs;
    if (missing === peers.length && waitedMs < aloneMs) return false;
    if (missing > 0 && waitedMs < limits.startConfirmMs) return false;
    this.#phase = { kind: 'active' };
    return true;
  }

  /** Returns true at intervals while the node waits without a quorum. */
  shouldQueryAgain(nowMs: number): boolean {
    const phase = this.#phase;
    if (phase.kind !== 'waiting' || phase.quorumAtMs !== null) return false;
    phase.requestedAtMs ??= nowMs;
    if (nowMs - phase.requestedAtMs < aloneMs) return false;
    phase.requestedAtMs = nowMs;
    return true;
  }

  /**
   * Marks the data directory as an outdated copy, which is final. Returns false if it was already
   * marked.
   */
  markDataOutdated(isOverruled: boolean): boolean {
    const isNew = this.#phase.kind !== 'olderCopy';
    this.#phase = {
      kind: 'olderCopy',
      wasWaiting: this.isUnconfirmed,
      isOverruled: isOverruled || this.isOverruled,
    };
    return isNew;
  }

  evict(shouldEvict: (peer: NodeId) => boolean): void {
    for (const peer of this.#confirmingPeers)
      if (shouldEvict(peer)) this.#confirmingPeers.delete(peer);
  }
}
