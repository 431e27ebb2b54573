import type { Clock } from '../../io/interfaces/index.ts';

/**
 * The maximum number of samples. Beyond it, new entries are added to the latest sample, which
 * overstates their age.
 */
const samplesMax = 1024;

/** Tracks for how long committed entries have been missing from the store. */
export class Backlog {
  readonly #clock: Clock;
  /** Entries through `index` were first seen at `seenMs`. In log order. */
  #samples: { index: number; readonly seenMs: number }[] = [];
  #storedIndex = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get isEmpty(): boolean {
    return this.#samples.length === 0;
  }

  /** The age of the oldest missing entry; 0 only if none is missing. */
  get ageMs(): number {
    const [oldest] = this.#samples;
    return oldest === undefined ? 0 : Math.max(1, Math.round(this.#clock.now() - oldest.seenMs));
  }

  committed(index: number): void {
    const last = this.#samples.at(-1);
    if (index <= (last?.index ?? this.#storedIndex)) return;
    if (last !== undefined && this.#samples.length >= samplesMax) last.index = index;
    else this.#samples.push({ index, seenMs: this.#clock.now() });
  }

  /** Records that the store contains at least the entries through `index`. */
  stored(index: number): void {
    this.#storedIndex = Math.max(this.#storedIndex, index);
    this.#samples = this.#samples.filter((sample) => sample.index > index);
  }

  /**
   * Records that the store contains exactly the entries through `index`, which may be fewer than
   * before.
   */
  endsAt(index: number): void {
    this.#storedIndex = 0;
    this.stored(index);
  }

  /** Resets the backlog when the node moves to another epoch or cluster. */
  clear(): void {
    this.#samples = [];
    this.#storedIndex = 0;
  }
}
