import type { NodeId } from '../../base/index.ts';
import type { PeerLinks } from '../../io/interfaces/index.ts';

/** Whom this node dials: all other members, and for a while those that left. */
export class Peers {
  readonly #self: NodeId;
  readonly #links: PeerLinks;
  readonly #keptMs: number;
  #members: ReadonlyMap<NodeId, string> = new Map();
  /** Members by the word of others, for a node that knows of none. */
  #reported: ReadonlyMap<NodeId, string> = new Map();
  /** This node's own address by the membership. */
  #own: string | undefined;
  readonly #departed = new Map<NodeId, { readonly address: string; readonly untilMs: number }>();

  /** @param keptMs  a removed member's link stays open so long, so that it hears of the commit. */
  constructor(self: NodeId, links: PeerLinks, keptMs: number) {
    this.#self = self;
    this.#keptMs = keptMs;
    this.#links = links;
  }

  /** The members as of now; also those of an entry that is not committed yet (R10). */
  set(addresses: ReadonlyMap<NodeId, string>, nowMs: number): void {
    for (const [id, address] of this.#members) {
      if (!addresses.has(id)) this.#departed.set(id, { address, untilMs: nowMs + this.#keptMs });
    }
    const members = new Map(addresses);
    this.#own = members.get(this.#self);
    members.delete(this.#self);
    for (const id of members.keys()) this.#departed.delete(id);
    this.#members = members;
    this.#dial();
  }

  /** Others say that these are the members. This node's data folder may be from a time when it was alone. */
  reported(addresses: ReadonlyMap<NodeId, string>): void {
    this.#reported = addresses;
    this.#dial();
  }

  /** Begins every link anew that was opened from here. */
  redial(): void {
    this.#links.setPeers(new Map());
    this.#dial();
  }

  ids(): Iterable<NodeId> {
    return this.#members.keys();
  }

  /** Members that may not speak `version`. `isThere`: they speak an older one, else there is no link with them. */
  notSpeaking(version: number): { readonly id: NodeId; readonly isThere: boolean }[] {
    return [...this.#members.keys()].flatMap((id) => {
      const spoken = this.#links.versionOf(id);
      return spoken !== null && spoken >= version ? [] : [{ id, isThere: spoken !== null }];
    });
  }

  isPeer(id: NodeId): boolean {
    return this.#members.has(id);
  }

  /** @param isAskedAnew  what peers say on a new link is to be heard again. */
  expire(nowMs: number, isAskedAnew = false): void {
    if (isAskedAnew) this.redial();
    let ended = false;
    for (const [id, { untilMs }] of this.#departed) {
      if (untilMs > nowMs) continue;
      this.#departed.delete(id);
      ended = true;
    }
    if (ended) this.#dial();
  }

  #dial(): void {
    const dialled = new Map(this.#members.size === 0 ? this.#reported : this.#members);
    for (const [id, { address }] of this.#departed) dialled.set(id, address);
    if (this.#own !== undefined) dialled.set(this.#self, this.#own);
    this.#links.setPeers(dialled);
  }
}
