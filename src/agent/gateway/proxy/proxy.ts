import { type IncomingMessage, type Server, ServerResponse } from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { InternalErrors, limits, must, unmapIpv4Address } from '../../../base/index.ts';
import { maskSecretsInUrl } from '../../../core/secrets/index.ts';
import type { Clock, Logger } from '../../../io/interfaces/index.ts';
import { getBoundAddress, listenOn } from '../../../io/system/index.ts';
import type { CertificateSet } from '../certificates.ts';
import type { probePort } from '../probe-port.ts';
import type { ServiceDirectory } from '../service-directory.ts';
import type { AccessEntry, AccessLog } from './access-log.ts';
import { type ClientPolicy, createClientPolicy } from './client-policy.ts';
import { ProxyRequestCounts, unnamedService } from './counts.ts';
import { Exchange } from './exchange.ts';
import {
  isProxyRejection,
  type ProxyRejection,
  parseRequestHead,
  type RequestHead,
} from './head.ts';
import { type RequestOrigin, usesHttps } from './headers.ts';
import { rejectRequest, rejectSocket, writeAndClose } from './reject.ts';
import { httpsRedirect, stripPrefix } from './route-options.ts';
import { createProxyServer, type ParserError, rejectMalformed } from './server.ts';
import type { ProxiedService } from './services.ts';
import { ProxiedServices } from './services.ts';
import { StickyCookies } from './sticky.ts';
import { type ProxyTimeouts, proxyTimeouts } from './times.ts';
import { completeUpgrade, requestedUpgrade, type Upgrade } from './upgrade.ts';
import { WaitSet } from './wait-set.ts';

export type ProxyDeps = {
  readonly directory: ServiceDirectory;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Shared so that exceptions are counted in the metric. If absent, they are only logged. */
  readonly errors?: InternalErrors;
  /** Returns true for the address of a proxy whose forwarding headers are trusted. */
  readonly isTrustedProxy?: (address: string) => boolean;
  /**
   * Which requests may reach a service by name (NAME.localhost or NAME.service.DOMAIN) without a
   * route. Default: those from loopback addresses.
   */
  readonly allowsImplicitRoute?: ClientPolicy;
  readonly accessLog?: Pick<AccessLog, 'add' | 'droppedLineCount'> | null;
  /** Returns the key for sticky cookies, which all gateways share and clients do not know. */
  readonly cookieKey?: () => string;
  /** Overrides for tests. */
  readonly timeouts?: Partial<ProxyTimeouts>;
  readonly random?: () => number;
  readonly probePort?: typeof probePort;
};

export type ProxyStats = {
  readonly requests: readonly (readonly [service: string, status: string, count: number])[];
  readonly failures: readonly (readonly [service: string, instance: string, count: number])[];
  /** Requests waiting for an instance or for the first table. */
  readonly waitingRequestCount: number;
  readonly open: number;
  readonly lostLogLines: number;
};

/** Forwards HTTP requests to the services in a service directory. */
export class HttpProxy {
  readonly #deps: ProxyDeps;
  readonly #timeouts: ProxyTimeouts;
  readonly #errors: InternalErrors;
  readonly #allowsImplicitRoute: ClientPolicy;
  readonly #services: ProxiedServices;
  readonly #servers = new Set<Server>();
  /** Client sockets that were upgraded to another protocol. */
  readonly #upgradedSockets = new Set<Duplex>();
  /** Requests waiting for the service table to be loaded. */
  readonly #awaitingTable = new WaitSet();
  readonly #pipeline = new PipelineQueue();
  readonly #counts = new ProxyRequestCounts();
  readonly #unsubscribe: () => void;
  readonly #inFlight = new Map<ServerResponse, OpenRequest>();
  readonly #cookies: StickyCookies;
  /** The port of the first HTTPS listener. */
  #tlsPort: number | null = null;
  #isStopping = false;
  #onIdle: (() => void) | null = null;

