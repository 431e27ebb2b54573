import { backoffMs, ClusterError, limits } from '../base/index.ts';
import type { Timer } from '../io/interfaces/index.ts';
import { pauseMs } from './back-off.ts';
import { Call, type CallParts } from './call.ts';
import type { KeepAlives } from './keep-alives.ts';
import { type Numbers, type RequestNumber, Session, type Waiter } from './session.ts';

type Options = {
  /** How long a session lasts after its last keep-alive, or `null` to write without sessions. */
  readonly lengthMs: number | null;
  /** The default timeout of a write. */
  readonly timeoutMs: number;
};

/** The maximum number of open requests in a session. */
const window = 256;
/**
 * The timeout of the first attempt to open a session; it doubles with each retry. It is short
 * because a node without a leader uses its whole timeout before it says so, while all writes wait
 * for their numbers.
 */
const firstTryMs = 1500;

/**
 * Assigns request numbers to writes. Opens a session for the first write, keeps it alive, and opens
 * a new one if it is lost. Writes are queued in order while the window is full.
 *
 * Opening a session is safe to retry: a session whose id was never received simply expires.
 */
export class SessionManager implements Numbers {
  readonly #parts: CallParts;
  readonly #options: Options;
  readonly #keepAlives: KeepAlives;
  /** In order of arrival, each with the id of the last hold that started before it. */
  readonly #waiting = new Map<Waiter, number>();
  /** The ids of the active holds, in ascending order. */
  readonly #holds = new Set<number>();
  #lastHold = 0;
  #session: Session | null = null;
  #opening: Call<'grant'> | null = null;
  #pauses = 0;
  #pause: Timer | null = null;
  #lastRefusal: ClusterError | null = null;
  #closed = false;

  constructor(parts: CallParts, options: Options, keepAlives: KeepAlives) {
    this.#parts = parts;
    this.#options = options;
    this.#keepAlives = keepAlives;
  }

  get lastRefusal(): ClusterError | null {
    return this.#opening?.lastRefusal ?? this.#lastRefusal;
  }

  enter(waiter: Waiter): void {
    if (this.#closed) return waiter.refused(closed());
    if (this.#waiting.size >= limits.proposalsMax) return waiter.refused(overloaded());
    this.#waiting.set(waiter, this.#lastHold);
    this.#admit();
  }

  leave(waiter: Waiter, number: RequestNumber | null, isInDoubt = false): void {
    this.#waiting.delete(waiter);
    if (number === null) return;
    number.session.close(number.seq, isInDoubt);
    // Deferred, because the signal that cancelled this request may also cancel the queued ones.
    if (this.#waiting.size > 0) this.#parts.clock.soon(() => this.#admit());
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
    this.#pause?.cancel();
    this.#refuseAll(closed());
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
      } else if (session.hasRoom) {
        this.#waiting.delete(first);
        first.admit({ session, seq: session.take() });
      } else return;
    }
  }

  #open(lengthMs: number): void {
    if (this.#opening !== null || this.#pause !== null || this.#closed) return;
    const opening = new Call(this.#parts, {
      action: 'Cannot open a session',
      request: { kind: 'grant', lengthMs, window },
      retry: 'repeat',
      // If one node does not respond, the queued writes still have time to try another.
      timeoutMs: backoffMs(this.#pauses, firstTryMs, this.#options.timeoutMs / 2),
    });
    this.#opening = opening;
    opening.start().then(
      ({ lease, leftMs }) => {
        this.#opening = null;
        this.#opened(new Session(lease, window), lengthMs, opening.sentAt.lastMs + leftMs);
      },
      (why: unknown) => {
        this.#opening = null;
        if (!(why instanceof ClusterError)) throw why;
        this.#failed(why);
      },
    );
  }

  #opened(session: Session, lengthMs: number, goodUntilMs: number): void {
    if (this.#closed) return;
    this.#pauses = 0;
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

  #failed(why: ClusterError): void {
    if (this.#closed) return;
    if (why.retry === 'never') return this.#refuseAll(why);
    // The queued requests have their own timeouts.
    this.#lastRefusal = why.cause instanceof ClusterError ? why.cause : why;
    const { clock, prng } = this.#parts;
    this.#pause = clock.after(pauseMs(this.#pauses++, prng), () => {
      this.#pause = null;
      this.#admit();
    });
  }

  #refuseAll(why: ClusterError): void {
    const waiting = [...this.#waiting.keys()];
    this.#waiting.clear();
    for (const waiter of waiting) waiter.refused(why);
  }
}

const overloaded = (): ClusterError =>
  new ClusterError(
    'ERR_OVERLOADED',
    `Cannot send: ${limits.proposalsMax} writes are already queued`,
  );

const closed = (): ClusterError => new ClusterError('ERR_STOPPED', 'This client is closed');
