import type { NodeId } from '../../../base/index.ts';
import type { PeerLinks } from '../../../io/interfaces/index.ts';

/** Tracks which nodes to dial: all other members and, for a short time, removed members. */
export class Peers {
  readonly #self: NodeId;
  readonly #links: PeerLinks;
  readonly #removedMemberLingerMs: number;
  #members: ReadonlyMap<NodeId, string> = new Map();
  /** Members that other nodes reported. Used only while this node knows no other members. */
  #reportedMembers: ReadonlyMap<NodeId, string> = new Map();
  /** This node's own address in the membership. */
  #ownAddress: string | undefined;
  readonly #removedMembers = new Map<
    NodeId,
    { readonly address: string; readonly untilMs: number }
  >();

  /**
   * @param lingerMs how long a removed member's link stays open, so that it learns that its removal
   * was committed.
   */
  constructor(self: NodeId, links: PeerLinks, lingerMs: number) {
    this.#self = self;
    this.#removedMemberLingerMs = lingerMs;
    this.#links = links;
  }

  /** Sets the current members, which may come from an uncommitted entry (R10). */
  setMembers(addresses: ReadonlyMap<NodeId, string>, nowMs: number): void {
    for (const [id, address] of this.#members) {
      if (!addresses.has(id))
        this.#removedMembers.set(id, { address, untilMs: nowMs + this.#removedMemberLingerMs });
    }
    const members = new Map(addresses);
    this.#ownAddress = members.get(this.#self);
    members.delete(this.#self);
    for (const id of members.keys()) this.#removedMembers.delete(id);
    this.#members = members;
    this.#updateDialledPeers();
  }

  /**
   * Sets the members that other nodes reported. This node's data directory may date from when it
   * was the only member.
   */
  setReportedMembers(addresses: ReadonlyMap<NodeId, string>): void {
    this.#reportedMembers = addresses;
    this.#updateDialledPeers();
  }

  /** Closes and reopens all outgoing links. */
  redial(): void {
    this.#links.setPeers(new Map());
    this.#updateDialledPeers();
  }

  ids(): Iterable<NodeId> {
    return this.#members.keys();
  }

  /**
   * Returns the members that may not support `version`. `isConnected` is true if a member is connected
   * with an older version, and false if it is not connected.
   */
  membersWithoutVersion(version: number): { readonly id: NodeId; readonly isConnected: boolean }[] {
    return [...this.#members.keys()].flatMap((id) => {
      const peerVersion = this.#links.getProtocolVersion(id);
      return peerVersion !== null && peerVersion >= version
        ? []
        : [{ id, isConnected: peerVersion !== null }];
    });
  }

  isPeer(id: NodeId): boolean {
    return this.#members.has(id);
  }

  /**
   * Stops dialling removed members once their grace period has passed. With `shouldRedial`, also
   * reconnects so that peers send their boot histories again.
   */
  expireRemovedMembers(nowMs: number, shouldRedial = false): void {
    if (shouldRedial) this.redial();
    let ended = false;
    for (const [id, { untilMs }] of this.#removedMembers) {
      if (untilMs > nowMs) continue;
      this.#removedMembers.delete(id);
      ended = true;
    }
    if (ended) this.#updateDialledPeers();
  }

  #updateDialledPeers(): void {
    const dialled = new Map(this.#members.size === 0 ? this.#reportedMembers : this.#members);
    for (const [id, { address }] of this.#removedMembers) dialled.set(id, address);
    if (this.#ownAddress !== undefined) dialled.set(this.#self, this.#ownAddress);
    this.#links.setPeers(dialled);
  }
}
