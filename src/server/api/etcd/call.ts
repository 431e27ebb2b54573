import {
  type Advice,
  assert,
  ClusterError,
  errorCodes,
  internalError,
  limits,
} from '../../../base/index.ts';
import type {
  EtcdAction,
  EtcdOutcome,
  EtcdReason,
  EtcdRequestLimits,
  Reply,
  ValueScan,
} from '../../../core/tree/index.ts';
import type { Clock } from '../../../io/interfaces/index.ts';
import { type EtcdError, etcdErrors, type Method } from '../../../protocol/etcd/index.ts';
import type { Lane } from '../../node/index.ts';
import {
  AccountLimitError,
  type ClientConnection,
  type MemoryShare,
  type ScanEnvironment,
  ScanRunner,
  submit,
} from '../rpc/index.ts';
import {
  cancelledError,
  deadlineError,
  getUnknownOutcomeError,
  isLoginError,
  isTransientError,
  toEtcdError,
} from './errors.ts';
import { CallMemory } from './flow/call-memory.ts';
import { etcdEstimates } from './flow/estimates.ts';
import {
  canSendNow,
  isUrgentResponse,
  measureResponse,
  ResponseBacklog,
} from './flow/response-backlog.ts';
import type { CallInput, MessageStream } from './message-stream.ts';
import { describeLimit, errorsByReason, type LimitLog } from './rejections.ts';
import type { EtcdStats, MethodStats } from './stats.ts';

/** Receives the requests of one call. */
export type RequestReceiver<Request> = {
  readonly message: (request: Request) => void;
  readonly halfClose: () => void;
  /** While true, requests are paused. Call `EtcdCall.updateRequestFlow` when it becomes false. */
  readonly isFull?: boolean;
};

export type HandlerOptions = {
  /**
   * The call may last indefinitely. It does not delay a shutdown, and it ends when its
   * permissions are revoked or the node can no longer serve it.
   */
  readonly isLongLived?: boolean;
  /** The call needs no credentials, and its token is ignored. */
  readonly isPublic?: boolean;
  /** The call is admitted even while the node cannot serve its data. */
  readonly isAlwaysAvailable?: boolean;
};

/** The implementation of one method. */
export type MethodHandler = Required<HandlerOptions> & { readonly method: Method } & (
    | {
        readonly kind: 'unary';
        readonly handle: (call: EtcdCall<unknown>, request: unknown) => void;
      }
    | {
        readonly kind: 'stream';
        readonly open: (call: EtcdCall<unknown>) => RequestReceiver<unknown>;
      }
  );

/** The dispatcher that opened a call. */
export type CallOwner = {
  readonly context: ScanEnvironment & {
    readonly getRequestLimits: () => EtcdRequestLimits;
    readonly advice: Advice;
    readonly clock: Clock;
    readonly stats: EtcdStats;
    readonly limitLog: LimitLog;
    readonly watchHub: { readonly isOverBudget: boolean };
  };
  /** The open calls that have reserved their own memory. */
  admittedCallCount: number;
  readonly release: (call: EtcdCall<unknown>) => void;
  readonly onLogin: (token: string) => EtcdError | null;
};

/**
 * One call of any method: the interface through which a handler reaches the node and responds.
 * After the call has ended, its methods do nothing and its callbacks are skipped. An exception in
 * a callback fails only this call.
 */
export class EtcdCall<Response> implements CallInput {
  readonly client: ClientConnection;
  readonly handler: MethodHandler;
  /** Called when the send buffer has space again. */
  onDrain: (() => void) | null = null;
  /** Called soon after the paths that the client may access have changed. */
  onPermissionsChanged: (() => void) | null = null;
  readonly memory: CallMemory;
  readonly startedAtMs: number;
  deadlineMs: number | null = null;
  /** True while a lock or campaign waits for its turn. As in etcd, a client may then repeat it. */
  isQueued = false;
  readonly #stream: MessageStream;
  readonly #stats: MethodStats;
  readonly #owner: CallOwner;
  #receiver: RequestReceiver<unknown> | null = null;
  #cleanups: (() => void)[] | null = null;
  #backlog: ResponseBacklog | null = null;
  #finishesAfterBacklog = false;
  #areRequestsPaused = false;
  #hasReservedMemory = false;
  #isEnded = false;
  #isStreamEnded = false;
  /** The proposals and read barriers that the node has yet to complete. */
  #pendingNodeRequestCount = 0;
  /** The proposals that have taken effect or still may. */
  #possiblyAppliedWriteCount = 0;

