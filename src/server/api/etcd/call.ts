import { ClusterError, errorCodes, internalError } from '../../../base/index.ts';
import type { Command, Reply, Scan } from '../../../core/tree/index.ts';
import {
  type EtcdError,
  etcdErrors,
  grpcCodes,
  type Method,
} from '../../../protocol/etcd/index.ts';
import { runScan } from '../../node/index.ts';
import { type ClientConnection, submit } from '../rpc/index.ts';
import { cancelledError, missingRequestError, toEtcdError } from './errors.ts';
import type { CallInput, CallTransport } from './transport.ts';

const isRejected = (reply: Reply): boolean =>
  reply.kind === 'refused' || (reply.kind === 'etcd' && reply.outcome.kind === 'rejected');

/** Receives the requests of one call. */
export type Receiver<Request> = {
  readonly message: (request: Request) => void;
  readonly halfClose: () => void;
};

export type HandlerOptions = {
  /**
   * The call may last indefinitely. It does not delay a shutdown, and it ends when its deadline
   * passes, its permissions are revoked, or the node can no longer serve it.
   */
  readonly isLong?: boolean;
  /** The call needs no credentials, and its token is ignored. */
  readonly isPublic?: boolean;
};

/** The implementation of one method. */
export type Handler = Required<HandlerOptions> & { readonly method: Method } & (
    | { readonly kind: 'unary'; readonly handle: (call: Call<unknown>, request: unknown) => void }
    | { readonly kind: 'stream'; readonly open: (call: Call<unknown>) => Receiver<unknown> }
  );

/** The connection that a call belongs to. */
export type CallOwner = { readonly release: (call: Call<unknown>) => void };

/**
 * One call of any method: the interface through which a handler reaches the node and responds.
 * After the call has ended, its methods do nothing and its callbacks are skipped. An exception in
 * a callback fails only this call.
 */
export class Call<Response> implements CallInput {
  readonly client: ClientConnection;
  readonly handler: Handler;
  /** Called when the send buffer has space again. */
  onDrain: (() => void) | null = null;
  /** Called soon after the paths that the client may access have changed. */
  onPermissionsChanged: (() => void) | null = null;
  /** Set before `respond` if the response is too large to encode at once. */
  respondsInSlices = false;
  readonly #transport: CallTransport;
  readonly #owner: CallOwner;
  #receiver: Receiver<unknown> | null = null;
  #cleanups: (() => void)[] | null = null;
  #hasRequest = false;
  #isEnded = false;
  #isReleased = false;
  /** The proposals and read barriers that the node has yet to complete. */
  #pending = 0;
  /** The proposals that have taken effect or still may. */
  #effects = 0;

  constructor(
    transport: CallTransport,
    handler: Handler,
    client: ClientConnection,
    owner: CallOwner,
  ) {
    this.#transport = transport;
    this.handler = handler;
    this.client = client;
    this.#owner = owner;
  }

  get isEnded(): boolean {
    return this.#isEnded;
  }

  get requiresLeader(): boolean {
    return this.#transport.requiresLeader;
  }

  /** The error for a missing permission. Clients log in when they receive `user name is empty`. */
  get denial(): EtcdError {
    return this.client.author.name === '' ? etcdErrors.userNameEmpty : etcdErrors.permissionDenied;
  }

  mayRead(key: string, rangeEnd: string): boolean {
    return this.client.scope?.mayAccessRange('read', { key, rangeEnd }) ?? true;
  }

  // Responses

  hasCapacity(): boolean {
    return this.#transport.hasCapacity();
  }

