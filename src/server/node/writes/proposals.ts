import {
  assert,
  type BootNumber,
  type ClusterError,
  limits,
  Ring,
  slowTransferMs,
  type Term,
} from '../../../base/index.ts';
import type { Reply } from '../../../core/tree/index.ts';
import { Counters } from '../counters.ts';
import { overdueError } from '../refusals.ts';
import type { ProposalWaiter } from '../types.ts';
import type { OrderGroup } from './waiting-writes.ts';

type Proposal = {
  readonly bytes: Uint8Array;
  readonly waiter: ProposalWaiter;
  /** The bytes of the memory quota that the command has reserved. */
  readonly reservedQuotaBytes: number;
  readonly orderGroup: OrderGroup;
  readonly proposedAtMs: number;
  readonly deadlineMs: number;
};

type NewProposal = Proposal & { readonly priority: Priority; readonly isSlowToApply: boolean };

/** A command from this node that has no outcome yet. */
type PendingProposal = Proposal & {
  /** The command's sequence number in this boot, which is also stored in its entry. */
  readonly sequenceNumber: number;
  /** The term whose leader received the command, or `null` while it is unsent. */
  sentInTerm: Term | null;
  /** The number of the batch that it was appended or forwarded in, or 0 while it is unsent. */
  batchNumber: number;
};

/** Commands that are submitted together. Either all of them are appended or none. */
export type ProposalBatch = {
  readonly batch: number;
  readonly commands: readonly Uint8Array[];
  /** The sequence number of the last command. */
  readonly lastSequenceNumber: number;
};

/** The range of sequence numbers in a batch. It may also include commands of other batches. */
type BatchRange = { readonly first: number; readonly last: number };

const batchesPerBoot = 2 ** 32;
/** This many urgent commands may be pending in addition to the bounds. */
const urgentCountMax = 64;
/** The same for small writes that have overtaken waiting ones. */
const overtakingCountMax = 32;
/** The pending commands that one search for small ones examines. */
const searchedCountMax = 2048;

/** Only `normal` commands count towards the bounds. `urgent` ones are the cluster's own. */
export type Priority = 'normal' | 'overtaking' | 'urgent';

/** Limits on the number and total size of pending commands (N3). */
export type ProposalBounds = { readonly countMax: number; readonly bytesMax: number };

/**
 * Tracks this node's commands until their outcome is known.
 *
 * A command is sent only to the leader of one term. If an entry of a later term is applied here
 * first, the command can never be committed, because all committed entries of the earlier term
 * precede that entry. It then certainly had no effect, and is resubmitted under the same number. An
 * outcome is unknown only after a timeout or a snapshot that skips entries.
 *
 * Invariant N2: each waiter is called once.
 */
export class Proposals {
  readonly #bounds: ProposalBounds;
  /**
   * Indexed by sequence number, which is also deadline order, except that one with a priority may
   * precede commands with earlier deadlines. Completed commands are `null`.
   */
  readonly #pending: Ring<PendingProposal>;
  /** The pending commands that may pass the others. */
  readonly #urgent = new Set<PendingProposal>();
  readonly #smallOvertakingProposals = new Set<PendingProposal>();
  #size = 0;
  /** The number of unsent commands, and a lower bound for their sequence numbers. */
  #unsentCount = 0;
  #firstUnsentNumber: number;
  #pendingBytes = 0;
  #unsentBytes = 0;
  #reservedQuotaBytes = 0;
  readonly #slowToApply = new Set<PendingProposal>();
  /** Indexed by batch number. The oldest batches may already be complete. */
  readonly #batches: Ring<BatchRange>;
  readonly #counters: Counters;

  /**
   * Each boot has its own range of batch numbers; see `Proposals.takeBatch`. Sequence numbers start at
   * `firstN`, which should be random, since a node on a reverted data directory can
   * repeat a boot number.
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
    this.#firstUnsentNumber = firstN;
    const before = boot * batchesPerBoot;
    assert(
      Number.isSafeInteger(before + batchesPerBoot),
      'the batch numbers of this boot must be safe integers',
    );
    this.#batches = new Ring(before + 1);
  }

  get isFull(): boolean {
    return this.#size >= this.#bounds.countMax || this.#pendingBytes >= this.#bounds.bytesMax;
  }

  hasCapacityFor(priority: Priority): boolean {
    if (priority === 'normal') return !this.isFull;
    if (priority === 'urgent') return this.#urgent.size < urgentCountMax;
    return this.#smallOvertakingProposals.size < overtakingCountMax;
  }

  get size(): number {
    return this.#size;
  }

  /** Bytes of the memory quota that commands without an outcome have reserved. */
  get reservedQuotaBytes(): number {
    return this.#reservedQuotaBytes;
  }

  get slowToApplyCount(): number {
    return this.#slowToApply.size;
  }

  get unsentBytes(): number {
    return this.#unsentBytes;
  }

  /** The size of the commands that were submitted and have no outcome yet. */
  get sentBytes(): number {
    return this.#pendingBytes - this.#unsentBytes;
  }

