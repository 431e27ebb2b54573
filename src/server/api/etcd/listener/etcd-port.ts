import type { Socket } from 'node:net';
import { internalError } from '../../../../base/index.ts';
import type { Clock, Logger } from '../../../../io/interfaces/index.ts';
import {
  getAddressHost,
  type HttpRequestHead,
  isLoopback,
  type PortBinder,
  sendText,
  type TextResponse,
} from '../../../../io/system/index.ts';
import { getVerifiedCommonName } from '../../../../io/tls/index.ts';
import { type EtcdError, grpcCodes } from '../../../../protocol/etcd/index.ts';
import {
  type BrowserRules,
  type ConnectionRejection,
  getSocketMemory,
  SocketState,
} from '../../http/index.ts';
import {
  authenticateMetricsRequest,
  type ConnectionLimiter,
  closeGracefully,
  createHttpServer,
  ListenerPort,
  type ListenerTls,
  type RequestHandler,
} from '../../listeners/index.ts';
import {
  type ClientMemory,
  type ClientPermissions,
  drainAndClose,
  type Server,
} from '../../rpc/index.ts';
import { GrpcTransport, type GrpcWire } from '../grpc/index.ts';
import { type CallDispatcher, type EtcdServer, etcdEstimates } from '../index.ts';
import type { EtcdMetrics } from './etcd-metrics.ts';
import { holdHandshake } from './handshake-hold.ts';
import { Http2Response } from './http2-response.ts';
import { createHttp2Router, type Http2Routes } from './http2-router.ts';
import { isGatewayPath, JsonGateway } from './json-gateway.ts';
import { JsonTransport } from './json-transport.ts';
import type { Probes } from './probes.ts';

export type EtcdEndpoint = {
  /** host:port, or the path of a Unix socket. Port 0 selects a free port. */
  readonly address: string;
  readonly tls: ListenerTls | null;
  /** If false, the port serves only metrics and probes, and asks for no secret. */
  readonly servesApi: boolean;
  readonly metricsNeedCertificate: boolean;
  /** True if a port for metrics omits the names of directories for clients without a certificate. */
  readonly hidesNames?: boolean;
};

export type EtcdPortDeps = {
  readonly portBinder?: PortBinder;
  readonly server: Server;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly limiter: ConnectionLimiter;
  readonly browserRules: BrowserRules;
};

