import type { NodeId } from '../../../base/index.ts';

type Timestamp = { readonly atMs: number; readonly ownStallTotalMs: number };

/** A tick that is late by less than this counts as event loop jitter, not as a stall. */
const stallMsMin = 100;

/**
 * Tracks when each peer last sent a message, and how long this node itself has stalled. Local
 * stalls are subtracted from a peer's silence, so that they never make the peer look unresponsive.
 */
export class PeerLiveness {
  readonly #lastHeard = new Map<NodeId, Timestamp>();
  #tickIntervalMs: number;
  #linkProgressAtMs = Number.NEGATIVE_INFINITY;
  #ownStallTotalMs = 0;
  #lastTickAtMs: number;
  #leadingSince: Timestamp | null = null;
  #votersChangedAt: Timestamp;

  /** @param tickMs  the expected time until the first call of `onTick`. */
  constructor(nowMs: number, tickMs: number) {
    this.#tickIntervalMs = tickMs;
    this.#lastTickAtMs = nowMs;
    this.#votersChangedAt = this.#createTimestamp(nowMs);
  }

  /**
   * Every message that arrived before this time has been read, so messages read from now on are
   * newer.
   */
  get messagesReadThroughMs(): number {
    return this.#lastTickAtMs;
  }

  /** @param intervalMs  the expected time until the next call. */
  onTick(nowMs: number, intervalMs = this.#tickIntervalMs): void {
    this.#ownStallTotalMs = this.stalledMs(nowMs);
    this.#tickIntervalMs = intervalMs;
    this.#lastTickAtMs = nowMs;
  }

  /** Returns `nowMs` minus the total time this node has stalled. */
  awakeMs(nowMs: number): number {
    return nowMs - this.stalledMs(nowMs);
  }

  /**
   * Starts tracking these peers. A new peer's silence counts from now, so a member that was just
   * added is not considered dead, but one that never connects eventually is.
   */
  track(peers: Iterable<NodeId>, nowMs: number): void {
    for (const peer of peers) if (!this.#lastHeard.has(peer)) this.#recordHeardFrom(peer, nowMs);
  }

  /**
   * Records a message from a peer. Unknown ids are ignored, since a peer can connect under any
   * number of ids.
   */
  onMessage(peer: NodeId, nowMs: number): void {
    if (this.#lastHeard.has(peer)) this.#recordHeardFrom(peer, nowMs);
  }

  /** Records that a message that is slow to transfer to or from `peer` made progress. */
  onLinkProgress(peer: NodeId, nowMs: number): void {
    if (!this.#lastHeard.has(peer)) return;
    this.#recordHeardFrom(peer, nowMs);
    this.#linkProgressAtMs = nowMs;
  }

  /** When a slow message to or from any peer last made progress, or `-Infinity` if none has. */
  get linkProgressAtMs(): number {
    return this.#linkProgressAtMs;
  }

  evictNonPeers(isPeer: (id: NodeId) => boolean): void {
    for (const id of this.#lastHeard.keys()) if (!isPeer(id)) this.#lastHeard.delete(id);
  }

  setLeading(yes: boolean, nowMs: number): void {
    if (!yes) this.#leadingSince = null;
    else this.#leadingSince ??= this.#createTimestamp(nowMs);
  }

  onVotersChanged(nowMs: number): void {
    this.#votersChangedAt = this.#createTimestamp(nowMs);
  }

  /**
   * Returns the time since the peer's last message, or since it became a peer if it has sent none.
   * Returns `null` for an unknown peer.
   */
  silentMs(peer: NodeId, nowMs: number): number | null {
    const heard = this.#lastHeard.get(peer);
    return heard === undefined ? null : this.#awakeMsSince(heard, nowMs);
  }

  leadingForMs(nowMs: number): number | null {
    return this.#leadingSince === null ? null : this.#awakeMsSince(this.#leadingSince, nowMs);
  }

  sinceVoterChangeMs(nowMs: number): number {
    return this.#awakeMsSince(this.#votersChangedAt, nowMs);
  }

  #recordHeardFrom(peer: NodeId, nowMs: number): void {
    this.#lastHeard.set(peer, this.#createTimestamp(nowMs));
  }

  #createTimestamp(nowMs: number): Timestamp {
    return { atMs: nowMs, ownStallTotalMs: this.stalledMs(nowMs) };
  }

  /**
   * Returns the total time this node has stalled. An overdue tick already counts, because after a
   * stall other callers may run before the ticker fires.
   */
  stalledMs(nowMs: number): number {
    const lateMs = nowMs - this.#lastTickAtMs - this.#tickIntervalMs;
    return this.#ownStallTotalMs + (lateMs >= stallMsMin ? lateMs : 0);
  }

  #awakeMsSince(from: Timestamp, nowMs: number): number {
    return Math.max(0, nowMs - from.atMs - (this.stalledMs(nowMs) - from.ownStallTotalMs));
  }
}
