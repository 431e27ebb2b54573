import {
  ClusterError,
  type ClusterTime,
  getLeftMs,
  isExpiry,
  type LeaseId,
  limits,
  type Term,
} from '../../../base/index.ts';
import type { Lease, Reply, TreeState } from '../../../core/tree/index.ts';
import {
  hasEtcdImport,
  importedLeaseOwner,
  isFromEarlierEpoch,
  isSingleFileLease,
  leaseKey,
} from '../../../core/tree/index.ts';
import type { CommonDeps } from '../common.ts';
import { getTimeoutScale, type Timing } from '../options.ts';
import type { LeaseWaiter } from '../types.ts';
import { DeadlineRecorder } from './lease-deadlines.ts';

export type LeasesDeps = CommonDeps & {
  readonly timing: Timing;
  readonly expiryClock: { readonly estimate: () => number };
  readonly applier: { readonly state: TreeState };
  /**
   * The term in which this node is leader, once it has applied an entry of that term; otherwise
   * `null`.
   */
  readonly leadingTerm: Term | null;
};

/** The lease state for one term as leader, created when the term's first entry is applied. */
type Leadership = {
  readonly term: Term;
  /** When this leadership started, in `awakeMs`. */
  readonly startedAtAwakeMs: number;
  /** The same moment in cluster time. */
  readonly startClusterTime: ClusterTime;
  /**
   * When each lease expires, on the `awakeMs` clock. Leases granted under earlier leaders are
   * missing until their first keep-alive.
   */
  readonly expiryMsByLease: Map<LeaseId, number>;
  readonly queue: LeaseQueue;
  /**
   * Leases that were taken from the queue but not checked yet. All leases of a cluster may be due
   * at once.
   */
  readonly leasesDueForCheck: LeaseId[];
  /** Leases whose expiry was proposed. No client may be told that they are still alive (L2). */
  readonly expiringLeases: Set<LeaseId>;
  readonly deadlineRecorder: DeadlineRecorder;
  /**
   * Until this time, on the `awakeMs` clock, a lease with a deadline may exist, so the leader must
   * periodically write the cluster time to the log.
   */
  logClusterTimeUntilMs: number;
  /** Whether an etcd import was open at the last look, and when that was last so, in `awakeMs`. */
  hadImport: boolean;
  importSeenAtMs: number;
};

/**
 * Limits how many leases, and roughly how many files, one log entry expires, so that other requests
 * can run in between.
 */
const filesPerEntryMax = 256;
const leasesPerEntryMax = 256;
/** The maximum number of expiry entries in flight. */
const entriesMax = 4;
/** The maximum number of leases to check before yielding to other work. */
const checksMax = 2048;
/**
 * The maximum number of leases from earlier leaders to queue before yielding. Queueing 100,000 at
 * once takes half a second.
 */
const inheritBatchMax = 1024;
/**
 * A lease meant for a single file is first granted or renewed, and the file is written afterwards.
 * Each step takes at most `limits.requestTimeoutMs`. If the lease still has no file after both, it
 * is unused, for example because its client disconnected in between.
 */
const unusedMsMax = 2 * limits.requestTimeoutMs;
/**
 * An expiry with an unknown outcome is proposed again after this delay. Repeating it is harmless.
 */
const retryMs = 1000;

/**
 * Decides on the leader when leases expire. The exact expiry times are kept in memory; long leases
 * also have a deadline in the log.
 *
 * L1: a lease expires one lease length after its last keep-alive or after this leader was elected,
 * whichever is later, unless its deadline comes first. Time is monotonic and excludes the leader's
 * stalls. So a lease never expires before its client, which counts from sending the keep-alive,
 * considers it lost.
 *
 * L2: the leader responds to a keep-alive only after a read barrier that started after its arrival,
 * in the same term, and never renews a lease whose expiry was proposed.
 *
 * L5: no response promises time beyond the lease's deadline.
 *
 * Clients cannot renew imported etcd leases until the import ends, so these start to run only then.
 */
export class LeaderLeases {
  readonly #deps: LeasesDeps;
  #leadership: Leadership | null = null;
  #expiryProposalsInFlight = 0;

  constructor(deps: LeasesDeps) {
    this.#deps = deps;
  }

