// The parts of X.509 that Node lacks: `createSelfSigned` and `parseRevocationList`.
// Import this module on demand, because few nodes need it and its library is slow to load.
export { parseRevocationList } from './revocation-list.ts';
export { createSelfSigned } from './self-signed.ts';
