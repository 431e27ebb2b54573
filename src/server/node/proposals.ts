import {
  assert,
  type BootNumber,
  type ClusterError,
  Ring,
  slowTransferMs,
  type Term,
} from '../../base/index.ts';
import type { Reply } from '../../core/tree/index.ts';
import { Counters } from './counts.ts';
import type { ProposalWaiter } from './types.ts';

/** A command of ours that has no outcome yet. */
type Pending = {
  /** Our own count in this boot; stands in the entry too. */
  readonly n: number;
  readonly bytes: Uint8Array;
  readonly waiter: ProposalWaiter;
  /** Its share of the memory quota. */
  readonly reserved: number;
  readonly proposedMs: number;
  readonly deadlineMs: number;
  /** The term it was handed to, and to that term's leader alone; `null` while it waits here. */
  sentIn: Term | null;
  /** The batch it went with, ours or a forward; 0 while it waits here. */
  batch: number;
};

/** Commands that are handed on together: all of them are appended, or none. */
export type Batch = {
  readonly batch: number;
  readonly commands: readonly Uint8Array[];
  /** The number of the last one. */
  readonly lastN: number;
};

/** The numbers that went with a batch; others may lie in between. */
type Span = { readonly first: number; readonly last: number };

const batchesPerBoot = 2 ** 32;

/** N3: how many, and how many bytes together. */
export type ProposalBounds = { readonly countMax: number; readonly bytesMax: number };

/**
 * Who waits for what became of a command.
 *
 * A command is handed to the leader of one term and to nobody else. Once an entry of a later term
 * is applied here without it, it can never be committed: every entry of the earlier term that
 * ever will be stands before. So it certainly did nothing and is handed on again, under the same
 * number. Only a snapshot that jumps over entries, or time, leaves an outcome unknown.
 *
 * Invariant N2: each waiter is called once.
 */
export class Proposals {
  readonly #bounds: ProposalBounds;
  /** By number, which is the order of deadlines too; `null`: has its outcome. */
  readonly #pending: Ring<Pending>;
  #size = 0;
  /** How many wait here, and a number before which none does. */
  #unsent = 0;
  #unsentFrom: number;
  #bytes = 0;
  #reserved = 0;
  /** By number. The oldest may have its outcome. */
  readonly #batches: Ring<Span>;
  readonly #counters: Counters;

  /**
   * Batches of one boot are numbered far from those of every other: see `Proposals.take`. Commands from `firstN` on:
   * at random, since an older copy of a data folder may begin a boot again.
   */
  constructor(
    bounds: ProposalBounds,
    boot: BootNumber,
    counters: Counters = new Counters(),
    firstN = 1,
  ) {
    this.#pending = new Ring(firstN);
    this.#counters = counters;
    this.#bounds = bounds;
    this.#unsentFrom = firstN;
    const before = boot * batchesPerBoot;
    assert(Number.isSafeInteger(before + batchesPerBoot), 'batches are numbered by boot');
    this.#batches = new Ring(before + 1);
  }

  get full(): boolean {
    return this.#size >= this.#bounds.countMax || this.#bytes >= this.#bounds.bytesMax;
  }

  get size(): number {
    return this.#size;
  }

  /** Bytes of the memory quota that commands without an outcome have reserved. */
  get reserved(): number {
    return this.#reserved;
  }

  get hasUnsent(): boolean {
    return this.#unsent > 0;
  }

  /** How many wait here. */
  get unsent(): number {
    return this.#unsent;
  }

  get nextN(): number {
    return this.#pending.end;
  }

  /** `bytes` carry `nextN` as their number. */
  add(
    bytes: Uint8Array,
    waiter: ProposalWaiter,
    deadlineMs: number,
    proposedMs = 0,
    reserved = 0,
  ): void {
    assert(!this.full, 'N3: proposals stay within their bound');
    const n = this.nextN;
    const pending = { n, bytes, waiter, reserved, proposedMs, deadlineMs, sentIn: null, batch: 0 };
    this.#pending.push(pending);
    this.#size++;
    this.#unsent++;
    this.#bytes += bytes.length;
    this.#reserved += reserved;
  }