  /**
   * Starts tracking leases. Call when this node has applied the first entry of its term as leader.
   */
  onLeadershipEstablished(term: Term): void {
    const startedAtMs = this.#deps.awakeMs();
    const leadership: Leadership = {
      term,
      startedAtAwakeMs: startedAtMs,
      startClusterTime: this.#deps.clusterTime(),
      expiryMsByLease: new Map(),
      queue: new LeaseQueue(startedAtMs),
      leasesDueForCheck: [],
      expiringLeases: new Set(),
      deadlineRecorder: new DeadlineRecorder(this.#deps, term, leaderChanged),
      logClusterTimeUntilMs: Number.NEGATIVE_INFINITY,
      hadImport: false,
      importSeenAtMs: Number.NEGATIVE_INFINITY,
    };
    this.#leadership = leadership;
    this.#expiryProposalsInFlight = 0;
    this.#queueInheritedLeases(leadership, this.#deps.applier.state.leases.entries());
  }

  /** Starts tracking a lease whose grant was just applied. */
  onGranted(id: LeaseId): void {
    const leadership = this.#currentLeadership();
    const lease = this.#lease(id);
    if (leadership === null || lease === undefined) return;
    const nowMs = this.#deps.awakeMs();
    const endMs = nowMs + lease.lengthMs;
    leadership.expiryMsByLease.set(id, endMs);
    // Delay writing the deadline, so that many grants share one log entry and leases that are
    // released immediately need none.
    leadership.queue.add(
      id,
      this.#needsFirstLoggedDeadline(lease) ? nowMs + this.#deadlineSlackMs / 5 : endMs,
    );
  }

  /**
   * Stops tracking a lease whose revocation was just applied. An unauthorised revocation leaves the
   * lease in place.
   */
  onRevoked(id: LeaseId): void {
    if (this.#lease(id) !== undefined) return;
    this.#leadership?.expiryMsByLease.delete(id);
    this.#leadership?.expiringLeases.delete(id);
  }

  /** Renews the leases and reports their remaining time. With `renew` false, only reports it. */
  keepAlive(leases: readonly LeaseId[], renew: boolean, waiter: LeaseWaiter): void {
    const requestedMs = this.#deps.awakeMs();
    const tenureOnArrival = this.#currentLeadership();
    // Renew on arrival, so that the lease cannot expire while a slow disk delays the barrier.
    if (tenureOnArrival !== null && renew) this.#renew(tenureOnArrival, leases, requestedMs);
    this.#deps.owner.read({
      onReady: () => {
        const leadership = this.#currentLeadership();
        if (leadership === null || (tenureOnArrival !== null && leadership !== tenureOnArrival)) {
          return waiter.onFailed(leaderChanged());
        }
        if (tenureOnArrival === null && renew) this.#renew(leadership, leases, requestedMs);
        const ends = this.#deadlinesToRecord(leadership, leases, renew);
        const respond = (error: ClusterError | null): void => {
          if (error !== null) waiter.onFailed(toRetryableError(error));
          else
            waiter.onRemainingMs(
              leases.map((id) =>
                isExpiry(id) && !renew
                  ? getLeftMs(id, this.#deps.expiryClock.estimate())
                  : this.#remainingMs(leadership, id, requestedMs, ends.get(id)),
              ),
            );
        };
        if (ends.size === 0) respond(null);
        else leadership.deadlineRecorder.record(ends, 'urgent', respond);
      },
      onFailed: (error) => waiter.onFailed(error),
    });
  }

  /** Returns true if `proposeExpiriesAndDeadlines` has a lease to check within `ms`. */
  isCheckDueWithin(ms: number): boolean {
    const leadership = this.#currentLeadership();
    if (leadership === null) return false;
    const { leasesDueForCheck, queue } = leadership;
    return leasesDueForCheck.length > 0 || queue.hasDue(this.#deps.awakeMs() + ms);
  }

  /**
   * Proposes the expiry of overdue leases, and deadlines for long leases that lack one. Call
   * periodically.
   */
  proposeExpiriesAndDeadlines(): void {
    const leadership = this.#currentLeadership();
    if (leadership === null) return;
    const nowMs = this.#deps.awakeMs();
    for (const id of leadership.queue.takeDue(nowMs)) leadership.leasesDueForCheck.push(id);
    if (this.#expiryProposalsInFlight >= entriesMax) return;
    const over: Lease[] = [];
    const ends = new Map<LeaseId, number>();
    for (const id of leadership.leasesDueForCheck.splice(0, checksMax)) {
      const lease = this.#lease(id);
      if (lease === undefined) {
        leadership.expiryMsByLease.delete(id);
        leadership.expiringLeases.delete(id);
        continue;
      }
      const endMs = getExpiryMs(leadership, lease);
      if (endMs <= nowMs || isUnused(lease, endMs - nowMs, this.#deps.timing)) {
        over.push(lease);
        continue;
      }
      leadership.queue.add(id, endMs);
      if (this.#needsFirstLoggedDeadline(lease)) ends.set(id, endMs);
      if (this.#needsClusterTimeLogged(lease))
        leadership.logClusterTimeUntilMs = nowMs + 2 * checkIntervalMsMax;
    }
    // If the write fails, it is retried when these leases are next checked.
    if (ends.size > 0 || this.#isClusterTimeEntryDue(leadership, nowMs)) {
      leadership.deadlineRecorder.record(ends, 'background', () => {});
    }
    while (over.length > 0 && this.#expiryProposalsInFlight < entriesMax) {
      this.#proposeExpiry(leadership, takeBatch(over), nowMs);
    }
    for (const { id } of over) leadership.leasesDueForCheck.push(id);
  }

  /**
   * How far a renewal's deadline in the log lies beyond the lease's expiry, so that frequent
   * keep-alives share one entry. Also how far the last timestamp in an idle cluster's log may lag
   * behind the cluster time. 5 s by default.
   */
  get #deadlineSlackMs(): number {
    return this.#longLeaseMsMin / 12;
  }

  get #longLeaseMsMin(): number {
    return this.#deps.timing.longLeaseMsMin ?? limits.longLeaseMsMin;
  }

  /** Returns true if the lease has a deadline in the log, or is long enough to need one. */
  #usesLoggedDeadline({ deadline, lengthMs, owner }: Lease): boolean {
    const { state } = this.#deps.applier;
    if (owner === importedLeaseOwner && hasEtcdImport(state)) return false;
    return deadline !== null || lengthMs >= this.#longLeaseMsMin;
  }

  #needsFirstLoggedDeadline(lease: Lease): boolean {
    return lease.deadline === null && this.#usesLoggedDeadline(lease);
  }

  /**
   * Returns true if the lease requires the cluster time to be written to the log periodically. A
   * session without files does not, because nothing waits for it to expire, and an idle cluster
   * should not write.
   */
  #needsClusterTimeLogged(lease: Lease): boolean {
    const isBareSession =
      lease.session !== null && !isSingleFileLease(lease) && lease.files.size === 0;
    return !isBareSession && this.#usesLoggedDeadline(lease);
  }

  /**
   * Returns true if the cluster time should be written to the log now. The next leader continues
   * from the last entry's timestamp, so any time after it would not count towards lease deadlines.
   */
  #isClusterTimeEntryDue(
    { deadlineRecorder, logClusterTimeUntilMs: recordTimeUntilMs }: Leadership,
    nowMs: number,
  ): boolean {
    const { applier, clusterTime } = this.#deps;
    if (nowMs >= recordTimeUntilMs || !deadlineRecorder.isIdle) return false;
    return clusterTime() - applier.state.clusterTime >= this.#deadlineSlackMs;
  }

