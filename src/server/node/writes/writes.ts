import {
  type BootNumber,
  type ClusterError,
  errorMessage,
  getAdvice,
  internalError,
  isMember,
  limits,
  type NodeId,
  noSession,
  type Prng,
  type Term,
} from '../../../base/index.ts';
import type { Receipt, RefusalReason } from '../../../core/raft/index.ts';
import {
  findRaiseObstacle,
  type InSession,
  isBelowServedVersion,
  type Reply,
  type TreeState,
} from '../../../core/tree/index.ts';
import { decodeEnvelope, encodeEnvelope } from '../../../protocol/index.ts';
import type { CommonDeps } from '../common.ts';
import type { ExpiryClock } from '../expiry/expiry-clock.ts';
import {
  awaitingRaiseError,
  awaitingSeedsError,
  canGrowTree,
  diskFullError,
  isLargeBatch,
  nodeDivergedError,
  overloadedError,
  proposalTimeoutError,
  unavailableError,
  waitedTooLongError,
} from '../refusals.ts';
import type { Write } from '../types.ts';
import { countMissingVoters } from './first-voters.ts';
import { type Forward, ForwardTracker, type PendingForward } from './forward-tracker.ts';
import { GroupCommit } from './group-commit.ts';
import { type Priority, type ProposalBatch, Proposals } from './proposals.ts';
import type { Admission, Quota } from './quota.ts';
import {
  getOrderGroup,
  isClusterCommand,
  isSlowToApply,
  type WaitingWrite,
  WaitingWrites,
} from './waiting-writes.ts';

/** The sender treats this reason as transient, and submits the batch again. */
const retryLater = 'transferring';

export type WritesDeps = CommonDeps & {
  readonly prng: Prng;
  readonly applier: { readonly state: TreeState };
  readonly wallMs: (() => number) | null;
  readonly quota: Quota;
  readonly expiryClock: Pick<ExpiryClock, 'holdsWrites' | 'prefixTime'>;
  readonly snapshotWriter: { readonly isLogFull: boolean };
  /** A leader with a full disk accepts no writes that add data. */
  readonly diskSpace: { readonly isFull: boolean; readonly refusesGrowth: boolean };
};

/** While the leader is overloaded, this node submits its clients' commands one batch at a time. */
type Throttle = { readonly retryAtMs: number; latestBatch: ProposalBatch | null };

type StartResult = 'started' | 'wait' | ClusterError;

type ReceivedForward = {
  readonly from: NodeId;
  readonly boot: BootNumber;
  readonly forward: Forward;
};

/** A batch that was forwarded to the leader. It is resent unchanged if it gets no outcome. */
type ForwardedBatch = ProposalBatch & {
  readonly to: NodeId;
  readonly term: Term;
  sentAtMs: number;
  resendDelayMs: number;
  /** True if a link to the leader has closed since the batch was sent. */
  mayBeLost: boolean;
};

/**
 * The upper bound for the random first sequence number. It is low enough that later numbers remain
 * small integers in V8.
 */
const firstNMax = 2 ** 29;
/** Session fields for a request without a session. */
export const withoutSession: InSession = { session: noSession, seq: 0, ackedBelow: 0 };
/** The maximum size of a local or forwarded batch. A batch always has at least one command. */
const batchBytesMax = limits.appendBytesMax;
/**
 * The delay before resubmitting a batch that was rejected for a transient reason, such as a change
 * of leader.
 */
const retryMs = limits.tickMs;
/**
 * The initial delay before resending a forwarded batch, which a closed link may have lost. The
 * leader ignores duplicates. The delay doubles each time, so that a slow leader is not flooded.
 */
const resendMs = 500;
/**
 * A follower forwards no further batch while this many bytes have no outcome, because keep-alives
 * and Raft's messages would queue behind them on the link to the leader.
 */
const forwardWindowBytes = 6 * batchBytesMax;
/** The delay before offering a batch again to a leader that had no room for it. */
const overloadRetryMs = 50;
/**
 * The share of the request timeout that a write may spend waiting for its turn. A write that
 * started later would probably time out with an unknown outcome.
 */
const waitingShare = 0.8;
/** One loop iteration starts at most this many waiting writes. */
const admittedWritesMax = 1024;
const admittedBytesMax = 8 * batchBytesMax;

