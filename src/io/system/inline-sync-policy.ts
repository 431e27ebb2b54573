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
export class InlineSyncPolicy {
  /** The number of pooled syncs before the next inline attempt. */
  #pooledSyncsRemaining = 0;
  #backoffSyncCount = backoffSyncsMin;
  /** The shortest sync in the current sample. */
  #fastestSyncMs = Number.POSITIVE_INFINITY;
  #sampledSyncCount = 0;
  #consecutiveFastSyncs = 0;

  get shouldSyncInline(): boolean {
    return this.#pooledSyncsRemaining === 0;
  }

  /** Records a sync that ran in the thread pool. */
  recordPooled(): void {
    if (this.#pooledSyncsRemaining > 0) this.#pooledSyncsRemaining--;
  }

  /** Records the duration of an inline sync. */
  recordInline(ms: number): void {
    this.#sampledSyncCount++;
    if (ms < this.#fastestSyncMs) this.#fastestSyncMs = ms;
    if (ms > stallMs) this.#backOff();
    else if (this.#sampledSyncCount === sampleSize) this.#evaluateSample();
  }

  #evaluateSample(): void {
    if (this.#fastestSyncMs > fastSyncMs) {
      this.#backOff();
      return;
    }
    this.#consecutiveFastSyncs += this.#sampledSyncCount;
    if (this.#consecutiveFastSyncs >= backoffResetSyncs) this.#backoffSyncCount = backoffSyncsMin;
    this.#resetSample();
  }

  #backOff(): void {
    this.#pooledSyncsRemaining = this.#backoffSyncCount;
    this.#backoffSyncCount = Math.min(2 * this.#backoffSyncCount, backoffSyncsMax);
    this.#consecutiveFastSyncs = 0;
    this.#resetSample();
  }

  #resetSample(): void {
    this.#fastestSyncMs = Number.POSITIVE_INFINITY;
    this.#sampledSyncCount = 0;
  }
}

/** A disk is fast if the shortest of `sampleSize` syncs takes at most this long. */
const fastSyncMs = 1;
const sampleSize = 16;
/** Waiting for a CPU cannot explain a sync that takes longer than this. */
const stallMs = 50;
const backoffSyncsMin = 32;
const backoffSyncsMax = 8192;
/** This many consecutive fast syncs reset the backoff. */
const backoffResetSyncs = 8192;
