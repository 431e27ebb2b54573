import { backoffMs, ClusterError, limits } from '../../base/index.ts';
import type { Timer } from '../../io/interfaces/index.ts';
import type { KeepAlives } from '../leases/keep-alives.ts';
import { Call, type CallDeps } from './call.ts';
import { retryDelayMs } from './retry-delay.ts';
import {
  type NumberWaiter,
  type RequestNumber,
  type RequestNumbering,
  Session,
} from './session.ts';

type SessionManagerOptions = {
  /** How long a session lasts after its last keep-alive, or `null` to write without sessions. */
  readonly lengthMs: number | null;
  /** The default timeout of a write. */
  readonly timeoutMs: number;
};

/** The maximum number of open requests in a session. */
const windowSize = 256;
/**
 * The timeout of the first attempt to open a session; it doubles with each retry. It is short
 * because a node without a leader uses its whole timeout before it says so, while all writes wait
 * for their numbers.
 */
const firstAttemptMs = 1500;

/**
 * Assigns request numbers to writes. Opens a session for the first write, keeps it alive, and opens
 * a new one if it is lost. Writes are queued in order while the window is full.
 *
 * Opening a session is safe to retry: a session whose id was never received simply expires.
 */
export class SessionManager implements RequestNumbering {
  readonly #deps: CallDeps;
  readonly #options: SessionManagerOptions;
  readonly #keepAlives: KeepAlives;
  /**
   * The writes waiting for a request number, in arrival order, each mapped to the id of the last
   * `holdLaterWrites` call before it.
   */
  readonly #waiting = new Map<NumberWaiter, number>();
  /** The ids of the `holdLaterWrites` calls that are still in effect, in ascending order. */
  readonly #holds = new Set<number>();
  #lastHold = 0;
  #session: Session | null = null;
  #opening: Call<'grant'> | null = null;
  #retries = 0;
  #retryTimer: Timer | null = null;
  #lastRefusal: ClusterError | null = null;
  #closed = false;

  constructor(deps: CallDeps, options: SessionManagerOptions, keepAlives: KeepAlives) {
    this.#deps = deps;
    this.#options = options;
    this.#keepAlives = keepAlives;
  }

  get lastRefusal(): ClusterError | null {
    return this.#opening?.lastRefusal ?? this.#lastRefusal;
  }

  enter(waiter: NumberWaiter): void {
    if (this.#closed) return waiter.refused(closed());
    if (this.#waiting.size >= limits.proposalsMax) return waiter.refused(overloaded());
    this.#waiting.set(waiter, this.#lastHold);
    this.#admit();
  }

  leave(waiter: NumberWaiter, number: RequestNumber | null, isInDoubt = false): void {
    this.#waiting.delete(waiter);
    if (number === null) return;
    number.session.close(number.seq, isInDoubt);
    // Deferred, because the signal that cancelled this request may also cancel the queued ones.
    if (this.#waiting.size > 0) this.#deps.clock.soon(() => this.#admit());
  }

  lost(session: Session): void {
    if (this.#session !== session) return;
    this.#keepAlives.forget(session.lease);
    this.#session = null;
    this.#admit();
  }

  /**
   * Delays the writes that enter from now on, until the returned function is called. Earlier writes are not delayed,
   * so overlapping holds cannot starve them.
   */
  holdLaterWrites(): () => void {
    const id = ++this.#lastHold;
    this.#holds.add(id);
    return () => {
      this.#holds.delete(id);
      this.#admit();
    };
  }

  /** Rejects all queued and future writes. */
  close(): void {
    this.#closed = true;
    this.#retryTimer?.cancel();
    this.#rejectAll(closed());
  }

  /** Assigns numbers while the window has capacity. The callbacks may re-enter this method. */
  #admit(): void {
    for (const [first, lastHold] of this.#waiting) {
      const [oldestHold = Number.POSITIVE_INFINITY] = this.#holds;
      if (oldestHold <= lastHold) return;
      const session = this.#session;
      if (this.#options.lengthMs === null) {
        this.#waiting.delete(first);
        first.admit(null);
      } else if (session === null) {
        return this.#open(this.#options.lengthMs);
      } else if (session.hasCapacity) {
        this.#waiting.delete(first);
        first.admit({ session, seq: session.take() });
      } else return;
    }
  }

  #open(lengthMs: number): void {
    if (this.#opening !== null || this.#retryTimer !== null || this.#closed) return;
    const opening = new Call(this.#deps, {
      action: 'Cannot open a session',
      request: { kind: 'grant', lengthMs, window: windowSize },
      retry: 'repeat',
      // If one node does not respond, the queued writes still have time to try another.
      timeoutMs: backoffMs(this.#retries, firstAttemptMs, this.#options.timeoutMs / 2),
    });
    this.#opening = opening;
    opening.start().then(
      ({ lease, leftMs }) => {
        this.#opening = null;
        this.#onOpened(new Session(lease, windowSize), lengthMs, opening.sentAt.lastMs + leftMs);
      },
      (error: unknown) => {
        this.#opening = null;
        if (!(error instanceof ClusterError)) throw error;
        this.#onOpenFailed(error);
      },
    );
  }

  #onOpened(session: Session, lengthMs: number, goodUntilMs: number): void {
    if (this.#closed) return;
    this.#retries = 0;
    this.#lastRefusal = null;
    this.#session = session;
    this.#keepAlives.add({
      id: session.lease,
      lengthMs,
      goodUntilMs,
      renewed: () => undefined,
      // Open requests complete in the old session or fail with it. New requests use a new session.
      end: () => this.lost(session),
    });
    this.#admit();
  }

  #onOpenFailed(error: ClusterError): void {
    if (this.#closed) return;
    if (error.retry === 'never') return this.#rejectAll(error);
    // Only record the error: each queued request fails on its own timeout.
    this.#lastRefusal = error.cause instanceof ClusterError ? error.cause : error;
    const { clock, prng } = this.#deps;
    this.#retryTimer = clock.after(retryDelayMs(this.#retries++, prng), () => {
      this.#retryTimer = null;
      this.#admit();
    });
  }

  #rejectAll(error: ClusterError): void {
    const waiting = [...this.#waiting.keys()];
    this.#waiting.clear();
    for (const waiter of waiting) waiter.refused(error);
  }
}

const overloaded = (): ClusterError =>
  new ClusterError(
    'ERR_OVERLOADED',
    `Cannot send: ${limits.proposalsMax} writes are already queued`,
  );

const closed = (): ClusterError => new ClusterError('ERR_STOPPED', 'This client is closed');
