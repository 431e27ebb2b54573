import { assert, type ClusterError, type LeaseId, noSession, sessionId } from '../base/index.ts';
import type { InSession } from '../protocol/native/index.ts';

/** What a request in no session carries. */
export const sessionless: InSession = { session: noSession, seq: 0, ackedBelow: 0 };

/**
 * The numbers of one session's requests.
 *
 * S3: a number is given once. Those that are open span less than the window, so that the cluster takes each of
 * them; and what is acknowledged is below every open one. A number that was given up is acknowledged before there is
 * another one, so that a late copy never runs once a later request did.
 */
export class Session {
  /** The lease that it is. */
  readonly lease: LeaseId;
  readonly #window: number;
  /** In rising order, as a set keeps the order in which they came. */
  readonly #open = new Set<number>();
  #next = 1;
  /** The highest that was given up, and of which a copy may be on its way. */
  #doubted = 0;

  constructor(lease: LeaseId, window: number) {
    this.lease = lease;
    this.#window = window;
  }

  /** The lowest number that is open, or the next one. */
  get ackedBelow(): number {
    const { value } = this.#open.values().next();
    return value ?? this.#next;
  }

  get hasRoom(): boolean {
    const { ackedBelow } = this;
    return this.#doubted < ackedBelow && this.#next < ackedBelow + this.#window;
  }

  /** The next number. */
  take(): number {
    assert(this.hasRoom, 'a session has no more requests open than its window');
    const seq = this.#next++;
    this.#open.add(seq);
    return seq;
  }

  /** Answered, or given up; `isInDoubt`: it may yet run. */
  close(seq: number, isInDoubt = false): void {
    this.#open.delete(seq);
    if (isInDoubt) this.#doubted = Math.max(this.#doubted, seq);
  }

  /** What request `seq` carries now. */
  inSession(seq: number): InSession {
    assert(this.#open.has(seq), 'only an open number is sent');
    return { session: sessionId(this.lease), seq, ackedBelow: this.ackedBelow };
  }
}

/** A number in a session. */
export type RequestNumber = { readonly session: Session; readonly seq: number };

/** A request that waits for its number. */
export type Waiter = {
  /** Gets it; `null`: the client wants no sessions. */
  readonly admit: (number: RequestNumber | null) => void;
  /** There will be none. */
  readonly refused: (why: ClusterError) => void;
};

/** Where numbers are given. */
export type Numbers = {
  readonly enter: (waiter: Waiter) => void;
  readonly leave: (waiter: Waiter, number: RequestNumber | null, isInDoubt?: boolean) => void;
  readonly lost: (session: Session) => void;
  /** Why there is no session, as far as is known. */
  readonly lastRefusal: ClusterError | null;
};
