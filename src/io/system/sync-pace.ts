/**
 * Decides whether a file's next sync runs inline on the event loop or in the thread pool. The pool
 * adds 20 to 60 microseconds to a 100-microsecond sync, plus two context switches when CPUs are
 * scarce. An inline sync blocks the event loop for as long as the disk takes. Syncs therefore run
 * inline while the disk is fast, and otherwise move to the pool with exponential backoff. A slow or
 * stalling disk then blocks the loop only once in thousands of syncs.
 *
 * Disk speed is measured as the minimum of several syncs, because the others include waiting for a
 * CPU, which the pool would not avoid. With three nodes on two CPUs, the mean is 2 ms on a disk
 * that takes 0.1 ms.
 */
export class SyncPace {
  /** The number of pooled syncs before the next inline attempt. */
  #left = 0;
  #rest = shortestRest;
  /** The shortest sync in the current sample. */
  #leastMs = Number.POSITIVE_INFINITY;
  #count = 0;
  #inRow = 0;

  get onTheSpot(): boolean {
    return this.#left === 0;
  }

  /** Records a sync that ran in the thread pool. */
  pooled(): void {
    if (this.#left > 0) this.#left--;
  }

  /** Records the duration of an inline sync. */
  took(ms: number): void {
    this.#count++;
    if (ms < this.#leastMs) this.#leastMs = ms;
    if (ms > standstillMs) this.#goToRest();
    else if (this.#count === lookEvery) this.#look();
  }

  #look(): void {
    if (this.#leastMs > quickMs) {
      this.#goToRest();
      return;
    }
    this.#inRow += this.#count;
    if (this.#inRow >= forgetAfter) this.#rest = shortestRest;
    this.#beginAnew();
  }

  #goToRest(): void {
    this.#left = this.#rest;
    this.#rest = Math.min(2 * this.#rest, longestRest);
    this.#inRow = 0;
    this.#beginAnew();
  }

  #beginAnew(): void {
    this.#leastMs = Number.POSITIVE_INFINITY;
    this.#count = 0;
  }
}

/** A disk is fast if the shortest of `sampleSize` syncs takes at most this long. */
const quickMs = 1;
const lookEvery = 16;
/** Waiting for a CPU cannot explain a sync that takes longer than this. */
const standstillMs = 50;
const shortestRest = 32;
const longestRest = 8192;
/** This many consecutive fast syncs reset the backoff. */
const forgetAfter = 8192;