  get hasUnsent(): boolean {
    return this.#unsentCount > 0;
  }

  /** The number of unsent commands. */
  get unsentCount(): number {
    return this.#unsentCount;
  }

  get nextSequenceNumber(): number {
    return this.#pending.endIndex;
  }

  /** Adds a command. `bytes` must be encoded with `nextSequenceNumber` as the sequence number. */
  add(proposal: NewProposal): void {
    const { bytes, waiter, reservedQuotaBytes, orderGroup, proposedAtMs, deadlineMs } = proposal;
    const { priority, isSlowToApply } = proposal;
    assert(this.hasCapacityFor(priority), 'N3: pending proposals must not exceed their limit');
    const sequenceNumber = this.nextSequenceNumber;
    const pending = {
      sequenceNumber,
      bytes,
      waiter,
      reservedQuotaBytes,
      orderGroup,
      proposedAtMs,
      deadlineMs,
      sentInTerm: null,
      batchNumber: 0,
    };
    this.#pending.push(pending);
    if (isSlowToApply) this.#slowToApply.add(pending);
    if (priority === 'urgent') this.#urgent.add(pending);
    else if (priority === 'overtaking') this.#smallOvertakingProposals.add(pending);
    this.#size++;
    this.#unsentCount++;
    this.#pendingBytes += bytes.length;
    this.#unsentBytes += bytes.length;
    this.#reservedQuotaBytes += reservedQuotaBytes;
  }

