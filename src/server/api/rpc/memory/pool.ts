import { assert, findFirst, limits } from '../../../../base/index.ts';
import type { Clock } from '../../../../io/interfaces/index.ts';

/** A reservation that has not been granted yet. Cancelling a granted one has no effect. */
export type MemoryWait = { readonly cancel: () => void };

export type MemoryPoolDeps = {
  readonly bytesMax: number;
  /** A share stops growing at this size, or at half of the pool if that is less. */
  readonly shareBytesMax: number;
  readonly clock: Pick<Clock, 'now' | 'soon'>;
  /** Called when a connection starts to wait, or fills the pool without having waited. */
  readonly onContended: () => void;
  readonly onException: (error: unknown) => void;
};

type Waiter = { readonly bytes: number; readonly onGranted: () => void };

const countIfLight = (bytes: number): number => (bytes <= limits.lightClientBytes ? bytes : 0);

/**
 * The memory for one stage of all clients' requests.
 *
 * A reservation of any size is granted while the pool is below its limit, so a large one cannot
 * starve, and the pool exceeds its limit by at most one of them. Connections that hold little have
 * another quarter of the limit to themselves.
 */
export class MemoryPool {
  readonly bytesMax: number;
  readonly shareBytesMax: number;
  usedBytes = 0;
  /** The part of `usedBytes` that belongs to connections within `limits.lightClientBytes`. */
  bytesHeldBySmallShares = 0;
  readonly #deps: MemoryPoolDeps;
  /**
   * The waiting shares, by descending `turn`. This is weighted fair queuing: every connection gets
   * the same number of bytes, so a small reservation overtakes large ones.
   */
  readonly #queue: MemoryShare[] = [];
  /** The bytes that a connection would have been granted if it had always been waiting. */
  #virtualTimeBytes = 0;
  #isScheduled = false;

  constructor(deps: MemoryPoolDeps) {
    this.bytesMax = deps.bytesMax;
    this.shareBytesMax = Math.min(deps.shareBytesMax, deps.bytesMax / 2);
    this.#deps = deps;
  }

  get waitingCount(): number {
    return this.#queue.length;
  }

  get isFull(): boolean {
    return this.usedBytes >= this.bytesMax;
  }

  get isContended(): boolean {
    return this.isFull || this.#queue.length > 0;
  }

  onCharged(): void {
    if (this.isFull) this.#deps.onContended();
  }

  enqueue(share: MemoryShare, bytes: number): void {
    share.virtualFinishTime = Math.max(share.virtualFinishTime, this.#virtualTimeBytes) + bytes;
    this.#queue.splice(this.#findPosition(share.virtualFinishTime), 0, share);
    this.#deps.onContended();
    this.scheduleGrants();
  }

  /** Removes a share that was queued for `bytes`. A cancelled wait does not delay its next one. */
  remove(share: MemoryShare, bytes: number): void {
    this.#queue.splice(this.#queue.indexOf(share, this.#findPosition(share.virtualFinishTime)), 1);
    share.virtualFinishTime -= bytes;
  }

  /** Grants in a later iteration, because memory is released in the middle of other work. */
  scheduleGrants(): void {
    if (this.#isScheduled || this.#queue.length === 0 || this.isFull) return;
    this.#isScheduled = true;
    this.#deps.clock.soon(this.#grant);
  }

  /** Returns the index of the first share whose turn is not after `turn`. */
  #findPosition(turn: number): number {
    const queue = this.#queue;
    return findFirst(0, queue.length, (i) => (queue[i] as MemoryShare).virtualFinishTime <= turn);
  }

  readonly #grant = (): void => {
    const { clock, onException } = this.#deps;
    const endMs = clock.now() + limits.requestSliceMs;
    for (let count = 0; count < limits.memoryGrantsPerSlice && !this.isFull; count++) {
      const share = this.#queue.pop();
      if (share === undefined) break;
      const sharers = this.#queue.length + 1;
      const { virtualFinishTime: turn } = share;
      const { bytes, onGranted } = share.grantFirst();
      // A connection that waits alone takes nothing from others, and builds up no debt.
      this.#virtualTimeBytes = Math.max(
        this.#virtualTimeBytes + bytes / sharers,
        sharers === 1 ? turn : 0,
      );
      try {
        onGranted();
      } catch (error) {
        onException(error);
      }
      if (clock.now() >= endMs) break;
    }
    this.#isScheduled = false;
    this.scheduleGrants();
  };
}

