// TLS for nodes and clients: loads and validates PEM files, builds connection options and explains
// handshake failures.
//
// A node uses `Certificates`, and a client uses `createClientTlsLoader`. Both pick up replaced
// files and keep the last valid ones if the new files are invalid. With an authority (`parseAuthority`),
// `Certificates` issues and renews the node's certificate instead.
// Outgoing connections require
// TLS 1.2 or later, and verify the server's certificate except with `--tls-auto unverified`.

export type { AdmissionCheck } from './admission.ts';
export { type Authority, parseAuthority } from './authority.ts';
export { Certificates } from './certificates.ts';
export { createClientTlsLoader } from './client.ts';
export {
  checkInlineAuthorities,
  formatInlineAuthorities,
  readAuthorityCertificates,
} from './inline-authorities.ts';
export { createIssuedTlsLoader, type IssuedCertificateDeps } from './issued-certificate.ts';
export { explainUnusableCertificate } from './material.ts';
export { MemberCertificates } from './member-certificates.ts';
export {
  connectionOptions,
  type DialRoute,
  type DialSettings,
  type TlsProtocol,
} from './options.ts';
export {
  checkPeerCertificate,
  checkPeerName,
  getVerifiedCommonName,
} from './peers.ts';
export { describeHandshakeError, describeSystemError, networkReasons } from './reasons.ts';
export { readSystemAuthorities } from './system-authorities.ts';
