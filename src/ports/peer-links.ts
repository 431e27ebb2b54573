import type { BootNumber, Direction, NodeId } from '../base/index.ts';
import type { PeerFrame } from '../protocol/index.ts';

/** What a node hears from its peers. Handlers only enqueue. */
export type PeerEvents = {
  /** Frames of one link arrive in order. Bytes inside are the receiver's to keep. */
  readonly frame: (from: NodeId, boot: BootNumber, frame: PeerFrame) => void;
  /** A frame that takes long to arrive made progress: one from `peer`, or one that it receives. */
  readonly progress: (peer: NodeId, direction: Direction) => void;
  /** A link with this peer closed, though another may be up, or none could be opened. */
  readonly closed: (peer: NodeId) => void;
  /** What is said to `peer` on a new link before any frame. `isElsewhere`: there is a link with it at another address. */
  readonly report: (peer: NodeId, isElsewhere: boolean) => Uint8Array;
  /** What `peer`, which is at `address`, says there; `null`: its version says nothing. Returns why there can be no link, or `null`. */
  readonly reported: (
    peer: NodeId,
    address: string,
    isElsewhere: boolean,
    report: Uint8Array | null,
  ) => string | null;
};

/**
 * Links to other nodes. Best effort by contract: frames may be lost, late, repeated or out of
 * order across links; never altered. Nothing here blocks the caller. Beyond
 * `limits.unsentPeerBytesMax` unsent bytes to a peer its frames are dropped.
 */
export type PeerLinks = {
  /** Called once, before anything else. */
  readonly start: (events: PeerEvents) => void;
  /**
   * Keep links to these, by the membership and this node among them: dial on and on, with back-off and jitter, also
   * where else they may be; close the links to all others that we opened.
   */
  readonly setPeers: (addresses: ReadonlyMap<NodeId, string>) => void;
  /** One frame, in one write. Uses our own link or, for a stranger, the one it opened to us. */
  readonly send: (to: NodeId, frame: PeerFrame) => void;
  /** The newest version of the protocol that a peer speaks; `null`: there is no link with it. */
  readonly versionOf: (peer: NodeId) => number | null;
  /** Bytes not yet taken by the socket, to pace snapshot pieces. */
  readonly unsentBytes: (to: NodeId) => number;
  /** Why there is no link with a peer, for people; `null`: there is one, or nobody knows. Absent: the same. */
  readonly troubleWith?: (peer: NodeId) => string | null;
  /** Peers that know only a secret that another has replaced. Absent: there are no secrets. */
  readonly oldSecretPeers?: () => readonly { readonly id: NodeId; readonly address: string }[];
  /** Closes every link; nothing is heard afterwards. May be called twice. */
  readonly stop: () => Promise<void>;
};
