import { ClusterError, type LeaseId, rethrowAsPartial } from '../../base/index.ts';
import { offAbort, onAbort } from '../../io/async/index.ts';
import type { Clock, Timer } from '../../io/interfaces/index.ts';
import type { CallOptions } from '../common/index.ts';
import { bindMethods, captureOptions, releaseRules } from '../common/index.ts';
import type { Lease } from '../data/index.ts';
import type { RenewableLease } from '../transport/index.ts';
import { LazySignal } from './lazy-signal.ts';

type LeaseDeps = {
  readonly clock: Clock;
  /** Aborted if the cluster goes back to a state in which the lease may not exist yet. */
  readonly rollback: AbortSignal;
  /** Revokes the lease in the cluster, unless it has already ended. */
  readonly release: (id: LeaseId, options: CallOptions) => Promise<void>;
  /** Called once, when the lease is lost or released, or its client closes. */
  readonly onEnded?: (id: LeaseId) => void;
  /** Called if the lease expires, and the holder has never read its `lost` signal. */
  readonly onUnobservedExpiry?: () => void;
};

/**
 * Timers pause while the machine is suspended. Polling at this interval bounds the delay of the
 * `lost` signal after a resume.
 */
const expiryPollMs = 1000;

/**
 * L3: the holder considers the lease lost one length after it *sent* the last acknowledged
 * keep-alive. The cluster counts from a later time, so the lease never expires there first.
 */
export class HeldLease implements Lease, RenewableLease {
  readonly id: LeaseId;
  readonly lengthMs: number;
  readonly #deps: LeaseDeps;
  readonly #lostSignal = new LazySignal();
  #goodUntilMs: number;
  #expiryTimer: Timer | null = null;
  #isObserved = false;
  #hasExpired = false;

  constructor(deps: LeaseDeps, id: LeaseId, lengthMs: number, goodUntilMs: number) {
    this.#deps = deps;
    this.id = id;
    this.lengthMs = lengthMs;
    this.#goodUntilMs = goodUntilMs;
    this.#scheduleCheck();
    bindMethods(this);
  }

  /** Like `onAbort(lease.lost, listener)`, but usually without creating that signal. */
  static addLossListener(lease: Lease, listener: () => void): void {
    if (!(lease instanceof Object && #lostSignal in lease)) return onAbort(lease.lost, listener);
    lease.#isObserved = true;
    lease.#checkExpiry();
    lease.#lostSignal.addListener(listener);
  }

  static removeLossListener(lease: Lease, listener: () => void): void {
    if (!(lease instanceof Object && #lostSignal in lease)) return offAbort(lease.lost, listener);
    lease.#checkExpiry();
    lease.#lostSignal.removeListener(listener);
  }

  /** Returns true if the lease was lost although its holder has not ended it. */
  static hasExpired(lease: Lease): boolean {
    return lease.isLost && #hasExpired in lease && lease.#hasExpired;
  }

  get goodUntilMs(): number {
    return this.#goodUntilMs;
  }

  get lost(): AbortSignal {
    this.#isObserved = true;
    this.#checkExpiry();
    return this.#lostSignal.signal;
  }

  get isLost(): boolean {
    this.#checkExpiry();
    return this.#lostSignal.isAborted;
  }

  get hasRolledBack(): boolean {
    return this.#deps.rollback.aborted;
  }

  leftMs(): number {
    return this.isLost ? 0 : this.#goodUntilMs - this.#deps.clock.now();
  }

  async release(options: CallOptions = {}): Promise<void> {
    const bounds = captureOptions(options, releaseRules);
    this.markLost('released');
    if (mayBeReissued(this)) return;
    await this.#deps.release(this.id, bounds).catch(rethrowAsPartial);
  }

  [Symbol.asyncDispose](): Promise<void> {
    // An error would replace the outcome of the block. The release is retried in the background.
    return this.release().catch(() => undefined);
  }

  onRenewed(goodUntilMs: number): void {
    if (this.isLost || goodUntilMs <= this.#goodUntilMs) return;
    this.#goodUntilMs = goodUntilMs;
    this.#scheduleCheck();
  }

  #scheduleCheck(): void {
    const { clock } = this.#deps;
    this.#expiryTimer?.cancel();
    const leftMs = Math.max(0, this.#goodUntilMs - clock.now());
    this.#expiryTimer = clock.after(Math.min(leftMs, expiryPollMs), () => {
      if (!this.isLost) this.#scheduleCheck();
    });
  }

  /** Checks the clock directly, because the timer may be late. */
  #checkExpiry(): void {
    if (this.#lostSignal.isAborted) return;
    if (this.hasRolledBack) return this.markLost('the cluster went back to an earlier state', true);
    if (this.#deps.clock.now() < this.#goodUntilMs) return;
    this.markLost(`no keep-alive was acknowledged for ${this.lengthMs} ms`, true);
  }

  markLost(reason: string, hasExpired = false): void {
    if (this.#lostSignal.isAborted) return;
    this.#hasExpired = hasExpired;
    this.#expiryTimer?.cancel();
    // The signal interrupts work that has already begun, so the effect of that work is unknown.
    this.#lostSignal.abort(
      () =>
        new ClusterError('ERR_NO_LEASE', `Lease ${this.id} is lost: ${reason}`, {
          effect: 'unknown',
        }),
    );
    this.#deps.onEnded?.(this.id);
    if (hasExpired && !this.#isObserved) this.#deps.onUnobservedExpiry?.();
  }
}

/** Returns true if the lease's id and its files' revisions may now belong to another client. */
export const mayBeReissued = (lease: Lease): boolean =>
  lease instanceof HeldLease && lease.hasRolledBack;
