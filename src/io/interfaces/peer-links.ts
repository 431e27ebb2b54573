import type { BootNumber, Direction, NodeId } from '../../base/index.ts';
import type { PeerFrame } from '../../protocol/index.ts';

/** Events from a node's peer links. Handlers must only enqueue work. */
export type PeerEvents = {
  /**
   * A frame arrived. Frames on one link arrive in order. The handler may retain the frame's bytes.
   */
  readonly onFrame: (from: NodeId, boot: BootNumber, frame: PeerFrame) => void;
  /** A slow frame to or from `peer` made progress. */
  readonly onFrameProgress: (peer: NodeId, direction: Direction) => void;
  /** A link to `peer` closed or could not be opened. Another link to it may still be up. */
  readonly onLinkClosed: (peer: NodeId) => void;
  /**
   * Returns the handshake report to send to `peer` on a new link, before any frame. `isLinkedElsewhere`
   * is true if a link to that peer already exists at another address.
   */
  readonly createHandshakeReport: (peer: NodeId, isLinkedElsewhere: boolean) => Uint8Array;
  /**
   * Handles the handshake report from `peer` at `address`. Returns a reason to reject the link, or
   * `null` to accept it.
   */
  readonly onHandshakeReport: (
    peer: NodeId,
    address: string,
    isLinkedElsewhere: boolean,
    report: Uint8Array,
  ) => string | null;
};

/**
 * Best-effort links to other nodes. Frames may be lost, delayed, duplicated or reordered across
 * links, but are never altered. No method blocks the caller. Frames to a peer are dropped while
 * more than `limits.unsentPeerBytesMax` bytes are queued for it.
 */
export type PeerLinks = {
  /** Starts the links. Call once, before any other method. */
  readonly start: (events: PeerEvents) => void;
  /**
   * Sets the peers to stay connected to: the membership, including this node. Redials indefinitely
   * with backoff and jitter, also at a peer's other known addresses. Closes outgoing links to all
   * other nodes.
   */
  readonly setPeers: (addresses: ReadonlyMap<NodeId, string>) => void;
  /**
   * Sends one frame in a single write. Uses the outgoing link or, for a non-member, its incoming
   * link.
   */
  readonly send: (to: NodeId, frame: PeerFrame) => void;
  /**
   * Returns the latest protocol version that a peer supports, or `null` if there is no link to it.
   */
  readonly getProtocolVersion: (peer: NodeId) => number | null;
  /** Returns the bytes queued for a peer. Used to pace snapshot chunks. */
  readonly unsentBytes: (to: NodeId) => number;
  /**
   * Returns a human-readable reason why there is no link to a peer, or `null` if a link exists or
   * the reason is unknown. A missing method is treated as `null`.
   */
  readonly lastErrorFor?: (peer: NodeId) => string | null;
  /** Returns true if the peer has announced a clean stop within `limits.memberRestartMs`. */
  readonly isRestarting?: (peer: NodeId) => boolean;
  /** Returns true if a peer has recently rejected a link because it is still loading its data. */
  readonly isLoading?: (peer: NodeId) => boolean;
  /** Returns the peers that only know the old secret. Absent if the links use no secrets. */
  readonly listOldSecretPeers?: () => readonly { readonly id: NodeId; readonly address: string }[];
  /** Returns the addresses of the peers that are linked only without the optional TLS or secret. */
  readonly listInsecurePeers?: () => readonly string[];
  /** Closes the incoming links of non-members, which must then pass the node's admission again. */
  readonly closeLinksOfNonMembers?: () => void;
  /** Closes all links. No events are delivered afterwards. Idempotent. */
  readonly stop: () => Promise<void>;
};
