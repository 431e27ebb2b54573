import { type ClusterError, formatCount, limits } from '../../../../base/index.ts';
import type { Clock, Timer } from '../../../../io/interfaces/index.ts';
import type { AccountLimitCounts, Refuse } from './refusal.ts';

/** The connection that a write came from. */
export type Writer = {
  /** Called every `limits.pausedReportMs` while it has delayed writes. */
  readonly onStillDelayed: () => void;
  /** Called when its last delayed write has left the queue. It must only schedule work. */
  readonly onDelayEnded: () => void;
};

/** Exactly one of `send` and `fail` is called, once. Neither may throw. */
export type PacedWrite = {
  readonly cost: number;
  readonly bytes: number;
  /**
   * A client counts the life of a lease from its request, so a grant must not wait behind other
   * writes. A revocation must follow the earlier writes of its connection.
   */
  readonly kind: 'grant' | 'revoke' | 'other';
  /** Returns the time at which the client gives up, if it is known. */
  readonly getDeadlineMs: (() => number | null) | undefined;
  readonly send: () => void;
  readonly fail: (error: ClusterError) => void;
};

export type WritePacerDeps = {
  readonly clock: Clock;
  readonly counts: AccountLimitCounts;
  readonly refuse: Refuse;
  /** The memory that the delayed writes may hold. */
  readonly bytesMax: number;
};

type DelayedWrite = PacedWrite & { readonly delayedAtMs: number };
type Queue = { writes: DelayedWrite[]; hasDeadlines: boolean };

/** A write is refused after this part of its client's timeout, so that the client learns the outcome. */
const timeoutShare = 0.8;
/** The rest fits all that the library has in flight, on a node with the default memory. */
const reserveShare = 1 / 8;
/** Delayed writes leave at this interval, so that they share a sync instead of delaying others with one each. */
const intervalMs = 50;

/** A token bucket that starts full. A large transaction may overdraw it. */
class Bucket {
  #usedTokens = 0;
  #refilledAtMs = 0;