/** One connection's part of a pool. */
export class MemoryShare {
  /** The position in the pool's queue. Only the pool uses it. */
  virtualFinishTime = 0;
  readonly #pool: MemoryPool;
  #usedBytes = 0;
  #waiters: Set<Waiter> | null = null;
  /** The first waiter, while this share is in the pool's queue. */
  #queuedWaiter: Waiter | null = null;
  #isClosed = false;

  constructor(pool: MemoryPool) {
    this.#pool = pool;
  }

  get usedBytes(): number {
    return this.#usedBytes;
  }

  get isWaiting(): boolean {
    return this.#waiters !== null;
  }

  /** True if this share or its pool is at its limit. */
  get isShareOrPoolFull(): boolean {
    return this.#isAtLimit || this.#pool.isFull;
  }

  /** True if this share is not light, and holds at least as much as its pool has left. */
  get exceedsFreeSpace(): boolean {
    const freeBytes = this.#pool.bytesMax - this.#pool.usedBytes;
    return this.#usedBytes > limits.lightClientBytes && this.#usedBytes >= freeBytes;
  }

  /**
   * Returns true if the pool stays below half of its limit with `bytes` more. Memory that is only
   * taken on this condition cannot make another connection wait.
   */
  fitsInHalfOfPool(bytes: number): boolean {
    return this.#pool.usedBytes + bytes < this.#pool.bytesMax / 2 && !this.#isAtLimit;
  }

  /** Returns true if `tryReserve` would succeed. */
  canReserve(bytes: number): boolean {
    if (this.#waiters !== null) return false;
    const pool = this.#pool;
    const total = this.#usedBytes + bytes;
    if (total <= limits.guaranteedClientBytes) return true;
    if (!pool.isContended && !this.#isAtLimit) return true;
    return (
      total <= limits.lightClientBytes && pool.bytesHeldBySmallShares + bytes <= pool.bytesMax / 4
    );
  }

  /** Reserves `bytes` if that is possible without waiting. */
  tryReserve(bytes: number): boolean {
    if (!this.canReserve(bytes)) return false;
    this.#add(bytes);
    return true;
  }

  /**
   * Reserves `bytes` when it is this connection's turn, and then calls `onGranted`, never before
   * returning. The waits of one share are granted in order.
   */
  wait(bytes: number, onGranted: () => void): MemoryWait {
    const waiter = { bytes, onGranted };
    if (!this.#isClosed) {
      this.#waiters ??= new Set();
      this.#waiters.add(waiter);
      this.#enqueue();
    }
    return { cancel: () => this.#cancel(waiter) };
  }

  /** Counts memory that is already allocated, or that must not wait. */
  charge(bytes: number): void {
    this.#add(bytes);
    this.#pool.onCharged();
  }

  release(bytes: number): void {
    this.#add(-bytes);
    if (this.#waiters !== null) this.#enqueue();
    this.#pool.scheduleGrants();
  }

  /** Releases everything and cancels all waits. Later calls count nothing. */
  close(): void {
    this.#waiters = null;
    this.#dequeue();
    this.release(this.#usedBytes);
    this.#isClosed = true;
  }

  /** Reserves the memory of the first waiter, and returns that waiter. Only the pool calls this. */
  grantFirst(): Waiter {
    const waiter = this.#queuedWaiter;
    assert(waiter !== null, 'a share in the queue must have a waiter');
    this.#queuedWaiter = null;
    this.#add(waiter.bytes);
    this.#cancel(waiter);
    return waiter;
  }

  get #isAtLimit(): boolean {
    return this.#usedBytes >= this.#pool.shareBytesMax;
  }

  #add(bytes: number): void {
    if (this.#isClosed) return;
    const before = this.#usedBytes;
    this.#usedBytes += bytes;
    assert(this.#usedBytes >= 0, 'N3: a connection must not release more memory than it reserved');
    this.#pool.usedBytes += bytes;
    this.#pool.bytesHeldBySmallShares += countIfLight(this.#usedBytes) - countIfLight(before);
  }

  #enqueue(): void {
    if (this.#queuedWaiter !== null || this.#isAtLimit) return;
    const waiter = this.#waiters?.values().next().value;
    if (waiter === undefined) return;
    this.#queuedWaiter = waiter;
    this.#pool.enqueue(this, waiter.bytes);
  }

  #dequeue(): void {
    if (this.#queuedWaiter !== null) this.#pool.remove(this, this.#queuedWaiter.bytes);
    this.#queuedWaiter = null;
  }

  #cancel(waiter: Waiter): void {
    if (this.#waiters?.delete(waiter) !== true) return;
    if (this.#waiters.size === 0) this.#waiters = null;
    if (waiter === this.#queuedWaiter) this.#dequeue();
    this.#enqueue();
  }
}
