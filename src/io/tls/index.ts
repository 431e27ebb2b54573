// TLS for nodes and clients: loads and validates PEM files, builds connection options and explains
// handshake failures.
//
// A node uses `Certificates`, and a client uses `createClientTlsLoader`. Both pick up replaced
// files and keep the last valid ones if the new files are invalid. Outgoing connections always
// verify the server's certificate and require TLS 1.2 or later.
export { Certificates } from './certificates.ts';
export { createClientTlsLoader } from './client.ts';
export { connectionOptions } from './options.ts';
export {
  checkPeerCertificate,
  checkPeerName,
  getVerifiedCommonName,
  hasVerifiedCertificate,
} from './peers.ts';
export { describeHandshakeError, describeSystemError, networkReasons } from './reasons.ts';
