// K3: two clusters that were started from the same disk images have the same counters. An image
// always begins with a start, so a node checks once after its start that the backup has its history.
import { limits } from '../../../base/index.ts';
import type { Clock } from '../../../io/interfaces/index.ts';

/** Decides whether keys of the forms `number` and `short` may be returned before they are in the store. */
export class HistoryTrust {
  readonly #clock: Clock;
  /** The check passes once this entry is stored. It is of a term that no image of the cluster had. */
  #checkIndex = Number.POSITIVE_INFINITY;
  #waitUntilMs = Number.POSITIVE_INFINITY;
  #conflictUntilMs = Number.NEGATIVE_INFINITY;
  #comparisonDeadlineMs: number;
  #isStoreAway = false;

  /** @param hasRestarted  false at the first start of a data directory, which then cannot be an image. */
  constructor(clock: Clock, hasRestarted: boolean) {
    this.#clock = clock;
    this.#comparisonDeadlineMs = hasRestarted ? Number.POSITIVE_INFINITY : Number.NEGATIVE_INFINITY;
  }

  get hasConflict(): boolean {
    return this.#clock.now() < this.#conflictUntilMs;
  }

  /**
   * Returns true while the copiers are starting, and none has compared the stored log with its node's.
   * A booting machine can need longer than the usual wait for that, although the store is healthy.
   */
  isComparing(storedIndex: number): boolean {
    if (storedIndex > 0 || this.#isStoreAway) return false;
    return this.#clock.now() < this.#comparisonDeadlineMs;
  }

  setStoreAway(isAway: boolean): void {
    this.#isStoreAway = isAway;
  }

  mayIssue(storedIndex: number): boolean {
    if (this.isComparing(storedIndex)) return false;
    return storedIndex >= this.#checkIndex || this.#clock.now() >= this.#waitUntilMs;
  }

  /** Call it when the node has applied entry `index` of a live leader's term. */
  onCurrentEntry(index: number): void {
    this.#checkIndex = Math.min(this.#checkIndex, index);
    this.#comparisonDeadlineMs = Math.min(
      this.#comparisonDeadlineMs,
      this.#clock.now() + limits.backupFirstComparisonMs,
    );
  }

  /** Starts the only wait for the check, unless that cannot run yet for lack of a leader. */
  onRequest(): void {
    if (this.#checkIndex === Number.POSITIVE_INFINITY) return;
    this.#waitUntilMs = Math.min(this.#waitUntilMs, this.#clock.now() + limits.backupKeysWaitMs);
  }

  /** A copier repeats its report every second, so a conflict ends when none has reported it lately. */
  onConflict(): void {
    this.#conflictUntilMs = this.#clock.now() + 2 * limits.backupReportTimeoutMs;
  }
}
