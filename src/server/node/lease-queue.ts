import type { LeaseId } from '../../base/index.ts';

/** Leases that expire within the same interval of this length are checked together. */
const bucketMs = 50;
/**
 * Every lease is checked at least this often, so that revoked leases are dropped from the queue.
 */
export const checkIntervalMsMax = 60_000;

/**
 * Orders leases by expiry time, in buckets. A lease stays in the bucket for the expiry it had when
 * it was added. If it was renewed since, the caller adds it again when that bucket is due, so a
 * renewal does not touch the queue.
 */
export class LeaseQueue {
  readonly #buckets = new Map<number, LeaseId[]>();
  /** All earlier buckets have been processed. */
  #next = 0;

  constructor(nowMs: number) {
    this.#next = Math.floor(nowMs / bucketMs);
  }

  add(id: LeaseId, endMs: number): void {
    const latest = this.#next + checkIntervalMsMax / bucketMs;
    const at = Math.min(latest, Math.max(this.#next, Math.floor(endMs / bucketMs) + 1));
    const bucket = this.#buckets.get(at);
    if (bucket === undefined) this.#buckets.set(at, [id]);
    else bucket.push(id);
  }

  /**
   * Removes and returns the leases whose recorded expiry has passed, and those that are due for
   * their periodic check.
   */
  due(nowMs: number): LeaseId[] {
    const upto = Math.floor(nowMs / bucketMs);
    const due: LeaseId[] = [];
    // After a large clock jump, visit only the existing buckets instead of every skipped interval.
    if (upto - this.#next > this.#buckets.size) {
      for (const at of [...this.#buckets.keys()].sort((a, b) => a - b)) {
        if (at <= upto) this.#take(at, due);
      }
    } else {
      for (let at = this.#next; at <= upto; at++) this.#take(at, due);
    }
    this.#next = Math.max(this.#next, upto + 1);
    return due;
  }

  #take(at: number, due: LeaseId[]): void {
    const ids = this.#buckets.get(at);
    if (ids === undefined) return;
    this.#buckets.delete(at);
    for (const id of ids) due.push(id);
  }
}