  constructor(deps: ProxyDeps) {
    this.#deps = deps;
    this.#errors = deps.errors ?? new InternalErrors(deps);
    this.#allowsImplicitRoute = deps.allowsImplicitRoute ?? createClientPolicy();
    this.#timeouts = proxyTimeouts(deps.timeouts);
    this.#cookies = new StickyCookies(deps.cookieKey ?? (() => ''));
    const { clock, directory, logger, random = Math.random } = deps;
    this.#services = new ProxiedServices({
      clock,
      directory,
      logger,
      probePort: deps.probePort,
      random,
      timeouts: this.#timeouts,
    });
    this.#unsubscribe = directory.onChange(() => {
      this.#services.refresh();
      this.#evictCounts();
      if (directory.isLoaded) this.#awaitingTable.wake();
    });
  }

  /**
   * Listens on HOST:PORT, with TLS if `certificates` is given, and returns the bound address.
   * @throws the errors of `listenOn`.
   */
  async listen(address: string, certificates: CertificateSet | null = null): Promise<string> {
    const server = this.#createServer(certificates);
    await listenOn(server, address);
    server.on('error', ({ message }) => {
      this.#deps.logger.error({ address, reason: message }, 'failed to accept a connection');
    });
    this.#servers.add(server);
    if (certificates !== null) this.#tlsPort ??= (server.address() as AddressInfo).port;
    return getBoundAddress(server);
  }

  /** Returns the values for the metrics. */
  stats(): ProxyStats {
    this.#evictCounts();
    const services = [...this.#services.all];
    const waitingRequestCount = services.reduce(
      (sum, { waitingRequests }) => sum + waitingRequests.size,
      this.#awaitingTable.size,
    );
    // Routes with tags may lead to the same instance.
    const failures = new Map<string, readonly [string, string, number]>();
    for (const { instances, name } of services) {
      for (const { endpoint, failureCount: count } of instances) {
        const key = `${name} ${endpoint.address}`;
        const [, , before = 0] = failures.get(key) ?? [];
        if (count > 0) failures.set(key, [name, endpoint.address, before + count]);
      }
    }
    return {
      requests: [...this.#counts.all()],
      failures: [...failures.values()].slice(0, limits.proxyNamesMax),
      waitingRequestCount,
      open: this.#inFlight.size + this.#upgradedSockets.size,
      lostLogLines: this.#deps.accessLog?.droppedLineCount ?? 0,
    };
  }

  /** Stops accepting connections, and gives open requests `stopMs` to finish. */
  async stop(): Promise<void> {
    this.#isStopping = true;
    const closed = [...this.#servers].map(
      (server) => new Promise<void>((resolve) => server.close(() => resolve())),
    );
    if (this.#inFlight.size > 0) {
      await new Promise<void>((resolve) => {
        const timer = setTimeout(resolve, this.#timeouts.stopMs);
        this.#onIdle = () => {
          clearTimeout(timer);
          resolve();
        };
      });
    }
    for (const socket of this.#upgradedSockets) socket.destroy();
    for (const server of this.#servers) server.closeAllConnections();
    this.#unsubscribe();
    await Promise.all(closed);
    this.#services.stop();
  }

  #evictCounts(): void {
    const { clock, directory } = this.#deps;
    this.#counts.evictRemoved((name) => directory.endpoints(name) !== null, clock.now());
  }

  #createServer(certificates: CertificateSet | null): Server {
    const server = createProxyServer(certificates, this.#timeouts);
    server.on(certificates === null ? 'connection' : 'secureConnection', (socket: Socket) => {
      socket.allowHalfOpen = true;
      socket.on('end', () => this.#onClientEnd(socket));
    });
    server.setTimeout(this.#timeouts.stalledMs, (socket) => {
      const response = this.#pipeline.currentResponse(socket);
      // Do not disconnect a client that is only waiting for a slow service.
      const isWaitingForService = response?.req.complete === true && socket.writableLength === 0;
      if (isWaitingForService && !socket.readableEnded) socket.setTimeout(this.#timeouts.stalledMs);
      else socket.destroy();
    });
    const onRequest = (request: IncomingMessage, response: ServerResponse): void => {
      this.#pipeline.enqueue(request.socket, response, () => this.#handle(request, response, null));
    };
    server.on('request', onRequest);
    server.on('checkContinue', onRequest);
    server.on('connect', (_request, socket) => {
      rejectSocket(socket, { status: 405, text: 'CONNECT is not supported.' });
    });
    server.on('upgrade', (request, socket, head) => {
      const upgrade = () => this.#onUpgrade(request, socket, head);
      this.#errors.runCatching('proxy', 'upgrade', upgrade, () => void socket.destroy());
    });
    server.on('clientError', (error, socket) => {
      const reject = () => this.#onClientError(error, socket);
      this.#errors.runCatching('proxy', 'malformed request', reject, () => void socket.destroy());
    });
    return server;
  }

  #handle(request: IncomingMessage, response: ServerResponse, upgrade: Upgrade | null): void {
    this.#runCatching(response, () => this.#route(request, response, upgrade));
  }

  /**
   * Runs `task` and fails only this request if it throws. Used until an instance is chosen; after
   * that, `Exchange` catches its own exceptions.
   */
  #runCatching(response: ServerResponse, task: () => void): void {
    this.#errors.runCatching('proxy', 'routing', task, () => {
      response.shouldKeepAlive = false;
      if (response.headersSent) response.destroy();
      else rejectRequest(response.req, response, internalError, this.#timeouts.restMs);
    });
  }

  #route(request: IncomingMessage, response: ServerResponse, upgrade: Upgrade | null): void {
    const { clock, directory } = this.#deps;
    const origin = this.#getOrigin(request.socket);
    const open: OpenRequest = {
      request,
      response,
      origin,
      upgrade,
      startedAtMs: clock.now(),
      service: null,
      exchange: null,
    };
    this.#inFlight.set(response, open);
    response.on('close', () => this.#onResponseClose(open));
    // After a declined upgrade, Node 26 loses the bytes that follow the request.
    const isDeclinedUpgrade = upgrade === null && request.headers.upgrade !== undefined;
    if (this.#isStopping || isDeclinedUpgrade) response.shouldKeepAlive = false;
    const head = parseRequestHead(request);
    if (isProxyRejection(head)) {
      // The start of the next request cannot be determined.
      response.shouldKeepAlive = false;
      return this.#reject(open, head);
    }
    if (head.maxForwards === 0) return this.#reject(open, lastHop);
    if (directory.isLoaded) return this.#dispatch(open, head);
    const end = this.#awaitingTable.wait(this.#timeouts.waitMs, () =>
      this.#runCatching(response, () => this.#dispatch(open, head)),
    );
    if (end === null) this.#reject(open, noTable);
    else response.once('close', end);
  }

  #dispatch(open: OpenRequest, head: RequestHead): void {
    const { origin, request, response, upgrade } = open;
    const { clock, directory } = this.#deps;
    if (!directory.isLoaded) return this.#reject(open, noTable);
    const route = directory.findRoute(head.host, head.path, () =>
      this.#allowsImplicitRoute(origin.address, request.headers),
    );
    if (route === null) return this.#reject(open, noRoute);
    const isHttps = usesHttps(request, origin);
    if (route.https && !isHttps) {
      return this.#reject(open, httpsRedirect(head, request.socket.localPort, this.#tlsPort));
    }
    const service = this.#services.acquire(route);
    open.service = service;
    open.exchange = new Exchange({
      clock,
      errors: this.#errors,
      head: route.strip === undefined ? head : stripPrefix(head, route.strip),
      origin,
      request,
      response,
      reusesConnections: route.close !== true,
      service,
      sharesAfterBody: route.share === true,
      stickySession: route.sticky
        ? this.#cookies.createSession(service, request.headers.cookie, isHttps)
        : null,
      timeouts: this.#timeouts,
      upgrade,
    });
    open.exchange.start();
  }

  #reject({ request, response }: OpenRequest, rejection: ProxyRejection): void {
    rejectRequest(request, response, rejection, this.#timeouts.restMs);
  }

  #onResponseClose(open: OpenRequest): void {
    const { exchange, response, service } = open;
    const { accessLog, clock } = this.#deps;
    const { headersSent, statusCode } = response;
    const status = headersSent || statusCode === 101 ? statusCode : null;
    exchange?.close();
    const nowMs = clock.now();
    this.#counts.add(service?.name ?? unnamedService, service?.isRegistered ?? true, status, nowMs);
    if (service !== null) this.#services.release(service);
    accessLog?.add(toAccessEntry(open, status, nowMs));
    this.#removeInFlight(response);
  }

  /**
   * Handles the end of a client's input. A client that has left looks like one that has only
   * closed its sending side, but the latter does so directly after its request.
   */
  #onClientEnd(socket: Socket): void {
    const response = this.#pipeline.currentResponse(socket);
    const open = response && this.#inFlight.get(response);
    if (open === undefined) return;
    const { exchange, startedAtMs } = open;
    const nowMs = this.#deps.clock.now();
    const requestEndMs = exchange?.sentAtMs ?? (exchange?.isSending ? nowMs : startedAtMs);
    const hasLeft = nowMs - requestEndMs > this.#timeouts.halfCloseMs;
    if (hasLeft && !open.response.writableEnded) socket.destroy();
    else socket.setTimeout(this.#timeouts.halfClosedIdleMs);
  }

  #removeInFlight(response: ServerResponse): void {
    this.#inFlight.delete(response);
    if (this.#inFlight.size === 0) this.#onIdle?.();
  }

  #getOrigin(socket: Duplex): RequestOrigin {
    const { remoteAddress = '' } = socket as Socket;
    const address = unmapIpv4Address(remoteAddress);
    const isTrusted = this.#deps.isTrustedProxy?.(address) ?? false;
    return { address, isSecure: 'encrypted' in socket, isTrusted };
  }

  /**
   * Handles an upgrade request. Node has detached the socket from its HTTP parser, so the gateway
   * creates a response object itself and uses it until an instance accepts the upgrade.
   */
  #onUpgrade(request: IncomingMessage, socket: Duplex, head: Buffer): void {
    const protocol = must(requestedUpgrade(request), 'the server accepts only supported upgrades');
    socket.on('error', () => socket.destroy());
    // An earlier pipelined request is unfinished, and the upgrade response would be sent ahead of
    // its response.
    if (this.#pipeline.currentResponse(socket) !== undefined) return void socket.destroy();
    const response = new ServerResponse(request);
    response.shouldKeepAlive = false;
    response.assignSocket(socket as Socket);
    socket.on('drain', () => response.emit('drain'));
    response.once('finish', () => writeAndClose(socket, ''));
    if (head.length > 0) socket.unshift(head);
    const connectSockets: Upgrade['connectSockets'] = (...accepted) => {
      this.#upgradedSockets.add(socket);
      socket.once('close', () => this.#upgradedSockets.delete(socket));
      response.statusCode = 101;
      completeUpgrade(socket, ...accepted);
      this.#removeInFlight(response);
    };
    this.#handle(request, response, { protocol, connectSockets });
  }

  #onClientError(error: ParserError, socket: Duplex): void {
    const response = this.#pipeline.currentResponse(socket);
    // The client would mistake an error for the response to an earlier request.
    const isLater = response !== undefined && (response.headersSent || response.req.complete);
    if (isLater) socket.destroy();
    else rejectMalformed(error, socket);
  }
}

