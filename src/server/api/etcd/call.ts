import { assert, ClusterError, errorCodes, internalError } from '../../../base/index.ts';
import type { EtcdAction, EtcdOutcome, EtcdReason, Reply, Scan } from '../../../core/tree/index.ts';
import {
  type EtcdError,
  etcdErrors,
  grpcCodes,
  type Method,
} from '../../../protocol/etcd/index.ts';
import { runScan } from '../../node/index.ts';
import { type ClientConnection, submit } from '../rpc/index.ts';
import { cancelledError, toEtcdError } from './errors.ts';
import type { CallInput, MessageStream } from './message-stream.ts';
import { describeLimit, errorsByReason, type LimitLog } from './rejections.ts';

/** Receives the requests of one call. */
export type RequestReceiver<Request> = {
  readonly message: (request: Request) => void;
  readonly halfClose: () => void;
};

export type HandlerOptions = {
  /**
   * The call may last indefinitely. It does not delay a shutdown, and it ends when its deadline
   * passes, its permissions are revoked, or the node can no longer serve it.
   */
  readonly isLongLived?: boolean;
  /** The call needs no credentials, and its token is ignored. */
  readonly isPublic?: boolean;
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
  readonly limitLog: LimitLog;
  readonly release: (call: EtcdCall<unknown>) => void;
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
  /** Set before `respond` if the response is too large to encode at once. */
  respondsInSlices = false;
  readonly #stream: MessageStream;
  readonly #owner: CallOwner;
  #receiver: RequestReceiver<unknown> | null = null;
  #cleanups: (() => void)[] | null = null;
  #isEnded = false;
  #isReleased = false;
  /** The proposals and read barriers that the node has yet to complete. */
  #pendingNodeRequests = 0;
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
  }

  get isEnded(): boolean {
    return this.#isEnded;
  }

  get requiresLeader(): boolean {
    return this.#stream.requiresLeader;
  }

  /** The error for a missing permission. Clients log in when they receive `user name is empty`. */
  get permissionError(): EtcdError {
    return this.client.author.name === '' ? etcdErrors.userNameEmpty : etcdErrors.permissionDenied;
  }

  mayRead(key: string, rangeEnd: string): boolean {
    return this.client.scope?.mayAccessRange('read', { key, rangeEnd }) ?? true;
  }

  // Events from the dispatcher and the transport

  start(): void {
    const { handler } = this;
    if (handler.kind !== 'stream') return;
    this.runGuarded(() => {
      this.#receiver = handler.open(this);
    });
  }

  message(request: unknown): void {
    if (this.#isEnded) return;
    const { handler } = this;
    try {
      if (handler.kind === 'unary') handler.handle(this, request);
      else this.#receiver?.message(request);
    } catch (error) {
      this.onException(error);
    }
  }

  halfClose(): void {
    if (this.handler.kind === 'stream') this.runGuarded(() => this.#receiver?.halfClose());
  }

  drain(): void {
    if (this.onDrain !== null) this.runGuarded(this.onDrain);
  }

  /** Ends the call. It counts towards the limits until the node has completed its requests. */
  cancel(): void {
    if (this.#markEndedAndCleanUp() && this.#pendingNodeRequests === 0)
      this.#releaseAndEndStream(cancelledError);
  }

  // The node

  /**
   * Proposes `action` with the client's permissions, and calls `applied` with its outcome and the
   * resulting revision. A failure, a refusal or a rejection fails the call instead.
   */
  propose(action: EtcdAction, applied: (outcome: EtcdOutcome, revision: number) => void): void {
    if (this.#isEnded) return;
    this.#pendingNodeRequests += 1;
    this.#possiblyAppliedWriteCount += 1;
    const command = { kind: 'etcd', action } as const;
    submit(this.client, command, {
      onApplied: (reply) => this.#onProposalApplied(reply, applied),
      onFailed: (error) => this.#onProposalFailed(error),
      onException: (error) => this.onException(error),
    });
  }

  #onProposalApplied(
    reply: Reply,
    applied: (outcome: EtcdOutcome, revision: number) => void,
  ): void {
    if (!this.#completeNodeRequest()) return;
    try {
      if (reply.kind === 'refused') {
        this.#possiblyAppliedWriteCount -= 1;
        const { code, detail: message } = reply;
        return this.fail(this.#toClientError({ code, message, effect: errorCodes[code].effect }));
      }
      assert(reply.kind === 'etcd', 'an etcd command has an etcd reply');
      const { outcome } = reply;
      if (outcome.kind !== 'rejected') return applied(outcome, reply.etcdRevision);
      this.#possiblyAppliedWriteCount -= 1;
      this.reject(outcome.reason);
    } catch (error) {
      this.onException(error);
    }
  }

  #onProposalFailed(error: ClusterError): void {
    if (error.effect === 'none') this.#possiblyAppliedWriteCount -= 1;
    if (this.#completeNodeRequest()) this.runGuarded(() => this.fail(error));
  }

  /** Calls `ready` once this node has every write that was acknowledged before now. */
  afterReadBarrier(ready: () => void): void {
    if (this.#isEnded) return;
    this.#pendingNodeRequests += 1;
    this.client.node.read({
      onReady: () => {
        if (this.#completeNodeRequest()) this.runGuarded(ready);
      },
      onFailed: (error) => {
        if (this.#completeNodeRequest()) this.runGuarded(() => this.fail(error));
      },
    });
  }

  /** Runs `scan` in time slices, taking turns with the other reads of the connection. */
  runScanInSlices<T>(scan: Scan<T>, done: (result: T) => void): void {
    if (this.#isEnded) return;
    // A long-lived call runs many scans, and a cleanup would retain the state that each has read.
    let cancel: (() => void) | null = null;
    let isDone = false;
    const finish = (result: T): void => {
      isDone = true;
      if (cancel !== null) this.offEnd(cancel);
      done(result);
    };
    cancel = runScan(this.client.lane, scan, finish, (error) => this.onException(error));
    if (!isDone) this.onEnd(cancel);
  }

  // Responses

  hasCapacity(): boolean {
    return this.#stream.hasCapacity();
  }

  send(message: Response): void {
    if (!this.#isEnded) this.#stream.send(message);
  }

  /** Sends a response that is too large to encode at once. Nothing else may be sent before `sent`. */
  sendInSlices(message: Response, sent: () => void): void {
    this.runScanInSlices(this.#stream.sendInSlices(message), sent);
  }

  /** Sends the last response. */
  respond(message: Response): void {
    if (this.respondsInSlices) return this.sendInSlices(message, () => this.finish());
    this.send(message);
    this.finish();
  }

  finish(): void {
    if (this.#markEndedAndCleanUp()) this.#releaseAndEndStream(null);
  }

  /**
   * Ends the call with an error. Once a write may have taken effect, a failure of the node is
   * reported as `request timed out`, because clients take other errors to mean that it has not.
   */
  fail(error: EtcdError | ClusterError): void {
    if (!this.#markEndedAndCleanUp()) return;
    const isNodeError = error instanceof ClusterError;
    if (
      this.#possiblyAppliedWriteCount > 0 &&
      (isNodeError || error.code === grpcCodes.unavailable)
    ) {
      return this.#releaseAndEndStream(etcdErrors.timedOut);
    }
    this.#releaseAndEndStream(isNodeError ? this.#toClientError(error) : error);
  }

  /** Fails a call whose request the state machine has rejected or would reject. */
  reject(reason: EtcdReason): void {
    const error = errorsByReason[reason];
    if (error === undefined) this.logExceededLimit(describeLimit(reason));
    this.fail(error ?? etcdErrors.requestTooLarge);
  }

  logExceededLimit(description: string): void {
    this.#owner.limitLog.log(this.client, this.handler.method, description);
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

  #toClientError(error: Parameters<typeof toEtcdError>[0]): EtcdError {
    return error.code === 'ERR_ACCESS_DENIED' ? this.permissionError : toEtcdError(error);
  }

  /** Records that the node has completed a request. Returns false if the call has ended. */
  #completeNodeRequest(): boolean {
    this.#pendingNodeRequests -= 1;
    if (this.#isEnded && this.#pendingNodeRequests === 0) this.#releaseAndEndStream(cancelledError);
    return !this.#isEnded;
  }

  /** Returns false if the call had already ended. */
  #markEndedAndCleanUp(): boolean {
    if (this.#isEnded) return false;
    this.#isEnded = true;
    if (this.#cleanups === null) return true;
    for (const cleanup of this.#cleanups) {
      this.client.errors.runCatching('etcd', this.handler.method.name, cleanup, () => {});
    }
    return true;
  }

  #releaseAndEndStream(error: EtcdError | null): void {
    if (this.#isReleased) return;
    this.#isReleased = true;
    this.#owner.release(this);
    this.#stream.end(error);
  }
}
