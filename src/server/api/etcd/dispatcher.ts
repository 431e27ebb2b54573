import { type ClusterError, internalError, limits, ShortLivedSet } from '../../../base/index.ts';
import { isUserAuthorName } from '../../../core/tree/index.ts';
import type { Timer } from '../../../io/interfaces/index.ts';
import {
  type EtcdError,
  etcdErrors,
  grpcCodes,
  type Method,
} from '../../../protocol/etcd/index.ts';
import type { ClientConnection, ClientMemory, ClientPermissions } from '../rpc/index.ts';
import { CallAuthenticator, CallRejection, etcdClientProgram } from './authenticator.ts';
import { type CallOwner, EtcdCall, type MethodHandler } from './call.ts';
import type { ServiceContext } from './context.ts';
import { toEtcdError } from './errors.ts';
import { DeadlineTimer } from './flow/deadlines.ts';
import type { LeaderMonitor } from './leader-monitor.ts';
import type { CallInput, EtcdPeer, MessageStream } from './message-stream.ts';

export type CallDispatcherDeps = {
  readonly context: ServiceContext;
  readonly leaderMonitor: LeaderMonitor;
  readonly handlers: ReadonlyMap<Method, MethodHandler>;
  readonly onClosed: (dispatcher: CallDispatcher) => void;
};

const ignore = (): void => {};
export const ignoredInput: CallInput = {
  admit: () => false,
  message: ignore,
  halfClose: ignore,
  cancel: ignore,
  drain: ignore,
  tryMoveMemory: () => true,
};

/** Admits and starts the calls of one connection, and ends them when they can no longer be served. */
export class CallDispatcher implements CallOwner {
  /** The identity of the latest call, or `null` before the first. */
  latestClient: ClientConnection | null = null;
  admittedCallCount = 0;
  readonly context: ServiceContext;
  readonly #memory: ClientMemory;
  readonly #deadlines: DeadlineTimer;
  readonly #deps: CallDispatcherDeps;
  readonly #peer: EtcdPeer;
  readonly #authenticator: CallAuthenticator;
  /** Each call has its own token, so a connection can have several identities. */
  readonly #clientByPermissions = new Map<ClientPermissions, ClientConnection>();
  readonly #calls = new ShortLivedSet<EtcdCall<unknown>>();
  #shortLivedCallCount = 0;
  #isStopping = false;
  #disconnectTimer: Timer | null = null;

  constructor(deps: CallDispatcherDeps, peer: EtcdPeer, memory: ClientMemory) {
    this.#deps = deps;
    this.context = deps.context;
    this.#memory = memory;
    this.#deadlines = new DeadlineTimer(deps.context.clock, this.#calls);
    this.#peer = peer;
    this.#authenticator = new CallAuthenticator(deps.context.server, peer);
  }

  /** True if only long-lived calls are open. */
  get hasOnlyLongLivedCalls(): boolean {
    return this.#shortLivedCallCount === 0;
  }

  openCall(stream: MessageStream): CallInput {
    let call: EtcdCall<unknown> | CallRejection;
    try {
      call = this.#admit(stream);
    } catch (error) {
      this.context.server.errors.report('etcd', error, stream.method.name);
      call = new CallRejection(toEtcdError(internalError('none')));
    }
    if (call instanceof CallRejection) {
      const { error, delayMs } = call;
      this.context.stats.recordRejection(stream.method, error);
      if (delayMs === 0) stream.end(error);
      else this.context.clock.after(delayMs, () => stream.end(error));
      return ignoredInput;
    }
    this.#calls.add(call);
    if (stream.timeoutMs !== null) this.#deadlines.setTimeout(call, stream.timeoutMs);
    if (call.handler.isLongLived) this.#endOnLeaderLoss(call);
    else this.#shortLivedCallCount += 1;
    call.start();
    return call;
  }

