export { holdsClaims } from './claims.ts';
export { openStore } from './open.ts';
export { verifyStore } from './verify.ts';
