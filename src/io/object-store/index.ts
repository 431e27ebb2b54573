// Implements the `ObjectStore` interface for backups, in a directory or an S3 bucket. Start at
// `openStore`. `verifyStore` and `supportsExclusiveClaims` probe whether a store is suitable for
// backups.
//
// An object appears atomically, and every call has a timeout. Transient failures are
// ERR_STORE_UNREACHABLE, and failures that the operator must fix are ERR_STORE_REFUSED. Error
// messages never contain secrets.
export { supportsExclusiveClaims, withCheckedClaims } from './claims.ts';
export { openStore } from './open.ts';
export { isWritableOnlyByRoot, requireStoreOwner } from './owner.ts';
export { verifyStore } from './verify.ts';
