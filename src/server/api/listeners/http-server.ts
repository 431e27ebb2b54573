import {
  createServer,
  type IncomingMessage,
  type Server,
  type ServerOptions,
  type ServerResponse,
} from 'node:http';
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { type InternalErrors, internalError, limits } from '../../../base/index.ts';
import { sendText } from '../../../io/system/index.ts';
import {
  MeteredResponse,
  parseTarget,
  RequestPipeline,
  type SocketMemoryDeps,
} from '../http/index.ts';
import type { ClientPermissions } from '../rpc/index.ts';
import type { Metrics } from './metrics.ts';

/** Takes over a connection that requested a protocol upgrade. */
export type UpgradeHandler = (request: IncomingMessage, socket: Duplex, head: Buffer) => void;

export type RequestHandler = (request: IncomingMessage, response: ServerResponse) => void;

export type HttpServerDeps = SocketMemoryDeps & {
  readonly errors: InternalErrors;
  /** Upgrade handlers by path. Other paths get a 404. */
  readonly upgradeHandlerByPath: ReadonlyMap<string, UpgradeHandler>;
  /** Returns the handler for an upgrade path that same-origin browser pages may also use. */
  readonly findPageUpgradeHandler?: (path: string) => UpgradeHandler | undefined;
  /** Returns why the node is not ready, or `null` if it is. The etcd port has its own probes and metrics. */
  readonly getNotReadyReason?: (excludedObstacles: readonly string[]) => string | null;
  readonly metrics?: Metrics | null;
  /** Calls `then` if the client may read the metrics, and otherwise sends an error response. */
  readonly authenticateMetricsRequest?: (
    request: IncomingMessage,
    response: ServerResponse,
    then: (permissions: ClientPermissions) => void,
  ) => void;
  /** Returns the handler for a path of the port's API. The handler also consumes the request's body. */
  readonly findApiHandler?: (path: string) => RequestHandler | undefined;
  /** Handles all other requests. If `null`, they get a 404. */
  readonly pageHandler: RequestHandler | null;
};

const headerBytesMax = 16 * 1024;

const isWebSocketUpgrade = ({ headers }: IncomingMessage): boolean =>
  /\bwebsocket\b/i.test(headers.upgrade ?? '');

const options: ServerOptions = {
  ServerResponse: MeteredResponse,
  // `routeRequest` checks this and `Expect`, because Node's own responses would bypass the pipeline.
  requireHostHeader: false,
  maxHeaderSize: headerBytesMax,
  // An offer of another protocol, as from `curl --http2`, is served over HTTP/1 (RFC 9110, 7.8).
  shouldUpgradeCallback: isWebSocketUpgrade,
};

/**
 * Creates the HTTP server for health checks, metrics, upgrades and pages. It does not listen
 * itself: the port passes connections to it.
 */
export function createHttpServer(deps: HttpServerDeps): Server {
  const server = createServer(options);
  const pipelines = new WeakMap<Duplex, RequestPipeline>();
  // The idle timeout. It no longer applies after a WebSocket upgrade.
  server.timeout = limits.httpIdleTimeoutMs;
  server.keepAliveTimeout = limits.httpKeepAliveMs;
  // Limits clients that send their headers very slowly.
  server.headersTimeout = limits.httpIdleTimeoutMs;
  const handle = (response: ServerResponse): void => {
    try {
      routeRequest(deps, response.req, response);
    } catch (error) {
      fail(deps, response, error);
    }
  };
  const enqueue: RequestHandler = ({ socket }, response) => {
    pipelines
      .getOrInsertComputed(socket, () => new RequestPipeline(deps, socket, handle))
      .add(response as MeteredResponse);
  };
  server.on('request', (request, response) => {
    // After a declined upgrade, Node 26 drops the data that follows the request.
    if (request.headers.upgrade !== undefined) response.shouldKeepAlive = false;
    enqueue(request, response);
  });
  server.on('checkContinue', (request, response) => {
    // A rejected client may or may not send its body, so the next bytes would be ambiguous.
    response.shouldKeepAlive = false;
    enqueue(request, response);
  });
  server.on('checkExpectation', enqueue);
  server.on('timeout', (socket: Socket) => {
    const pipeline = pipelines.get(socket);
    if (pipeline === undefined) socket.destroy();
    else pipeline.onTimeout();
  });
  const upgrade: UpgradeHandler = (request, socket, head) => {
    // A client would mistake any other output for the response to its pending request.
    if (pipelines.get(socket)?.currentResponse !== undefined) return void socket.destroy();
    // Node removes its own timeout listener on an upgrade, so add one.
    socket.on('timeout', () => socket.destroy());
    const path = getRequestPath(request);
    const forPages = deps.findPageUpgradeHandler?.(path);
    const handler = forPages ?? deps.upgradeHandlerByPath.get(path);
    if (handler === undefined) rejectSocket(socket, '404 Not Found');
    // Only browsers send `Origin`, and they let any page open a WebSocket to any host. Without this
    // check, any website could read or write a cluster on its visitor's machine.
    else if (isForbiddenOrigin(request, forPages !== undefined))
      rejectSocket(socket, '403 Forbidden');
    else handler(request, socket, head);
  };
  server.on('upgrade', (request, socket, head) => {
    const cut = () => void socket.destroy();
    deps.errors.runCatching('connection', 'upgrade', () => upgrade(request, socket, head), cut);
  });
  server.on('clientError', (error: NodeJS.ErrnoException & { rawPacket?: Buffer }, socket) => {
    const response = pipelines.get(socket)?.currentResponse;
    const isLater = response !== undefined && (response.headersSent || response.req.complete);
    if (isLater) socket.destroy();
    else rejectSocket(socket, statusFor(error));
  });
  return server;
}

