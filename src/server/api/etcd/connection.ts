import { type ClusterError, internalError } from '../../../base/index.ts';
import { type EtcdError, etcdErrors, grpcCodes } from '../../../protocol/etcd/index.ts';
import type { ClientConnection, ClientPermissions } from '../rpc/index.ts';
import { Call, type CallOwner, type Handler } from './call.ts';
import type { ServiceContext } from './context.ts';
import { Credentials, etcdProgram, Rejection } from './credentials.ts';
import { deadlineError, toEtcdError } from './errors.ts';
import type { LeaderMonitor } from './leader-monitor.ts';
import type { CallInput, CallTransport, EtcdPeer } from './transport.ts';

export type EtcdConnectionDeps = {
  readonly context: ServiceContext;
  readonly leader: LeaderMonitor;
  /** Counts the call and returns its handler. */
  readonly dispatch: (transport: CallTransport) => Handler | undefined;
  readonly onClosed: (connection: EtcdConnection) => void;
};

const ignore = (): void => {};
const ignoredInput: CallInput = {
  message: ignore,
  halfClose: ignore,
  cancel: ignore,
  drain: ignore,
};

/** Admits the calls of one client connection, and ends them when they can no longer be served. */
export class EtcdConnection implements CallOwner {
  /** The identity of the latest call, or `null` before the first. */
  client: ClientConnection | null = null;
  readonly #deps: EtcdConnectionDeps;
  readonly #peer: EtcdPeer;
  readonly #credentials: Credentials;
  /** Each call has its own token, so a connection can have several identities. */
  readonly #clients = new Map<ClientPermissions, ClientConnection>();
  readonly #calls = new Set<Call<unknown>>();
  #shortCalls = 0;
  #isStopping = false;

  constructor(deps: EtcdConnectionDeps, peer: EtcdPeer) {
    this.#deps = deps;
    this.#peer = peer;
    this.#credentials = new Credentials(deps.context.server, peer);
  }

  /** The number of calls in flight, excluding streams and waits. */
  get requests(): number {
    return this.#shortCalls;
  }

  get idle(): boolean {
    return this.#shortCalls === 0;
  }

  open(transport: CallTransport): CallInput {
    let call: Call<unknown> | Rejection;
    try {
      call = this.#admit(transport);
    } catch (error) {
      this.#deps.context.server.errors.report('etcd', error, transport.method.name);
      call = new Rejection(toEtcdError(internalError('none')));
    }
    if (call instanceof Rejection) {
      const { error, afterMs } = call;
      if (afterMs === 0) transport.end(error);
      else this.#deps.context.clock.after(afterMs, () => transport.end(error));
      return ignoredInput;
    }
    this.#calls.add(call);
    if (call.handler.isLong) this.#supervise(call, transport.timeoutMs);
    else this.#shortCalls += 1;
    call.start();
    return call;
  }

  release(call: Call<unknown>): void {
    if (this.#calls.delete(call) && !call.handler.isLong) this.#shortCalls -= 1;
  }

  /** Rejects new calls, because the node is stopping. */
  quiesce(): void {
    this.#isStopping = true;
  }

  /** Ends all calls, because the node is stopping. */
  end(): void {
    this.quiesce();
    this.failAll(etcdErrors.stopped);
  }

  failAll(error: EtcdError): void {
    for (const call of [...this.#calls]) call.fail(error);
  }

  /** Cancels all calls after the transport has closed. Proposed writes continue. */
  closed(): void {
    this.quiesce();
    for (const call of [...this.#calls]) call.cancel();
    for (const client of this.#clients.values()) client.close();
    this.#clients.clear();
    this.#deps.onClosed(this);
  }

  #admit(transport: CallTransport): Call<unknown> | Rejection {
    const { context, leader, dispatch } = this.#deps;
    const handler = dispatch(transport);
    if (handler === undefined) {
      const message = `unknown method ${transport.method.path}`;
      return new Rejection({ code: grpcCodes.unimplemented, message });
    }
    if (this.#isStopping) return new Rejection(etcdErrors.stopped);
    // Clients resume their watches here during the election that follows the loss of the leader's
    // node. An error would end them, and Kubernetes would drop its caches.
    if (transport.requiresLeader && (handler.isLong ? leader.isLost() : !leader.hasLeader())) {
      return new Rejection(etcdErrors.noLeader);
    }
    const unavailable = context.checkAvailable();
    if (unavailable !== null) return new Rejection(unavailable);
    const permissions = handler.isPublic
      ? context.server.anonymous
      : this.#credentials.authenticate(transport.token);
    if (permissions instanceof Rejection) return permissions;
    const client = this.#clients.get(permissions) ?? this.#addClient(permissions);
    if (!handler.isLong && this.#shortCalls >= client.limits.requestsPerConnectionMax) {
      return new Rejection(etcdErrors.tooManyRequests);
    }
    if (!handler.isPublic || this.client === null) this.client = client;
    client.requestCount += 1;
    return new Call(transport, handler, client, this);
  }

  #supervise(call: Call<unknown>, timeoutMs: number | null): void {
    const { context, leader } = this.#deps;
    if (call.requiresLeader) call.onEnd(leader.onLost(() => call.fail(etcdErrors.noLeader)));
    if (timeoutMs === null || timeoutMs > timerMsMax) return;
    const timer = context.clock.after(timeoutMs, () => call.fail(deadlineError));
    call.onEnd(() => timer.cancel());
  }

  #addClient(permissions: ClientPermissions): ClientConnection {
    this.#closeUnusedClients();
    const { server } = this.#deps.context;
    const client = server.createClient(permissions, ignore, this.#peer.address, etcdProgram);
    const longCalls = () =>
      [...this.#calls].filter((call) => call.client === client && call.handler.isLong);
    client.onRevoked = (reason) => {
      for (const call of longCalls()) call.fail(toRevocationError(permissions, reason));
    };
    client.onScopeChanged = () => {
      for (const call of longCalls()) call.guard(() => call.onPermissionsChanged?.());
    };
    this.#clients.set(permissions, client);
    return client;
  }

  #closeUnusedClients(): void {
    const used = new Set([...this.#calls].map(({ client }) => client));
    for (const [permissions, client] of this.#clients) {
      if (used.has(client) || client === this.client) continue;
      client.close();
      this.#clients.delete(permissions);
    }
  }
}

/** Node's timers overflow beyond this, about 25 days. The client enforces such a deadline alone. */
const timerMsMax = 2 ** 31 - 1;

const toRevocationError = (
  { secretHash }: ClientPermissions,
  reason: ClusterError,
): EtcdError | ClusterError =>
  secretHash && reason.code === 'ERR_ACCESS_DENIED' ? etcdErrors.invalidToken : reason;
