import { backoffMs, ClusterError, limits, sessionId } from '../../base/index.ts';
import type { Timer } from '../../io/interfaces/index.ts';
import { Call, type CallDeps } from './call.ts';
import type { ClientKeepAlives } from './keep-alives.ts';
import type { ReplyTo, RequestFields } from './retry.ts';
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
 * The timeout of the first attempt to open or end a session; it doubles with each retry. It is short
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
  /** The sessions that were given up while they had open or abandoned requests. */
  readonly #lostSessions = new Set<Session>();
  /** The request that opens or ends a session. */
  #sessionCall: { readonly lastRefusal: ClusterError | null } | null = null;
  #retryCount = 0;
  #retryTimer: Timer | null = null;
  #lastError: ClusterError | null = null;
  #isClosed = false;

  constructor(deps: CallDeps, options: SessionManagerOptions, keepAlives: ClientKeepAlives) {
    this.#deps = deps;
    this.#options = options;
    this.#keepAlives = keepAlives;
  }

  get lastRefusal(): ClusterError | null {
    return this.#sessionCall?.lastRefusal ?? this.#lastError;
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
    this.#lostSessions.add(session);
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
    this.#retryTimer?.cancel();
    this.#rejectAll(closed());
  }

  /** Assigns numbers while the window has capacity. The callbacks may re-enter this method. */
  #assignNumbers(): void {
    for (const [first, lastHold] of this.#writeBarrierIdByWaiter) {
      const [oldestHold = Number.POSITIVE_INFINITY] = this.#activeWriteBarrierIds;
      if (oldestHold <= lastHold) return;
      const inDoubt = this.#findLostSessionInDoubt();
      if (inDoubt !== null) return this.#endSession(inDoubt);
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

  #findLostSessionInDoubt(): Session | null {
    for (const session of this.#lostSessions) {
      if (session.isInDoubt) return session;
      if (!session.hasOpenNumbers) this.#lostSessions.delete(session);
    }
    return null;
  }

  /**
   * S3: a new leader may have extended a lost session, and an abandoned write could then run after
   * those of the next one. Resuming it instead is not safe: after data directories are reverted, the
   * id may belong to another client's session, whose cached responses would be taken for ours.
   * Ending that session only makes its client open another.
   */
  #endSession(session: Session): void {
    // Its open requests can still learn their outcomes.
    if (session.hasOpenNumbers) return;
    const { ackedBelow, lease } = session;
    // Sent in the session itself, so that it cannot revoke a plain lease that has reused the id.
    const inSession = { session: sessionId(lease), seq: ackedBelow, ackedBelow };
    const onEnded = (): void => {
      this.#lostSessions.delete(session);
      this.#onRequestSucceeded();
    };
    this.#send('Cannot end a session', { kind: 'revoke', lease, ...inSession }, onEnded, (error) =>
      // The second code means that the id belongs to another session.
      error.code === 'ERR_SESSION_LOST' || error.code === 'ERR_REQUEST_NUMBER'
        ? onEnded()
        : this.#onRequestFailed(error),
    );
  }

  #openSession(lengthMs: number): void {
    this.#send(
      'Cannot open a session',
      { kind: 'grant', lengthMs, window: windowSize },
      ({ lease, leftMs }, sentAtMs) =>
        this.#onOpened(new Session(lease, windowSize), lengthMs, sentAtMs + leftMs),
      (error) => this.#onRequestFailed(error),
    );
  }

  /** Does nothing while another request is in flight or waits for its retry. */
  #send<Kind extends 'grant' | 'revoke'>(
    errorPrefix: string,
    request: RequestFields<Kind>,
    onReply: (reply: ReplyTo<Kind>, sentAtMs: number) => void,
    onError: (error: ClusterError) => void,
  ): void {
    if (this.#sessionCall !== null || this.#retryTimer !== null || this.#isClosed) return;
    const call = new Call(this.#deps, {
      errorPrefix,
      request,
      retryRule: 'repeat',
      // If one node does not respond, the queued writes still have time to try another.
      timeoutMs: backoffMs(this.#retryCount, firstAttemptMs, this.#options.timeoutMs / 2),
    });
    this.#sessionCall = call;
    call.start().then(
      (reply) => {
        this.#sessionCall = null;
        onReply(reply, call.sentAt.lastMs);
      },
      (error: unknown) => {
        this.#sessionCall = null;
        if (!(error instanceof ClusterError)) throw error;
        onError(error);
      },
    );
  }

  #onOpened(session: Session, lengthMs: number, goodUntilMs: number): void {
    if (this.#isClosed) return;
    this.#session = session;
    this.#keepAlives.add({
      id: session.lease,
      lengthMs,
      goodUntilMs,
      onRenewed: () => undefined,
      // Open requests complete in the old session or fail with it. New requests use a new session.
      markLost: () => this.onSessionLost(session),
    });
    this.#onRequestSucceeded();
  }

  #onRequestSucceeded(): void {
    this.#retryCount = 0;
    this.#lastError = null;
    this.#assignNumbers();
  }

  #onRequestFailed(error: ClusterError): void {
    if (this.#isClosed) return;
    if (error.retry === 'never') return this.#rejectAll(error);
    // Only record the error: each queued request fails on its own timeout.
    this.#lastError = error.cause instanceof ClusterError ? error.cause : error;
    const { clock, prng } = this.#deps;
    this.#retryTimer = clock.after(retryDelayMs(this.#retryCount++, prng), () => {
      this.#retryTimer = null;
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
