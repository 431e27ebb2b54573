export type { PeerTls, PeerTransportOptions } from './options.ts';
export { PeerTransport, peerUrlPath } from './peer-transport.ts';