  constructor(
    stream: MessageStream,
    handler: MethodHandler,
    client: ClientConnection,
    owner: CallOwner,
  ) {
    this.#stream = stream;
    this.handler = handler;
    this.client = client;
    this.#owner = owner;
    this.#stats = owner.context.stats.recordStart(handler.method);
    this.startedAtMs = owner.context.clock.now();
    this.memory = new CallMemory(client.memory, handler.isLongLived);
  }

  get isEnded(): boolean {
    return this.#isEnded;
  }

  /** True if the call has its result, and only its responses are left to send. */
  get hasOnlyResponsesLeft(): boolean {
    return this.#finishesAfterBacklog;
  }

  readonly isPastDeadline = (): boolean =>
    this.deadlineMs !== null && this.deadlineMs <= this.#owner.context.clock.now();

  /** Returns the time after which no client waits for the result, if it is known. */
  getDeadlineMs(): number | null {
    return this.#isEnded ? this.startedAtMs : this.deadlineMs;
  }

  get requiresLeader(): boolean {
    return this.#stream.requiresLeader;
  }

  /** The error for a missing permission. Clients log in when they receive `user name is empty`. */
  get permissionError(): EtcdError {
    return this.client.author.name === '' ? etcdErrors.userNameEmpty : etcdErrors.permissionDenied;
  }

  /** Counts the connection towards the account of `token`, or returns the refusal. */
  recordLogin(token: string): EtcdError | null {
    return this.#owner.onLogin(token);
  }

  mayRead(key: string, rangeEnd: string): boolean {
    return this.client.scope?.mayAccessRange('read', { key, rangeEnd }) ?? true;
  }

  // Events from the dispatcher and the transport

