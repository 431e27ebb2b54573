import type { NodeId, Prng } from '../../base/index.ts';
import { assert, limits, noBytes } from '../../base/index.ts';
import { repeat } from '../../io/async/index.ts';
import type { Clock, Logger, PeerEvents, PeerLinks, Timer } from '../../io/interfaces/index.ts';
import type { PeerFrame, PeerHello } from '../../protocol/index.ts';
import {
  countCommandBytes,
  decodePeerFrame,
  encodePeerFrame,
  splitPeerFrame,
} from '../../protocol/index.ts';
import { Dialler } from './dialler.ts';
import type { Link, LinkEvents } from './link.ts';
import { closeCodes } from './link.ts';
import { LinkLogger } from './link-logger.ts';

/** How long `stop` waits for links to close gracefully before it terminates them. */
const graceMs = 250;

export type LinksDeps = {
  readonly nodeId: NodeId;
  /** The host:port at which other nodes dial this node. */
  readonly address: string;
  /**
   * Returns more addresses to try besides those in the membership, since all members may have
   * moved.
   */
  readonly getExtraAddresses: () => readonly string[];
  readonly clock: Clock;
  /** Randomises the reconnection delays. */
  readonly prng: Prng;
  readonly logger: Logger;
  /**
   * Opens a link, or returns why the address cannot be dialled. `expect` returns the
   * reason to reject a hello, if any.
   */
  readonly dial: (
    address: string,
    expect: (theirs: PeerHello) => string | null,
    events: LinkEvents,
  ) => Link | string;
  /** Overrides for tests. Each defaults to `limits.<name>`. */
  readonly peerIdleMs?: number;
  readonly unsentPeerBytesMax?: number;
};

/** Traffic counters since the node started. */
export type PeerCounts = {
  readonly framesSent: number;
  readonly bytesSent: number;
  readonly framesReceived: number;
  readonly bytesReceived: number;
  /** Frames that were not sent because there was no link or its send buffer was full. */
  readonly framesDropped: number;
  /** The same for each current peer. */
  readonly framesDroppedByPeer: ReadonlyMap<NodeId, number>;
};

/**
 * Manages the peer links of one node. It dials addresses and identifies each peer from its hello,
 * because members may have moved or swapped addresses. Every node dials every peer, so two nodes
 * usually share two links. A node sends on the link that it dialled, and falls back to the inbound
 * one.
 */
export class Links implements PeerLinks {
  readonly #deps: LinksDeps;
  protected readonly linkLogger: LinkLogger;
  /** The other members and their addresses in the membership. */
  #memberAddressByPeer: ReadonlyMap<NodeId, string> = new Map();
  /**
   * This node's own address in the membership. If this node has moved, another member may be there
   * now.
   */
  #ownMembershipAddress: string | null = null;
  readonly #diallers = new Map<string, Dialler>();
  /** Diallers whose link is still closing. */
  readonly #closingDiallers = new Set<Dialler>();
  /** The established outbound link for each peer. */
  readonly #outboundByPeer = new Map<NodeId, Link>();
  /** All inbound links, including those still in the handshake. At most `limits.peerLinksMax`. */
  readonly #inbound = new Set<Link>();
  /** The established inbound link for each peer. */
  readonly #inboundByPeer = new Map<NodeId, Link>();
  readonly #sourceByLink = new WeakMap<Link, string>();
  /** True if a peer had no link at the last heartbeat. */
  #wasPeerMissing = false;
  /**
   * True if a peer was missing at two consecutive heartbeats, so that the extra addresses are
   * dialled too.
   */
  #dialsExtraAddresses = false;
  #events: PeerEvents | null = null;
  #heartbeatTimer: Timer | null = null;
  #stopped: Promise<void> | null = null;
  #onAllLinksClosed: (() => void) | null = null;
  /** When each member last announced a clean stop. */
  readonly #stopMsByPeer = new Map<NodeId, number>();
  #framesSent = 0;
  #bytesSent = 0;
  #framesReceived = 0;
  #bytesReceived = 0;
  #framesDropped = 0;
  #framesDroppedByPeer = new Map<NodeId, number>();

  constructor(deps: LinksDeps) {
    this.#deps = deps;
    this.linkLogger = new LinkLogger(deps.logger);
  }