/**
 * Gets commands into the log: submits this node's commands to the leader and, on the leader,
 * appends the commands that other nodes forward. All commands that arrived since the last loop
 * iteration form one batch.
 */
export class Writes {
  readonly #deps: WritesDeps;
  /** The term on disk at startup. All entries that this boot appends have later terms. */
  readonly #bootTerm: Term;
  readonly #proposals: Proposals;
  readonly #writesAwaitingAdmission = new WaitingWrites();
  readonly #forwardTracker = new ForwardTracker();
  readonly #groupCommit: GroupCommit;
  #receivedForwards: ReceivedForward[] = [];
  #receivedForwardBytes = 0;
  #forwardedBatches: ForwardedBatch[] = [];
  #retryAtMs = 0;
  #leaderOverloadedAtMs = Number.NEGATIVE_INFINITY;
  #leaderOverloadThrottle: Throttle | null = null;
  /**
   * Until this time, the leader's disk is assumed to be full and writes that add data are rejected
   * locally.
   */
  #leaderDiskFullUntilMs = 0;

  constructor(deps: WritesDeps, bootTerm: Term) {
    const { boot, prng, clock, counters, memory, owner } = deps;
    this.#deps = deps;
    this.#bootTerm = bootTerm;
    this.#groupCommit = new GroupCommit((ms) => void clock.after(ms, owner.wakeLoop));
    const bounds = { countMax: memory.pendingRequestsMax, bytesMax: memory.proposalBytes };
    this.#proposals = new Proposals(bounds, boot, counters, 1 + prng.below(firstNMax));
  }

  /** The number of this node's commands that have no outcome yet. */
  get pendingCount(): number {
    return this.#proposals.size + this.#writesAwaitingAdmission.size;
  }

  /** True if commands wait for a retry, a group commit or their turn. */
  get hasDeferred(): boolean {
    return (
      this.#proposals.hasUnsent ||
      this.#receivedForwards.length > 0 ||
      this.#writesAwaitingAdmission.size > 0
    );
  }

  /** No command is appended while this is above 0. */
  get missingSeedVoterCount(): number {
    const { applier, options } = this.#deps;
    return options.seedCount ? countMissingVoters(applier.state, options.seedCount) : 0;
  }

