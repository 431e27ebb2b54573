import { assert, type ClusterError, type LeaseId, noSession, sessionId } from '../../base/index.ts';
import type { InSession } from '../../protocol/native/index.ts';

/** The session fields of a request that has no session. */
export const noSessionFields: InSession = { session: noSession, seq: 0, ackedBelow: 0 };

/**
 * The request numbers of one session. A number is open from when it is issued until its request
 * completes or is abandoned.
 *
 * Invariant S3: each number is used once. The open numbers always fit in the session's window, so
 * the cluster accepts all of them, and only numbers below the lowest open one are acknowledged. An
 * abandoned number is acknowledged before a new one is issued, so a delayed attempt never runs
 * after a later request.
 */
export class Session {
  /** The lease that represents the session. */
  readonly lease: LeaseId;
  readonly #windowSize: number;
  /**
   * The numbers of unfinished requests. They are in ascending order, because a set keeps insertion
   * order.
   */
  readonly #unfinishedRequestNumbers = new Set<number>();
  #nextNumber = 1;
  /** The highest abandoned number for which an attempt may still be in flight. */
  #highestInDoubt = 0;

  constructor(lease: LeaseId, windowSize: number) {
    this.lease = lease;
    this.#windowSize = windowSize;
  }

  /** The lowest open number, or the next number if none is open. */
  get ackedBelow(): number {
    const { value } = this.#unfinishedRequestNumbers.values().next();
    return value ?? this.#nextNumber;
  }

  get hasCapacity(): boolean {
    const { ackedBelow } = this;
    return this.#highestInDoubt < ackedBelow && this.#nextNumber < ackedBelow + this.#windowSize;
  }

  get hasOpenNumbers(): boolean {
    return this.#unfinishedRequestNumbers.size > 0;
  }

  /** True if a request was ever abandoned while it could still run. */
  get isInDoubt(): boolean {
    return this.#highestInDoubt > 0;
  }

  /** Issues the next number. */
  issueNumber(): number {
    assert(this.hasCapacity, 'the open requests of a session must fit in its window');
    const seq = this.#nextNumber++;
    this.#unfinishedRequestNumbers.add(seq);
    return seq;
  }

  /** Closes a completed or abandoned number. `isInDoubt` means that the request may still run. */
  closeNumber(seq: number, isInDoubt = false): void {
    this.#unfinishedRequestNumbers.delete(seq);
    if (isInDoubt) this.#highestInDoubt = Math.max(this.#highestInDoubt, seq);
  }

  /** Returns the current session fields for request `seq`. */
  toSessionFields(seq: number): InSession {
    assert(
      this.#unfinishedRequestNumbers.has(seq),
      'a request must not be sent after its number was closed',
    );
    return { session: sessionId(this.lease), seq, ackedBelow: this.ackedBelow };
  }
}

export type RequestNumber = { readonly session: Session; readonly seq: number };

/** A request that waits for its number. */
export type NumberWaiter = {
  /** Receives the number, or `null` if the client does not use sessions. */
  readonly onNumber: (number: RequestNumber | null) => void;
  /** Called if no number can be assigned. */
  readonly onRefused: (error: ClusterError) => void;
};

/** Assigns request numbers to writes. */
export type RequestNumbering = {
  readonly queueForNumber: (waiter: NumberWaiter) => void;
  readonly releaseNumber: (
    waiter: NumberWaiter,
    number: RequestNumber | null,
    isInDoubt?: boolean,
  ) => void;
  readonly onSessionLost: (session: Session) => void;
  /** The error from the last attempt to open or end a session, if it failed. */
  readonly lastRefusal: ClusterError | null;
};
