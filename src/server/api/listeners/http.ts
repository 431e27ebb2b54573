import {
  createServer,
  type IncomingMessage,
  type Server,
  type ServerOptions,
  type ServerResponse,
} from 'node:http';
import type { Duplex } from 'node:stream';
import { type InternalErrors, internalError, limits } from '../../../base/index.ts';
import { plain } from '../../../io/system/index.ts';
import { targetOf } from '../http/index.ts';
import type { Metrics } from './metrics.ts';

/** Takes over a connection that requested a protocol upgrade. */
export type Upgrade = (request: IncomingMessage, socket: Duplex, head: Buffer) => void;

export type HttpParts = {
  readonly errors: InternalErrors;
  /** Upgrade handlers by path. Other paths get a 404. */
  readonly upgrades: ReadonlyMap<string, Upgrade>;
  /** Returns the handler for an upgrade path that same-origin browser pages may also use. */
  readonly pageUpgrades?: (path: string) => Upgrade | undefined;
  /** Returns why the node is not ready, or `null` if it is. */
  readonly unready: () => string | null;
  readonly metrics: Metrics | null;
  /** Calls `then` if the client may read the metrics, and otherwise sends an error response. */
  readonly admit: (request: IncomingMessage, response: ServerResponse, then: () => void) => void;
  /** Handles every request under /v1, including its body. If omitted, the API is disabled. */
  readonly tree?: (request: IncomingMessage, response: ServerResponse) => void;
  /** Handles all other requests. If `null`, they get a 404. */
  readonly page: ((request: IncomingMessage, response: ServerResponse) => void) | null;
};

const headerBytesMax = 16 * 1024;

const asksForWebSocket = ({ headers }: IncomingMessage): boolean =>
  /\bwebsocket\b/i.test(headers.upgrade ?? '');

/**
 * Newer Node versions call `shouldUpgradeCallback`. Older ones emit `upgrade` for every upgrade
 * request.
 */
const options: ServerOptions & { shouldUpgradeCallback: typeof asksForWebSocket } = {
  maxHeaderSize: headerBytesMax,
  shouldUpgradeCallback: asksForWebSocket,
};

/**
 * Creates the HTTP server for health checks, metrics, upgrades and pages. It does not listen
 * itself: the port passes connections to it.
 */
export function createHttp(parts: HttpParts): Server {
  const server = createServer(options);
  const unanswered = new Unanswered();
  // The idle timeout. It no longer applies after a WebSocket upgrade.
  server.timeout = limits.httpQuietMs;
  server.keepAliveTimeout = limits.httpKeptMs;
  // Limits clients that send their headers very slowly.
  server.headersTimeout = limits.httpQuietMs;
  const guarded = (request: IncomingMessage, response: ServerResponse): void => {
    try {
      answer(parts, request, response);
    } catch (error) {
      fail(parts, response, error);
    }
  };
  server.on('request', (request, response) => {
    unanswered.add(response);
    // After a declined upgrade, Node 26 drops the data that follows the request.
    if (request.headers.upgrade !== undefined) response.shouldKeepAlive = false;
    guarded(request, response);
  });
  server.on('checkContinue', (request, response) => {
    unanswered.add(response);
    // A rejected client may or may not send its body, so the next bytes would be ambiguous.
    response.shouldKeepAlive = false;
    guarded(request, response);
  });
  const upgrade: Upgrade = (request, socket, head) => {
    if (unanswered.at(socket) !== undefined) return void socket.destroy();
    if (!asksForWebSocket(request)) return withoutOffer(server, request, socket, head);
    // Node has removed its own timeout listener.
    socket.on('timeout', () => socket.destroy());
    const path = pathOf(request);
    const forPages = parts.pageUpgrades?.(path);
    const take = forPages ?? parts.upgrades.get(path);
    if (take === undefined) refuse(socket, '404 Not Found');
    // Only browsers send `Origin`, and they let any page open a WebSocket to any host. Without this
    // check, any website could read or write a cluster on its visitor's machine.
    else if (isFromElsewhere(request, forPages !== undefined)) refuse(socket, '403 Forbidden');
    else take(request, socket, head);
  };
  server.on('upgrade', (request, socket, head) => {
    const cut = () => void socket.destroy();
    parts.errors.guard('connection', 'upgrade', () => upgrade(request, socket, head), cut);
  });
  server.on('clientError', (error: NodeJS.ErrnoException & { rawPacket?: Buffer }, socket) => {
    const response = unanswered.at(socket);
    const isLater = response !== undefined && (response.headersSent || response.req.complete);
    if (isLater) socket.destroy();
    else refuse(socket, statusFor(error));
  });
  return server;
}

