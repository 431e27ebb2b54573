import { backoffMs, ClusterError, limits } from '../../base/index.ts';
import type { Timer } from '../../io/interfaces/index.ts';
import type { ClientKeepAlives } from '../leases/keep-alives.ts';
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
  readonly sessionLengthMs: number | null;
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
  readonly #keepAlives: ClientKeepAlives;
  /**
   * The writes waiting for a request number, in arrival order, each mapped to the id of the last
   * `holdLaterWrites` call before it.
   */
  readonly #writeBarrierIdByWaiter = new Map<NumberWaiter, number>();
  /** The ids of the `holdLaterWrites` calls that are still in effect, in ascending order. */
  readonly #activeWriteBarrierIds = new Set<number>();
  #lastWriteBarrierId = 0;
  #session: Session | null = null;
  #openSessionCall: Call<'grant'> | null = null;
  #openRetryCount = 0;
  #openRetryTimer: Timer | null = null;
  #lastOpenError: ClusterError | null = null;
  #isClosed = false;

  constructor(deps: CallDeps, options: SessionManagerOptions, keepAlives: ClientKeepAlives) {
    this.#deps = deps;
    this.#options = options;
    this.#keepAlives = keepAlives;
  }

  get lastRefusal(): ClusterError | null {
    return this.#openSessionCall?.lastRefusal ?? this.#lastOpenError;
  }

  queueForNumber(waiter: NumberWaiter): void {
    if (this.#isClosed) return waiter.onRefused(closed());
    if (this.#writeBarrierIdByWaiter.size >= limits.proposalsMax)
      return waiter.onRefused(overloaded());
    this.#writeBarrierIdByWaiter.set(waiter, this.#lastWriteBarrierId);
    this.#assignNumbers();
  }

  releaseNumber(waiter: NumberWaiter, number: RequestNumber | null, isInDoubt = false): void {
    this.#writeBarrierIdByWaiter.delete(waiter);
    if (number === null) return;
    number.session.closeNumber(number.seq, isInDoubt);
    // Deferred, because the signal that cancelled this request may also cancel the queued ones.
    if (this.#writeBarrierIdByWaiter.size > 0) this.#deps.clock.soon(() => this.#assignNumbers());
  }

  onSessionLost(session: Session): void {
    if (this.#session !== session) return;
    this.#keepAlives.remove(session.lease);
    this.#session = null;
    this.#assignNumbers();
  }

  /**
   * Delays the writes that enter from now on, until the returned function is called. Earlier writes are not delayed,
   * so overlapping holds cannot starve them.
   */
  holdLaterWrites(): () => void {
    const id = ++this.#lastWriteBarrierId;
    this.#activeWriteBarrierIds.add(id);
    return () => {
      this.#activeWriteBarrierIds.delete(id);
      this.#assignNumbers();
    };
  }

  /** Rejects all queued and future writes. */
  close(): void {
    this.#isClosed = true;
    this.#openRetryTimer?.cancel();
    this.#rejectAll(closed());
  }

  /** Assigns numbers while the window has capacity. The callbacks may re-enter this method. */
  #assignNumbers(): void {
    for (const [first, lastHold] of this.#writeBarrierIdByWaiter) {
      const [oldestHold = Number.POSITIVE_INFINITY] = this.#activeWriteBarrierIds;
      if (oldestHold <= lastHold) return;
      const session = this.#session;
      if (this.#options.sessionLengthMs === null) {
        this.#writeBarrierIdByWaiter.delete(first);
        first.onNumber(null);
      } else if (session === null) {
        return this.#openSession(this.#options.sessionLengthMs);
      } else if (session.hasCapacity) {
        this.#writeBarrierIdByWaiter.delete(first);
        first.onNumber({ session, seq: session.issueNumber() });
      } else return;
    }
  }

  #openSession(lengthMs: number): void {
    if (this.#openSessionCall !== null || this.#openRetryTimer !== null || this.#isClosed) return;
    const opening = new Call(this.#deps, {
      errorPrefix: 'Cannot open a session',
      request: { kind: 'grant', lengthMs, window: windowSize },
      retryRule: 'repeat',
      // If one node does not respond, the queued writes still have time to try another.
      timeoutMs: backoffMs(this.#openRetryCount, firstAttemptMs, this.#options.timeoutMs / 2),
    });
    this.#openSessionCall = opening;
    opening.start().then(
      ({ lease, leftMs }) => {
        this.#openSessionCall = null;
        this.#onOpened(new Session(lease, windowSize), lengthMs, opening.sentAt.lastMs + leftMs);
      },
      (error: unknown) => {
        this.#openSessionCall = null;
        if (!(error instanceof ClusterError)) throw error;
        this.#onOpenFailed(error);
      },
    );
  }

  #onOpened(session: Session, lengthMs: number, goodUntilMs: number): void {
    if (this.#isClosed) return;
    this.#openRetryCount = 0;
    this.#lastOpenError = null;
    this.#session = session;
    this.#keepAlives.add({
      id: session.lease,
      lengthMs,
      goodUntilMs,
      onRenewed: () => undefined,
      // Open requests complete in the old session or fail with it. New requests use a new session.
      markLost: () => this.onSessionLost(session),
    });
    this.#assignNumbers();
  }

  #onOpenFailed(error: ClusterError): void {
    if (this.#isClosed) return;
    if (error.retry === 'never') return this.#rejectAll(error);
    // Only record the error: each queued request fails on its own timeout.
    this.#lastOpenError = error.cause instanceof ClusterError ? error.cause : error;
    const { clock, prng } = this.#deps;
    this.#openRetryTimer = clock.after(retryDelayMs(this.#openRetryCount++, prng), () => {
      this.#openRetryTimer = null;
      this.#assignNumbers();
    });
  }

  #rejectAll(error: ClusterError): void {
    const waiting = [...this.#writeBarrierIdByWaiter.keys()];
    this.#writeBarrierIdByWaiter.clear();
    for (const waiter of waiting) waiter.onRefused(error);
  }
}

const overloaded = (): ClusterError =>
  new ClusterError(
    'ERR_OVERLOADED',
    `Cannot send: ${limits.proposalsMax} writes are already queued`,
  );

const closed = (): ClusterError => new ClusterError('ERR_STOPPED', 'This client is closed');