  /**
   * Takes what waits, oldest first, within `bytesMax`, to be handed to the leader of `term`.
   *
   * A leader that stood still may refuse a batch of an earlier boot only now: that must not look like
   * a refusal of one of ours.
   */
  take(term: Term, bytesMax: number): Batch {
    while ((this.#batches.at(this.#batches.first)?.last ?? Infinity) < this.#pending.first) {
      this.#batches.shift();
    }
    const batch = this.#batches.end;
    const commands: Uint8Array[] = [];
    let bytes = 0;
    let [first, last] = [0, 0];
    this.#unsentFrom = Math.max(this.#unsentFrom, this.#pending.first);
    for (; this.#unsent > 0; this.#unsentFrom++) {
      const pending = this.#pending.at(this.#unsentFrom);
      if (pending === null || pending.sentIn !== null) continue;
      if (bytes > 0 && bytes + pending.bytes.length > bytesMax) break;
      pending.sentIn = term;
      pending.batch = batch;
      this.#unsent--;
      commands.push(pending.bytes);
      bytes += pending.bytes.length;
      last = pending.n;
      if (first === 0) first = last;
    }
    this.#batches.push({ first, last });
    return { batch, commands, lastN: last };
  }

  /** Nothing is known yet of what became of the batch. */
  isOpen({ batch, lastN }: Batch): boolean {
    return this.#pending.at(lastN)?.batch === batch;
  }

  /** Our command `n` was applied. Others' numbers never come here. */
  applied(n: number, reply: Reply, nowMs = 0): void {
    const pending = this.#pending.at(n);
    if (pending === null) return;
    this.#forget(pending);
    this.#counters.commitSeconds.note((nowMs - pending.proposedMs) / 1000);
    pending.waiter.applied(reply);
  }

  /** An entry of `term` was applied: what was handed to an earlier term did nothing; again. */
  termApplied(term: Term): void {
    for (const pending of this.#all()) {
      if (pending.sentIn !== null && pending.sentIn < term) this.#requeue(pending);
    }
  }

  /** The batch was refused whole, for a reason that may pass. */
  refused(batch: number): void {
    for (const pending of this.#of(batch)) this.#requeue(pending);
  }

  /** The batch was refused whole and its waiters shall know; those of `which`, if not all. */
  failBatch(
    batch: number,
    error: ClusterError,
    which: (bytes: Uint8Array) => boolean = () => true,
  ): void {
    const failed = [...this.#of(batch)].filter(({ bytes }) => which(bytes));
    this.#fail(failed, () => error);
  }

  /** A snapshot jumped over entries that may have held what was handed on. */
  jumped(error: ClusterError): void {
    const failed = [...this.#all()].filter(({ sentIn }) => sentIn !== null);
    this.#fail(failed, () => error);
  }

  /**
   * Ends what waited too long. The error depends on whether it may have been appended somewhere.
   *
   * @param isTransferring  data is moving over a slow peer link. A command then gets the time to
   *   cross such a link twice: to the leader, and back to a follower.
   */
  expire(nowMs: number, errorFor: (sent: boolean) => ClusterError, isTransferring = false): void {
    for (const pending of this.#all()) {
      const isOnItsWay = isTransferring && pending.sentIn !== null;
      const extraMs = isOnItsWay ? 2 * slowTransferMs(pending.bytes.length) : 0;
      if (pending.deadlineMs + extraMs > nowMs) break;
      this.#forget(pending);
      this.#counters.proposalsFailed += 1;
      pending.waiter.failed(errorFor(pending.sentIn !== null));
    }
  }

  failAll(errorFor: (sent: boolean) => ClusterError): void {
    this.#fail([...this.#all()], ({ sentIn }) => errorFor(sentIn !== null));
  }

  /** In order of number. */
  *#all(first = this.#pending.first, end = this.#pending.end): Generator<Pending, void> {
    for (let n = first; n < end; n++) {
      const pending = this.#pending.at(n);
      if (pending !== null) yield pending;
    }
  }

  /** Those of a batch that have no outcome yet. There may be thousands of others. */
  *#of(batch: number): Generator<Pending, void> {
    const span = this.#batches.at(batch);
    if (span === null) return;
    for (const pending of this.#all(span.first, span.last + 1)) {
      if (pending.batch === batch) yield pending;
    }
  }

  #forget({ n, bytes, reserved, sentIn }: Pending): void {
    const pending = this.#pending;
    if (pending.at(n) === null) return;
    pending.clear(n);
    this.#size--;
    if (sentIn === null) this.#unsent--;
    this.#bytes -= bytes.length;
    this.#reserved -= reserved;
    while (pending.first < pending.end && pending.at(pending.first) === null) pending.shift();
  }

  #requeue(pending: Pending): void {
    pending.sentIn = null;
    pending.batch = 0;
    this.#unsent++;
    this.#unsentFrom = Math.min(this.#unsentFrom, pending.n);
  }

  #fail(failed: readonly Pending[], errorFor: (pending: Pending) => ClusterError): void {
    for (const pending of failed) this.#forget(pending);
    this.#counters.proposalsFailed += failed.length;
    for (const pending of failed) pending.waiter.failed(errorFor(pending));
  }
}
