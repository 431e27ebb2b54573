// Connections between nodes, independent of the transport. `Links` dials the members, accepts their
// connections and sends frames; `PeerLink` runs the handshake and heartbeats of one connection.
// `websocket/` is the real transport, and the simulator provides its own.
//
// The dialling node sends its hello first, and then its proof. Both nodes ping, and close a link that stays
// silent. Across links, frames may be duplicated or reordered.
//
// No frame is delivered before the handshake has checked the protocol version, the cluster, the
// secret and the start reports. Delivery is best effort: a frame is dropped if there is no link or
// too much is unsent (N3), and callers retransmit.
export { createHello } from './hello.ts';
export type { Link, LinkEvents } from './link.ts';
export { closeCodes } from './link.ts';
export type { LinksDeps, PeerCounts } from './links.ts';
export { Links } from './links.ts';
export type { Hellos, LinkWire, PeerLinkDeps, SecretProver } from './peer-link.ts';
export { PeerLink } from './peer-link.ts';
