import {
  assert,
  type ChangePurpose,
  ClusterError,
  type Effect,
  type ErrorCode,
  limits,
  type Prng,
  slowTransferMs,
} from '../../base/index.ts';
import { offAbort, onAbort } from '../../io/async/index.ts';
import type { Clock, Timer } from '../../io/interfaces/index.ts';
import type { NativeReply, NativeRequest } from '../../protocol/native/index.ts';
import type { Connection, PendingRequest } from './connection.ts';
import type { ConnectionManager } from './connection-manager.ts';
import { isCommittedRejection, toClusterError } from './reply-errors.ts';
import {
  type CallRejection,
  decideRetry,
  type Freshness,
  type ReplyTo,
  type RequestFields,
  type RequestKind,
  type RetryRule,
  requestRules,
} from './retry.ts';
import { retryDelayMs } from './retry-delay.ts';
import {
  type NumberWaiter,
  noSessionFields,
  type RequestNumber,
  type RequestNumbering,
} from './session.ts';
import { startDeadline } from './with-timeout.ts';

export type ChangeFields = {
  readonly changeId: string;
  readonly purpose: ChangePurpose | undefined;
};

export type CallPlan<Kind extends RequestKind> = {
  /** The prefix of error messages, such as `Cannot set "/x"`. May be empty. */
  readonly errorPrefix: string;
  readonly request: RequestFields<Kind>;
  /** Evaluated for each attempt, because the client may have seen a later revision by then. */
  readonly freshness?: () => Freshness;
  /** Evaluated for each attempt, because a change has no id before the first connection. */
  readonly getChange?: (() => ChangeFields | null) | undefined;
  /** Defaults to the rule for the request's kind. */
  readonly retryRule?: RetryRule;
  readonly timeoutMs: number;
  /** Extends the timeout while a slow transfer makes progress. By default the deadline is fixed. */
  readonly isTimeoutExtensible?: boolean;
  /** The approximate encoded size in bytes. Defaults to 0. */
  readonly sizeBytes?: number;
  /**
   * The request waits for a future event, so silence does not mean that the node is slow. The
   * default depends on its kind.
   */
  readonly isPatient?: boolean;
  readonly signal?: AbortSignal | undefined;
  /** Fails during an `Outage` instead of waiting for the timeout, unless it may have taken effect. */
  readonly failsInOutage?: boolean;
  /** Called with the revision that an error response reports. */
  readonly onRevision?: (revision: number) => unknown;
  /**
   * Receives the error if a write in a session times out or is cancelled while its outcome is
   * unknown. The call then does not fail, but is retried until the session reports the outcome.
   */
  readonly onOutcomeUnknown?: (error: ClusterError) => void;
};

/** The times at which the latest and the first attempt were sent, on the client's clock. */
type SentAt = { readonly lastMs: number; readonly firstMs: number };

export type CallDeps = {
  readonly connections: ConnectionManager;
  readonly clock: Clock;
  readonly prng: Prng;
  /** Assigns request numbers. If absent, calls are sent without a session. */
  readonly requestNumbering?: RequestNumbering;
};

/**
 * Rejections that another node may not repeat: this node is stopping, partitioned, lagging,
 * diverged or not the leader.
 */
const nodeLocalCodes: ReadonlySet<ErrorCode> = new Set([
  'ERR_NO_LEADER',
  'ERR_NOT_LEADER',
  'ERR_STOPPED',
  'ERR_CONDEMNED',
  'ERR_OUTCOME_UNKNOWN',
  'ERR_TIMEOUT',
]);

/** The requests that need a majority although they can be repeated, apart from reads of files. */
const majorityKinds: ReadonlySet<RequestKind> = new Set(['barrier', 'grant', 'keepAlive', 'rev']);

/** Callers take ERR_STOPPED for a closed client and stop retrying, so a stopping node is reported as unreachable. */
const toCallerError = (failure: ClusterError): ClusterError =>
  failure.code === 'ERR_STOPPED'
    ? new ClusterError('ERR_UNREACHABLE', failure.message, {
        cause: failure,
        effect: failure.effect,
      })
    : failure;

/**
 * The client switches nodes after this long without a response. A shorter caller timeout does not
 * count against the node.
 */
const slowMs = 250;

/** How often a call whose timeout was extended checks that the reason still holds. */
const recheckMs = 250;