/** Maps an error from Node's HTTP parser to a status line. */
function statusFor({ code, rawPacket }: NodeJS.ErrnoException & { rawPacket?: Buffer }): string {
  if (code === 'HPE_HEADER_OVERFLOW') return '431 Request Header Fields Too Large';
  if (code === 'ERR_HTTP_REQUEST_TIMEOUT') return '408 Request Timeout';
  const isOtherMethod = /^[A-Z]+ \S+ HTTP\/1\.[01]\r?\n/.test(rawPacket?.toString('latin1') ?? '');
  if (code === 'HPE_INVALID_METHOD' && isOtherMethod) return '501 Not Implemented';
  return '400 Bad Request';
}

/**
 * Returns true for a browser request that is cross-origin or targets a path that pages may not use.
 */
function isForbiddenOrigin({ headers }: IncomingMessage, allowSameOrigin: boolean): boolean {
  const { origin, host } = headers;
  if (origin === undefined) return false;
  return !allowSameOrigin || !URL.canParse(origin) || new URL(origin).host !== host?.toLowerCase();
}

/** Returns the request's path without the query. */
export const getRequestPath = (request: IncomingMessage): string => parseTarget(request).path;

function routeRequest(
  deps: HttpServerDeps,
  request: IncomingMessage,
  response: ServerResponse,
): void {
  const { expect, host } = request.headers;
  if (request.httpVersion === '1.1') {
    if (host === undefined) return void response.writeHead(400, { connection: 'close' }).end();
    if (expect !== undefined && !/\b100-continue\b/i.test(expect))
      return sendText(response, 417, '');
  }
  const path = getRequestPath(request);
  const handler = deps.findApiHandler?.(path);
  if (handler !== undefined) return handler(request, response);
  // No other route takes a body, so discard it.
  request.resume();
  if (path === '/livez') {
    sendText(response, 200, 'live\n');
  } else if (path === '/readyz' && deps.getNotReadyReason) {
    const query = new URLSearchParams(parseTarget(request).query);
    const reason = deps.getNotReadyReason(query.getAll('exclude'));
    sendText(response, reason === null ? 200 : 503, `${reason ?? 'ready'}\n`);
  } else if (path === '/metrics' && deps.metrics && deps.authenticateMetricsRequest) {
    const { metrics } = deps;
    deps.authenticateMetricsRequest(request, response, (permissions) => {
      metrics
        .scrape(permissions)
        .then((body) => sendText(response, 200, body, metrics.contentType))
        .catch((error: unknown) => fail(deps, response, error));
    });
  } else if (deps.pageHandler !== null) {
    deps.pageHandler(request, response);
  } else {
    sendText(response, 404, '');
  }
}

/**
 * Sends an error response after an unexpected exception. These routes never write to the tree, so
 * the response reports that the request had no effect.
 */
function fail(
  { errors, pageHandler }: HttpServerDeps,
  response: ServerResponse,
  error: unknown,
): void {
  errors.report(pageHandler === null ? 'http' : 'web', error, response.req.method ?? '');
  if (response.headersSent) response.destroy();
  else sendText(response, 500, `${internalError('none').message}\n`);
}

/**
 * Writes a status line directly to the socket and closes it. For sockets that the HTTP server does
 * not manage.
 */
export function rejectSocket(socket: Duplex, status: string, body = ''): void {
  if (socket.writableEnded) return;
  socket.on('error', () => socket.destroy());
  const type = body === '' ? '' : 'content-type: text/plain\r\n';
  const head = `HTTP/1.1 ${status}\r\nconnection: close\r\n${type}content-length: ${body.length}`;
  closeGracefully(socket, `${head}\r\n\r\n${body}`);
}

/**
 * Closes the socket after flushing it, and destroys it if the other side does not close in time.
 */
export function closeGracefully(socket: Duplex, finalData: string | Uint8Array = ''): void {
  const timeout = setTimeout(() => socket.destroy(), limits.closeGraceMs);
  socket.once('close', () => clearTimeout(timeout));
  socket.end(finalData);
  // Drain the input, or the other side's close would go unnoticed.
  socket.resume();
}
