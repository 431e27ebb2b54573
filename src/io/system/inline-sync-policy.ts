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
  #pooledLeft = 0;
  #backoff = backoffSyncsMin;
  /** The shortest sync in the current sample. */
  #minMs = Number.POSITIVE_INFINITY;
  #count = 0;
  #consecutiveFast = 0;

  get isInline(): boolean {
    return this.#pooledLeft === 0;
  }

  /** Records a sync that ran in the thread pool. */
  recordPooled(): void {
    if (this.#pooledLeft > 0) this.#pooledLeft--;
  }

  /** Records the duration of an inline sync. */
  recordInline(ms: number): void {
    this.#count++;
    if (ms < this.#minMs) this.#minMs = ms;
    if (ms > stallMs) this.#backOff();
    else if (this.#count === sampleSize) this.#evaluateSample();
  }

  #evaluateSample(): void {
    if (this.#minMs > fastSyncMs) {
      this.#backOff();
      return;
    }
    this.#consecutiveFast += this.#count;
    if (this.#consecutiveFast >= backoffResetSyncs) this.#backoff = backoffSyncsMin;
    this.#resetSample();
  }

  #backOff(): void {
    this.#pooledLeft = this.#backoff;
    this.#backoff = Math.min(2 * this.#backoff, backoffSyncsMax);
    this.#consecutiveFast = 0;
    this.#resetSample();
  }

  #resetSample(): void {
    this.#minMs = Number.POSITIVE_INFINITY;
    this.#count = 0;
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