/** Error codes that already imply an unknown effect, so their messages need no extra note. */
const selfExplanatoryCodes: ReadonlySet<ErrorCode> = new Set([
  'ERR_OUTCOME_UNKNOWN',
  'ERR_CANCELLED',
  'ERR_SESSION_LOST',
  'ERR_REQUEST_NUMBER',
]);

/**
 * The stage of a call. In `numbering` it waits for a request number in a session. In `pausing` it
 * was rejected and backs off before a retry.
 */
type CallStage = 'numbering' | 'waiting' | 'sent' | 'pausing' | 'settled';

/**
 * One request from start to completion, retried over as many connections and sessions as necessary.
 */
export class Call<Kind extends RequestKind> implements PendingRequest, NumberWaiter {
  readonly expectsPromptReply: boolean;
  readonly sizeBytes: number;
  readonly #deps: CallDeps;
  readonly #plan: CallPlan<Kind>;
  readonly #retryRule: RetryRule;
  readonly #promise: Promise<ReplyTo<Kind>>;
  #resolve: (reply: ReplyTo<Kind>) => void = () => undefined;
  #reject: (failure: Error) => void = () => undefined;
  #stage: CallStage = 'waiting';
  /** The request number, or `null` if none is assigned yet or the call has no session. */
  #requestNumber: RequestNumber | null = null;
  /** The connection and tag of the attempt in flight. */
  #inFlight: { readonly connection: Connection; readonly tag: number } | null = null;
  /** An attempt with the current number was sent, and its effect is unknown. */
  #mayHaveRun = false;
  /** The call has reported its error to `onOutcomeUnknown`. */
  #hasReportedUnknown = false;
  #retryCount = 0;
  #startedAtMs = 0;
  #sentAt: SentAt | null = null;
  #deadlineTimer: Timer | null = null;
  #retryTimer: Timer | null = null;
  #lastRefusal: ClusterError | null = null;
  #onOutage: (() => void) | null = null;
  /** An idempotent request was sent, and its connection was lost before the response. */
  #mayHaveRepeated = false;