  start(): void {
    const { handler } = this;
    if (!handler.isLongLived || !this.#reserveStreamMemoryOrFail() || handler.kind !== 'stream')
      return;
    this.runGuarded(() => {
      this.#receiver = handler.open(this);
    });
  }

  admit(messageBytes: number, onAdmitted: () => void): boolean {
    if (this.#isEnded) return false;
    // The small messages of a stream, such as keep-alives, never wait.
    if (this.#receiver !== null && messageBytes <= limits.http2ThrottledWindowBytes) return true;
    if (!this.memory.reserveRequest(messageBytes, onAdmitted)) return false;
    this.#markAdmitted();
    return true;
  }

  message(request: unknown): void {
    if (this.#isEnded) return;
    const { handler } = this;
    try {
      if (handler.kind === 'stream') this.#receiver?.message(request);
      else if (this.#reserveStreamMemoryOrFail()) handler.handle(this, request);
    } catch (error) {
      this.onException(error);
    }
    // Nothing may wait for memory that a call holds indefinitely.
    if (handler.isLongLived) this.memory.releaseRequest();
    this.updateRequestFlow();
  }

  halfClose(): void {
    if (this.handler.kind === 'stream') this.runGuarded(() => this.#receiver?.halfClose());
  }

  drain(): void {
    this.#backlog?.runner.resume();
    this.updateRequestFlow();
    if (this.onDrain !== null) this.runGuarded(this.onDrain);
  }

  tryMoveMemory(share: MemoryShare): boolean {
    return this.memory.tryMoveTo(share) && this.#backlog?.tryMoveTo(share) !== false;
  }

  /** Ends the call. It counts towards the limits until the node has completed its requests. */
  cancel(reason: EtcdError = cancelledError): void {
    if (this.#markEndedAndCleanUp() && this.#pendingNodeRequestCount === 0)
      this.#releaseAndEndStream(reason);
  }

  // Memory

  /** Pauses a stream of requests while they or their responses pile up, and resumes it afterwards. */
  updateRequestFlow(): void {
    // A message that has its memory, or waits for it, must be able to complete.
    if (this.#receiver === null || this.#isEnded || this.memory.holdsOrAwaitsRequestMemory) return;
    const shouldPause = this.#receiver.isFull === true || !this.hasCapacity();
    if (shouldPause === this.#areRequestsPaused) return;
    this.#areRequestsPaused = shouldPause;
    this.#stream.setRequestsPaused(shouldPause);
  }

  /** Calls `read` once the call may allocate `bytes` for its result, which it holds until it ends. */
  reserveResult(bytes: number, read: () => void): void {
    if (this.#isEnded) return;
    if (bytes <= etcdEstimates.includedResult || this.memory.result.tryGrowTo(bytes)) return read();
    const releaseHold = this.#owner.context.node.values.hold();
    this.onEnd(releaseHold);
    this.memory.result.wait(bytes, () => {
      this.runGuarded(read);
      releaseHold();
    });
  }

  /** Returns false after failing a long-lived call for which the node has no memory. */
  #reserveStreamMemoryOrFail(): boolean {
    if (this.memory.tryReserveStream()) {
      this.#markAdmitted();
      return true;
    }
    this.logExceededLimit(
      'watches and other streams have used up their memory; check clients for leaks',
    );
    this.fail(etcdErrors.tooManyRequests);
    return false;
  }

  #markAdmitted(): void {
    if (!this.#hasReservedMemory) this.#owner.admittedCallCount += 1;
    this.#hasReservedMemory = true;
  }

  // The node

  /**
   * Proposes `action` with the client's permissions, and calls `applied` with its outcome and the
   * resulting revision. A failure, a refusal or a rejection fails the call instead.
   */
  propose(action: EtcdAction, applied: (outcome: EtcdOutcome, revision: number) => void): void {
    if (!this.beginWrite()) return;
    this.#pendingNodeRequestCount += 1;
    const proposedAtMs = this.#owner.context.clock.now();
    const command = { kind: 'etcd', action } as const;
    submit(this.client, command, {
      onApplied: (reply) => this.#onProposalApplied(reply, applied),
      onFailed: (error) =>
        this.#onProposalFailed(error, proposedAtMs, () => this.propose(action, applied)),
      onException: (error) => this.onException(error),
      isOverdue: this.isPastDeadline,
      getDeadlineMs: this.client.account?.limitsWrites ? this.getDeadlineMs.bind(this) : undefined,
    });
  }

  #onProposalApplied(
    reply: Reply,
    applied: (outcome: EtcdOutcome, revision: number) => void,
  ): void {
    if (!this.#completeNodeRequest()) return;
    try {
      if (reply.kind === 'refused') {
        this.onWriteWithoutEffect();
        const { code, detail: message } = reply;
        return this.fail(this.#toClientError({ code, message, effect: errorCodes[code].effect }));
      }
      assert(reply.kind === 'etcd', 'an etcd command has an etcd reply');
      const { outcome } = reply;
      if (outcome.kind !== 'rejected') return applied(outcome, reply.etcdRevision);
      this.onWriteWithoutEffect();
      this.reject(outcome.reason);
    } catch (error) {
      this.onException(error);
    }
  }

  /** etcd's clients do not retry writes, so the call does if its write has timed out in a queue. */
  #onProposalFailed(error: ClusterError, proposedAtMs: number, retry: () => void): void {
    if (error.effect === 'none') this.onWriteWithoutEffect();
    if (!this.#completeNodeRequest()) return;
    const { clock } = this.#owner.context;
    const nowMs = clock.now();
    const hasTimedOutInQueue =
      error.code === 'ERR_OVERLOADED' &&
      error.effect === 'none' &&
      !(error instanceof AccountLimitError) &&
      nowMs - proposedAtMs >= limits.requestTimeoutMs / 2;
    if (hasTimedOutInQueue && nowMs - this.startedAtMs < limits.etcdWriteWaitMs)
      clock.soon(() => this.runGuarded(retry));
    else this.runGuarded(() => this.fail(error));
  }

  /**
   * Records that a write may take effect from now on, as `propose` does. Returns false if the write
   * must not start, because the call has ended or now ends at its deadline.
   */
  beginWrite(): boolean {
    // The timer of the deadline may be late.
    if (this.isPastDeadline()) this.fail(deadlineError);
    if (!this.#isEnded) this.#possiblyAppliedWriteCount += 1;
    return !this.#isEnded;
  }

  onWriteWithoutEffect(): void {
    this.#possiblyAppliedWriteCount -= 1;
  }

  /** Calls `ready` once this node has every write that was acknowledged before now. */
  afterReadBarrier(ready: () => void, onFailed?: (error: ClusterError) => void): void {
    if (this.#isEnded) return;
    this.#pendingNodeRequestCount += 1;
    this.client.node.read({
      onReady: () => {
        if (this.#completeNodeRequest()) this.runGuarded(ready);
      },
      onFailed: (error) => {
        if (this.#completeNodeRequest())
          this.runGuarded(() => (onFailed ? onFailed(error) : this.fail(error)));
      },
    });
  }

  get lane(): Lane {
    return this.client.lane;
  }

  get scanMemory(): MemoryShare {
    return this.client.memory.responses;
  }

  /** Runs `scan` in time slices, taking turns with the other reads of the connection. */
  runScanInSlices<T>(scan: ValueScan<T>, done: (result: T) => void): void {
    if (this.#isEnded) return;
    const stop = (): void => runner.stop();
    const runner = new ScanRunner(this.#owner.context, this, scan, (result) => {
      // A long-lived call runs many scans, and a cleanup would retain the state that each has read.
      this.offEnd(stop);
      done(result);
    });
    this.onEnd(stop);
    runner.start();
  }

  // Responses

  /** A stream must produce responses only while this is true. `onDrain` follows otherwise. */
  hasCapacity(): boolean {
    return this.#backlog?.hasCapacity !== false && this.#stream.hasCapacity();
  }

  /** The bytes that the client accepts at the moment, beyond those that are queued. */
  get sendableBytes(): number {
    return this.#stream.getSendableBytes?.() ?? Number.POSITIVE_INFINITY;
  }

  /**
   * Sends a response of any size, in order. Its values need not be loaded. `fragments` replace it,
   * and may include the costs of scan steps.
   */
  send(message: Response, fragments?: Iterable<Response | number>): void {
    if (this.#isEnded) return;
    const stream = this.#stream;
    const contents = measureResponse(stream, message);
    if (this.#backlog !== null) return this.#backlog.push({ message, contents, fragments });
    const isUrgent = this.handler.isLongLived && isUrgentResponse(contents);
    const { isOverBudget } = this.#owner.context.watchHub;
    if (
      isUrgent ||
      (fragments === undefined && canSendNow(stream, this.client.memory, contents, isOverBudget))
    )
      return stream.send(message);
    this.#backlog = new ResponseBacklog(
      this.#owner.context,
      this,
      stream,
      this.#onBacklogSent.bind(this),
    );
    this.#backlog.push({ message, contents, fragments });
    // `onDrain` must not run inside a stream's own `send`.
    this.#backlog.runner.start(!stream.method.streamsResponses);
  }

  #onBacklogSent(): void {
    this.#backlog = null;
    if (this.#finishesAfterBacklog) this.finish();
    else this.drain();
  }

  /** Sends the last response. */
  respond(message: Response): void {
    this.send(message);
    this.finish();
  }

  finish(): void {
    if (this.#backlog !== null) this.#finishesAfterBacklog = true;
    else if (this.#markEndedAndCleanUp()) this.#releaseAndEndStream(null);
  }

  fail(error: EtcdError | ClusterError): void {
    if (!this.#markEndedAndCleanUp()) return;
    const status = error instanceof ClusterError ? this.#toClientError(error) : error;
    this.#releaseAndEndStream(this.#toFinalStatus(status, error instanceof ClusterError));
  }

  get requestLimits(): EtcdRequestLimits {
    return this.#owner.context.getRequestLimits();
  }

  /** Fails a call whose request the state machine has rejected or would reject. */
  reject(reason: EtcdReason): void {
    const error = reason === 'permissionDenied' ? this.permissionError : errorsByReason[reason];
    if (error === undefined)
      this.logExceededLimit(describeLimit(reason, this.requestLimits, this.#owner.context.advice));
    this.fail(error ?? etcdErrors.requestTooLarge);
  }

  logExceededLimit(description: string): void {
    this.#owner.context.limitLog.log(this.client, this.handler.method, description);
  }

  /** Registers work to do when the call ends, for whatever reason. */
  onEnd(cleanup: () => void): void {
    if (this.#isEnded) return cleanup();
    this.#cleanups ??= [];
    this.#cleanups.push(cleanup);
  }

  /** Removes a cleanup, so that a long-lived call does not accumulate them. */
  offEnd(cleanup: () => void): void {
    this.#cleanups = this.#cleanups?.filter((each) => each !== cleanup) ?? null;
  }

  // Error boundary

  runGuarded(task: () => void): void {
    if (this.#isEnded) return;
    try {
      task();
    } catch (error) {
      this.onException(error);
    }
  }

  onException(error: unknown): void {
    this.client.errors.report('etcd', error, this.handler.method.name);
    this.fail(internalError('none'));
  }

  // Ending

  /**
   * Once a write may have taken effect, the call must not end with an error that denies this or makes
   * a client repeat the call. Like etcd, it ends with `request timed out` instead.
   */
  #toFinalStatus(status: EtcdError, isNodeFailure = false): EtcdError {
    if (this.#possiblyAppliedWriteCount === 0) return status;
    const isMisleading =
      isLoginError(status) || (!this.isQueued && (isNodeFailure || isTransientError(status)));
    return isMisleading ? getUnknownOutcomeError(this.handler.method.name) : status;
  }

  #toClientError(error: Parameters<typeof toEtcdError>[0]): EtcdError {
    return error.code === 'ERR_ACCESS_DENIED' ? this.permissionError : toEtcdError(error);
  }

  /** Records that the node has completed a request. Returns false if the call has ended. */
  #completeNodeRequest(): boolean {
    this.#pendingNodeRequestCount -= 1;
    if (this.#isEnded && this.#pendingNodeRequestCount === 0)
      this.#releaseAndEndStream(cancelledError);
    return !this.#isEnded;
  }

  /** Returns false if the call had already ended. */
  #markEndedAndCleanUp(): boolean {
    if (this.#isEnded) return false;
    this.#isEnded = true;
    this.#backlog?.discard();
    if (this.#cleanups === null) return true;
    for (const cleanup of this.#cleanups) {
      this.client.errors.runCatching('etcd', this.handler.method.name, cleanup, () => {});
    }
    return true;
  }

  #releaseAndEndStream(error: EtcdError | null): void {
    if (this.#pendingNodeRequestCount === 0) {
      this.memory.release();
      this.#owner.release(this);
    }
    if (this.#isStreamEnded) return;
    this.#isStreamEnded = true;
    if (this.#hasReservedMemory) this.#owner.admittedCallCount -= 1;
    this.#stats.recordEnd(error, this.#owner.context.clock.now() - this.startedAtMs);
    // A cancelled call can still have a client, such as one whose node is stopping.
    this.#stream.end(error === cancelledError ? this.#toFinalStatus(error) : error);
  }
}
