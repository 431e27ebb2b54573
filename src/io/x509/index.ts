// The parts of X.509 that Node lacks: creating certificates, and parsing revocation lists.
// Import this module on demand, because few nodes need it and its library is slow to load.
export { createAuthority, issueNodeCertificate } from './authority.ts';
export { parseRevocationList } from './revocation-list.ts';
export { createSelfSigned } from './self-signed.ts';