  /** Returns the time until a token is available. */
  getWaitMs(nowMs: number, perSecond: number, size: number): number {
    const refill = ((nowMs - this.#refilledAtMs) * perSecond) / 1000;
    this.#usedTokens = Math.max(0, this.#usedTokens - refill);
    this.#refilledAtMs = nowMs;
    return (Math.max(0, this.#usedTokens + 1 - size) * 1000) / perSecond;
  }

  take(count: number): void {
    this.#usedTokens += count;
  }

  /** Keeps the time in which the used tokens return, which a lower rate would multiply. */
  rescale(factor: number): void {
    this.#usedTokens *= factor;
  }
}

/**
 * Delays the writes of one account to its rate. Each connection's writes stay in order, and the
 * connections take turns. The node keeps reading from them, because keep-alives may follow the writes.
 */
export class WritePacer {
  readonly #deps: WritePacerDeps;
  /** In the order of their turns. No queue is empty. */
  readonly #queues = new Map<Writer, Queue>();
  readonly #writeBucket = new Bucket();
  readonly #leaseBucket = new Bucket();
  #delayedBytes = 0;
  #timer: Timer | null = null;
  #reportedAtMs = 0;
  #perSecond: number | null = null;

  constructor(deps: WritePacerDeps) {
    this.#deps = deps;
  }

  /** Takes `null` if there is no limit. Writes that are still delayed then leave soon. */
  setRate(perSecond: number | null): void {
    const factor = Math.min(1, (perSecond ?? 0) / (this.#perSecond ?? 1));
    this.#writeBucket.rescale(factor);
    this.#leaseBucket.rescale(factor);
    this.#perSecond = perSecond;
  }

  get isActive(): boolean {
    return this.#perSecond !== null || this.#queues.size > 0;
  }

  isDelaying(writer: Writer): boolean {
    return this.#queues.size > 0 && this.#queues.has(writer);
  }

  add(writer: Writer, write: PacedWrite): void {
    const nowMs = this.#deps.clock.now();
    const bucket = this.#findBucketWithToken(writer, write, nowMs);
    if (bucket !== null) {
      bucket.take(write.cost);
      return write.send();
    }
    const queue = this.#queues.get(writer) ?? { writes: [], hasDeadlines: false };
    if (!this.#hasRoom(queue, write)) return write.fail(this.#refuse('too many are waiting'));
    this.#deps.counts.delayedWrites += 1;
    queue.writes.push({ ...write, delayedAtMs: nowMs });
    queue.hasDeadlines ||= write.getDeadlineMs !== undefined;
    this.#delayedBytes += write.bytes;
    this.#queues.set(writer, queue);
    this.#schedule();
  }

  /** Fails the delayed writes of one connection, or of all. */
  failDelayed(createError: () => ClusterError, only?: Writer): void {
    for (const writer of only ? [only] : [...this.#queues.keys()])
      for (const write of this.#remove(writer, () => true)) write.fail(createError());
    if (this.#queues.size > 0) return;
    this.#timer?.cancel();
    this.#timer = null;
  }

  #findBucketWithToken(writer: Writer, { kind }: PacedWrite, nowMs: number): Bucket | null {
    const perSecond = this.#perSecond;
    if (
      perSecond !== null &&
      (kind === 'grant' || (kind === 'revoke' && !this.isDelaying(writer)))
    ) {
      const size = Math.max(perSecond, limits.accountLeaseBurstMin);
      if (this.#leaseBucket.getWaitMs(nowMs, perSecond, size) === 0) return this.#leaseBucket;
    }
    return this.#queues.size === 0 && this.#getWaitMs(nowMs) === 0 ? this.#writeBucket : null;
  }

  #getWaitMs(nowMs: number): number {
    const perSecond = this.#perSecond;
    return perSecond === null ? 0 : this.#writeBucket.getWaitMs(nowMs, perSecond, perSecond);
  }

  /** A reserve for each connection's first write lets the others take turns beside one that has filled the queue. */
  #hasRoom({ writes }: Queue, write: PacedWrite): boolean {
    const { bytesMax } = this.#deps;
    const bytes = this.#delayedBytes + write.bytes;
    if (writes.length > 0)
      return writes.length < limits.delayedWritesMax && bytes <= (1 - reserveShare) * bytesMax;
    return (
      bytes <= bytesMax || this.#queues.size === 0 || write.bytes <= limits.guaranteedClientBytes
    );
  }

  #schedule(): void {
    if (this.#queues.size > 0) this.#timer ??= this.#deps.clock.after(intervalMs, this.#run);
  }

  readonly #run = (): void => {
    this.#timer = null;
    const nowMs = this.#deps.clock.now();
    this.#refuseOverdue(nowMs);
    // The iteration also visits a queue that has moved to the end.
    for (const [writer, queue] of this.#queues) {
      if (this.#getWaitMs(nowMs) > 0) break;
      const write = queue.writes.shift() as DelayedWrite;
      this.#queues.delete(writer);
      if (queue.writes.length > 0) this.#queues.set(writer, queue);
      else writer.onDelayEnded();
      this.#delayedBytes -= write.bytes;
      if (this.#perSecond !== null) this.#writeBucket.take(write.cost);
      write.send();
    }
    if (nowMs - this.#reportedAtMs >= limits.pausedReportMs) {
      this.#reportedAtMs = nowMs;
      for (const writer of this.#queues.keys()) writer.onStillDelayed();
    }
    this.#schedule();
  };

  #refuseOverdue(nowMs: number): void {
    const isOverdue = ({ delayedAtMs, getDeadlineMs }: DelayedWrite): boolean => {
      const timeoutMs = (getDeadlineMs?.() ?? Number.POSITIVE_INFINITY) - delayedAtMs;
      return nowMs - delayedAtMs >= Math.min(timeoutShare * timeoutMs, limits.delayedWriteMsMax);
    };
    for (const [writer, { hasDeadlines, writes }] of [...this.#queues]) {
      // Without deadlines, the oldest write is the first to be overdue.
      if (!(hasDeadlines || writes.slice(0, 1).some(isOverdue))) continue;
      for (const write of this.#remove(writer, isOverdue))
        write.fail(this.#refuse('this one has waited too long'));
    }
  }

  #remove(writer: Writer, matches: (write: DelayedWrite) => boolean): readonly DelayedWrite[] {
    const queue = this.#queues.get(writer);
    const removed = new Set(queue?.writes.filter(matches));
    if (queue === undefined || removed.size === 0) return [];
    queue.writes = queue.writes.filter((write) => !removed.has(write));
    for (const { bytes } of removed) this.#delayedBytes -= bytes;
    if (queue.writes.length === 0) {
      this.#queues.delete(writer);
      writer.onDelayEnded();
    }
    return [...removed];
  }

  #refuse(reason: string): ClusterError {
    const rate = formatCount(this.#perSecond ?? 0, 'write');
    const amount = `${rate} per second on this node, and ${reason}`;
    return this.#deps.refuse('writesPerSecond', 'write', amount);
  }
}