  readonly #sharedEvents: Pick<LinkEvents, 'createStartReport' | 'onStartReport' | 'onProgress'> = {
    onProgress: ({ peer }, direction) => {
      if (peer !== null && this.#stopped === null)
        this.#events?.onFrameProgress(peer.nodeId, direction);
    },
    createStartReport: (peer) =>
      this.#events?.createHandshakeReport(peer.nodeId, this.#isLinkedElsewhere(peer)) ?? noBytes,
    onStartReport: (peer, report) => {
      if (this.#stopped !== null) return 'stopping';
      const isLinkedElsewhere = this.#isLinkedElsewhere(peer);
      const refusal =
        this.#events?.onHandshakeReport(peer.nodeId, peer.address, isLinkedElsewhere, report) ??
        null;
      const { nodeId } = this.#deps;
      // Reject a peer with this node's id only after processing its boot history, so that the node
      // on the copied data directory learns that it must give up the id.
      const isCopy = peer.nodeId === nodeId;
      return refusal ?? (isCopy ? `node id: peer has the same id as this node, ${nodeId}` : null);
    },
  };

  start(events: PeerEvents): void {
    assert(this.#events === null, 'links must be started only once');
    this.#events = events;
    const { clock, peerIdleMs = limits.peerIdleMs } = this.#deps;
    this.#heartbeatTimer = repeat(clock, peerIdleMs, () => this.#checkLinks());
  }

  setPeers(addresses: ReadonlyMap<NodeId, string>): void {
    assert(this.#events !== null, 'links must be started before they are given peers');
    if (this.#stopped !== null) return;
    const { nodeId } = this.#deps;
    const before = this.#memberAddressByPeer;
    const peers = new Map(addresses);
    peers.delete(nodeId);
    this.#memberAddressByPeer = peers;
    for (const id of this.#stopMsByPeer.keys()) if (!peers.has(id)) this.#stopMsByPeer.delete(id);
    this.#framesDroppedByPeer = new Map(
      [...peers.keys()].map((id) => [id, this.#framesDroppedByPeer.get(id) ?? 0]),
    );
    this.#ownMembershipAddress = addresses.get(nodeId) ?? null;
    for (const dialler of this.#diallers.values()) {
      const { peer } = dialler;
      if (peer === null) continue;
      const now = peers.get(peer.nodeId);
      const isAddressUnchanged = now === before.get(peer.nodeId);
      const isAtMemberAddress =
        isAddressUnchanged || now === dialler.address || now === peer.address;
      if (now === undefined || !isAtMemberAddress) this.#drop(dialler);
    }
    this.#updateDiallers();
  }

  send(to: NodeId, frame: PeerFrame): void {
    const link = this.#linkTo(to);
    if (link === null || link.unsentBytes >= this.#unsentBytesMax()) {
      this.#countDroppedFrame(to);
      return;
    }
    // The peer handles no message of a frame until all of the frame has arrived.
    const isSingleMessage = frame.messages.length + frame.nodeMessages.length === 1;
    const bytesMax = isSingleMessage ? limits.nodeFrameBytesMax : limits.batchBytesMax;
    const bytes = countCommandBytes(frame) <= bytesMax ? encodePeerFrame(frame) : null;
    if (bytes !== null && bytes.length <= bytesMax) this.#sendBytes(link, bytes);
    else this.#sendInParts(to, link, frame);
  }

  getProtocolVersion(peer: NodeId): number | null {
    return this.#linkTo(peer)?.peer?.version ?? null;
  }

  unsentBytes(to: NodeId): number {
    return this.#linkTo(to)?.unsentBytes ?? 0;
  }

  get isRunning(): boolean {
    return this.#events !== null && this.#stopped === null;
  }

  /** True if no more inbound links can be accepted. */
  get isAtInboundLinkLimit(): boolean {
    return this.#inbound.size >= limits.peerLinksMax;
  }

  /** Registers an inbound link that was created with `createInboundEvents`. */
  accept(link: Link): void {
    this.#inbound.add(link);
  }

  /** Creates the callbacks for an inbound link. `from` is its remote address, for the log. */
  createInboundEvents(from: string): LinkEvents {
    return {
      ...this.#sharedEvents,
      onUp: (link) => {
        const hello = link.peer;
        assert(hello !== null, 'an established link must have the hello of its peer');
        // The peer has opened a new link, so its previous one is obsolete.
        this.#inboundByPeer
          .get(hello.nodeId)
          ?.close(closeCodes.replaced, 'replaced by another link', true);
        this.#inboundByPeer.set(hello.nodeId, link);
        this.#sourceByLink.set(link, from);
        this.#onInboundHello(hello);
        this.#onUp(hello.nodeId, link);
      },
      onFrame: (link, bytes) => {
        if (link.peer !== null) this.#onFrame(link.peer.nodeId, link, bytes);
      },
      onDown: (link, reason, expected) => {
        this.#inbound.delete(link);
        const peer = link.peer?.nodeId ?? null;
        if (peer !== null && this.#inboundByPeer.get(peer) === link)
          this.#inboundByPeer.delete(peer);
        this.#onDown(peer, link, reason, expected, from);
      },
    };
  }

  /** Returns true if `peer` is a member, and has opened a link from the IP address `source`. */
  isLinkedFrom(peer: NodeId, source: string): boolean {
    const link = this.#memberAddressByPeer.has(peer) ? this.#inboundByPeer.get(peer) : undefined;
    return link !== undefined && this.#sourceByLink.get(link) === source;
  }

  closeLinksOfNonMembers(): void {
    for (const link of this.#inbound) {
      if (link.peer === null || !this.#memberAddressByPeer.has(link.peer.nodeId))
        link.terminate('it is not a member, and must be admitted again');
    }
  }

  counts(): PeerCounts {
    return {
      framesSent: this.#framesSent,
      bytesSent: this.#bytesSent,
      framesReceived: this.#framesReceived,
      bytesReceived: this.#bytesReceived,
      framesDropped: this.#framesDropped,
      framesDroppedByPeer: this.#framesDroppedByPeer,
    };
  }

  /** Returns the peers that have an established link. */
  connectedPeers(): readonly NodeId[] {
    const peers = new Set([...this.#outboundByPeer.keys(), ...this.#inboundByPeer.keys()]);
    return [...peers].filter((peer) => this.#linkTo(peer) !== null).sort();
  }

  lastErrorFor(peer: NodeId): string | null {
    return this.linkLogger.lastErrorFor(peer);
  }

  isRestarting(peer: NodeId): boolean {
    const stopMs = this.#stopMsByPeer.get(peer);
    return stopMs !== undefined && this.#deps.clock.now() - stopMs < limits.memberRestartMs;
  }

  listOldSecretPeers(): readonly { readonly id: NodeId; readonly address: string }[] {
    return this.listPeersWhere((link) => link.usesOldSecret);
  }

  /**
   * Returns the peers whose links all use a fallback. A single link may have fallen back just before
   * its peer restarted.
   */
  protected listPeersWhere(isFallback: (link: Link) => boolean): { id: NodeId; address: string }[] {
    const links = [...this.#outboundByPeer.values(), ...this.#inboundByPeer.values()].flatMap(
      (link) =>
        link.isUp && link.peer !== null ? [{ ...link.peer, isOld: isFallback(link) }] : [],
    );
    const known = new Set(links.flatMap(({ nodeId, isOld }) => (isOld ? [] : [nodeId])));
    const old = links.filter(({ nodeId }) => !known.has(nodeId));
    return [...new Map(old.map(({ nodeId, address }) => [nodeId, address]))].map(
      ([id, address]) => ({ id, address }),
    );
  }

  stop(): Promise<void> {
    this.#stopped ??= this.#stop();
    return this.#stopped;
  }

  async #stop(): Promise<void> {
    this.#heartbeatTimer?.cancel();
    for (const dialler of this.#diallers.values()) {
      dialler.stop(closeCodes.stopping, 'stopping');
      if (!dialler.hasNoLink) this.#closingDiallers.add(dialler);
    }
    this.#diallers.clear();
    for (const link of this.#inbound) link.close(closeCodes.stopping, 'stopping', true);
    if (this.#areAllLinksClosed()) return;
    const idle = new Promise<void>((resolve) => {
      this.#onAllLinksClosed = resolve;
    });
    const grace = this.#deps.clock.after(graceMs, () => {
      for (const dialler of this.#closingDiallers) dialler.terminate();
      for (const link of this.#inbound) link.terminate('stopped');
    });
    await idle;
    grace.cancel();
  }

  #areAllLinksClosed(): boolean {
    return this.#inbound.size === 0 && this.#closingDiallers.size === 0;
  }

  /**
   * Returns true if this id is already connected from another address. A node has only one address,
   * so the two must run on copies of one data directory.
   */
  #isLinkedElsewhere({ nodeId, address }: PeerHello): boolean {
    const other = this.#linkTo(nodeId)?.peer ?? null;
    return other !== null && other.address !== address;
  }

  #linkTo(peer: NodeId): Link | null {
    const dialled = this.#outboundByPeer.get(peer);
    if (dialled?.isUp === true) return dialled;
    const inbound = this.#inboundByPeer.get(peer);
    return inbound?.isUp === true ? inbound : null;
  }

  #unsentBytesMax(): number {
    return this.#deps.unsentPeerBytesMax ?? limits.unsentPeerBytesMax;
  }

  #sendBytes(link: Link, bytes: Uint8Array): void {
    link.send(bytes);
    this.#framesSent++;
    this.#bytesSent += bytes.length;
  }

  #countDroppedFrame(to: NodeId): void {
    this.#framesDropped++;
    const count = this.#framesDroppedByPeer.get(to);
    if (count !== undefined) this.#framesDroppedByPeer.set(to, count + 1);
  }

  #sendInParts(to: NodeId, link: Link, frame: PeerFrame): void {
    for (const part of splitPeerFrame(frame)) {
      const bytes = encodePeerFrame(part);
      if (bytes.length <= limits.nodeFrameBytesMax) this.#sendBytes(link, bytes);
      else {
        this.#countDroppedFrame(to);
        this.#deps.logger.error(
          { peer: to, bytes: bytes.length },
          'message is too large for a frame',
        );
      }
    }
  }

  // --- Dialling ---

  /**
   * Dials every candidate address, and stops idle diallers for addresses that are no longer
   * candidates.
   */
  #updateDiallers(): void {
    const candidates = this.#candidateAddresses();
    for (const dialler of this.#diallers.values()) {
      if (dialler.peer === null && !candidates.has(dialler.address)) this.#drop(dialler);
    }
    for (const address of candidates) if (!this.#diallers.has(address)) this.#dial(address);
  }

  #candidateAddresses(): ReadonlySet<string> {
    const { address, getExtraAddresses } = this.#deps;
    const candidates = new Set(this.#memberAddressByPeer.values());
    for (const [peer, { peer: hello }] of this.#inboundByPeer) {
      const needsLink = this.#memberAddressByPeer.has(peer) && !this.#outboundByPeer.has(peer);
      if (needsLink && hello !== null) candidates.add(hello.address);
    }
    if (this.#dialsExtraAddresses) {
      if (this.#ownMembershipAddress !== null) candidates.add(this.#ownMembershipAddress);
      for (const other of getExtraAddresses()) {
        if (candidates.size < limits.peerAddressesMax) candidates.add(other);
      }
    }
    candidates.delete(address);
    return candidates;
  }

  #dial(address: string): void {
    const { clock, prng, dial } = this.#deps;
    const dialler: Dialler = new Dialler({
      address,
      clock,
      prng,
      dial: (to, events) => dial(to, (theirs) => this.#checkIdentity(theirs, to), events),
      shouldDial: () => dialler.lastPeer === null || !this.#outboundByPeer.has(dialler.lastPeer),
      events: {
        ...this.#sharedEvents,
        onUp: (link) => {
          const peer = link.peer?.nodeId;
          assert(peer !== undefined, 'an established link must have the hello of its peer');
          this.#outboundByPeer.set(peer, link);
          this.#onUp(peer, link);
        },
        onFrame: (link, bytes) => {
          if (link.peer !== null) this.#onFrame(link.peer.nodeId, link, bytes);
        },
        onDown: (link, reason, expected) => {
          this.#closingDiallers.delete(dialler);
          const peer = link.peer?.nodeId ?? this.#memberAt(address);
          if (peer !== null && this.#outboundByPeer.get(peer) === link)
            this.#outboundByPeer.delete(peer);
          this.#onDown(peer, link, reason, expected, address);
        },
      },
      onUnusableAddress: (reason) =>
        this.linkLogger.logDown(this.#memberAt(address), reason, address),
    });
    this.#diallers.set(address, dialler);
    dialler.start();
  }

  #drop(dialler: Dialler): void {
    const { address, peer } = dialler;
    this.#diallers.delete(address);
    dialler.stop(closeCodes.replaced, 'this address is no longer dialled');
    if (!dialler.hasNoLink) this.#closingDiallers.add(dialler);
    if (peer !== null) this.linkLogger.forget(peer.nodeId);
  }

  /**
   * Returns the member at `address` according to the membership. After moves there may be several;
   * an unconnected one is preferred.
   */
  #memberAt(address: string): NodeId | null {
    const ids = [...this.#memberAddressByPeer].filter(([, at]) => at === address).map(([id]) => id);
    return ids.find((id) => this.#linkTo(id) === null) ?? ids[0] ?? null;
  }

  #checkIdentity({ nodeId }: PeerHello, address: string): string | null {
    // Accept a peer with this node's own id for now, so that the boot histories can decide which of
    // the two gives up the id.
    if (this.#memberAddressByPeer.has(nodeId) || nodeId === this.#deps.nodeId) return null;
    // All members that this node knew may be gone, and their successors may not know its address.
    if (this.#dialsExtraAddresses && this.#deps.getExtraAddresses().includes(address)) return null;
    const member = this.#memberAt(address);
    return `node id: ${address} is ${nodeId}, ${member === null ? 'not a member' : `not ${member}`}`;
  }

  /**
   * Handles an inbound hello: closes any link to an earlier boot of that peer, and dials its
   * current address immediately.
   */
  #onInboundHello({ nodeId, boot, address }: PeerHello): void {
    const dialled = this.#outboundByPeer.get(nodeId);
    if ((dialled?.peer?.boot ?? boot) < boot)
      dialled?.terminate(`peer has restarted (boot ${boot})`);
    if (this.#stopped !== null) return;
    this.#updateDiallers();
    for (const at of [this.#memberAddressByPeer.get(nodeId), address]) {
      if (at !== undefined) this.#diallers.get(at)?.dialNow();
    }
  }

  // --- Link events ---

  #onUp(peer: NodeId, link: Link): void {
    this.linkLogger.logUp(peer, link.peer?.boot ?? 0, link.isOutbound);
  }

  #onFrame(peer: NodeId, link: Link, bytes: Uint8Array): void {
    if (this.#stopped !== null) return;
    this.#framesReceived++;
    this.#bytesReceived += bytes.length;
    const boot = link.peer?.boot;
    assert(boot !== undefined, 'frames must not arrive before the hello');
    let frame: PeerFrame;
    try {
      frame = decodePeerFrame(bytes);
    } catch (error) {
      link.close(closeCodes.badFrame, String(error), false);
      return;
    }
    this.#events?.onFrame(peer, boot, frame);
  }

  /**
   * `peer` is `null` if the link closed before its hello and no member is known at that address.
   */
  #onDown(peer: NodeId | null, link: Link, reason: string, expected: boolean, from: string): void {
    if (this.#stopped !== null) {
      if (this.#areAllLinksClosed()) this.#onAllLinksClosed?.();
      return;
    }
    // Do not log failures at a peer's old address while it is connected at its new one.
    const isLinkedElsewhere = link.peer === null && peer !== null && this.#outboundByPeer.has(peer);
    if (!expected && !isLinkedElsewhere)
      this.linkLogger.logDown(peer, reason, from, link.isUnreachable);
    if (peer === null || expected) return;
    if (link.hasPeerStopped && link.peer !== null && this.#memberAddressByPeer.has(peer))
      this.#stopMsByPeer.set(peer, this.#deps.clock.now());
    // Always report the loss of an established link: when a peer is killed both links close, and
    // the first is the earliest signal. Report a failed dial only if there is no other link.
    if (link.peer !== null || this.#linkTo(peer) === null) this.#events?.onLinkClosed(peer);
  }

  #checkLinks(): void {
    for (const dialler of this.#diallers.values()) dialler.checkLiveness();
    for (const link of this.#inbound) link.checkLiveness();
    // A member that knows no others may have been restored from a data directory that predates them.
    const isMissing =
      (this.#memberAddressByPeer.size === 0 && this.#ownMembershipAddress !== null) ||
      [...this.#memberAddressByPeer.keys()].some((peer) => this.#linkTo(peer) === null);
    this.#dialsExtraAddresses = isMissing && this.#wasPeerMissing;
    this.#wasPeerMissing = isMissing;
    this.#updateDiallers();
  }
}
