import type { Lineage } from '../../base/index.ts';

/** Stores a node's recent history as opaque blocks. The node works without it, so no failure is fatal. */
export type HistoryStore = {
  /**
   * Replaces the stored blocks atomically and durably, and returns their size.
   *
   * @throws ERR_DISK_FAILED, or ERR_DISK_FULL if the node needs the remaining space.
   */
  readonly write: (lineage: Lineage, blocks: AsyncIterable<Uint8Array>) => Promise<number>;
  /**
   * Yields the stored blocks, unless they belong to another cluster or epoch.
   *
   * @throws ERR_DISK_CORRUPT at the first damaged block; ERR_DISK_FAILED.
   */
  readonly read: (lineage: Lineage) => AsyncIterable<Uint8Array>;
};