  /**
   * Takes up to `bytesMax` of unsent commands, oldest first, as a batch for the leader of `term`.
   * It fails overdue commands instead, so the batch may be empty.
   *
   * Batch numbers are unique across boots, because a stalled leader may reject a batch from an
   * earlier boot only now.
   */
  takeBatch(term: Term, bytesMax: number): ProposalBatch {
    while (
      (this.#batches.at(this.#batches.firstIndex)?.last ?? Infinity) < this.#pending.firstIndex
    ) {
      this.#batches.shift();
    }
    const batch = this.#batches.endIndex;
    const commands: Uint8Array[] = [];
    const overdue: PendingProposal[] = [];
    let bytes = 0;
    let [first, last] = [0, 0];
    this.#firstUnsentNumber = Math.max(this.#firstUnsentNumber, this.#pending.firstIndex);
    for (; this.#unsentCount > 0; this.#firstUnsentNumber++) {
      const pending = this.#pending.at(this.#firstUnsentNumber);
      if (pending === null || pending.sentInTerm !== null) continue;
      if (pending.waiter.isOverdue?.() === true) {
        this.#remove(pending);
        overdue.push(pending);
        continue;
      }
      if (bytes > 0 && bytes + pending.bytes.length > bytesMax) break;
      this.#markSent(pending, term, batch);
      commands.push(pending.bytes);
      bytes += pending.bytes.length;
      last = pending.sequenceNumber;
      if (first === 0) first = last;
    }
    this.#batches.push({ first, last });
    this.#fail(overdue, overdueError);
    return { batch, commands, lastSequenceNumber: last };
  }

  /** Takes the unsent urgent commands as a batch of their own, or returns `null` if there are none. */
  takeUrgentBatch(term: Term): ProposalBatch | null {
    const unsent = [...this.#urgent].filter(({ sentInTerm }) => sentInTerm === null);
    return this.#takeAsBatch(unsent, term);
  }

  /** Takes small unsent commands that need not follow any other pending one, if there are any. */
  takeSmallBatch(term: Term): ProposalBatch | null {
    const small: PendingProposal[] = [];
    const blockedGroups = new Set<OrderGroup>([null]);
    let [bytes, searchedCount] = [0, 0];
    for (const pending of this.#all()) {
      if (++searchedCount > searchedCountMax) break;
      const { orderGroup, sentInTerm, waiter } = pending;
      const fits = bytes + pending.bytes.length <= limits.overtakingWriteBytes;
      if (fits && sentInTerm === null && !blockedGroups.has(orderGroup) && !waiter.isOverdue?.()) {
        small.push(pending);
        bytes += pending.bytes.length;
      } else if (orderGroup !== 'unordered') blockedGroups.add(orderGroup);
    }
    return this.#takeAsBatch(small, term);
  }

  #takeAsBatch(unsent: readonly PendingProposal[], term: Term): ProposalBatch | null {
    const [first, last] = [unsent[0]?.sequenceNumber, unsent.at(-1)?.sequenceNumber];
    if (first === undefined || last === undefined) return null;
    const batch = this.#batches.endIndex;
    for (const pending of unsent) this.#markSent(pending, term, batch);
    this.#batches.push({ first, last });
    return { batch, commands: unsent.map(({ bytes }) => bytes), lastSequenceNumber: last };
  }

  /** Returns true if the batch has no outcome yet. */
  isBatchPending({ batch, lastSequenceNumber }: ProposalBatch): boolean {
    return this.#pending.at(lastSequenceNumber)?.batchNumber === batch;
  }

  /** Completes this node's command `n`. Never called for commands of other nodes. */
  onApplied(n: number, reply: Reply, nowMs = 0): void {
    const pending = this.#pending.at(n);
    if (pending === null) return;
    this.#remove(pending);
    this.#counters.commitSeconds.observe((nowMs - pending.proposedAtMs) / 1000);
    pending.waiter.onApplied(reply);
  }

  /**
   * Requeues the commands that were sent in terms before `term`, which can no longer commit. Call
   * when an entry of `term` is applied.
   */
  onTermApplied(term: Term): void {
    for (const pending of this.#all()) {
      if (pending.sentInTerm !== null && pending.sentInTerm < term) this.#requeue(pending);
    }
  }

  /** Requeues a batch that was rejected for a transient reason. */
  requeueBatch(batch: number): void {
    for (const pending of this.#inBatch(batch)) this.#requeue(pending);
  }

  /** Fails the commands of a rejected batch, or only those that `matches` selects. */
  failBatch(
    batch: number,
    error: ClusterError,
    matches: (bytes: Uint8Array) => boolean = () => true,
  ): void {
    const failed = [...this.#inBatch(batch)].filter(({ bytes }) => matches(bytes));
    this.#fail(failed, () => error);
  }

  /** Fails all sent commands. Call when a snapshot skips entries that may have contained them. */
  failSent(error: ClusterError): void {
    const failed = [...this.#all()].filter(({ sentInTerm }) => sentInTerm !== null);
    this.#fail(failed, () => error);
  }

  /**
   * Fails the commands that have timed out. The error depends on whether a command may have been
   * appended.
   *
   * @param isTransferring data is moving over a slow peer link. A command then gets the time to
   * cross such a link twice: to the leader, and back to a follower.
   * @param sentGraceMs  extends the deadline of the commands that have been sent.
   */
  expire(
    nowMs: number,
    errorFor: (sent: boolean) => ClusterError,
    isTransferring = false,
    sentGraceMs = 0,
  ): void {
    for (const pending of this.#all()) {
      const transferMs = isTransferring ? 2 * slowTransferMs(pending.bytes.length) : 0;
      const extraMs = pending.sentInTerm === null ? 0 : transferMs + sentGraceMs;
      if (pending.deadlineMs + extraMs > nowMs) {
        if (this.#urgent.has(pending) || this.#smallOvertakingProposals.has(pending)) continue;
        break;
      }
      this.#remove(pending);
      this.#counters.proposalsFailed += 1;
      pending.waiter.onFailed(errorFor(pending.sentInTerm !== null));
    }
  }

  failAll(errorFor: (sent: boolean) => ClusterError): void {
    this.#fail([...this.#all()], ({ sentInTerm }) => errorFor(sentInTerm !== null));
  }

  /** Yields the pending commands in sequence order. */
  *#all(
    first = this.#pending.firstIndex,
    end = this.#pending.endIndex,
  ): Generator<PendingProposal, void> {
    for (let n = first; n < end; n++) {
      const pending = this.#pending.at(n);
      if (pending !== null) yield pending;
    }
  }

  /** Yields the pending commands of one batch, without scanning what may be thousands of others. */
  *#inBatch(batch: number): Generator<PendingProposal, void> {
    const span = this.#batches.at(batch);
    if (span === null) return;
    for (const pending of this.#all(span.first, span.last + 1)) {
      if (pending.batchNumber === batch) yield pending;
    }
  }

  #remove(proposal: PendingProposal): void {
    const { sequenceNumber, bytes, reservedQuotaBytes, sentInTerm } = proposal;
    const pending = this.#pending;
    if (pending.at(sequenceNumber) === null) return;
    pending.clearAt(sequenceNumber);
    if (this.#slowToApply.size > 0) this.#slowToApply.delete(proposal);
    if (this.#urgent.size > 0) this.#urgent.delete(proposal);
    if (this.#smallOvertakingProposals.size > 0) this.#smallOvertakingProposals.delete(proposal);
    this.#size--;
    if (sentInTerm === null) {
      this.#unsentCount--;
      this.#unsentBytes -= bytes.length;
    }
    this.#pendingBytes -= bytes.length;
    this.#reservedQuotaBytes -= reservedQuotaBytes;
    while (pending.firstIndex < pending.endIndex && pending.at(pending.firstIndex) === null)
      pending.shift();
  }

  #markSent(pending: PendingProposal, term: Term, batch: number): void {
    pending.sentInTerm = term;
    pending.batchNumber = batch;
    this.#unsentCount--;
    this.#unsentBytes -= pending.bytes.length;
  }

  #requeue(pending: PendingProposal): void {
    this.#unsentBytes += pending.bytes.length;
    pending.sentInTerm = null;
    pending.batchNumber = 0;
    this.#unsentCount++;
    this.#firstUnsentNumber = Math.min(this.#firstUnsentNumber, pending.sequenceNumber);
  }

  #fail(
    failed: readonly PendingProposal[],
    errorFor: (pending: PendingProposal) => ClusterError,
  ): void {
    for (const pending of failed) this.#remove(pending);
    this.#counters.proposalsFailed += failed.length;
    for (const pending of failed) pending.waiter.onFailed(errorFor(pending));
  }
}
