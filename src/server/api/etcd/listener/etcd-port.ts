import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { limits } from '../../../../base/index.ts';
import type { Clock, Logger } from '../../../../io/interfaces/index.ts';
import { sendText } from '../../../../io/system/index.ts';
import { getVerifiedCommonName } from '../../../../io/tls/index.ts';
import { type EtcdError, grpcCodes } from '../../../../protocol/etcd/index.ts';
import {
  type BrowserRules,
  type ConnectionRejection,
  getSocketMemory,
  SocketState,
} from '../../http/index.ts';
import {
  authenticateRequest,
  type ConnectionLimiter,
  closeGracefully,
  createHttpServer,
  ListenerPort,
  type ListenerTls,
  type Metrics,
} from '../../listeners/index.ts';
import { type ClientMemory, drainAndClose, type Server } from '../../rpc/index.ts';
import { GrpcTransport, type GrpcWire } from '../grpc/index.ts';
import type { CallDispatcher, EtcdServer } from '../index.ts';
import { JsonGateway } from './json-gateway.ts';
import { JsonTransport } from './json-transport.ts';
import { createProbes, explainUnready } from './probes.ts';

export type EtcdEndpoint = {
  /** host:port, or the path of a Unix socket. Port 0 selects a free port. */
  readonly address: string;
  readonly tls: ListenerTls | null;
  /** If false, the port serves only metrics and probes, and asks for no secret. */
  readonly servesApi: boolean;
  readonly metricsNeedCertificate: boolean;
};

export type EtcdPortDeps = {
  readonly server: Server;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly limiter: ConnectionLimiter;
  readonly browserRules: BrowserRules;
  readonly metrics: Metrics | null;
};

/** The start of the HTTP/2 preface. No HTTP/1 method has this name (RFC 9113, 3.4). */
const prefaceStart = 'PRI ';

function detectHttp2(first: Buffer): boolean | null {
  const start = first.toString('latin1', 0, prefaceStart.length);
  if (!prefaceStart.startsWith(start)) return false;
  return start === prefaceStart ? true : null;
}

const certificateRequired =
  'this node requires a client certificate that is signed by its CA, and not revoked or excluded';

const toRefusal = ({ status, reason }: ConnectionRejection): EtcdError =>
  status === 403
    ? {
        code: grpcCodes.permissionDenied,
        message: certificateRequired,
      }
    : { code: grpcCodes.unavailable, message: reason };

/** Serves the etcd API at one address. */
export class EtcdPort {
  readonly #deps: EtcdPortDeps & EtcdEndpoint;
  readonly #etcd: EtcdServer;
  readonly #port: ListenerPort;
  readonly #transports = new Map<Socket, GrpcTransport | JsonTransport>();
  readonly #socketsAwaitingStartup = new Set<Socket>();

