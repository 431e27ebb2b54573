import type { Direction } from '../../base/index.ts';
import type { PeerHello } from '../../protocol/index.ts';

/** The close codes for deliberately closed links. */
export const closeCodes = {
  /** The node is stopping, so the other end knows immediately that it is gone. */
  stopping: 1001,
  /** A message could not be decoded. */
  badFrame: 1002,
  /** The handshake was rejected. The close reason says why. */
  refused: 4001,
  /** Another link replaces this one, or the node is no longer a peer. Not a failure. */
  replaced: 4002,
} as const;

/** One connection to one peer, independent of the transport. */
export type Link = {
  /** True if this node opened the link. */
  readonly isOutbound: boolean;
  /** The other end's hello, once the link is up. */
  readonly peer: PeerHello | null;
  /** True if frames can be sent. */
  readonly isUp: boolean;
  /** The connection could not be established at all. */
  readonly isUnreachable: boolean;
  /** True if the peer has closed the link because it is stopping. */
  readonly hasPeerStopped: boolean;
  readonly unsentBytes: number;
  /** True if the link was authenticated with the old secret during a rotation. */
  readonly usesOldSecret: boolean;
  /** True if this node has TLS, but the link does not use it. */
  readonly isPlaintextFallback: boolean;
  /** Sends one frame as one message. The caller must not modify the bytes afterwards. */
  readonly send: (bytes: Uint8Array) => void;
  /**
   * Sends a heartbeat, and closes the link if the peer is unresponsive. Call at a fixed interval.
   */
  readonly checkLiveness: () => void;
  /**
   * Closes the link and sends the reason to the other end. See `LinkEvents.onDown` for `expected`.
   */
  readonly close: (code: number, reason: string, expected: boolean) => void;
  /** Terminates the link without a closing handshake. */
  readonly terminate: (reason: string) => void;
};

/**
 * Callbacks from a link to its owner. Each is called at most once, except for `onFrame` and
 * `onProgress`.
 */
export type LinkEvents = {
  /**
   * Returns this node's boot history (start report) to send to the peer, once both ends are
   * authenticated.
   */
  readonly createStartReport: (peer: PeerHello) => Uint8Array;
  /**
   * Receives the peer's boot history (start report).
   * Returns the reason to reject the link, or `null` to accept it.
   */
  readonly onStartReport: (peer: PeerHello, report: Uint8Array) => string | null;
  /**
   * The handshake succeeded: the hello messages and boot histories are compatible, and the secret
   * is verified.
   */
  readonly onUp: (link: Link) => void;
  readonly onFrame: (link: Link, bytes: Uint8Array) => void;
  readonly onProgress: (link: Link, direction: Direction) => void;
  /**
   * `expected` is true if either end closed the link for a harmless reason, which does not indicate
   * a failed peer.
   */
  readonly onDown: (link: Link, reason: string, expected: boolean) => void;
};

/**
 * Returns true if this node has dialled itself, through another name of its own machine or a load
 * balancer.
 */
export const isSelf = (mine: PeerHello, theirs: PeerHello): boolean =>
  theirs.nodeId === mine.nodeId && theirs.boot === mine.boot && theirs.address === mine.address;