/** Shared by all ports of a node. */
type EtcdServices = {
  readonly etcd: EtcdServer;
  readonly probes: Probes;
  readonly metrics: EtcdMetrics | null;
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
  readonly #routes: Http2Routes;
  readonly #port: ListenerPort;
  readonly #transports = new Map<Socket, GrpcTransport | JsonTransport>();
  readonly #waitingSockets = new Set<Socket>();

  constructor(deps: EtcdPortDeps & EtcdEndpoint, { etcd, probes, metrics }: EtcdServices) {
    this.#deps = deps;
    const { browserRules, clock, limiter, logger, server, servesApi, tls } = deps;
    const { errors } = server;
    this.#etcd = etcd;
    const gateway = new JsonGateway({
      server,
      browsers: { ...browserRules, isOnLoopback: isLoopback(getAddressHost(deps.address)) },
      admitSocket: this.#admitJson,
    });
    const monitoringHandlers = new Map(probes.handlerByPath);
    if (metrics !== null)
      monitoringHandlers.set('/metrics', (request, response) =>
        this.#authorizeMetricsRequest(request, response, (permissions) =>
          this.#sendMetrics(metrics, response, permissions),
        ),
      );
    this.#routes = { gateway, monitoringHandlers };
    const httpServer = createHttpServer({
      clock,
      memory: server.memory,
      errors,
      upgradeHandlerByPath: new Map(),
      findApiHandler: (path) => this.#findHttp1Handler(path),
      pageHandler: null,
    });
    // The body of a streaming request stays open. `SocketMemory` limits the time for each message.
    httpServer.requestTimeout = 0;
    this.#port = new ListenerPort({
      ...{ clock, errors, httpServer, limiter, logger, tls },
      // etcd's clients try another member after a failed connection, but not after a denied call.
      closesUnverified: servesApi,
      binaryProtocol: servesApi
        ? {
            detect: detectHttp2,
            accept: this.#acceptHttp2,
            allowsIdleAfterConnect: false,
            // Proxies offer both, and can forward gRPC only over h2.
            alpn: ['h2', 'http/1.1'],
          }
        : null,
      getConnectionUsage: (socket) => this.#transports.get(socket)?.usage ?? null,
    });
    server.clientPorts.add(this.#port);
  }

  /** @throws ERR_ADDRESS_IN_USE or ERR_BAD_ARGUMENT. Both messages include the address. */
  async start(): Promise<void> {
    await this.#port.listen(this.#deps.address, this.#deps.portBinder);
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
    this.#port.stopAccepting();
    for (const socket of this.#waitingSockets) socket.destroy();
    this.#deps.server.accountUsages.failDelayedWrites();
    const isClosed = () => this.#port.connectionCount === 0;
    await drainAndClose(() => this.#transports.values(), this.#deps.clock, isClosed);
    this.#port.destroyAll();
  }

  #findHttp1Handler(path: string): RequestHandler | undefined {
    if (this.#deps.servesApi && isGatewayPath(path)) return this.#routes.gateway.onRequest;
    const handler = this.#routes.monitoringHandlers.get(path);
    return handler && ((request, response) => handler(request.resume(), response));
  }

  #sendMetrics(metrics: EtcdMetrics, response: TextResponse, permissions: ClientPermissions): void {
    const send = (): void => {
      metrics.scrape(permissions).then(
        (body) => sendText(response, 200, body, metrics.contentType),
        (error: unknown) => {
          this.#deps.server.errors.report('etcd', error, 'metrics');
          sendText(response, 500, `${internalError('none').message}\n`);
        },
      );
    };
    if (response instanceof Http2Response) response.reserve(etcdEstimates.scrape, send);
    else send();
  }

  readonly #authorizeMetricsRequest = (
    request: HttpRequestHead,
    response: TextResponse,
    then: (permissions: ClientPermissions) => void,
  ): void => {
    const { metricsNeedCertificate, server, servesApi, tls } = this.#deps;
    if (tls?.clientsCertified === true && tls.certificates.admitsClient(request.socket))
      then(server.anonymousPermissions);
    else if (metricsNeedCertificate) sendText(response, 403, `${certificateRequired}\n`);
    else if (servesApi) authenticateMetricsRequest(this.#deps, request, response, then);
    else if (this.#deps.hidesNames) then(server.credentialVerifier.deniedPermissions);
    else then(server.anonymousPermissions);
  };

  #createDispatcher(socket: Socket, memory: ClientMemory): CallDispatcher {
    // Without --tls-client-auth, a certificate from the CA grants nothing.
    const commonName =
      this.#deps.tls?.clientsCertified === true ? getVerifiedCommonName(socket) : null;
    const disconnect = () => void socket.destroy();
    return this.#etcd.createDispatcher(
      { address: socket.remoteAddress ?? '', commonName, disconnect },
      memory,
    );
  }

  #track(socket: Socket, transport: GrpcTransport | JsonTransport): void {
    this.#transports.set(socket, transport);
    socket.once('close', () => {
      this.#transports.delete(socket);
      transport.onClosed();
    });
  }

  readonly #acceptHttp2 = (
    socket: Socket,
    first: Buffer,
    rejection: ConnectionRejection | null,
  ) => {
    const { clock, server, tls } = this.#deps;
    const startupGate = rejection?.status === 403 ? null : this.#etcd.startupGate;
    if (startupGate !== null && (rejection !== null || startupGate.isOpen))
      return this.#serveHttp2(socket, first, rejection);
    const from = socket.remoteAddress ?? null;
    const waiting = this.#waitingSockets.add(socket);
    socket.once('close', () => {
      if (waiting.delete(socket) && startupGate === null) tls?.certificates.reportUnadmitted(from);
    });
    holdHandshake({ clock, errors: server.errors, startupGate }, socket, first, (received) => {
      waiting.delete(socket);
      this.#serveHttp2(socket, received, rejection);
    });
  };

  #serveHttp2(socket: Socket, first: Buffer, rejection: ConnectionRejection | null): void {
    const { clock, logger, server } = this.#deps;
    const refusal = rejection && toRefusal(rejection);
    const serveHttp = createHttp2Router(this.#routes, socket, refusal);
    const deps = { clock, logger, errors: server.errors, account: server.memory, serveHttp };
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
