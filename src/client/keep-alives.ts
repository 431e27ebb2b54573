import { ClusterError, type LeaseId, limits } from '../base/index.ts';
import type { Timer } from '../io/interfaces/index.ts';
import type { NativeRequest } from '../protocol/native/index.ts';
import { pauseMs } from './back-off.ts';
import { Call, type CallParts } from './call.ts';
import type { Connection } from './connection.ts';

/** A lease or session that is renewed automatically. */
export type KeptLease = {
  readonly id: LeaseId;
  readonly lengthMs: number;
  /** The time until which the lease is guaranteed to exist, on the client's clock. */
  readonly goodUntilMs: number;
  readonly renewed: (goodUntilMs: number, sentAtMs: number) => void;
  /** Keeps renewing the lease after its expiry time, until the cluster responds. */
  readonly isLasting?: boolean;
  /**
   * Called when the cluster reports that the lease is gone or does not respond for its whole
   * length, or when the client gives it up.
   */
  readonly end: (reason: string) => void;
};

type Kept = {
  readonly lease: KeptLease;
  goodUntilMs: number;
  /** The time of the next renewal. */
  dueMs: number;
  /** The pending renewal, or `null` if there is none or all pending ones are overdue. */
  renewal: Renewal | null;
};

/** A keep-alive request that remembers the connection it was last sent over. */
class Renewal extends Call<'keepAlive'> {
  readonly isUrgent = true;
  connection: Connection | null = null;

  override request(tag: number, connection: Connection): NativeRequest {
    this.connection = connection;
    return super.request(tag, connection);
  }
}

/** The minimum time to wait for a response. */
const patienceMsMin = 100;
/** A shorter delay does not show that the node is slow. */
const slowMs = 250;

/**
 * Keeps the leases of a client alive: each is renewed at a third of its length, as many as possible in one
 * request. A request that is overdue is repeated at another node but stays open: if the leader is what is slow,
 * the first response is the one that arrives in time.
 */
export class KeepAlives {
  readonly #parts: CallParts;
  readonly #timeoutMs: number;
  readonly #kept = new Map<LeaseId, Kept>();
  #timer: { readonly atMs: number; readonly timer: Timer } | null = null;
  #pauses = 0;
  #closed = false;

  constructor(parts: CallParts, timeoutMs: number) {
    this.#parts = parts;
    this.#timeoutMs = timeoutMs;
  }