const internalError = {
  status: 500,
  text: 'Internal error in the gateway. The request was not forwarded.',
};
const noTable = { status: 503, text: 'This gateway has not loaded its service table yet.' };
const lastHop = { status: 200, text: 'Max-Forwards is 0, so the gateway is the final recipient.' };
const noRoute = { status: 404, text: 'No route matches this host and path.' };

/** A client's request, from its arrival to the end of its response. */
export type OpenRequest = {
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  readonly origin: RequestOrigin;
  readonly upgrade: Upgrade | null;
  readonly startedAtMs: number;
  /** These are `null` until the request has been routed. */
  service: ProxiedService | null;
  exchange: Exchange | null;
};

function toAccessEntry(
  { exchange, origin, request, response, service, startedAtMs }: OpenRequest,
  status: number | null,
  nowMs: number,
): AccessEntry {
  const { headers } = request;
  return {
    time: new Date().toISOString(),
    client: origin.address,
    forwardedFor: (origin.isTrusted && headers['x-forwarded-for']?.toString()) || null,
    scheme: origin.isSecure ? 'https' : 'http',
    method: request.method ?? null,
    host: headers.host ?? null,
    target: request.url === undefined ? null : maskSecretsInUrl(request.url),
    status,
    complete: response.writableEnded || status === 101,
    bytes: exchange?.responseBytes ?? 0,
    ms: Math.round((nowMs - startedAtMs) * 10) / 10,
    service: service?.name ?? null,
    instance: exchange?.lastInstanceAddress ?? null,
    referer: headers.referer === undefined ? null : maskSecretsInUrl(headers.referer),
    userAgent: headers['user-agent'] ?? null,
  };
}

