import { ClusterError, type LeaseId, limits } from '../../base/index.ts';
import type { Timer } from '../../io/interfaces/index.ts';
import type { NativeRequest } from '../../protocol/native/index.ts';
import { Call, type CallDeps } from './call.ts';
import type { Connection } from './connection.ts';
import { retryDelayMs } from './retry-delay.ts';

/** A lease or session that is renewed automatically. */
export type RenewableLease = {
  readonly id: LeaseId;
  readonly lengthMs: number;
  /** The time until which the lease is guaranteed to exist, on the client's clock. */
  readonly goodUntilMs: number;
  readonly onRenewed: (goodUntilMs: number, sentAtMs: number) => void;
  /** Keeps renewing the lease after its expiry time, until the cluster responds. */
  readonly renewsAfterExpiry?: boolean;
  /**
   * Called when the cluster reports that the lease is gone or does not respond for its whole
   * length, or when the client gives it up.
   */
  readonly markLost: (reason: string, hasExpired?: boolean) => void;
};

type RenewalState = {
  readonly lease: RenewableLease;
  goodUntilMs: number;
  /** The time of the next renewal. */
  renewAtMs: number;
  /** The pending renewal, or `null` if there is none or all pending ones are overdue. */
  pendingRenewal: Renewal | null;
};

/** A keep-alive request that remembers the connection it was last sent over. */
class Renewal extends Call<'keepAlive'> {
  readonly isUrgent = true;
  connection: Connection | null = null;

  override createRequest(tag: number, connection: Connection): NativeRequest {
    this.connection = connection;
    return super.createRequest(tag, connection);
  }
}

/** The minimum time to wait for a response. */
const overdueMsMin = 100;
/** A response delay below this value does not count as evidence that the node is slow. */
const slowMs = 250;

/**
 * Keeps the leases of a client alive: each is renewed at a third of its length, as many as possible in one
 * request. A request that is overdue is repeated at another node but stays open: if the leader is what is slow,
 * the first response is the one that arrives in time.
 */
export class ClientKeepAlives {
  readonly #deps: CallDeps;
  readonly #timeoutMs: number;
  readonly #statesByLease = new Map<LeaseId, RenewalState>();
  #timer: { readonly atMs: number; readonly timer: Timer } | null = null;
  #retryCount = 0;
  #isClosed = false;

  constructor(deps: CallDeps, timeoutMs: number) {
    this.#deps = deps;
    this.#timeoutMs = timeoutMs;
  }

