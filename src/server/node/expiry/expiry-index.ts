import type { Path } from '../../../core/paths/index.ts';

const bucketMs = 1000;
const toBucket = (deadlineMs: number): number => Math.floor(deadlineMs / bucketMs);

/**
 * The files that expire soonest, by their deadline in expiry time. It omits the later ones, because an
 * entry for each would nearly double the memory of a packed file.
 */
export class ExpiryIndex {
  readonly #buckets = new Map<number, Map<Path, number>>();
  /** No bucket is earlier. */
  #firstBucket = Number.POSITIVE_INFINITY;
  #size = 0;
  #sizeAfterLimit = 0;
  /** No file with an earlier deadline has been omitted. */
  horizonMs = Number.POSITIVE_INFINITY;

  get size(): number {
    return this.#size;
  }

  /** No file in the index expires before this time. */
  get earliestMs(): number {
    return this.#firstBucket * bucketMs;
  }

  /** Adds a file, unless its deadline is not before `horizonMs`. */
  add(path: Path, deadlineMs: number): void {
    if (deadlineMs >= this.horizonMs) return;
    const at = toBucket(deadlineMs);
    let bucket = this.#buckets.get(at);
    if (bucket === undefined) {
      bucket = new Map();
      this.#buckets.set(at, bucket);
      this.#firstBucket = Math.min(this.#firstBucket, at);
    }
    this.#size -= bucket.size;
    this.#size += bucket.set(path, deadlineMs).size;
  }

  delete(path: Path, deadlineMs: number): void {
    const at = toBucket(deadlineMs);
    const bucket = this.#buckets.get(at);
    if (bucket?.delete(path) !== true) return;
    this.#size--;
    if (bucket.size === 0) this.#buckets.delete(at);
  }

  /** If the index has outgrown `sizeMax`, omits the files after the second that fills three quarters of it. */
  limitTo(sizeMax: number): void {
    this.#sizeAfterLimit = Math.min(this.#sizeAfterLimit, this.#size);
    if (this.#size <= Math.max(sizeMax, (4 * this.#sizeAfterLimit) / 3)) return;
    this.#size = 0;
    for (const [at, { size }] of [...this.#buckets].sort(([a], [b]) => a - b)) {
      if (this.#size < (3 * sizeMax) / 4) this.#size += size;
      else if (this.#buckets.delete(at)) this.horizonMs = Math.min(this.horizonMs, at * bucketMs);
    }
    this.#sizeAfterLimit = this.#size;
  }

  /** Removes and returns up to `countMax` files whose deadline is at most `nowMs`, the earliest second first. */
  takeDue(nowMs: number, countMax: number): Path[] {
    const due: Path[] = [];
    while (this.earliestMs <= nowMs) {
      const bucket = this.#buckets.get(this.#firstBucket);
      for (const [path, deadlineMs] of bucket ?? []) {
        if (deadlineMs > nowMs) continue;
        this.delete(path, deadlineMs);
        if (due.push(path) === countMax) return due;
      }
      if (bucket !== undefined && bucket.size > 0) break;
      this.#firstBucket = this.#buckets.keys().reduce((a, b) => Math.min(a, b), Infinity);
    }
    return due;
  }
}