  send(message: Response): void {
    if (!this.#isEnded) this.#transport.send(message);
  }

  /** Sends a response that is too large to encode at once. Nothing else may be sent before `sent`. */
  sendInSlices(message: Response, sent: () => void): void {
    this.scan(this.#transport.sendInSlices(message), sent);
  }

  /** Sends the last response. */
  respond(message: Response): void {
    if (this.respondsInSlices) return this.sendInSlices(message, () => this.finish());
    this.send(message);
    this.finish();
  }

  finish(): void {
    if (this.#stop()) this.#release(null);
  }

  /**
   * Ends the call with an error. Once a write may have taken effect, a failure of the node is
   * reported as `request timed out`, because clients take other errors to mean that it has not.
   */
  fail(error: EtcdError | ClusterError): void {
    if (!this.#stop()) return;
    const isNodeError = error instanceof ClusterError;
    if (this.#effects > 0 && (isNodeError || error.code === grpcCodes.unavailable)) {
      return this.#release(etcdErrors.timedOut);
    }
    this.#release(isNodeError ? this.#translate(error) : error);
  }

  /** Registers work to do when the call ends, for whatever reason. */
  onEnd(cleanup: () => void): void {
    if (this.#isEnded) return cleanup();
    this.#cleanups ??= [];
    this.#cleanups.push(cleanup);
  }

  /** Removes a cleanup, so that a long call does not accumulate them. */
  offEnd(cleanup: () => void): void {
    this.#cleanups = this.#cleanups?.filter((each) => each !== cleanup) ?? null;
  }

  // Error boundary

  guard(task: () => void): void {
    if (this.#isEnded) return;
    try {
      task();
    } catch (error) {
      this.threw(error);
    }
  }

  threw(error: unknown): void {
    this.client.errors.report('etcd', error, this.handler.method.name);
    this.fail(internalError('none'));
  }

  // The node

  /** Proposes a command with the client's permissions. A failure or a refusal fails the call. */
  propose(command: Command, applied: (reply: Reply) => void): void {
    if (this.#isEnded) return;
    this.#pending += 1;
    this.#effects += 1;
    submit(this.client, command, {
      applied: (reply) => {
        if (!this.#settle()) return;
        try {
          if (isRejected(reply)) this.#effects -= 1;
          if (reply.kind !== 'refused') return applied(reply);
          const { code, detail: message } = reply;
          this.fail(this.#translate({ code, message, effect: errorCodes[code].effect }));
        } catch (error) {
          this.threw(error);
        }
      },
      failed: (error) => {
        if (error.effect === 'none') this.#effects -= 1;
        if (this.#settle()) this.guard(() => this.fail(error));
      },
      threw: (error) => this.threw(error),
    });
  }

  /** Calls `ready` once this node has every write that was acknowledged before now. */
  read(ready: () => void): void {
    if (this.#isEnded) return;
    this.#pending += 1;
    this.client.node.read({
      ready: () => {
        if (this.#settle()) this.guard(ready);
      },
      failed: (error) => {
        if (this.#settle()) this.guard(() => this.fail(error));
      },
    });
  }

  /** Runs `scan` in time slices, taking turns with the other reads of the connection. */
  scan<T>(scan: Scan<T>, done: (result: T) => void): void {
    if (this.#isEnded) return;
    // A long call runs many scans, and a cleanup would retain the state that each has read.
    let cancel: (() => void) | null = null;
    let isDone = false;
    const finish = (result: T): void => {
      isDone = true;
      if (cancel !== null) this.offEnd(cancel);
      done(result);
    };
    cancel = runScan(this.client.lane, scan, finish, (error) => this.threw(error));
    if (!isDone) this.onEnd(cancel);
  }

  // Events from the connection and the transport

  start(): void {
    const { handler } = this;
    if (handler.kind !== 'stream') return;
    this.guard(() => {
      this.#receiver = handler.open(this);
    });
  }

  message(request: unknown): void {
    if (this.#isEnded) return;
    const { handler } = this;
    try {
      if (handler.kind === 'stream') return this.#receiver?.message(request);
      if (this.#hasRequest) return;
      this.#hasRequest = true;
      handler.handle(this, request);
    } catch (error) {
      this.threw(error);
    }
  }

  halfClose(): void {
    if (this.handler.kind === 'stream') this.guard(() => this.#receiver?.halfClose());
    else if (!this.#hasRequest) this.fail(missingRequestError);
  }

  drain(): void {
    if (this.onDrain !== null) this.guard(this.onDrain);
  }

  /** Ends the call. It counts towards the limits until the node has completed its requests. */
  cancel(): void {
    if (this.#stop() && this.#pending === 0) this.#release(cancelledError);
  }

  #translate(error: Parameters<typeof toEtcdError>[0]): EtcdError {
    return error.code === 'ERR_ACCESS_DENIED' ? this.denial : toEtcdError(error);
  }

  /** Records that the node has completed a request. Returns false if the call has ended. */
  #settle(): boolean {
    this.#pending -= 1;
    if (this.#isEnded && this.#pending === 0) this.#release(cancelledError);
    return !this.#isEnded;
  }

  /** Returns false if the call had already ended. */
  #stop(): boolean {
    if (this.#isEnded) return false;
    this.#isEnded = true;
    if (this.#cleanups === null) return true;
    for (const cleanup of this.#cleanups) {
      this.client.errors.guard('etcd', this.handler.method.name, cleanup, () => {});
    }
    return true;
  }

  #release(error: EtcdError | null): void {
    if (this.#isReleased) return;
    this.#isReleased = true;
    this.#owner.release(this);
    this.#transport.end(error);
  }
}