  /**
   * Returns the lease state for the current term as leader, and discards the state of a term that
   * has ended.
   */
  #currentLeadership(): Leadership | null {
    const term = this.#deps.leadingTerm;
    if (this.#leadership !== null && this.#leadership.term !== term) this.#leadership = null;
    if (this.#leadership !== null) this.#observeImport(this.#leadership);
    return this.#leadership;
  }

  #observeImport(leadership: Leadership): void {
    const hasImport = hasEtcdImport(this.#deps.applier.state);
    if (hasImport || leadership.hadImport) leadership.importSeenAtMs = this.#deps.awakeMs();
    leadership.hadImport = hasImport;
  }

  #lease(id: LeaseId): Lease | undefined {
    return this.#deps.applier.state.leases.get(leaseKey(id));
  }

  /**
   * Queues the leases that were granted under earlier leaders, in batches that yield to the event
   * loop.
   */
  #queueInheritedLeases(leadership: Leadership, leases: Iterator<readonly [unknown, Lease]>): void {
    if (this.#leadership !== leadership) return;
    for (let taken = 0; taken < inheritBatchMax; taken++) {
      const { done, value } = leases.next();
      if (done === true) return;
      const [, lease] = value;
      const checkMs = this.#needsFirstLoggedDeadline(lease)
        ? leadership.startedAtAwakeMs
        : getExpiryMs(leadership, lease);
      leadership.queue.add(lease.id, checkMs);
      if (this.#needsClusterTimeLogged(lease))
        leadership.logClusterTimeUntilMs = leadership.startedAtAwakeMs + 2 * checkIntervalMsMax;
    }
    this.#deps.clock.soon(() => this.#queueInheritedLeases(leadership, leases));
  }

  /** Returns the lease, unless it no longer exists or its expiry was proposed. */
  #findLiveLease(leadership: Leadership, id: LeaseId): Lease | undefined {
    const lease = this.#lease(id);
    if (lease === undefined || leadership.expiringLeases.has(id)) return undefined;
    return lease;
  }

