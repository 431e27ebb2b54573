export { helloOf } from './greeting.ts';
export type { Link, LinkEvents } from './link.ts';
export { closeCodes } from './link.ts';
export type { LinksParts, PeerCounts } from './links.ts';
export { Links } from './links.ts';
export type { Hellos, LinkWire, PeerLinkParts, Proofs } from './peer-link.ts';
export { PeerLink } from './peer-link.ts';
