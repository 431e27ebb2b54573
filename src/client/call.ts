import {
  assert,
  ClusterError,
  type Effect,
  type ErrorCode,
  limits,
  type Prng,
  slowTransferMs,
} from '../base/index.ts';
import { offAbort, onAbort } from '../io/async/index.ts';
import type { Clock, Timer } from '../io/interfaces/index.ts';
import type { NativeReply, NativeRequest } from '../protocol/native/index.ts';
import { errorOf, isDecided } from './answer-errors.ts';
import { pauseMs } from './back-off.ts';
import type { Connection, PendingRequest } from './connection.ts';
import type { ConnectionManager } from './connection-manager.ts';
import { deadline } from './deadline.ts';
import {
  type Freshness,
  type Question,
  type Refusal,
  type ReplyTo,
  type RequestKind,
  type RetryRule,
  retryAfter,
  rules,
} from './retry.ts';
import { type Numbers, type RequestNumber, sessionless, type Waiter } from './session.ts';

export type CallPlan<Kind extends RequestKind> = {
  /** The prefix of error messages, such as `Cannot set "/x"`. May be empty. */
  readonly action: string;
  readonly request: Question<Kind>;
  /** Evaluated for each attempt, because the client may have seen a later revision by then. */
  readonly freshness?: () => Freshness;
  /** Defaults to the rule for the request's kind. */
  readonly retry?: RetryRule;
  readonly timeoutMs: number;
  /** Extends the timeout while a slow transfer makes progress. By default the deadline is fixed. */
  readonly isExtensible?: boolean;
  /** The approximate encoded size in bytes. Defaults to 0. */
  readonly size?: number;
  /**
   * The request waits for a future event, so silence does not mean that the node is slow. The
   * default depends on its kind.
   */
  readonly isPatient?: boolean;
  readonly signal?: AbortSignal | undefined;
  /** Called with the revision of a rejection. */
  readonly seen?: (revision: number) => unknown;
};

/** When the last and the first attempt were sent, on the client's clock. */
type SentAt = { readonly lastMs: number; readonly firstMs: number };

export type CallParts = {
  readonly connections: ConnectionManager;
  readonly clock: Clock;
  readonly prng: Prng;
  /** Assigns request numbers. If absent, calls are sent without a session. */
  readonly numbers?: Numbers;
};

/**
 * Rejections that another node may not repeat: this node is stopping, partitioned, lagging,
 * diverged or not the leader.
 */
const elsewhere: ReadonlySet<ErrorCode> = new Set([
  'ERR_NO_LEADER',
  'ERR_NOT_LEADER',
  'ERR_STOPPED',
  'ERR_CONDEMNED',
  'ERR_OUTCOME_UNKNOWN',
  'ERR_TIMEOUT',
]);

/** Callers take ERR_STOPPED for a closed client and stop retrying, so a stopping node is reported as unreachable. */
const forCaller = (why: ClusterError): ClusterError =>
  why.code === 'ERR_STOPPED'
    ? new ClusterError('ERR_UNREACHABLE', why.message, { cause: why, effect: why.effect })
    : why;

/**
 * The client switches nodes after this long without a response. A shorter caller timeout does not
 * count against the node.
 */
const slowMs = 250;

/** How often a call whose timeout was extended checks that the reason still holds. */
const recheckMs = 250;

/** Codes that explain by themselves why the effect is unknown. */
const explainsItself: ReadonlySet<ErrorCode> = new Set([
  'ERR_OUTCOME_UNKNOWN',
  'ERR_CANCELLED',
  'ERR_SESSION_LOST',
  'ERR_REQUEST_NUMBER',
]);

/**
 * The stage of a call. In `numbering` it waits for a request number in a session. In `pausing` it
 * was rejected and backs off before a retry.
 */
type Stage = 'numbering' | 'waiting' | 'sent' | 'pausing' | 'settled';

/**
 * One request from start to completion, retried over as many connections and sessions as necessary.
 */
