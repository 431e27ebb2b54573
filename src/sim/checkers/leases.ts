import { type Command, leaseKey, type TreeState } from '../../core/tree/index.ts';
import type { History, HistoryOperation, LeaseHolder, LockHold } from '../history.ts';
import { Violation } from '../witness.ts';
import type { Counts } from './counts.ts';
import { formatPosition } from './seen-entries.ts';
import { formatOperation } from './text.ts';

type EntryPosition = { readonly index: number; readonly term: number };
/**
 * The rate of the fastest node clock relative to simulated time, and how far a clock may be ahead.
 */
type Clocks = () => { readonly fastest: number; readonly aheadMs: number };

/**
 * Checks the rules `lease` and `lock` in simulated time:
 *
 * - A lease does not expire before its holder's deadline, counted from when the holder sent the
 *   last acknowledged renewal (L1).
 * - A request sent after the end of a lease was applied never finds the lease alive (L2).
 * - An acknowledged renewal extends the lease by its full length from when it was sent, and the
 *   reported remaining time is correct.
 * - Two clients never hold the same lock while both can rely on their leases, and fencing tokens
 *   increase.
 */
export class LeaseChecker {
  readonly #history: History;
  readonly #counts: Counts;
  readonly #clocks: Clocks;
  /** When any node first applied the end of each lease. */
  readonly #ends = new Map<number, { readonly atMs: number; readonly isByTime: boolean }>();

  constructor(history: History, counts: Counts, clocks: Clocks) {
    this.#history = history;
    this.#counts = counts;
    this.#clocks = clocks;
  }

  /**
   * Called when a node is the first to apply this command. Its view may already include later
   * entries.
   */
  committed(at: EntryPosition, command: Command, { leases }: Pick<TreeState, 'leases'>): void {
    if (command.kind === 'revoke') {
      // The command may be a duplicate that was rejected.
      if (leases.get(leaseKey(command.lease)) === undefined) this.#ended(command.lease, false);
    } else if (command.kind === 'expire' && command.term === at.term) {
      for (const lease of command.leases) {
        this.#expired(at, lease);
        this.#ended(lease, true);
      }
    }
  }

  /** Runs the checks that need the complete history. */
  check(): void {
    for (const operation of this.#history.operations) this.#checkRemainingTime(operation);
    const { holders, leans } = this.#history;
    for (const holder of [...holders.values(), ...leans.values()]) this.#checkRenewals(holder);
    const byPath = new Map<string, LockHold[]>();
    for (const hold of this.#history.holds) {
      // A client that learns of the grant after its deadline never held the lock.
      if (this.#untilMs(hold) <= hold.fromMs) continue;
      const others = byPath.get(hold.path) ?? [];
      for (const other of others) this.#checkHolds(other, hold);
      others.push(hold);
      byPath.set(hold.path, others);
    }
  }

  /** Returns the time until which the client can rely on holding the lock. */
  #untilMs({ holder, releasedMs }: LockHold): number {
    const sign = holder.sign();
    const certainMs = sign === null ? 0 : this.#earliestExpiryMs(sign);
    return Math.min(releasedMs ?? Number.POSITIVE_INFINITY, certainMs);
  }

  #ended(lease: number, isByTime: boolean): void {
    if (!this.#ends.has(lease)) this.#ends.set(lease, { atMs: this.#history.nowMs, isByTime });
  }

  #expired(at: EntryPosition, lease: number): void {
    const { holders, leans } = this.#history;
    for (const holder of [holders.get(lease), leans.get(lease)]) {
      if (holder !== undefined && !this.#ends.has(lease)) this.#checkExpiry(at, holder);
    }
  }

  #checkExpiry(at: EntryPosition, holder: LeaseHolder): void {
    const { workload, lease } = holder;
    const sign = holder.sign();
    if (sign === null) return;
    this.#counts.leasesOutlived++;
    const { nowMs } = this.#history;
    const earliestMs = this.#earliestExpiryMs(sign);
    if (nowMs >= earliestMs) return;
    throw new Violation(
      'lease',
      `entry ${formatPosition(at)} expires lease ${lease} of ${workload} at ${nowMs.toFixed(1)}, but its renewal at ${sign.sentMs.toFixed(1)} was granted ${sign.holdsMs} ms, so it must last until ${earliestMs.toFixed(1)}`,
    );
  }

  /** Returns the earliest time at which any clock allowed in the run can reach the deadline. */
  #earliestExpiryMs({
    sentMs,
    holdsMs,
  }: {
    readonly sentMs: number;
    readonly holdsMs: number;
  }): number {
    const { fastest, aheadMs } = this.#clocks();
    return sentMs + holdsMs / fastest - aheadMs - roundedMs;
  }

  #checkRenewals({ workload, lease, grantedMs = 0, sign }: LeaseHolder): void {
    const last = sign();
    if (last !== null && last.sentMs > grantedMs) this.#counts.leasesRenewed++;
    const endedMs = this.#ends.get(lease)?.atMs;
    if (endedMs === undefined || last === null || last.sentMs <= endedMs) return;
    throw new Violation(
      'lease',
      `${workload} renewed lease ${lease} successfully at ${last.sentMs.toFixed(1)}, but it had ended at ${endedMs.toFixed(1)}`,
    );
  }

  /** Checks the remaining time that a renewal or a query returned. */
  #checkRemainingTime(operation: HistoryOperation): void {
    const { asked, told, beganMs, tookMs } = operation;
    if (asked.kind !== 'renew' || told?.kind !== 'left' || told.leftMs === null) return;
    const { lease, isQuestion } = asked;
    const { leftMs } = told;
    const { lengthMs } = this.#history.holders.get(lease) ?? { lengthMs: 0 };
    this.#counts.leasesAsked++;
    if (!isQuestion && leftMs < lengthMs - tookMs - 2 * roundedMs) {
      throw new Violation(
        'lease',
        `a renewal must extend the lease to ${lengthMs} ms, and this one took ${tookMs.toFixed(1)} ms: ${formatOperation(operation)}`,
      );
    }
    const end = this.#ends.get(lease);
    if (end === undefined) return;
    // A renewal's remaining time counts from the response, but a fast clock has been counting since
    // the request.
    const earliestMs = this.#earliestExpiryMs({
      sentMs: beganMs,
      holdsMs: isQuestion ? leftMs : leftMs + tookMs,
    });
    if (beganMs <= end.atMs && !(end.isByTime && end.atMs < earliestMs)) return;
    throw new Violation(
      'lease',
      `the lease ended at ${end.atMs.toFixed(1)}, which contradicts the request sent at ${beganMs.toFixed(1)}: ${formatOperation(operation)}`,
    );
  }

  #checkHolds(first: LockHold, second: LockHold): void {
    const text = `${second.workload} holds ${second.path} with ${second.token} from ${second.fromMs.toFixed(1)}, ${first.workload} with ${first.token} from ${first.fromMs.toFixed(1)}`;
    if (second.token <= first.token) throw new Violation('lock', `${text}: tokens must increase`);
    const untilMs = this.#untilMs(first);
    if (second.fromMs >= untilMs) return;
    throw new Violation('lock', `${text} and can rely on it until ${untilMs.toFixed(1)}`);
  }
}

/** Responses are rounded to whole ms. */
const roundedMs = 1;
