import type { BootNumber, Lineage, NodeId, Prng } from '../../../base/index.ts';
import type { Clock, Logger, TlsTexts } from '../../../io/interfaces/index.ts';
import type { AdmissionCheck, DialRoute } from '../../../io/tls/index.ts';

/** The TLS settings for peer links. */
export type PeerTls = {
  /**
   * Returns the certificates and key for dialling. Called for each connection, because they can be
   * reloaded while the node runs.
   */
  readonly getDialCertificates: () => TlsTexts;
  /** If true, an inbound link must present a node certificate. */
  readonly isMutual: boolean;
  /** See `Certificates`. */
  readonly acceptsClientOnlyPeers?: boolean;
  readonly checkAdmission: AdmissionCheck;
};

export type PeerTransportOptions = {
  readonly nodeId: NodeId;
  readonly boot: BootNumber;
  /** The host:port at which other nodes dial this node. */
  readonly address: string;
  /** Returns more addresses to try besides those in the membership. */
  readonly getExtraAddresses: () => readonly string[];
  readonly clusterName: string;
  /**
   * Returns the cluster that this node belongs to, or `null` while a joining node does not know it.
   */
  readonly lineage: () => Lineage | null;
  /** Returns the cluster's behaviour version, as far as this node has applied the log. */
  readonly behaviourVersion: () => number;
  /** The secret that peers must know. If empty, none is required. */
  readonly secret: string;
  /** The previous secret, which is still accepted during a rotation. Ignored if empty. */
  readonly oldSecret?: string;
  /** Returns true while links with peers that have no secret are allowed too. */
  readonly acceptsAnonymous?: () => boolean;
  /** If true, an inbound link needs no TLS, and then no certificate. */
  readonly acceptsPlaintext?: boolean;
  /** If omitted, links use plain TCP in both directions. */
  readonly tls?: PeerTls | null;
  /** Returns the routes to try in turn. By default, every address is dialled according to `tls`. */
  readonly listRoutes?: (address: string) => readonly DialRoute[];
  readonly clock: Clock;
  /** Randomises the reconnection delays. */
  readonly prng: Prng;
  readonly logger: Logger;
  /** Overrides for tests. Each defaults to `limits.<name>`. */
  readonly peerHelloTimeoutMs?: number;
  /** Returns the time that slow DNS adds to `peerHelloTimeoutMs`. */
  readonly getLookupAllowanceMs?: () => number;
  /** Returns why no link may be dialled at the moment, or `null`. */
  readonly explainPause?: () => string | null;
  readonly peerIdleMs?: number;
  readonly unsentPeerBytesMax?: number;
};