  propose(write: Write, nowMs: number): void {
    let result = isClusterCommand(write) ? this.#tryStart(write, nowMs, 'urgent') : 'wait';
    if (result === 'wait' && this.#writesAwaitingAdmission.size === 0)
      result = this.#tryStart(write, nowMs, 'normal');
    if (result === 'wait' && this.#writesAwaitingAdmission.mayBeOvertakenBy(write))
      result = this.#tryStart(write, nowMs, 'overtaking');
    if (result === 'started') return;
    if (result !== 'wait') this.#fail(write, result);
    else if (this.#writesAwaitingAdmission.isFull)
      this.#fail(write, overloadedError('writes', limits.waitingWritesMax));
    else this.#writesAwaitingAdmission.add(write, nowMs);
  }

  #fail({ waiter }: Write, error: ClusterError): void {
    this.#deps.counters.proposalsFailed += 1;
    waiter.onFailed(error);
  }

  /** Returns the bytes of the quota to reserve for a write, or the reason to reject it. */
  #admit({ command, inSession = withoutSession, author }: Write, priority: Priority): Admission {
    const { applier, clock, quota } = this.#deps;
    if (!this.#proposals.hasCapacityFor(priority)) return 'wait';
    if (this.#proposals.slowToApplyCount >= limits.slowWritesMax && isSlowToApply(command))
      return 'wait';
    // The behaviour version, which determines who may use a lease, is not known yet.
    if (author !== undefined && applier.state.lineage === null) return unavailableError('empty');
    if (this.#leaderDiskFullUntilMs > 0 && canGrowTree(command)) {
      if (clock.now() < this.#leaderDiskFullUntilMs) return diskFullError();
      this.#leaderDiskFullUntilMs = 0;
    }
    if (isBelowServedVersion(applier.state) && command.kind !== 'raiseVersion') return 'wait';
    if (priority !== 'normal') return quota.admit(command, inSession, 0);
    const reserved = this.#proposals.reservedQuotaBytes;
    return (
      quota.admitIfAmple(command, inSession, reserved) ?? quota.admit(command, inSession, reserved)
    );
  }

  #tryStart(write: Write, arrivedAtMs: number, priority: Priority): StartResult {
    const reserved = this.#admit(write, priority);
    if (typeof reserved !== 'number') return reserved;
    const bytesMax = priority === 'overtaking' ? limits.overtakingWriteBytes : Infinity;
    if (reserved > bytesMax) return 'wait';
    const { command, waiter, inSession = withoutSession, author: by = null } = write;
    const { session, seq, ackedBelow } = inSession;
    const { id, boot, options, wallMs } = this.#deps;
    const wallSeconds = by === null || wallMs === null ? 0 : Math.floor(wallMs() / 1000);
    const origin = { node: id, boot, n: this.#proposals.nextSequenceNumber };
    // List the fields explicitly: with a spread plus extra fields, V8 creates a new object shape
    // each time, which costs a microsecond.
    const bytes = encodeEnvelope({
      origin,
      session,
      seq,
      ackedBelow,
      by,
      wallSeconds,
      changeTag: write.changeTag,
      command,
    });
    if (bytes.length > bytesMax) return 'wait';
    this.#proposals.add({
      bytes,
      waiter,
      proposedAtMs: arrivedAtMs,
      deadlineMs: arrivedAtMs + options.requestTimeoutMs,
      // These are few and small, and a waiting write may need all reservations to end.
      reservedQuotaBytes: priority === 'overtaking' ? 0 : reserved,
      orderGroup: getOrderGroup(write),
      priority,
      isSlowToApply: isSlowToApply(command),
    });
    return 'started';
  }

  /** Starts the waiting writes whose turn has come, a bounded number in each loop iteration. */
  #admitWaiting(): void {
    const proposals = this.#proposals;
    const bytesMax = proposals.unsentBytes + admittedBytesMax;
    for (let count = 0; count < admittedWritesMax && proposals.unsentBytes < bytesMax; count++) {
      const oldest = this.#writesAwaitingAdmission.oldest;
      if (oldest === null) return;
      const result = this.#tryStartGuarded(oldest);
      if (result === 'wait') return;
      this.#writesAwaitingAdmission.removeOldest();
      if (result !== 'started') this.#fail(oldest.write, result);
    }
    this.#deps.owner.wakeLoop();
  }

  /** Runs in the loop, where an exception would stop the node instead of failing one request. */
  #tryStartGuarded({ write, arrivedAtMs }: WaitingWrite): StartResult {
    try {
      return this.#tryStart(write, arrivedAtMs, 'normal');
    } catch (error) {
      this.#deps.logger.error({ error: errorMessage(error) }, 'cannot propose a waiting write');
      return internalError('none');
    }
  }