/**
 * Tracks the pending responses of each connection. A client would mistake any other output for the
 * response to a pending request.
 */
class Unanswered {
  readonly #all = new WeakMap<Duplex, Set<ServerResponse>>();

  add(response: ServerResponse): void {
    const { socket } = response.req;
    const all = this.#all.get(socket) ?? new Set();
    this.#all.set(socket, all.add(response));
    response.once('close', () => all.delete(response));
  }

  /** Returns the oldest pending response. */
  at(socket: Duplex): ServerResponse | undefined {
    return this.#all.get(socket)?.values().next().value;
  }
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
 * Serves a request over HTTP/1 although it offers another protocol, as `curl --http2` does (RFC
 * 9110, 7.8). Node's parser has already released the socket, possibly in mid-body, so the request
 * is replayed without its upgrade headers.
 */
function withoutOffer(
  server: Server,
  { httpVersion, method, rawHeaders, url }: IncomingMessage,
  socket: Duplex,
  head: Buffer,
): void {
  const lines = [`${method} ${url} HTTP/${httpVersion}`, 'connection: close'];
  for (let i = 0; i < rawHeaders.length; i += 2) {
    const [name = '', value] = rawHeaders.slice(i, i + 2);
    if (!/^(?:upgrade|connection|http2-settings)$/i.test(name)) lines.push(`${name}: ${value}`);
  }
  // Pause first, or the replayed bytes would flow before the server listens for them.
  socket.pause();
  socket.unshift(Buffer.concat([Buffer.from(`${lines.join('\r\n')}\r\n\r\n`, 'latin1'), head]));
  server.emit('connection', socket);
  socket.resume();
}

/**
 * Returns true for a browser request that is cross-origin or targets a path that pages may not use.
 */
function isFromElsewhere({ headers }: IncomingMessage, ownPagesMay: boolean): boolean {
  const { origin, host } = headers;
  if (origin === undefined) return false;
  return !ownPagesMay || !URL.canParse(origin) || new URL(origin).host !== host?.toLowerCase();
}

/** Returns the request's path without the query. */
export const pathOf = (request: IncomingMessage): string => targetOf(request).path;

function answer(parts: HttpParts, request: IncomingMessage, response: ServerResponse): void {
  const path = pathOf(request);
  if (parts.tree !== undefined && path.startsWith('/v1/')) return parts.tree(request, response);
  // No other route takes a body, so discard it.
  request.resume();
  if (path === '/livez') {
    plain(response, 200, 'live\n');
  } else if (path === '/readyz') {
    const reason = parts.unready();
    plain(response, reason === null ? 200 : 503, `${reason ?? 'ready'}\n`);
  } else if (path === '/metrics' && parts.metrics !== null) {
    const { metrics } = parts;
    parts.admit(request, response, () => {
      tell(metrics, response).catch((error: unknown) => fail(parts, response, error));
    });
  } else if (parts.page !== null) {
    parts.page(request, response);
  } else {
    plain(response, 404, '');
  }
}

/** Responds after an unexpected exception. Nothing here writes to the tree, so the effect is none. */
function fail({ errors, page }: HttpParts, response: ServerResponse, error: unknown): void {
  errors.report(page === null ? 'http' : 'web', error, response.req.method ?? '');
  if (response.headersSent) response.destroy();
  else plain(response, 500, `${internalError('none').message}\n`);
}

async function tell(metrics: Metrics, response: ServerResponse): Promise<void> {
  plain(response, 200, await metrics.text(), metrics.contentType);
}

/**
 * Writes a status line directly to the socket and closes it. For sockets that the HTTP server does
 * not manage.
 */
export function refuse(socket: Duplex, status: string): void {
  if (socket.writableEnded) return;
  socket.on('error', () => socket.destroy());
  hangUp(socket, `HTTP/1.1 ${status}\r\nconnection: close\r\ncontent-length: 0\r\n\r\n`);
}

/**
 * Closes the socket after flushing it, and destroys it if the other side does not close in time.
 */
export function hangUp(socket: Duplex, lastWords: string | Uint8Array = ''): void {
  const patience = setTimeout(() => socket.destroy(), limits.farewellMs);
  socket.once('close', () => clearTimeout(patience));
  socket.end(lastWords);
  // Drain the input, or the other side's close would go unnoticed.
  socket.resume();
}