type ConnectionQueue = {
  readonly currentResponse: ServerResponse;
  readonly queuedHandlers: (() => void)[];
};

/**
 * Serves pipelined requests one at a time per connection, so that pipelining gives a client no
 * advantage.
 */
class PipelineQueue {
  readonly #queues = new Map<Duplex, ConnectionQueue>();

  /** Returns the response in progress on the connection. */
  currentResponse(socket: Duplex): ServerResponse | undefined {
    return this.#queues.get(socket)?.currentResponse;
  }

  /** Calls `handle` when all earlier requests on the connection have finished. */
  enqueue(socket: Duplex, response: ServerResponse, handle: () => void): void {
    const queue = this.#queues.get(socket);
    if (queue === undefined) this.#start(socket, response, [], handle);
    else if (queue.queuedHandlers.length >= limits.proxyPipelinedMax) socket.destroy();
    else
      queue.queuedHandlers.push(() => this.#start(socket, response, queue.queuedHandlers, handle));
  }

  #start(
    socket: Duplex,
    response: ServerResponse,
    queuedHandlers: ConnectionQueue['queuedHandlers'],
    handle: () => void,
  ): void {
    this.#queues.set(socket, { currentResponse: response, queuedHandlers });
    response.once('close', () => {
      this.#queues.delete(socket);
      if (!socket.destroyed) queuedHandlers.shift()?.();
    });
    handle();
  }
}