  #failWaiting(arrivedByMs: number, createError: () => ClusterError): void {
    const count = this.#writesAwaitingAdmission.failArrivedBy(arrivedByMs, createError);
    this.#deps.counters.proposalsFailed += count;
  }

  /** Queues a batch from a node that considers this node the leader. */
  onForward(from: NodeId, boot: BootNumber, forward: Forward): void {
    // The queue fills up only while this node's disk is stalled. The sender will resend the batch.
    if (this.#receivedForwardBytes >= this.#deps.memory.forwardedWriteBytes) return;
    for (const bytes of forward.commands) this.#receivedForwardBytes += bytes.length;
    this.#receivedForwards.push({ from, boot, forward });
  }

  /** Submits the queued commands to the core, or forwards them to the leader. */
  submit(nowMs: number): void {
    if (this.#writesAwaitingAdmission.size > 0) this.#admitWaiting();
    const hasArrived = this.#receivedForwards.length > 0;
    const hasOwn = this.#proposals.hasUnsent && nowMs >= this.#retryAtMs;
    if (!hasArrived && !hasOwn) return;
    if (this.#deps.expiryClock.holdsWrites || !this.#isSubmitDue(nowMs)) return;
    if (hasArrived) this.#submitReceivedForwards(nowMs);
    if (hasOwn) this.#submitOwn(nowMs);
  }

  /** The leader waits to form a group commit. Other nodes forward immediately. */
  #isSubmitDue(nowMs: number): boolean {
    const { raft } = this.#deps;
    if (raft.role !== 'leader') return true;
    let waiting = this.#proposals.unsentCount;
    for (const { forward } of this.#receivedForwards) waiting += forward.commands.length;
    const bytes = this.#receivedForwardBytes + this.#proposals.unsentBytes;
    return this.#groupCommit.shouldFlush(
      waiting,
      bytes,
      raft.lastPosition.index - raft.commitIndex,
      nowMs,
    );
  }

  /** Handles the Raft core's acceptance or rejection of a batch. Ignores other receipts. */
  onReceipt(receipt: Receipt, nowMs: number): void {
    const forward = this.#forwardTracker.takePending(receipt.requestId);
    if (forward !== null && receipt.kind === 'refused') {
      this.#refuse(forward, receipt.reason, nowMs);
    }
  }

  /**
   * Handles the rejection of one of this node's batches. None of its commands was or will be
   * appended.
   */
  onBatchRefused(batch: number, reason: RefusalReason, nowMs: number): void {
    if (reason === 'overloaded') {
      this.#leaderOverloadedAtMs = nowMs;
      this.#leaderOverloadThrottle = { retryAtMs: nowMs + overloadRetryMs, latestBatch: null };
    }
    if (reason === 'diskFull') {
      this.#leaderDiskFullUntilMs = nowMs + limits.diskCheckMs;
      this.#proposals.failBatch(batch, diskFullError(), bytesGrow);
    }
    if (reason === 'quota') {
      const { quota } = this.#deps;
      const { commands = [] } = this.#forwardedBatches.find((each) => each.batch === batch) ?? {};
      this.#proposals.failBatch(batch, quota.createExceededError(), quota.selectRejected(commands));
    }
    this.#proposals.requeueBatch(batch);
    this.#retryAtMs = nowMs + retryMs;
  }

  /** Completes this node's command `n`, which was just applied. */
  onApplied(n: number, reply: Reply): void {
    this.#proposals.onApplied(n, reply, this.#deps.clock.now());
    if (this.#writesAwaitingAdmission.size > 0 || this.#proposals.hasUnsent)
      this.#deps.owner.wakeLoop();
  }

  /** Called when the first entry of `term` is applied. */
  onTermApplied(term: Term): void {
    this.#leaderOverloadThrottle = null;
    this.#proposals.onTermApplied(term);
  }

  /**
   * Fails the submitted commands, because a snapshot skipped entries that may have contained them.
   */
  onSnapshotInstalled(): void {
    this.#proposals.failSent(proposalTimeoutError(true, this.#deps.options.requestTimeoutMs));
  }

  /**
   * Fails all pending commands, because a diverged tree would give wrong replies. Submitted
   * commands may still commit.
   */
  onDiverged(): void {
    this.#failWaiting(Number.POSITIVE_INFINITY, nodeDivergedError);
    this.#proposals.failAll((sent) =>
      sent ? proposalTimeoutError(true, this.#deps.options.requestTimeoutMs) : nodeDivergedError(),
    );
  }

  evictUnknownPeers(isKnown: (id: NodeId) => boolean): void {
    this.#forwardTracker.evictNonMembers(isKnown);
  }

  onLinkClosed(peer: NodeId): void {
    for (const forwarded of this.#forwardedBatches) forwarded.mayBeLost ||= forwarded.to === peer;
  }

  /**
   * Times out commands and resends forwarded batches. Call periodically with the current `term`;
   * batches from earlier terms are requeued by `onTermApplied`.
   *
   * @param progressAtMs  when a slow message to or from a peer last made progress.
   */
  expireAndResend(nowMs: number, term: Term, progressAtMs = Number.NEGATIVE_INFINITY): void {
    this.#deps.quota.refresh();
    const { requestTimeoutMs } = this.#deps.options;
    const isTransferring = nowMs - progressAtMs < requestTimeoutMs;
    const isBusy =
      this.#deps.raft.role === 'leader' ||
      this.#leaderOverloadThrottle !== null ||
      this.#isInFlightWindowFull;
    const toError = (sent: boolean): ClusterError =>
      sent
        ? proposalTimeoutError(true, requestTimeoutMs)
        : this.#createUnsentError(isBusy, requestTimeoutMs);
    // A busy leader may accept or reject a command just before its deadline. Wait for that outcome.
    const graceMs = nowMs - this.#leaderOverloadedAtMs < requestTimeoutMs ? requestTimeoutMs : 0;
    this.#proposals.expire(nowMs, toError, isTransferring, graceMs);
    const waitMs = waitingShare * requestTimeoutMs;
    this.#failWaiting(nowMs - waitMs, () => this.#createUnsentError(true, waitMs));
    if (this.#forwardedBatches.length === 0) return;
    this.#forwardedBatches = this.#forwardedBatches.filter((forwarded) =>
      this.#proposals.isBatchPending(forwarded),
    );
    for (const forwarded of this.#forwardedBatches) {
      if (forwarded.term !== term) continue;
      // Do not resend while the batch may still be in transit: the duplicate would queue behind it
      // and delay everything else on a slow link.
      const waitsSinceMs = forwarded.mayBeLost
        ? forwarded.sentAtMs
        : Math.max(forwarded.sentAtMs, progressAtMs);
      if (nowMs - waitsSinceMs < forwarded.resendDelayMs) continue;
      forwarded.mayBeLost = false;
      forwarded.sentAtMs = nowMs;
      forwarded.resendDelayMs *= 2;
      this.#forward(forwarded);
    }
  }

  failAll(): void {
    this.#receivedForwards = [];
    this.#failWaiting(Number.POSITIVE_INFINITY, () => unavailableError('stopped'));
    this.#proposals.failAll((sent) =>
      sent
        ? proposalTimeoutError(true, this.#deps.options.requestTimeoutMs)
        : unavailableError('stopped'),
    );
  }

  /** Creates the error for a command that timed out before any leader accepted it. */
  #createUnsentError(isBusy: boolean, waitedMs: number): ClusterError {
    if (this.missingSeedVoterCount > 0)
      return awaitingSeedsError(this.missingSeedVoterCount, getAdvice(this.#deps.options.program));
    const { applier, raft } = this.#deps;
    if (raft.leader !== null && isBelowServedVersion(applier.state))
      return awaitingRaiseError(findRaiseObstacle(applier.state));
    return isBusy && raft.leader !== null
      ? waitedTooLongError(waitedMs)
      : proposalTimeoutError(false, waitedMs);
  }

  #submitOwn(nowMs: number): void {
    const { term, leader } = this.#deps.raft;
    if (leader === null) return;
    if (this.missingSeedVoterCount > 0) {
      this.#retryAtMs = nowMs + retryMs;
      return;
    }
    const proposals = this.#proposals;
    // A batch that is rejected synchronously is requeued, so check the retry time on every pass.
    while (proposals.hasUnsent && nowMs >= this.#retryAtMs) {
      if (this.#leaderOverloadThrottle !== null || this.#isInFlightWindowFull) {
        const urgent = proposals.takeUrgentBatch(term);
        if (urgent !== null) this.#submitBatch(urgent, leader, nowMs, true);
        const small = proposals.takeSmallBatch(term);
        if (small !== null) this.#submitBatch(small, leader, nowMs);
        // This comes last, because its rejection would delay the other commands every time.
        if (this.#leaderOverloadThrottle !== null && proposals.hasUnsent)
          this.#submitThrottled(this.#leaderOverloadThrottle, leader, nowMs);
        return;
      }
      this.#submitBatch(proposals.takeBatch(term, batchBytesMax), leader, nowMs);
    }
  }

  /** True if the next batch should wait for the outcome of earlier ones. */
  get #isInFlightWindowFull(): boolean {
    const { raft, memory } = this.#deps;
    const { sentBytes } = this.#proposals;
    if (raft.role !== 'leader' && sentBytes >= forwardWindowBytes) return true;
    return sentBytes > 0 && sentBytes + 2 * batchBytesMax > memory.uncommittedBytes;
  }

  #submitThrottled(throttle: Throttle, leader: NodeId, nowMs: number): void {
    const proposals = this.#proposals;
    const { term } = this.#deps.raft;
    const { retryAtMs, latestBatch } = throttle;
    if (nowMs < retryAtMs) return;
    if (latestBatch !== null && proposals.isBatchPending(latestBatch)) return;
    const batch = proposals.takeBatch(term, batchBytesMax);
    throttle.latestBatch = batch;
    if (!proposals.hasUnsent) this.#leaderOverloadThrottle = null;
    this.#submitBatch(batch, leader, nowMs);
  }

  #submitBatch(
    { batch, commands, lastSequenceNumber }: ProposalBatch,
    leader: NodeId,
    nowMs: number,
    isUrgent = false,
  ): void {
    if (commands.length === 0) return;
    const { id, raft } = this.#deps;
    const { term } = raft;
    if (leader === id) return this.#append(id, { term, batch, commands }, nowMs, isUrgent);
    const forwarded = {
      batch,
      commands,
      lastSequenceNumber,
      to: leader,
      term,
      sentAtMs: nowMs,
      resendDelayMs: resendMs,
      mayBeLost: false,
    };
    this.#forwardedBatches.push(forwarded);
    this.#forward(forwarded);
  }

  #forward({ to, term, batch, commands }: ForwardedBatch): void {
    this.#deps.outbox.add(to, { kind: 'forward', term, batch, commands });
  }

  #submitReceivedForwards(nowMs: number): void {
    const arrived = this.#receivedForwards;
    this.#receivedForwards = [];
    this.#receivedForwardBytes = 0;
    for (const { from, boot, forward } of arrived) {
      if (forward.commands.length === 0 || this.#isStale(from, forward.term)) continue;
      const result = this.#forwardTracker.recordAndClassify(from, boot, forward);
      if (result === 'new') this.#append(from, forward, nowMs);
      else if (result !== 'repeat') this.#sendRefusal(from, forward, result.refused);
    }
  }

  /** Proposes a local or forwarded batch to the core. */
  #append(
    from: NodeId,
    { term, batch, commands }: Pick<Forward, 'term' | 'batch' | 'commands'>,
    nowMs: number,
    isUrgent = false,
  ): void {
    const { id, raft, diskSpace, expiryClock, quota, clusterTime } = this.#deps;
    const forward = { from, term, batch };
    if (this.missingSeedVoterCount > 0) return this.#refuse(forward, retryLater, nowMs);
    if (raft.role === 'leader' && diskSpace.isFull && commands.some(bytesGrow)) {
      return this.#refuse(forward, diskSpace.refusesGrowth ? 'diskFull' : retryLater, nowMs);
    }
    if (from !== id && raft.role === 'leader' && quota.rejectsForwarded(commands)) {
      return this.#refuse(forward, 'quota', nowMs);
    }
    const isLogFull = raft.role === 'leader' && this.#deps.snapshotWriter.isLogFull;
    if (isLogFull && !isUrgent && isLargeBatch(commands.map(({ length }) => length))) {
      return this.#refuse(forward, 'overloaded', nowMs);
    }
    const requestId = this.#deps.createRequestId();
    this.#forwardTracker.addPending(requestId, forward);
    const [timed, time] = [expiryClock.prefixTime(commands), clusterTime()];
    raft.step({ kind: 'propose', requestId, commands: timed, time, onlyInTerm: term });
  }

  #refuse(forward: PendingForward, reason: RefusalReason, nowMs: number): void {
    if (forward.from === this.#deps.id) return this.onBatchRefused(forward.batch, reason, nowMs);
    this.#forwardTracker.recordRefusal(forward, reason);
    this.#sendRefusal(forward.from, forward, reason);
  }

  #sendRefusal(
    to: NodeId,
    { term, batch }: Pick<Forward, 'term' | 'batch'>,
    reason: RefusalReason,
  ): void {
    this.#deps.outbox.add(to, { kind: 'forwardRefused', term, batch, reason });
  }

  /**
   * Returns true if the batch may be a duplicate that this node cannot recognise: it has no record
   * of earlier terms, earlier boots or removed nodes. Such a batch is dropped silently, since a
   * rejection would be false if the original was appended. The sender resubmits it once it sees an
   * entry of a later term.
   */
  #isStale(from: NodeId, targetTerm: Term): boolean {
    const { raft } = this.#deps;
    return (
      targetTerm < raft.term || targetTerm <= this.#bootTerm || !isMember(raft.membership, from)
    );
  }
}

const bytesGrow = (bytes: Uint8Array): boolean => canGrowTree(decodeEnvelope(bytes).command);
