// Peer links over WebSocket, optionally with TLS, on the node's single listening port. Start at
// `PeerTransport`. Peers authenticate with an HMAC over both hellos, so the secret is never sent.
export type { PeerTls, PeerTransportOptions } from './options.ts';
export { loadingHeader, PeerTransport, peerUrlPath } from './peer-transport.ts';
