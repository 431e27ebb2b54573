import type { Lineage, LogIndex } from '../../base/index.ts';

/** The space available for a node's data. */
export type DiskSpace = {
  /**
   * If true, the node may only accept writes that reduce its data. The thresholds for setting and
   * clearing it differ, to avoid flapping.
   */
  readonly isFull: boolean;
  /** The free space in bytes, or `null` if it is unknown. */
  readonly freeBytes: number | null;
  /** True if the disk is full or nearly so. The node then frees whatever it can do without. */
  readonly isShort?: boolean;
  /** The free space at which a full disk no longer counts as full. */
  readonly neededBytes?: number;
  /** The size of the deleted files that are still open for readers. */
  readonly heldBytes?: number;
};

/** The state of a node that has a leader, and has lost neither entries nor values. */
export type LeftoverFacts = {
  /** The cluster and epoch that the node is in. */
  readonly lineage: Lineage;
  /** True if the node has caught up with the leader. */
  readonly isCaughtUp: boolean;
  /** See `DiskSpace`. */
  readonly isShort: boolean;
};

/** Maintenance of a data directory. It has a single caller, and calls must not overlap. */
export type DiskMaintenance = {
  /**
   * Returns true if the disk is already known to be full. Does no I/O. Needed because a fast writer
   * can fill the disk between two checks.
   */
  readonly isFull: () => boolean;
  /** Returns the error of background work, after which the node must stop, or `null`. Does no I/O. */
  readonly getFailure: () => unknown;
  /**
   * Checks the free space, retries allocations that failed for lack of space, and refills the disk
   * space that is reserved for emergencies. Call it periodically, and before relying on the result.
   * @param awaitedBytes  the free space that a snapshot from another node is waiting for.
   * @throws ERR_DISK_FAILED on an I/O error. The node must stop.
   */
  readonly checkSpaceAndRefillReserve: (awaitedBytes?: number) => Promise<DiskSpace>;
  /**
   * Frees space for a snapshot, so that the log can be compacted. Removes the old log segments
   * retained for readers or, if there are none, releases the disk space reserved for emergencies.
   * Returns false if there is nothing to free.
   */
  readonly releaseReservedSpace: () => Promise<boolean>;
  /** Deletes earlier contents of the data directory that are redundant and exceed their limits. */
  readonly pruneLeftovers?: (facts: LeftoverFacts) => Promise<void>;
  /**
   * Starts scrubbing old data in the background. Calls `damaged` when data is unreadable. To repair
   * it, take a snapshot at or after `through` and compact the log up to that index. A further call
   * replaces `damaged`.
   */
  readonly startScrubbing: (damaged: (through: LogIndex) => void) => void;
};