  add(lease: RenewableLease): void {
    if (this.#isClosed) return;
    const { goodUntilMs, id, lengthMs } = lease;
    const renewAtMs = goodUntilMs - lengthMs + lengthMs / 3;
    this.#statesByLease.set(id, { lease, goodUntilMs, renewAtMs, pendingRenewal: null });
    this.#scheduleRenewal(renewAtMs);
  }

  remove(id: LeaseId): void {
    this.#statesByLease.delete(id);
    if (this.#statesByLease.size === 0) this.#cancelTimer();
  }

  onRevoked(id: LeaseId): void {
    this.#statesByLease.get(id)?.lease.markLost('revoked');
  }

  /** Gives up all leases without revoking them, because the cluster may have reused their ids. */
  dropAll(): void {
    for (const state of [...this.#statesByLease.values()]) this.#dropLease(state);
  }

  /** Marks all leases as lost, and returns the ids to revoke in the cluster. */
  close(): LeaseId[] {
    this.#isClosed = true;
    this.#cancelTimer();
    const state = [...this.#statesByLease.values()];
    this.#statesByLease.clear();
    for (const { lease } of state) lease.markLost('its client is closed');
    return state.map(({ lease }) => lease.id);
  }

  #cancelTimer(): void {
    this.#timer?.timer.cancel();
    this.#timer = null;
  }

  /**
   * Schedules a renewal round for `atMs`, unless one is scheduled earlier. A round that finds
   * nothing due just resets the timer.
   */
  #scheduleRenewal(atMs: number): void {
    if (this.#statesByLease.size === 0 || atMs >= (this.#timer?.atMs ?? Number.POSITIVE_INFINITY))
      return;
    const { clock } = this.#deps;
    this.#cancelTimer();
    const timer = clock.after(Math.max(0, atMs - clock.now()), () => this.#renewDue());
    this.#timer = { atMs, timer };
  }

  /** Renews the leases that are due, and those that soon will be, so that their renewals share requests. */
  #renewDue(): void {
    this.#timer = null;
    const nowMs = this.#deps.clock.now();
    // Renew short and long leases in separate requests. Renewing a long lease waits for a commit,
    // which could delay short leases too much.
    const short: RenewalState[] = [];
    const long: RenewalState[] = [];
    let nextMs = Number.POSITIVE_INFINITY;
    for (const state of this.#statesByLease.values()) {
      if (state.pendingRenewal !== null) continue;
      const { lengthMs } = state.lease;
      if (state.renewAtMs - lengthMs / 12 > nowMs) nextMs = Math.min(nextMs, state.renewAtMs);
      else (lengthMs < limits.longLeaseMsMin ? short : long).push(state);
    }
    this.#scheduleRenewal(nextMs);
    for (const due of [short, long]) {
      for (let i = 0; i < due.length; i += limits.keepAliveLeasesMax) {
        void this.#renew(due.slice(i, i + limits.keepAliveLeasesMax));
      }
    }
  }

  async #renew(batch: readonly RenewalState[]): Promise<void> {
    const { clock, prng } = this.#deps;
    const nowMs = clock.now();
    const left = batch.map(({ goodUntilMs }) => goodUntilMs - nowMs).filter((ms) => ms > 0);
    // Wait half of the remaining time, which leaves the other half to try another node.
    const overdueMs = Math.max(overdueMsMin, Math.min(this.#timeoutMs, ...left) / 2);
    const renewal = new Renewal(this.#deps, {
      errorPrefix: 'Cannot keep leases alive',
      request: { kind: 'keepAlive', leases: batch.map(({ lease }) => lease.id), renew: true },
      timeoutMs: Math.max(2 * overdueMs, Math.min(this.#timeoutMs, Math.max(...left))),
      sizeBytes: batch.length * 9,
    });
    for (const state of batch) state.pendingRenewal = renewal;
    const overdue = clock.after(overdueMs, () => {
      const { connection } = renewal;
      connection?.recordTimeout(clock.now() - renewal.sentAt.firstMs >= slowMs);
      this.#rescheduleOrDrop(clock.now(), batch, renewal);
    });
    try {
      const { leftMs } = await renewal.start();
      this.#retryCount = 0;
      const sentAtMs = renewal.sentAt.lastMs;
      for (const [i, state] of batch.entries()) this.#onRenewed(state, sentAtMs, leftMs[i] ?? 0);
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error;
      this.#rescheduleOrDrop(clock.now() + retryDelayMs(this.#retryCount++, prng), batch, renewal);
    } finally {
      overdue.cancel();
    }
  }

  /** Schedules another request for the leases of `batch` that still wait for `renewal`. */
  #rescheduleOrDrop(atMs: number, batch: readonly RenewalState[], renewal: Renewal): void {
    const nowMs = this.#deps.clock.now();
    for (const state of batch) {
      if (state.pendingRenewal !== renewal) continue;
      state.pendingRenewal = null;
      state.renewAtMs = atMs;
      if (state.goodUntilMs <= nowMs && state.lease.renewsAfterExpiry !== true)
        this.#dropLease(state);
      else this.#scheduleRenewal(atMs);
    }
  }

  #onRenewed(state: RenewalState, sentAtMs: number, leftMs: number): void {
    const { id, lengthMs } = state.lease;
    // The lease may have been released meanwhile.
    if (this.#statesByLease.get(id) !== state) return;
    if (leftMs === 0) return this.#dropLease(state);
    // L3: count from when the keep-alive was sent, since the leader counts from when it arrived.
    state.goodUntilMs = Math.max(state.goodUntilMs, sentAtMs + Math.min(leftMs, lengthMs));
    state.renewAtMs = Math.max(state.renewAtMs, sentAtMs + lengthMs / 3);
    state.pendingRenewal = null;
    this.#scheduleRenewal(state.renewAtMs);
    state.lease.onRenewed(state.goodUntilMs, sentAtMs);
  }

  /**
   * Drops a lease that is gone or was not renewed for its whole length, so that the client does not
   * keep dialling during a long outage.
   */
  #dropLease(state: RenewalState): void {
    if (this.#statesByLease.get(state.lease.id) !== state) return;
    this.remove(state.lease.id);
    state.lease.markLost('it has expired or was revoked', true);
  }
}