  constructor(deps: CallDeps, plan: CallPlan<Kind>) {
    this.#deps = deps;
    this.#plan = plan;
    this.#retryRule = plan.retryRule ?? requestRules[plan.request.kind].retryRule;
    this.expectsPromptReply = !(plan.isPatient || requestRules[plan.request.kind].isPatient);
    this.sizeBytes = plan.sizeBytes ?? 0;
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
    assert(this.#sentAt !== null, 'sentAt must not be read before the request is sent');
    return this.#sentAt;
  }

  start(): Promise<ReplyTo<Kind>> {
    const { signal, timeoutMs } = this.#plan;
    if (signal?.aborted === true) this.#fail(this.#createCancelledError());
    else {
      onAbort(signal, this.#onAbort);
      const { clock } = this.#deps;
      this.#startedAtMs = clock.now();
      this.#deadlineTimer = startDeadline(clock, timeoutMs, () => this.#checkDeadline());
      if (this.#plan.failsInOutage) this.#failWhenOutage();
      this.#acquireNumber();
    }
    return this.#promise;
  }

  onNumber(number: RequestNumber | null): void {
    assert(this.#stage === 'numbering', 'a call must have at most one request number at a time');
    this.#requestNumber = number;
    this.#submit();
  }

  createRequest(tag: number, connection: Connection): NativeRequest {
    assert(this.#stage === 'waiting', 'a call must be sent over only one connection at a time');
    this.#stage = 'sent';
    this.#inFlight = { connection, tag };
    const lastMs = this.#deps.clock.now();
    this.#sentAt = { lastMs, firstMs: this.#sentAt?.firstMs ?? lastMs };
    const { freshness, getChange, request } = this.#plan;
    const { ackedBelow, seq, session } =
      this.#requestNumber?.session.toSessionFields(this.#requestNumber.seq) ?? noSessionFields;
    const change = getChange?.();
    // Keep the spread last: V8 takes ten times as long if other fields follow it.
    const copy = change
      ? {
          tag,
          session,
          seq,
          ackedBelow,
          changeId: change.changeId,
          purpose: change.purpose,
          ...request,
        }
      : { tag, session, seq, ackedBelow, ...request };
    return Object.assign(copy, freshness?.()) as never;
  }

  onReply(reply: NativeReply): 'done' {
    const connection = this.#inFlight?.connection ?? null;
    this.#inFlight = null;
    if (this.#stage === 'settled') return 'done';
    if (reply.kind === 'error') {
      if (reply.revision !== null) this.#plan.onRevision?.(reply.revision);
      const failure = toClusterError(reply, this.#plan.errorPrefix);
      this.#onRejection(
        { error: failure, isCommitted: isCommittedRejection(reply), mayHaveRun: this.#mayHaveRun },
        connection,
      );
    } else if (reply.kind === requestRules[this.#plan.request.kind].replyKind) {
      if (this.#needsMajority) this.#deps.connections.recordMajority();
      this.#markSettledAndCleanUp();
      this.#resolve(reply as ReplyTo<Kind>);
    } else {
      if (this.#isWrite) this.#mayHaveRun = true;
      this.#fail(
        this.#createError('ERR_BAD_FRAME', `unexpected response "${reply.kind}" from the node`),
      );
    }
    return 'done';
  }

  onConnectionLost(failure: ClusterError, taken: 'maybe' | 'no'): void {
    this.#inFlight = null;
    if (this.#stage !== 'sent') return;
    if (this.#retryRule === 'repeat' && taken === 'maybe') this.#mayHaveRepeated = true;
    if (this.#isWrite && taken === 'maybe') {
      this.#mayHaveRun = true;
      if (this.#requestNumber === null) {
        this.#fail(
          this.#createUnknownOutcomeError(`${failure.message}; it may have taken effect`, failure),
        );
        return;
      }
    }
    this.#submit();
  }

  onRefused(failure: ClusterError): void {
    this.#fail(
      this.#createError(failure.code, failure.message, { cause: failure, effect: failure.effect }),
    );
  }

  get #isWrite(): boolean {
    return this.#retryRule === 'once' || this.#retryRule === 'session';
  }

  get #needsMajority(): boolean {
    const freshness = this.#plan.freshness?.();
    if (freshness !== undefined) return freshness.rev === null && freshness.least === null;
    return this.#isWrite || majorityKinds.has(this.#plan.request.kind);
  }

  #failWhenOutage(): void {
    const { clock, connections } = this.#deps;
    const { outage } = connections;
    this.#onOutage = () => {
      if (outage.failure !== null && this.#stage !== 'sent' && !this.#mayHaveRun)
        this.onRefused(outage.failure);
    };
    outage.listeners.add(this.#onOutage);
    // Deferred, because a caller that retries in a loop would starve the event loop.
    if (outage.failure !== null) clock.soon(this.#onOutage);
  }

  /** Waits for a request number, if the call needs one, and then for a connection. */
  #acquireNumber(): void {
    const { requestNumbering } = this.#deps;
    this.#mayHaveRun = false;
    if (this.#retryRule !== 'session' || requestNumbering === undefined) return this.#submit();
    this.#stage = 'numbering';
    requestNumbering.queueForNumber(this);
  }

  #submit(): void {
    this.#stage = 'waiting';
    this.#deps.connections.submit(this);
  }

  /** Handles a rejection. Temporary errors are retried until the timeout. */
  #onRejection(refusal: CallRejection, connection: Connection | null): void {
    const { isCommitted, error: failure } = refusal;
    const number = this.#requestNumber;
    // The session cached this response, so it applies to every attempt with this number.
    if (isCommitted && !selfExplanatoryCodes.has(failure.code)) this.#mayHaveRun = false;
    if (failure.effect === 'unknown' && this.#isWrite) this.#mayHaveRun = true;
    this.#lastRefusal = toCallerError(failure);
    const decision = decideRetry(refusal, number !== null);
    if (failure.code === 'ERR_SESSION_LOST' && number !== null)
      this.#deps.requestNumbering?.onSessionLost(number.session);
    if (decision === 'newSession') {
      this.#releaseNumber();
      return this.#acquireNumber();
    }
    // A permanent rejection ends an overdue call, or its number would block the session's window.
    const isHopeless =
      this.#hasReportedUnknown && failure.effect === 'none' && failure.retry === 'never';
    if (decision === 'fail' || isHopeless) return this.#fail(failure);
    if (!this.#mayHaveRun && this.#isTooLateToRetry) {
      this.#fail(this.#lastRefusal);
      // Switch to another node. If this one is partitioned, every later request would wait just as
      // long.
      if (nodeLocalCodes.has(failure.code)) connection?.markUnhealthy();
      return;
    }
    const leader = failure.leaderAddress;
    if (failure.code === 'ERR_NOT_LEADER' && leader !== undefined)
      this.#deps.connections.preferLeader(leader);
    this.#backOffThen(decision === 'renumber' ? () => this.#acquireNumber() : () => this.#submit());
    if (decision === 'renumber') this.#releaseNumber();
    // This comes last because it may close the connection, which calls `onSessionLost` on this
    // call.
    if (nodeLocalCodes.has(failure.code)) connection?.markUnhealthy();
  }

  /** Abandons the attempt in flight, if there is one, because its node may never respond. */
  #resend(): void {
    const inFlight = this.#inFlight;
    if (inFlight === null) return;
    this.#inFlight = null;
    inFlight.connection.abandonRequest(inFlight.tag);
    this.#submit();
  }

  #backOffThen(next: () => void): void {
    const { clock, prng } = this.#deps;
    this.#stage = 'pausing';
    this.#retryTimer = clock.after(retryDelayMs(this.#retryCount++, prng), next);
  }

  #releaseNumber(isInDoubt = false): void {
    const number = this.#requestNumber;
    this.#requestNumber = null;
    this.#deps.requestNumbering?.releaseNumber(this, number, isInDoubt);
  }

  /**
   * True if another attempt as long as the last one would exceed the timeout. A node without a
   * leader uses its whole timeout before it says so. A second attempt would be cut short and turn
   * "no effect" into "unknown effect".
   */
  get #isTooLateToRetry(): boolean {
    const nowMs = this.#deps.clock.now();
    const tryMs = nowMs - (this.#sentAt?.lastMs ?? nowMs);
    return nowMs - this.#startedAtMs + tryMs > this.#plan.timeoutMs;
  }

  #checkDeadline(): void {
    const { clock } = this.#deps;
    const leftMs = this.#plan.isTimeoutExtensible ? this.#extendedDeadlineMs() - clock.now() : 0;
    if (leftMs < 1) return this.#onTimeout();
    this.#deadlineTimer = startDeadline(clock, Math.min(leftMs, recheckMs), () =>
      this.#checkDeadline(),
    );
  }

  /**
   * Returns the extended deadline. The timeout restarts whenever a slow transfer makes progress, up
   * to `limits.transferMsMax`.
   */
  #extendedDeadlineMs(): number {
    const { timeoutMs } = this.#plan;
    const { progressAtMs } = this.#inFlight?.connection ?? this.#deps.connections;
    const sinceMs = Math.max(this.#startedAtMs, progressAtMs) + this.#replicationAllowanceMs;
    // A write that was queued here for long must still outlast its wait on the node.
    const fromMs = (this.#isWrite ? this.#sentAt?.firstMs : undefined) ?? this.#startedAtMs;
    return Math.min(sinceMs, fromMs + limits.transferMsMax) + timeoutMs;
  }

  /**
   * The extra time allowed for a large write. A healthy node responds within
   * `limits.requestTimeoutMs` unless the write is still being replicated over a slow link, so a
   * longer silence is treated as progress.
   */
  get #replicationAllowanceMs(): number {
    const isLarge = this.#isWrite && this.sizeBytes >= limits.progressBytesMin;
    const isFirstAttempt = this.#stage === 'sent' && this.#sentAt?.firstMs === this.#sentAt?.lastMs;
    const outlastsNode = this.#plan.timeoutMs > limits.requestTimeoutMs;
    return isLarge && isFirstAttempt && outlastsNode ? 2 * slowTransferMs(this.sizeBytes) : 0;
  }

  #onTimeout(): void {
    const { connections, requestNumbering } = this.#deps;
    const ms = this.#plan.timeoutMs;
    const isSent = this.#stage === 'sent';
    if (isSent && this.#isWrite) this.#mayHaveRun = true;
    // The node responds to pings, or the connection would be closed. If it had enough time, it is
    // failing to serve requests.
    const nowMs = this.#deps.clock.now();
    const waitedMs = nowMs - (this.#sentAt?.firstMs ?? nowMs);
    if (!this.#plan.isPatient) this.#inFlight?.connection.recordTimeout(waitedMs >= slowMs);
    if (this.#mayHaveRun) {
      const reason = `no response within ${ms} ms; it may have taken effect`;
      this.#failOrReportUnknown(this.#createUnknownOutcomeError(reason, this.#lastRefusal));
      this.#resend();
    } else if (isSent) {
      const effect = this.#retryRule === 'repeat' ? 'unknown' : 'none';
      this.#fail(this.#createError('ERR_TIMEOUT', `no response within ${ms} ms`, { effect }));
    } else if (this.#lastRefusal !== null) this.#fail(this.#lastRefusal);
    else {
      const noSession =
        this.#stage === 'numbering' ? (requestNumbering?.lastRefusal ?? null) : null;
      // If no node was reached, the connection manager has the most specific error.
      const [first, second] =
        noSession?.code === 'ERR_UNREACHABLE'
          ? [connections.lastFailure, noSession]
          : [noSession, connections.lastFailure];
      const failure = first ?? second;
      if (failure !== null)
        return this.#fail(this.#createError(failure.code, failure.message, { cause: failure }));
      const [code, reason] = connections.isSending
        ? (['ERR_TIMEOUT', 'too many earlier requests are in flight, so it was not sent'] as const)
        : (['ERR_UNREACHABLE', 'no connection'] as const);
      this.#fail(this.#createError(code, `${reason} within ${ms} ms`));
    }
  }

  readonly #onAbort = (): void => {
    if (this.#stage === 'sent' && this.#isWrite) this.#mayHaveRun = true;
    this.#failOrReportUnknown(this.#createCancelledError());
  };

  /** Fails after a timeout or a cancellation, unless the plan requires the outcome. */
  #failOrReportUnknown(error: ClusterError): void {
    const { onOutcomeUnknown, timeoutMs } = this.#plan;
    if (onOutcomeUnknown === undefined || !this.#mayHaveRun || this.#requestNumber === null)
      return this.#fail(error);
    this.#hasReportedUnknown = true;
    this.#deadlineTimer?.cancel();
    this.#deadlineTimer = startDeadline(this.#deps.clock, timeoutMs, () => this.#onTimeout());
    onOutcomeUnknown(error);
  }

  #createCancelledError(): ClusterError {
    const unknown = this.#mayHaveRun || this.#retryRule === 'repeat';
    const reason = this.#mayHaveRun ? 'cancelled; it may have taken effect' : 'cancelled';
    const cause: unknown = this.#plan.signal?.reason;
    const effect = unknown && this.#sentAt !== null ? 'unknown' : 'none';
    return this.#createError('ERR_CANCELLED', reason, { cause, effect });
  }

  #createUnknownOutcomeError(reason: string, failure: ClusterError | null): ClusterError {
    return this.#createError(
      'ERR_OUTCOME_UNKNOWN',
      reason,
      failure === null ? {} : { cause: failure },
    );
  }

  #createError(
    code: ErrorCode,
    reason: string,
    options?: { readonly cause?: unknown; readonly effect?: Effect },
  ): ClusterError {
    const { errorPrefix } = this.#plan;
    return new ClusterError(
      code,
      errorPrefix === '' ? reason : `${errorPrefix}: ${reason}`,
      options,
    );
  }

  #fail(failure: ClusterError): void {
    if (this.#stage === 'settled') return;
    const error =
      this.#mayHaveRun && failure.effect === 'none' ? this.#withUnknownEffect(failure) : failure;
    this.#markSettledAndCleanUp(error.effect === 'unknown');
    if (!this.#mayHaveRepeated || error.effect === 'unknown') return this.#reject(error);
    // The code stays, because the request can still be repeated safely.
    this.#reject(new ClusterError(error.code, error.message, { cause: error, effect: 'unknown' }));
  }

  /**
   * Marks the effect as unknown: an earlier attempt may have been applied, however this one failed.
   */
  #withUnknownEffect(failure: ClusterError): ClusterError {
    const code = selfExplanatoryCodes.has(failure.code) ? failure.code : 'ERR_OUTCOME_UNKNOWN';
    const message = `${failure.message}; it may have taken effect`;
    return new ClusterError(code, message, { cause: failure, effect: 'unknown' });
  }

  #markSettledAndCleanUp(isInDoubt = false): void {
    this.#stage = 'settled';
    this.#deadlineTimer?.cancel();
    this.#retryTimer?.cancel();
    offAbort(this.#plan.signal, this.#onAbort);
    this.#deps.connections.withdraw(this);
    if (this.#onOutage !== null) this.#deps.connections.outage.listeners.delete(this.#onOutage);
    this.#inFlight?.connection.abandonRequest(this.#inFlight.tag);
    this.#inFlight = null;
    if (this.#retryRule === 'session') this.#releaseNumber(isInDoubt);
  }
}
