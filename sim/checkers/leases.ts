import { decodeUtf8, expiryAuthorName } from '../../src/base/index.ts';
import { type Command, type Event, leaseKey, type TreeState } from '../../src/core/tree/index.ts';
import type { ClientHistory, HistoryOperation, LeaseHolder, LockHold } from '../history.ts';
import { Violation } from '../witness.ts';
import type { Counts } from './counts.ts';
import type { NaiveTree } from './naive/tree.ts';
import { formatPosition } from './seen-entries.ts';
import { formatOperation } from './text.ts';

type EntryPosition = { readonly index: number; readonly term: number };
/**
 * The rate of the fastest node clock relative to simulated time, and how far a clock may be ahead.
 */
type ClockBounds = () => { readonly fastestRate: number; readonly aheadMs: number };

/**
 * Checks the rules `lease` and `lock` in simulated time:
 *
 * - A lease does not expire before its holder's deadline, counted from when the holder sent the
 *   last acknowledged renewal (L1).
 * - A file does not expire before its time to live has passed, counted from when its write was sent.
 * - A request sent after the end of a lease was applied never finds the lease alive (L2).
 * - An acknowledged renewal extends the lease by its full length from when it was sent, and the
 *   reported remaining time is correct.
 * - Two clients never hold the same lock while both can rely on their leases, and fencing tokens
 *   increase.
 */
export class LeaseChecker {
  readonly #history: ClientHistory;
  readonly #counts: Counts;
  readonly #clockBounds: ClockBounds;
  /** When any node first applied the end of each lease. */
  readonly #endsByLease = new Map<number, { readonly atMs: number; readonly isExpiry: boolean }>();

  /** When any node first deleted an expired file, by the revision of the deletion. */
  readonly #fileEndsByRevision = new Map<
    number,
    { readonly atMs: number; readonly path: string }
  >();

  constructor(history: ClientHistory, counts: Counts, clockBounds: ClockBounds) {
    this.#history = history;
    this.#counts = counts;
    this.#clockBounds = clockBounds;
  }

  /**
   * Called when a node is the first to apply this command. Its view may already include later
   * entries.
   */
  onCommitted(at: EntryPosition, command: Command, { leases }: Pick<TreeState, 'leases'>): void {
    if (command.kind === 'revoke') {
      // The command may be a duplicate that was rejected.
      if (leases.get(leaseKey(command.lease)) === undefined)
        this.#recordLeaseEnd(command.lease, false);
    } else if (command.kind === 'expire' && command.term === at.term) {
      for (const lease of command.leases) {
        this.#onExpired(at, lease);
        this.#recordLeaseEnd(lease, true);
      }
    }
  }

  onEvent({ by, path, revision }: Event): void {
    if (by?.name === expiryAuthorName && !this.#fileEndsByRevision.has(revision))
      this.#fileEndsByRevision.set(revision, { atMs: this.#history.nowMs, path });
  }

  /** @param clockErrorMs  how much earlier the clocks of this run may let a file expire. */
  checkExpiredFiles(tree: NaiveTree, clockErrorMs: number): void {
    for (const [revision, { atMs, path }] of this.#fileEndsByRevision) {
      const body = decodeUtf8(tree.fileAt(path, revision - 1)?.body ?? new Uint8Array());
      const life = this.#history.promisedLivesByBody.get(body);
      if (life === undefined) continue;
      this.#counts.filesOutlived++;
      if (atMs >= this.#earliestExpiryMs(life) - clockErrorMs) continue;
      throw new Violation(
        'expiry',
        `${path} expired at ${atMs.toFixed(1)}, but it was written after ${life.sentAtMs.toFixed(1)} for ${life.validForMs} ms`,
      );
    }
  }

  /** Returns infinity if the lease has not expired. */
  readonly expiredAtMs = (lease: number): number => {
    const end = this.#endsByLease.get(lease);
    return end?.isExpiry === true ? end.atMs : Number.POSITIVE_INFINITY;
  };

  /** Runs the checks that need the complete history. */
  check(): void {
    for (const operation of this.#history.operations) this.#checkRemainingTime(operation);
    const { holdersByLease, extraRenewersByLease } = this.#history;
    for (const holder of [...holdersByLease.values(), ...extraRenewersByLease.values()])
      this.#checkRenewals(holder);
    const byPath = new Map<string, LockHold[]>();
    for (const hold of this.#history.lockHolds) {
      // A client that learns of the grant after its deadline never held the lock.
      if (this.#heldUntilMs(hold) <= hold.acquiredAtMs) continue;
      const others = byPath.get(hold.path) ?? [];
      for (const other of others) this.#checkMutualExclusion(other, hold);
      others.push(hold);
      byPath.set(hold.path, others);
    }
  }

  /** Returns the time until which the client can rely on holding the lock. */
  #heldUntilMs({ holder, releasedAtMs }: LockHold): number {
    const sign = holder.getLastRenewal();
    const certainMs = sign === null ? 0 : this.#earliestExpiryMs(sign);
    return Math.min(releasedAtMs ?? Number.POSITIVE_INFINITY, certainMs);
  }

  #recordLeaseEnd(lease: number, isExpiry: boolean): void {
    if (!this.#endsByLease.has(lease))
      this.#endsByLease.set(lease, { atMs: this.#history.nowMs, isExpiry });
  }

  #onExpired(at: EntryPosition, lease: number): void {
    const { holdersByLease, extraRenewersByLease } = this.#history;
    for (const holder of [holdersByLease.get(lease), extraRenewersByLease.get(lease)]) {
      if (holder !== undefined && !this.#endsByLease.has(lease)) this.#checkExpiry(at, holder);
    }
  }

  #checkExpiry(at: EntryPosition, holder: LeaseHolder): void {
    const { workload, lease } = holder;
    const sign = holder.getLastRenewal();
    if (sign === null) return;
    this.#counts.leasesOutlived++;
    const { nowMs } = this.#history;
    const earliestMs = this.#earliestExpiryMs(sign);
    if (nowMs >= earliestMs) return;
    throw new Violation(
      'lease',
      `entry ${formatPosition(at)} expires lease ${lease} of ${workload} at ${nowMs.toFixed(1)}, but its renewal at ${sign.sentAtMs.toFixed(1)} was granted ${sign.validForMs} ms, so it must last until ${earliestMs.toFixed(1)}`,
    );
  }

  /** Returns the earliest time at which any clock allowed in the run can reach the deadline. */
  #earliestExpiryMs({
    sentAtMs,
    validForMs,
  }: {
    readonly sentAtMs: number;
    readonly validForMs: number;
  }): number {
    const { fastestRate, aheadMs } = this.#clockBounds();
    return sentAtMs + validForMs / fastestRate - aheadMs - roundedMs;
  }