  add(lease: KeptLease): void {
    if (this.#closed) return;
    const { goodUntilMs, id, lengthMs } = lease;
    const dueMs = goodUntilMs - lengthMs + lengthMs / 3;
    this.#kept.set(id, { lease, goodUntilMs, dueMs, renewal: null });
    this.#wakeAt(dueMs);
  }

  forget(id: LeaseId): void {
    this.#kept.delete(id);
    if (this.#kept.size === 0) this.#cancelTimer();
  }

  revoked(id: LeaseId): void {
    this.#kept.get(id)?.lease.end('revoked');
  }

  /** Marks all leases as lost, and returns the ids to revoke in the cluster. */
  close(): LeaseId[] {
    this.#closed = true;
    this.#cancelTimer();
    const kept = [...this.#kept.values()];
    this.#kept.clear();
    for (const { lease } of kept) lease.end('its client is closed');
    return kept.map(({ lease }) => lease.id);
  }

  #cancelTimer(): void {
    this.#timer?.timer.cancel();
    this.#timer = null;
  }

  /** Ensures a round at `atMs` or earlier. A round that comes too early only sets the timer again. */
  #wakeAt(atMs: number): void {
    if (this.#kept.size === 0 || atMs >= (this.#timer?.atMs ?? Number.POSITIVE_INFINITY)) return;
    const { clock } = this.#parts;
    this.#cancelTimer();
    const timer = clock.after(Math.max(0, atMs - clock.now()), () => this.#round());
    this.#timer = { atMs, timer };
  }

  /** Renews the leases that are due, and those that soon will be, so that their renewals share requests. */
  #round(): void {
    this.#timer = null;
    const nowMs = this.#parts.clock.now();
    // The response for long leases waits for a commit, which short ones must not wait for.
    const short: Kept[] = [];
    const long: Kept[] = [];
    let nextMs = Number.POSITIVE_INFINITY;
    for (const kept of this.#kept.values()) {
      if (kept.renewal !== null) continue;
      const { lengthMs } = kept.lease;
      if (kept.dueMs - lengthMs / 12 > nowMs) nextMs = Math.min(nextMs, kept.dueMs);
      else (lengthMs < limits.longLeaseMsMin ? short : long).push(kept);
    }
    this.#wakeAt(nextMs);
    for (const due of [short, long]) {
      for (let i = 0; i < due.length; i += limits.keepAliveLeasesMax) {
        void this.#renew(due.slice(i, i + limits.keepAliveLeasesMax));
      }
    }
  }

  async #renew(batch: readonly Kept[]): Promise<void> {
    const { clock, prng } = this.#parts;
    const nowMs = clock.now();
    const left = batch.map(({ goodUntilMs }) => goodUntilMs - nowMs).filter((ms) => ms > 0);
    // Wait half of the remaining time, which leaves the other half to try another node.
    const patienceMs = Math.max(patienceMsMin, Math.min(this.#timeoutMs, ...left) / 2);
    const renewal = new Renewal(this.#parts, {
      action: 'Cannot keep leases alive',
      request: { kind: 'keepAlive', leases: batch.map(({ lease }) => lease.id), renew: true },
      timeoutMs: Math.max(2 * patienceMs, Math.min(this.#timeoutMs, Math.max(...left))),
      size: batch.length * 9,
    });
    for (const kept of batch) kept.renewal = renewal;
    const overdue = clock.after(patienceMs, () => {
      const { connection } = renewal;
      connection?.late(clock.now() - renewal.sentAt.firstMs >= slowMs);
      this.#retryAt(clock.now(), batch, renewal);
    });
    try {
      const { leftMs } = await renewal.start();
      this.#pauses = 0;
      const sentAtMs = renewal.sentAt.lastMs;
      for (const [i, kept] of batch.entries()) this.#answered(kept, sentAtMs, leftMs[i] ?? 0);
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error;
      this.#retryAt(clock.now() + pauseMs(this.#pauses++, prng), batch, renewal);
    } finally {
      overdue.cancel();
    }
  }

  /** Schedules another request for the leases of `batch` that still wait for `renewal`. */
  #retryAt(atMs: number, batch: readonly Kept[], renewal: Renewal): void {
    const nowMs = this.#parts.clock.now();
    for (const kept of batch) {
      if (kept.renewal !== renewal) continue;
      kept.renewal = null;
      kept.dueMs = atMs;
      if (kept.goodUntilMs <= nowMs && kept.lease.isLasting !== true) this.#drop(kept);
      else this.#wakeAt(atMs);
    }
  }

  #answered(kept: Kept, sentAtMs: number, leftMs: number): void {
    const { id, lengthMs } = kept.lease;
    // The lease may have been released meanwhile.
    if (this.#kept.get(id) !== kept) return;
    if (leftMs === 0) return this.#drop(kept);
    // L3: count from when the keep-alive was sent, since the leader counts from when it arrived.
    kept.goodUntilMs = Math.max(kept.goodUntilMs, sentAtMs + Math.min(leftMs, lengthMs));
    kept.dueMs = Math.max(kept.dueMs, sentAtMs + lengthMs / 3);
    kept.renewal = null;
    this.#wakeAt(kept.dueMs);
    kept.lease.renewed(kept.goodUntilMs, sentAtMs);
  }

  /**
   * Drops a lease that is gone or was not renewed for its whole length, so that the client does not
   * keep dialling during a long outage.
   */
  #drop(kept: Kept): void {
    if (this.#kept.get(kept.lease.id) !== kept) return;
    this.forget(kept.lease.id);
    kept.lease.end('it has expired or was revoked');
  }
}
