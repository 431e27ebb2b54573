// TLS for nodes and clients: loads and validates PEM files, builds connection options and explains
// handshake failures.
//
// A node uses `Certificates`, and a client uses `clientTls`. Both pick up replaced files and keep
// the last valid ones if the new files are invalid. Outgoing connections always verify the server's
// certificate and require TLS 1.2 or later.
export { Certificates } from './certificates.ts';
export { clientTls } from './client.ts';
export { connectionOptions } from './options.ts';
export { certifiedName, checkPeerCertificate, checkPeerName, isCertified } from './peers.ts';
export { handshakeReason, networkReasons, systemReason } from './reasons.ts';