  #checkRenewals({ workload, lease, grantedAtMs = 0, getLastRenewal }: LeaseHolder): void {
    const last = getLastRenewal();
    if (last !== null && last.sentAtMs > grantedAtMs) this.#counts.leasesRenewed++;
    const endedMs = this.#endsByLease.get(lease)?.atMs;
    if (endedMs === undefined || last === null || last.sentAtMs <= endedMs) return;
    throw new Violation(
      'lease',
      `${workload} renewed lease ${lease} successfully at ${last.sentAtMs.toFixed(1)}, but it had ended at ${endedMs.toFixed(1)}`,
    );
  }

  /** Checks the remaining time that a renewal or a query returned. */
  #checkRemainingTime(operation: HistoryOperation): void {
    const { asked, told, beganMs, tookMs } = operation;
    if (asked.kind !== 'renew' || told?.kind !== 'left' || told.leftMs === null) return;
    const { lease, isQuestion } = asked;
    const { leftMs } = told;
    const { lengthMs } = this.#history.holdersByLease.get(lease) ?? { lengthMs: 0 };
    this.#counts.leasesAsked++;
    if (!isQuestion && leftMs < lengthMs - tookMs - 2 * roundedMs) {
      throw new Violation(
        'lease',
        `a renewal must extend the lease to ${lengthMs} ms, and this one took ${tookMs.toFixed(1)} ms: ${formatOperation(operation)}`,
      );
    }
    const end = this.#endsByLease.get(lease);
    if (end === undefined) return;
    // A renewal's remaining time counts from the response, but a fast clock has been counting since
    // the request.
    const earliestMs = this.#earliestExpiryMs({
      sentAtMs: beganMs,
      validForMs: isQuestion ? leftMs : leftMs + tookMs,
    });
    if (beganMs <= end.atMs && !(end.isExpiry && end.atMs < earliestMs)) return;
    throw new Violation(
      'lease',
      `the lease ended at ${end.atMs.toFixed(1)}, which contradicts the request sent at ${beganMs.toFixed(1)}: ${formatOperation(operation)}`,
    );
  }

  #checkMutualExclusion(first: LockHold, second: LockHold): void {
    const text = `${second.workload} holds ${second.path} with ${second.fencingToken} from ${second.acquiredAtMs.toFixed(1)}, ${first.workload} with ${first.fencingToken} from ${first.acquiredAtMs.toFixed(1)}`;
    if (second.fencingToken <= first.fencingToken)
      throw new Violation('lock', `${text}: tokens must increase`);
    const untilMs = this.#heldUntilMs(first);
    if (second.acquiredAtMs >= untilMs) return;
    throw new Violation('lock', `${text} and can rely on it until ${untilMs.toFixed(1)}`);
  }
}

/** Responses are rounded to whole ms. */
const roundedMs = 1;
