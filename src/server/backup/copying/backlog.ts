import type { Clock } from '../../../io/interfaces/index.ts';

/**
 * The maximum number of samples. Beyond it, new entries are added to the latest sample, which
 * overstates their age.
 */
const samplesMax = 1024;

/** Tracks for how long committed entries have been missing from the store. */
export class UploadBacklog {
  readonly #clock: Clock;
  /** Entries through `index` were first seen at `firstSeenAtMs`. In log order. */
  #unstoredCommitSamples: { index: number; readonly firstSeenAtMs: number }[] = [];
  #storedIndex = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get isEmpty(): boolean {
    return this.#unstoredCommitSamples.length === 0;
  }

  /** The age of the oldest missing entry; 0 only if none is missing. */
  get oldestEntryAgeMs(): number {
    const [oldest] = this.#unstoredCommitSamples;
    return oldest === undefined
      ? 0
      : Math.max(1, Math.round(this.#clock.now() - oldest.firstSeenAtMs));
  }

  recordCommitted(index: number): void {
    const last = this.#unstoredCommitSamples.at(-1);
    if (index <= (last?.index ?? this.#storedIndex)) return;
    if (last !== undefined && this.#unstoredCommitSamples.length >= samplesMax) last.index = index;
    else this.#unstoredCommitSamples.push({ index, firstSeenAtMs: this.#clock.now() });
  }

  /** Records that the store contains at least the entries through `index`. */
  recordStored(index: number): void {
    this.#storedIndex = Math.max(this.#storedIndex, index);
    this.#unstoredCommitSamples = this.#unstoredCommitSamples.filter(
      (sample) => sample.index > index,
    );
  }

  /**
   * Records that the store contains exactly the entries through `index`, which may be fewer than
   * before.
   */
  resetStoredIndex(index: number): void {
    this.#storedIndex = 0;
    this.recordStored(index);
  }

  /** Resets the backlog when the node moves to another epoch or cluster. */
  clear(): void {
    this.#unstoredCommitSamples = [];
    this.#storedIndex = 0;
  }
}
