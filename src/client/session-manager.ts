import { backoffMs, ClusterError, limits } from '../base/index.ts';
import type { Timer } from '../io/interfaces/index.ts';
import { pauseMs } from './back-off.ts';
import { Call, type CallParts } from './call.ts';
import type { KeepAlives } from './keep-alives.ts';
import { type Numbers, type RequestNumber, Session, type Waiter } from './session.ts';

type Options = {
  /** How long a session outlives its last keep-alive; `null`: writes go without one. */
  readonly lengthMs: number | null;
  /** Of a write, as a rule. */
  readonly timeoutMs: number;
};

/** Requests of a session that may be open at once, at most. */
const window = 256;
/**
 * A node that looks for a leader takes its whole time to say that there is none, and all writes wait for
 * their numbers meanwhile: another one is asked soon, and each next one is given twice the time.
 */
const firstTryMs = 1500;

/**
 * Numbers writes. Opens a session with the first one, keeps it alive, and opens the next when that is lost.
 * While its window is full writes wait here, in order.
 *
 * Opening may be repeated: a session whose id was never received ends by itself.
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
    // Later: the signal that ended this one may end those that wait, too.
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

  /** What waits is refused, and so is what comes. */
  close(): void {
    this.#closed = true;
    this.#pause?.cancel();
    this.#refuseAll(closed());
  }

  /** Gives numbers while there are any. What that sets off may come back here. */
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
      // A node that swallows it leaves those who wait time for another node.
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
      // What is open in it is answered in it, or fails because it is lost. Nothing new goes there.
      end: () => this.lost(session),
    });
    this.#admit();
  }

  #failed(why: ClusterError): void {
    if (this.#closed) return;
    if (why.retry === 'never') return this.#refuseAll(why);
    // The requests that wait have times of their own.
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
    `Cannot send: ${limits.proposalsMax} writes wait for their turn already`,
  );

const closed = (): ClusterError => new ClusterError('ERR_STOPPED', 'This client is closed');