  release(call: EtcdCall<unknown>): void {
    if (this.#calls.delete(call) && !call.handler.isLongLived) this.#shortLivedCallCount -= 1;
  }

  /** A leaked client may make no call after its login, and must count towards its account all the same. */
  onLogin(token: string): EtcdError | null {
    if (isUserAuthorName(token)) return null;
    const permissions = this.#authenticator.authenticate(token);
    if (permissions instanceof CallRejection || permissions.account === undefined) return null;
    const client = this.#clientByPermissions.get(permissions) ?? this.#addClient(permissions);
    if (client instanceof CallRejection) return client.error;
    this.latestClient = client;
    return null;
  }

  rejectNewCalls(): void {
    this.#isStopping = true;
  }

  /**
   * Ends the calls, because the node is stopping. Responses continue until the connection closes:
   * clients retry after that, but not after a truncated message.
   */
  endAllCalls(): void {
    this.rejectNewCalls();
    for (const call of [...this.#calls])
      if (!call.hasOnlyResponsesLeft) call.fail(etcdErrors.stopped);
  }

  failAllCalls(error: EtcdError): void {
    for (const call of [...this.#calls]) call.fail(error);
  }

  /** Cancels all calls after the transport has closed. Proposed writes continue. */
  close(): void {
    this.rejectNewCalls();
    for (const call of [...this.#calls]) call.cancel();
    for (const { memory } of this.#calls)
      memory.moveRequestTo(this.context.server.memory.abandonedRequests);
    this.#deadlines.stop();
    this.#disconnectTimer?.cancel();
    for (const client of this.#clientByPermissions.values()) client.close();
    this.#clientByPermissions.clear();
    this.#deps.onClosed(this);
  }

  #admit(stream: MessageStream): EtcdCall<unknown> | CallRejection {
    const { context, leaderMonitor, handlers } = this.#deps;
    const { method } = stream;
    const handler = handlers.get(method);
    if (handler === undefined) {
      const message = `unknown method ${method.path}`;
      return new CallRejection({ code: grpcCodes.unimplemented, message });
    }
    if (this.#isStopping) return new CallRejection(etcdErrors.stopped);
    // Clients resume their watches here during the election that follows the loss of the leader's
    // node. An error would end them, and Kubernetes would drop its caches.
    if (
      stream.requiresLeader &&
      (handler.isLongLived ? leaderMonitor.isLost() : !leaderMonitor.canServeRequests())
    ) {
      return new CallRejection(etcdErrors.noLeader);
    }
    const unavailable = context.getUnavailableError();
    if (unavailable !== null && !handler.isAlwaysAvailable) return new CallRejection(unavailable);
    const permissions = handler.isPublic
      ? context.server.anonymousPermissions
      : this.#authenticator.authenticate(stream.token);
    if (permissions instanceof CallRejection) return permissions;
    const client = this.#clientByPermissions.get(permissions) ?? this.#addClient(permissions);
    if (client instanceof CallRejection) return client;
    if (!handler.isPublic || this.latestClient === null) this.latestClient = client;
    client.receivedRequestCount += 1;
    return new EtcdCall(stream, handler, client, this);
  }

  #endOnLeaderLoss(call: EtcdCall<unknown>): void {
    const { leaderMonitor } = this.#deps;
    if (call.requiresLeader) call.onEnd(leaderMonitor.onLost(() => call.fail(etcdErrors.noLeader)));
  }

  /** Closes a refused connection soon, unless a proxy shares it with a client that was admitted. */
  #disconnectUnlessShared(): void {
    this.#disconnectTimer ??= this.context.clock.after(limits.refusedConnectionMs, () => {
      this.#disconnectTimer = null;
      if (!this.latestClient?.author.name) this.#peer.disconnect?.();
    });
  }

  #addClient(permissions: ClientPermissions): ClientConnection | CallRejection {
    const refusal = permissions.account?.checkConnection(this.#memory);
    if (refusal) {
      this.#disconnectUnlessShared();
      return new CallRejection(toEtcdError(refusal));
    }
    this.#closeUnusedClients();
    const { server } = this.context;
    const client = server.createClient(
      permissions,
      ignore,
      this.#peer.address,
      etcdClientProgram,
      this.#memory,
    );
    const longLivedCalls = () =>
      [...this.#calls].filter(
        (call) => call.client === client && call.handler.isLongLived && !call.handler.isPublic,
      );
    client.onRevoked = (reason) => {
      for (const call of longLivedCalls()) call.fail(toRevocationError(permissions, reason));
    };
    client.onScopeChanged = () => {
      for (const call of longLivedCalls()) call.runGuarded(() => call.onPermissionsChanged?.());
    };
    this.#clientByPermissions.set(permissions, client);
    return client;
  }

  #closeUnusedClients(): void {
    const used = new Set([...this.#calls].map(({ client }) => client));
    for (const [permissions, client] of this.#clientByPermissions) {
      if (used.has(client) || client === this.latestClient) continue;
      client.close();
      this.#clientByPermissions.delete(permissions);
    }
  }
}

const toRevocationError = (
  { secretHash, name, getAccessError }: ClientPermissions,
  reason: ClusterError,
): EtcdError | ClusterError =>
  (secretHash || (isUserAuthorName(name) && getAccessError() !== null)) &&
  reason.code === 'ERR_ACCESS_DENIED'
    ? etcdErrors.invalidToken
    : reason;
