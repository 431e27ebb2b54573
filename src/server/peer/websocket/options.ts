import type { BootNumber, Lineage, NodeId, Prng } from '../../../base/index.ts';
import type { Clock, Logger, TlsTexts } from '../../../io/interfaces/index.ts';

/** How links are encrypted. */
export type PeerTls = {
  /** For each connection anew: certificates are replaced while the node runs. */
  readonly dialTexts: () => TlsTexts;
  /** Who opens a link here must show a certificate of a node. */
  readonly mutual: boolean;
};

/** What a node's links need to know and to use. */
export type PeerTransportOptions = {
  readonly nodeId: NodeId;
  readonly boot: BootNumber;
  /** host:port where others dial this node. */
  readonly address: string;
  /** Where members may be besides the addresses of the membership. */
  readonly elsewhere: () => readonly string[];
  readonly clusterName: string;
  /** The cluster this node belongs to; `null` until a joining node has heard of it. */
  readonly lineage: () => Lineage | null;
  /** Which rules the cluster follows, as far as this node has come. */
  readonly behaviourVersion: () => number;
  /** What peers must know to be heard. Empty: nothing. */
  readonly secret: string;
  /** What `secret` replaces: peers may know this one instead. Absent or empty: none. */
  readonly oldSecret?: string;
  /** Absent: plain TCP, at both ends. */
  readonly tls?: PeerTls | null;
  readonly clock: Clock;
  /** For jitter. */
  readonly prng: Prng;
  readonly logger: Logger;
  /** For tests; each `limits.<name>` unless given. */
  readonly peerHelloTimeoutMs?: number;
  readonly peerQuietMs?: number;
  readonly unsentPeerBytesMax?: number;
};
