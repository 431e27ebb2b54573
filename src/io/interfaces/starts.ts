import type { KnownStarts } from '../../protocol/index.ts';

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
};
