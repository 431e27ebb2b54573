// K3: two clusters that were started from the same disk images have the same counters. Only one of
// them can continue the backup, so an upload decides which may issue keys.
import { limits } from '../../../base/index.ts';
import type { Clock } from '../../../io/interfaces/index.ts';

/** `conflict`: the store lacks this cluster's latest history. `away`: the copier cannot use the store. */
export type StoreVerdict = 'conflict' | 'away' | null;

/** Decides whether keys of the forms `number` and `short` may be returned before they are in the store. */
export class HistoryTrust {
  readonly #clock: Clock;
  /** The oldest draw that is not stored yet. Each has random bits, so no other history contains it. */
  #pendingDraw: { readonly index: number; readonly atMs: number } | null = null;
  #lastDrawIndex = 0;
  #storedIndex = 0;
  #trustedUntilMs = Number.NEGATIVE_INFINITY;
  #conflictUntilMs = Number.NEGATIVE_INFINITY;
  #isStoreAway = false;
  /** True from a restart until the first draw is stored. */
  #mayBeImage: boolean;
  /** Set when a wait was in vain, so that an outage of the store delays keys only once. */
  #hasStoppedWaiting = false;

  /** @param hasRestarted  false at the first start of a data directory, which then cannot be an image. */
  constructor(clock: Clock, hasRestarted: boolean) {
    this.#clock = clock;
    this.#mayBeImage = hasRestarted;
  }

  get hasConflict(): boolean {
    return this.#clock.now() < this.#conflictUntilMs;
  }

  get mayIssue(): boolean {
    return this.#hasStoppedWaiting || this.#clock.now() < this.#trustedUntilMs;
  }

  /** True if drawn keys cannot wait for the next regular upload. */
  get needsUpload(): boolean {
    return this.#lastDrawIndex > this.#storedIndex && !this.mayIssue && !this.hasConflict;
  }

  onKeysDrawn(index: number): void {
    this.#lastDrawIndex = index;
    if (index > this.#storedIndex) this.#pendingDraw ??= { index, atMs: this.#clock.now() };
  }

  onBackedUp(index: number): void {
    this.#storedIndex = index;
    this.#hasStoppedWaiting = false;
    if (this.#pendingDraw === null || index < this.#pendingDraw.index) return;
    this.#trustedUntilMs = this.#pendingDraw.atMs + limits.backupKeysTrustMs;
    this.#mayBeImage = false;
    this.#pendingDraw = null;
  }

  /** A copier repeats its verdict every second, so a conflict ends when none has reported it lately. */
  onVerdict(verdict: StoreVerdict): void {
    this.#isStoreAway = verdict === 'away';
    if (verdict !== 'conflict') return;
    this.#pendingDraw = null;
    this.#conflictUntilMs = this.#clock.now() + 2 * limits.backupReportTimeoutMs;
    this.#hasStoppedWaiting = false;
  }

  /** A slow copier is no sign that the store is away, so a node that may be an image waits longer. */
  onWaitExpired(): void {
    if (this.#pendingDraw === null) return;
    const isOverdue = this.#clock.now() - this.#pendingDraw.atMs >= limits.backupFirstKeysMs;
    this.#hasStoppedWaiting = this.#isStoreAway || !this.#mayBeImage || isOverdue;
  }
}
