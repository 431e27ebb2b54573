// Keeps large values on disk. They are appended to files, evicted from memory, and read back on
// demand. The tree holds each value's location and checksum.
//
// Start at `Values`, which is the cache. `loadSnapshot` and `LocalSnapshot` read and write the
// snapshots that refer to values, `toBlockSnapshot` and `toPortableSnapshot` include the values for
// other nodes, and `ValueCleaner` frees the space of dead ones.
//
// A value is evicted only after it was written (V1), and is verified on every read (V2). A snapshot
// is published only after its values are synced, and a file is deleted only when no stored snapshot
// refers to it (V3). Newer values need no sync, because recovery applies the log again.
export { batchByBytes, isBatchFull } from './batches.ts';
export { isBlockForm, toBlockSnapshot } from './block-form.ts';
export type { DamagedValues } from './check.ts';
export { findDamagedValues } from './check.ts';
export { ValueCleaner } from './cleaner.ts';
export type { AsideState, OnValueFound, ValueSummary } from './copies.ts';
export { createValueMatcher, findCopiesIn, isCopyOf, listCommandValues } from './copies.ts';
export { findIncompleteFiles, readByName, setDamageMarker } from './file-checks.ts';
export type { ValueFile, ValueOptions } from './files.ts';
export {
  computeChecksum,
  isValueFileName,
  matchesLocation,
  ValueFiles,
  valueDefaults,
  valuesDirectory,
} from './files.ts';
export { IncomingBlocks } from './incoming-blocks.ts';
export { createSnapshotExpiredError, toPortableSnapshot } from './portable.ts';
export { findInPortableSnapshot, findInSnapshot } from './snapshot-search.ts';
export type { ValueCensus } from './snapshots.ts';
export { IncomingSnapshot, LocalSnapshot, loadSnapshot, readSnapshot } from './snapshots.ts';
export type { ValueCounts } from './values.ts';
export { toRead, Values } from './values.ts';