  constructor(deps: EtcdPortDeps & EtcdEndpoint, etcd: EtcdServer) {
    this.#deps = deps;
    const { browserRules, clock, limiter, logger, metrics, server, servesApi, tls } = deps;
    const { errors } = server;
    this.#etcd = etcd;
    const probes = createProbes(() => this.#etcd.obstacles());
    const gateway = new JsonGateway({
      server,
      browsers: browserRules,
      admitSocket: this.#admitJson,
    });
    const httpServer = createHttpServer({
      clock,
      memory: server.memory,
      errors,
      upgradeHandlerByPath: new Map(),
      getNotReadyReason: () => explainUnready(this.#etcd.obstacles()),
      metrics,
      authenticateMetricsRequest: this.#admitMonitor,
      findApiHandler: (path) =>
        servesApi && path.startsWith('/v3') ? gateway.onRequest : probes.get(path),
      pageHandler: null,
    });
    // The body of a streaming request stays open. `SocketMemory` limits the time for each message.
    httpServer.requestTimeout = 0;
    this.#port = new ListenerPort({
      ...{ clock, errors, httpServer, limiter, logger, tls },
      binaryProtocol: servesApi
        ? {
            detect: detectHttp2,
            accept: this.#acceptGrpc,
            allowsIdleAfterConnect: false,
            // gRPC clients offer only h2. All others get HTTP/1.1, which the JSON gateway needs.
            alpn: ['http/1.1', 'h2'],
          }
        : null,
      getConnectionUsage: (socket) => this.#transports.get(socket)?.usage ?? null,
    });
    server.clientPorts.add(this.#port);
  }

  /** @throws ERR_ADDRESS_IN_USE or ERR_BAD_ARGUMENT. Both messages include the address. */
  async start(): Promise<void> {
    await this.#port.listen(this.#deps.address);
    const { logger, servesApi } = this.#deps;
    logger.info(
      { etcd: this.address() },
      servesApi ? 'serving the etcd API' : 'serving metrics and probes',
    );
  }

  /** The resolved numeric address. */
  address(): string {
    return this.#port.address;
  }

  stats(): ReturnType<ListenerPort['stats']> {
    return this.#port.stats();
  }

  /** Announces the shutdown, lets pending calls finish, ends all streams and closes. */
  async stop(): Promise<void> {
    this.#port.close();
    for (const socket of this.#socketsAwaitingStartup) socket.destroy();
    const isClosed = () => this.#port.connectionCount === 0;
    await drainAndClose(() => this.#transports.values(), this.#deps.clock, isClosed);
    this.#port.destroyAll();
  }

  readonly #admitMonitor = (
    request: IncomingMessage,
    response: ServerResponse,
    then: () => void,
  ): void => {
    const { metricsNeedCertificate, servesApi, tls } = this.#deps;
    if (tls?.clientsCertified === true && tls.certificates.admitsClient(request.socket)) then();
    else if (metricsNeedCertificate) sendText(response, 403, `${certificateRequired}\n`);
    else if (servesApi) authenticateRequest(this.#deps, request, response, then);
    else then();
  };

  #createDispatcher(socket: Socket, memory: ClientMemory): CallDispatcher {
    // Without --tls-client-auth, a certificate from the CA grants nothing.
    const commonName =
      this.#deps.tls?.clientsCertified === true ? getVerifiedCommonName(socket) : null;
    return this.#etcd.createDispatcher({ address: socket.remoteAddress ?? '', commonName }, memory);
  }

  #track(socket: Socket, transport: GrpcTransport | JsonTransport): void {
    this.#transports.set(socket, transport);
    socket.once('close', () => {
      this.#transports.delete(socket);
      transport.onClosed();
    });
  }

  /**
   * A starting node delays the HTTP/2 handshake, so that gRPC clients use other nodes or wait. An
   * error instead would end the watches that they are resuming, and Kubernetes would drop its caches.
   */
  readonly #acceptGrpc = (socket: Socket, first: Buffer, rejection: ConnectionRejection | null) => {
    const { clock, server } = this.#deps;
    const { startupGate } = this.#etcd;
    const serve = () => this.#serveGrpc(socket, first, rejection);
    if (rejection !== null || startupGate.isOpen) return serve();
    const destroy = () => void socket.destroy();
    // A paused socket does not notice that the client has gone.
    const timeout = clock.after(limits.httpIdleTimeoutMs, destroy);
    const cancel = startupGate.onOpen(() => {
      release();
      if (!socket.destroyed) server.errors.runCatching('etcd', 'connection', serve, destroy);
      socket.resume();
    });
    const release = () => {
      timeout.cancel();
      cancel();
      this.#socketsAwaitingStartup.delete(socket);
    };
    this.#socketsAwaitingStartup.add(socket.pause().once('close', release));
  };

  #serveGrpc(socket: Socket, first: Buffer, rejection: ConnectionRejection | null): void {
    const { clock, logger, server } = this.#deps;
    const deps = { clock, logger, errors: server.errors, account: server.memory };
    const refusal = rejection && toRefusal(rejection);
    const transport = new GrpcTransport(
      deps,
      new SocketWire(socket),
      (memory) => this.#createDispatcher(socket, memory),
      refusal,
    );
    this.#track(socket, transport);
    socket.on('drain', () => transport.onDrained());
    socket.on('data', (chunk: Buffer) => transport.onData(chunk));
    transport.onData(first);
  }

  readonly #admitJson = (socket: Socket): JsonTransport | EtcdError => {
    const known = this.#transports.get(socket);
    if (known instanceof JsonTransport) return known;
    const rejection = this.#port.admitClient(socket);
    if (rejection !== null) return toRefusal(rejection);
    const { clock, server } = this.#deps;
    const { shares } = getSocketMemory({ memory: server.memory, clock }, socket);
    const transport = new JsonTransport(server, socket, this.#createDispatcher(socket, shares));
    this.#track(socket, transport);
    return transport;
  };
}

class SocketWire extends SocketState implements GrpcWire {
  readonly address: string | undefined;
  readonly #socket: Socket;

  constructor(socket: Socket) {
    super(socket);
    this.address = socket.remoteAddress;
    this.#socket = socket;
  }

  write(chunks: readonly Uint8Array[]): void {
    const socket = this.#socket;
    if (!socket.writable) return;
    if (chunks.length === 1) return void socket.write(chunks[0] as Uint8Array);
    socket.cork();
    for (const chunk of chunks) socket.write(chunk);
    socket.uncork();
  }

  readonly pause = (): void => void this.#socket.pause();
  readonly resume = (): void => void this.#socket.resume();
  readonly close = (): void => closeGracefully(this.#socket);
  readonly destroy = (): void => void this.#socket.destroy();
}
