import type { KnownStarts, RevertRecord } from '../../protocol/index.ts';

/** Durable storage for the boot history of this node and its peers. */
export type BootHistoryStore = {
  /** The history loaded at startup. It already includes the current start, durably. */
  readonly loadedHistory: KnownStarts;
  /**
   * Saves the history, which is durable when the promise resolves. Calls must not overlap.
   *
   * @throws ERR_DISK_FAILED, ERR_DISK_FULL
   */
  readonly save: (known: KnownStarts) => Promise<void>;
  /** The record of reverts, as loaded at startup. */
  readonly loadedReverts: RevertRecord;
  /** Like `save`, but calls may overlap. They take effect in order. */
  readonly saveReverts: (record: RevertRecord) => Promise<void>;
};