export class Call<Kind extends RequestKind> implements PendingRequest, Waiter {
  readonly prompt: boolean;
  readonly size: number;
  readonly #parts: CallParts;
  readonly #plan: CallPlan<Kind>;
  readonly #retry: RetryRule;
  readonly #promise: Promise<ReplyTo<Kind>>;
  #resolve: (reply: ReplyTo<Kind>) => void = () => undefined;
  #reject: (why: Error) => void = () => undefined;
  #stage: Stage = 'waiting';
  /** The request number, or `null` if none is assigned yet or the call has no session. */
  #number: RequestNumber | null = null;
  /** The connection and tag of the attempt in flight. */
  #sentAs: { readonly connection: Connection; readonly tag: number } | null = null;
  /** An attempt with the current number was sent, and its effect is unknown. */
  #mayHaveRun = false;
  #pauses = 0;
  #startedAtMs = 0;
  #sentAt: SentAt | null = null;
  #deadline: Timer | null = null;
  #pause: Timer | null = null;
  #lastRefusal: ClusterError | null = null;

  constructor(parts: CallParts, plan: CallPlan<Kind>) {
    this.#parts = parts;
    this.#plan = plan;
    this.#retry = plan.retry ?? rules[plan.request.kind].retry;
    this.prompt = !(plan.isPatient || rules[plan.request.kind].isPatient);
    this.size = plan.size ?? 0;
    this.#promise = new Promise((resolve, reject) => {
      this.#resolve = resolve;
      this.#reject = reject;
    });
  }

  /** The error that rejected the last attempt. */
  get lastRefusal(): ClusterError | null {
    return this.#lastRefusal;
  }

  /** Valid only after the request has been sent. */
  get sentAt(): SentAt {
    assert(this.#sentAt !== null, 'sentAt is read only after the request was sent');
    return this.#sentAt;
  }

  start(): Promise<ReplyTo<Kind>> {
    const { signal, timeoutMs } = this.#plan;
    if (signal?.aborted === true) this.#fail(this.#cancelled());
    else {
      onAbort(signal, this.#abort);
      const { clock } = this.#parts;
      this.#startedAtMs = clock.now();
      this.#deadline = deadline(clock, timeoutMs, () => this.#checkDeadline());
      this.#begin();
    }
    return this.#promise;
  }

  admit(number: RequestNumber | null): void {
    assert(this.#stage === 'numbering', 'a call gets one number at a time');
    this.#number = number;
    this.#submit();
  }

  request(tag: number, connection: Connection): NativeRequest {
    assert(this.#stage === 'waiting', 'a call is sent over one connection at a time');
    this.#stage = 'sent';
    this.#sentAs = { connection, tag };
    const lastMs = this.#parts.clock.now();
    this.#sentAt = { lastMs, firstMs: this.#sentAt?.firstMs ?? lastMs };
    const { freshness, request } = this.#plan;
    const { ackedBelow, seq, session } =
      this.#number?.session.inSession(this.#number.seq) ?? sessionless;
    // Keep the spread last: V8 takes ten times as long if other fields follow it.
    const copy = { tag, session, seq, ackedBelow, ...request };
    return Object.assign(copy, freshness?.()) as never;
  }

  reply(reply: NativeReply): 'done' {
    const connection = this.#sentAs?.connection ?? null;
    this.#sentAs = null;
    if (this.#stage === 'settled') return 'done';
    if (reply.kind === 'error') {
      if (reply.revision !== null) this.#plan.seen?.(reply.revision);
      const why = errorOf(reply, this.#plan.action);
      this.#refusedBy({ why, decided: isDecided(reply), mayHaveRun: this.#mayHaveRun }, connection);
    } else if (reply.kind === rules[this.#plan.request.kind].reply) {
      this.#settle();
      this.#resolve(reply as ReplyTo<Kind>);
    } else {
      if (this.#isWrite) this.#mayHaveRun = true;
      this.#fail(this.#error('ERR_BAD_FRAME', `unexpected response "${reply.kind}" from the node`));
    }
    return 'done';
  }

  lost(why: ClusterError, taken: 'maybe' | 'no'): void {
    this.#sentAs = null;
    if (this.#stage !== 'sent') return;
    if (this.#isWrite && taken === 'maybe') {
      this.#mayHaveRun = true;
      if (this.#number === null) {
        this.#fail(this.#unknown(`${why.message}; it may have taken effect`, why));
        return;
      }
    }
    this.#submit();
  }

  refused(why: ClusterError): void {
    this.#fail(this.#error(why.code, why.message, { cause: why, effect: why.effect }));
  }

  get #isWrite(): boolean {
    return this.#retry === 'once' || this.#retry === 'session';
  }

  /** Waits for a request number, if the call needs one, and then for a connection. */
  #begin(): void {
    const { numbers } = this.#parts;
    this.#mayHaveRun = false;
    if (this.#retry !== 'session' || numbers === undefined) return this.#submit();
    this.#stage = 'numbering';
    numbers.enter(this);
  }

  #submit(): void {
    this.#stage = 'waiting';
    this.#parts.connections.submit(this);
  }

  /** Handles a rejection. Temporary errors are retried until the timeout. */
  #refusedBy(refusal: Refusal, connection: Connection | null): void {
    const { decided, why } = refusal;
    const number = this.#number;
    // The session cached this response, so it applies to every attempt with this number.
    if (decided && !explainsItself.has(why.code)) this.#mayHaveRun = false;
    if (why.effect === 'unknown' && this.#isWrite) this.#mayHaveRun = true;
    this.#lastRefusal = forCaller(why);
    const decision = retryAfter(refusal, number !== null);
    if (why.code === 'ERR_SESSION_LOST' && number !== null)
      this.#parts.numbers?.lost(number.session);
    if (decision === 'newSession') {
      this.#giveUpNumber();
      return this.#begin();
    }
    if (decision === 'fail') return this.#fail(why);
    if (!this.#mayHaveRun && this.#isTooLate) {
      this.#fail(this.#lastRefusal);
      // Otherwise every later request would wait just as long at a partitioned node.
      if (elsewhere.has(why.code)) connection?.avoid();
      return;
    }
    const leader = why.leaderAddress;
    if (why.code === 'ERR_NOT_LEADER' && leader !== undefined)
      this.#parts.connections.prefer(leader);
    this.#pauseBefore(decision === 'renumber' ? () => this.#begin() : () => this.#submit());
    if (decision === 'renumber') this.#giveUpNumber();
    // This comes last because it may close the connection, which calls `lost` on this call.
    if (elsewhere.has(why.code)) connection?.avoid();
  }

  #pauseBefore(next: () => void): void {
    const { clock, prng } = this.#parts;
    this.#stage = 'pausing';
    this.#pause = clock.after(pauseMs(this.#pauses++, prng), next);
  }

  #giveUpNumber(isInDoubt = false): void {
    const number = this.#number;
    this.#number = null;
    this.#parts.numbers?.leave(this, number, isInDoubt);
  }

  /**
   * True if another attempt as long as the last one would exceed the timeout. A node without a
   * leader uses its whole timeout before it says so. A second attempt would be cut short and turn
   * "no effect" into "unknown effect".
   */
  get #isTooLate(): boolean {
    const nowMs = this.#parts.clock.now();
    const tryMs = nowMs - (this.#sentAt?.lastMs ?? nowMs);
    return nowMs - this.#startedAtMs + tryMs > this.#plan.timeoutMs;
  }

  #checkDeadline(): void {
    const { clock } = this.#parts;
    const leftMs = this.#plan.isExtensible ? this.#extendedDeadlineMs() - clock.now() : 0;
    if (leftMs < 1) return this.#expire();
    this.#deadline = deadline(clock, Math.min(leftMs, recheckMs), () => this.#checkDeadline());
  }

  /** The timeout restarts with each progress of a slow message, up to `limits.transferMsMax`. */
  #extendedDeadlineMs(): number {
    const { timeoutMs } = this.#plan;
    const { progressAtMs } = this.#sentAs?.connection ?? this.#parts.connections;
    const sinceMs = Math.max(this.#startedAtMs, progressAtMs) + this.#replicationMs;
    return Math.min(sinceMs, this.#startedAtMs + limits.transferMsMax) + timeoutMs;
  }

  /**
   * Extra time for a large write. A live node answers within `limits.requestTimeoutMs` unless the
   * write is still crossing a slow link between nodes, so its silence beyond that means progress.
   */
  get #replicationMs(): number {
    const isLarge = this.#isWrite && this.size >= limits.progressBytesMin;
    const isFirstCopy = this.#stage === 'sent' && this.#sentAt?.firstMs === this.#sentAt?.lastMs;
    const outlastsNode = this.#plan.timeoutMs > limits.requestTimeoutMs;
    return isLarge && isFirstCopy && outlastsNode ? 2 * slowTransferMs(this.size) : 0;
  }

  #expire(): void {
    const { connections, numbers } = this.#parts;
    const ms = this.#plan.timeoutMs;
    const isSent = this.#stage === 'sent';
    if (isSent && this.#isWrite) this.#mayHaveRun = true;
    // The node responds to pings, or the connection would be closed. If it had enough time, it is
    // failing to serve requests.
    const nowMs = this.#parts.clock.now();
    const waitedMs = nowMs - (this.#sentAt?.firstMs ?? nowMs);
    if (!this.#plan.isPatient) this.#sentAs?.connection.late(waitedMs >= slowMs);
    if (this.#mayHaveRun) {
      const reason = `no response within ${ms} ms; it may have taken effect`;
      this.#fail(this.#unknown(reason, this.#lastRefusal));
    } else if (isSent) {
      const effect = this.#retry === 'repeat' ? 'unknown' : 'none';
      this.#fail(this.#error('ERR_TIMEOUT', `no response within ${ms} ms`, { effect }));
    } else if (this.#lastRefusal !== null) this.#fail(this.#lastRefusal);
    else {
      const noSession = this.#stage === 'numbering' ? (numbers?.lastRefusal ?? null) : null;
      // If no node was reached, the connection manager has the most specific error.
      const [first, second] =
        noSession?.code === 'ERR_UNREACHABLE'
          ? [connections.lastFailure, noSession]
          : [noSession, connections.lastFailure];
      const why = first ?? second;
      if (why !== null) return this.#fail(this.#error(why.code, why.message, { cause: why }));
      const [code, reason] = connections.isConnected
        ? (['ERR_TIMEOUT', 'too many earlier requests are in flight, so it was not sent'] as const)
        : (['ERR_UNREACHABLE', 'no connection'] as const);
      this.#fail(this.#error(code, `${reason} within ${ms} ms`));
    }
  }

  readonly #abort = (): void => {
    if (this.#stage === 'sent' && this.#isWrite) this.#mayHaveRun = true;
    this.#fail(this.#cancelled());
  };

  #cancelled(): ClusterError {
    const unknown = this.#mayHaveRun || this.#retry === 'repeat';
    const reason = this.#mayHaveRun ? 'cancelled; it may have taken effect' : 'cancelled';
    const cause: unknown = this.#plan.signal?.reason;
    const effect = unknown && this.#sentAt !== null ? 'unknown' : 'none';
    return this.#error('ERR_CANCELLED', reason, { cause, effect });
  }

  #unknown(reason: string, why: ClusterError | null): ClusterError {
    return this.#error('ERR_OUTCOME_UNKNOWN', reason, why === null ? {} : { cause: why });
  }

  #error(
    code: ErrorCode,
    reason: string,
    options?: { readonly cause?: unknown; readonly effect?: Effect },
  ): ClusterError {
    const { action } = this.#plan;
    return new ClusterError(code, action === '' ? reason : `${action}: ${reason}`, options);
  }

  #fail(why: ClusterError): void {
    if (this.#stage === 'settled') return;
    const error = this.#mayHaveRun && why.effect === 'none' ? this.#unsure(why) : why;
    this.#settle(error.effect === 'unknown');
    this.#reject(error);
  }

  /**
   * Marks the effect as unknown: an earlier attempt may have been applied, however this one failed.
   */
  #unsure(why: ClusterError): ClusterError {
    const code = explainsItself.has(why.code) ? why.code : 'ERR_OUTCOME_UNKNOWN';
    const message = `${why.message}; it may have taken effect`;
    return new ClusterError(code, message, { cause: why, effect: 'unknown' });
  }

  #settle(isInDoubt = false): void {
    this.#stage = 'settled';
    this.#deadline?.cancel();
    this.#pause?.cancel();
    offAbort(this.#plan.signal, this.#abort);
    this.#parts.connections.withdraw(this);
    this.#sentAs?.connection.forget(this.#sentAs.tag);
    this.#sentAs = null;
    if (this.#retry === 'session') this.#giveUpNumber(isInDoubt);
  }
}