  #renew(leadership: Leadership, ids: readonly LeaseId[], requestedMs: number): void {
    for (const id of ids) {
      const lease = this.#findLiveLease(leadership, id);
      if (lease === undefined || isFromEarlierEpoch(this.#deps.applier.state, id)) continue;
      const renewedMs = Math.max(getExpiryMs(leadership, lease), requestedMs + lease.lengthMs);
      leadership.expiryMsByLease.set(id, renewedMs);
    }
  }

  /**
   * Returns the expiry times that must be written to the log before the keep-alive is answered
   * (L5).
   */
  #deadlinesToRecord(
    leadership: Leadership,
    ids: readonly LeaseId[],
    renew: boolean,
  ): Map<LeaseId, number> {
    const { applier, awakeMs, clusterTime } = this.#deps;
    const ends = new Map<LeaseId, number>();
    const [nowMs, time] = [awakeMs(), clusterTime()];
    // The margin covers the time until the response. Without it, the response could report less than
    // the full length, which clients interpret as a lease from an earlier epoch.
    const marginMs = this.#deadlineSlackMs / 5;
    for (const id of ids) {
      const lease = this.#findLiveLease(leadership, id);
      if (lease === undefined || !this.#usesLoggedDeadline(lease)) continue;
      const { deadline, lengthMs } = lease;
      if (!renew || isFromEarlierEpoch(applier.state, id)) {
        if (deadline === null) ends.set(id, getExpiryMs(leadership, lease));
      } else if (deadline === null || deadline - time < lengthMs + marginMs) {
        ends.set(id, nowMs + lengthMs + this.#deadlineSlackMs);
      }
    }
    return ends;
  }

  /**
   * Returns how long the lease lasts from `requestedMs`, under this leader and any later one, or 0
   * if it no longer exists.
   * @param recordedEndMs  the expiry time that was committed to the log for this request.
   */
  #remainingMs(
    leadership: Leadership,
    id: LeaseId,
    requestedMs: number,
    recordedEndMs?: number,
  ): number {
    const lease = this.#findLiveLease(leadership, id);
    if (lease === undefined) return 0;
    // Cap at the lease's length: a later keep-alive may have extended the lease, but its read
    // barrier has not completed yet.
    const leftMs = Math.min(lease.lengthMs, getExpiryMs(leadership, lease) - requestedMs);
    let recordedMs = leftMs;
    if (recordedEndMs !== undefined) recordedMs = recordedEndMs - requestedMs;
    // Count from now, not from `requestedMs`, because a new leader may have started counting right
    // after the read barrier.
    else if (lease.deadline !== null) recordedMs = lease.deadline - this.#deps.clusterTime();
    return Math.max(1, Math.floor(Math.min(leftMs, recordedMs)));
  }

  #proposeExpiry(leadership: Leadership, leases: readonly LeaseId[], nowMs: number): void {
    this.#expiryProposalsInFlight++;
    for (const id of leases) leadership.expiringLeases.add(id);
    const over = (isKnown: boolean): void => {
      if (this.#leadership !== leadership) return;
      this.#expiryProposalsInFlight--;
      for (const id of leases) {
        if (isKnown) leadership.expiringLeases.delete(id);
        // Leases that no longer exist are dropped at their next check.
        leadership.queue.add(id, isKnown ? nowMs : nowMs + retryMs);
      }
    };
    this.#deps.owner.propose({
      command: { kind: 'expire', leases, term: leadership.term },
      waiter: {
        onApplied: (_: Reply) => over(true),
        onFailed: ({ effect }) => over(effect === 'none'),
      },
    });
  }
}

