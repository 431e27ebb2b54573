import type { NodeId } from '../../../base/index.ts';
import type { PeerLinks } from '../../../io/interfaces/index.ts';

/** Tracks which nodes to dial: all other members and, for a short time, removed members. */
export class Peers {
  readonly #self: NodeId;
  readonly #links: PeerLinks;
  readonly #removedMemberLingerMs: number;
  #otherMemberAddressById: ReadonlyMap<NodeId, string> = new Map();
  /** Members that other nodes reported. Used only while this node knows no other members. */
  #fallbackMemberAddresses: ReadonlyMap<NodeId, string> = new Map();
  /** This node's own address in the membership. */
  #ownAddress: string | undefined;
  readonly #lingeringRemovedMembers = new Map<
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
    for (const [id, address] of this.#otherMemberAddressById) {
      if (!addresses.has(id))
        this.#lingeringRemovedMembers.set(id, {
          address,
          untilMs: nowMs + this.#removedMemberLingerMs,
        });
    }
    const members = new Map(addresses);
    this.#ownAddress = members.get(this.#self);
    members.delete(this.#self);
    for (const id of members.keys()) this.#lingeringRemovedMembers.delete(id);
    this.#otherMemberAddressById = members;
    this.#updateDialledPeers();
  }

  /**
   * Sets the members that other nodes reported. This node's data directory may date from when it
   * was the only member.
   */
  setReportedMembers(addresses: ReadonlyMap<NodeId, string>): void {
    this.#fallbackMemberAddresses = addresses;
    this.#updateDialledPeers();
  }

  /** Closes and reopens all outgoing links. A node that knows no other member dials `reporters`. */
  redial(reporters: ReadonlyMap<NodeId, string> = new Map()): void {
    this.#fallbackMemberAddresses = new Map([...this.#fallbackMemberAddresses, ...reporters]);
    this.#links.setPeers(new Map());
    this.#updateDialledPeers();
  }

  ids(): Iterable<NodeId> {
    return this.#otherMemberAddressById.keys();
  }

  /**
   * Returns the members that may not support `version`. `isConnected` is true if a member is connected
   * with an older version, and false if it is not connected.
   */
  membersWithoutVersion(version: number): { readonly id: NodeId; readonly isConnected: boolean }[] {
    return [...this.#otherMemberAddressById.keys()].flatMap((id) => {
      const peerVersion = this.#links.getProtocolVersion(id);
      return peerVersion !== null && peerVersion >= version
        ? []
        : [{ id, isConnected: peerVersion !== null }];
    });
  }

  isPeer(id: NodeId): boolean {
    return this.#otherMemberAddressById.has(id);
  }

  /** Stops dialling removed members once their grace period has passed. */
  expireRemovedMembers(nowMs: number): void {
    let ended = false;
    for (const [id, { untilMs }] of this.#lingeringRemovedMembers) {
      if (untilMs > nowMs) continue;
      this.#lingeringRemovedMembers.delete(id);
      ended = true;
    }
    if (ended) this.#updateDialledPeers();
  }

  #updateDialledPeers(): void {
    const dialled = new Map(
      this.#otherMemberAddressById.size === 0
        ? this.#fallbackMemberAddresses
        : this.#otherMemberAddressById,
    );
    for (const [id, { address }] of this.#lingeringRemovedMembers) dialled.set(id, address);
    if (this.#ownAddress !== undefined) dialled.set(this.#self, this.#ownAddress);
    this.#links.setPeers(dialled);
  }
}