function getExpiryMs(
  { expiryMsByLease, importSeenAtMs, startedAtAwakeMs: startedAtMs, startClusterTime }: Leadership,
  { id, lengthMs, deadline, owner }: Lease,
): number {
  const inheritedMs =
    deadline === null ? lengthMs : Math.min(lengthMs, deadline - startClusterTime);
  const expiryMs = expiryMsByLease.get(id) ?? startedAtMs + inheritedMs;
  return owner === importedLeaseOwner ? Math.max(expiryMs, importSeenAtMs + lengthMs) : expiryMs;
}

const isUnused = (lease: Lease, leftMs: number, timing: Timing): boolean =>
  isSingleFileLease(lease) &&
  lease.files.size === 0 &&
  lease.lengthMs - leftMs > unusedMsMax * getTimeoutScale(timing);

/** Removes and returns as many leases as fit into one entry. */
function takeBatch(over: Lease[]): LeaseId[] {
  const ids: LeaseId[] = [];
  let files = 0;
  while (ids.length < leasesPerEntryMax) {
    const lease = over.at(-1);
    if (lease === undefined) break;
    if (ids.length > 0 && files + lease.files.size > filesPerEntryMax) break;
    files += lease.files.size;
    ids.push(lease.id);
    over.pop();
  }
  return ids;
}

/**
 * Converts the error to one that allows a retry, since a keep-alive can be repeated whatever
 * happened to the entry.
 */
const toRetryableError = (error: ClusterError): ClusterError =>
  error.effect === 'none'
    ? error
    : new ClusterError(
        'ERR_NO_LEADER',
        'The leader could not commit the keep-alive in time; retry',
      );

const leaderChanged = (): ClusterError =>
  new ClusterError('ERR_NO_LEADER', 'The leader changed during the keep-alive; retry');

/** Leases that expire within the same interval of this length are checked together. */
const bucketMs = 50;
/**
 * Every lease is checked at least this often, so that revoked leases are dropped from the queue.
 */
const checkIntervalMsMax = 60_000;

/**
 * Orders leases by expiry time, in buckets. A lease stays in the bucket for the expiry it had when
 * it was added. If it was renewed since, the caller adds it again when that bucket is due, so a
 * renewal does not touch the queue.
 */
export class LeaseQueue {
  readonly #buckets = new Map<number, LeaseId[]>();
  /** All earlier buckets have been processed. */
  #nextBucket = 0;

  constructor(nowMs: number) {
    this.#nextBucket = Math.floor(nowMs / bucketMs);
  }

  add(id: LeaseId, endMs: number): void {
    const latest = this.#nextBucket + checkIntervalMsMax / bucketMs;
    const at = Math.min(latest, Math.max(this.#nextBucket, Math.floor(endMs / bucketMs) + 1));
    const bucket = this.#buckets.get(at);
    if (bucket === undefined) this.#buckets.set(at, [id]);
    else bucket.push(id);
  }

  /**
   * Removes and returns the leases whose recorded expiry has passed, and those that are due for
   * their periodic check.
   */
  takeDue(nowMs: number): LeaseId[] {
    const upto = Math.floor(nowMs / bucketMs);
    const due: LeaseId[] = [];
    // After a large clock jump, visit only the existing buckets instead of every skipped interval.
    if (upto - this.#nextBucket > this.#buckets.size) {
      for (const at of [...this.#buckets.keys()].sort((a, b) => a - b)) {
        if (at <= upto) this.#drainBucket(at, due);
      }
    } else {
      for (let at = this.#nextBucket; at <= upto; at++) this.#drainBucket(at, due);
    }
    this.#nextBucket = Math.max(this.#nextBucket, upto + 1);
    return due;
  }

  /** Returns true if `takeDue(atMs)` would return a lease. */
  hasDue(atMs: number): boolean {
    const upto = Math.floor(atMs / bucketMs);
    if (upto - this.#nextBucket > this.#buckets.size)
      return [...this.#buckets.keys()].some((at) => at <= upto);
    for (let at = this.#nextBucket; at <= upto; at++) if (this.#buckets.has(at)) return true;
    return false;
  }

  #drainBucket(at: number, due: LeaseId[]): void {
    const ids = this.#buckets.get(at);
    if (ids === undefined) return;
    this.#buckets.delete(at);
    for (const id of ids) due.push(id);
  }
}
