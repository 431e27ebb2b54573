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

/** Takes over a connection that asked to leave HTTP. */
export type Upgrade = (request: IncomingMessage, socket: Duplex, head: Buffer) => void;

export type HttpParts = {
  readonly errors: InternalErrors;
  /** The path of an upgrade request, and who takes it. Any other is refused with 404. */
  readonly upgrades: ReadonlyMap<string, Upgrade>;
  /** Upgrades that pages of this very host may ask for too; a path's, or none. Absent: there are none. */
  readonly pageUpgrades?: (path: string) => Upgrade | undefined;
  /** Why this node should not be asked; `null`: it may be. */
  readonly unready: () => string | null;
  readonly metrics: Metrics | null;
  /** Calls `then` for whoever may see numbers, and answers everybody else. */
  readonly admit: (request: IncomingMessage, response: ServerResponse, then: () => void) => void;
  /** Takes every request below /v1, with its body; absent: there is nothing. */
  readonly tree?: (request: IncomingMessage, response: ServerResponse) => void;
  /** Answers every other request; `null`: 404. */
  readonly page: ((request: IncomingMessage, response: ServerResponse) => void) | null;
};

const headerBytesMax = 16 * 1024;

const asksForWebSocket = ({ headers }: IncomingMessage): boolean =>
  /\bwebsocket\b/i.test(headers.upgrade ?? '');

/** Later Nodes ask whether an offer is taken; others have each one left to `upgrade`. */
const options: ServerOptions & { shouldUpgradeCallback: typeof asksForWebSocket } = {
  maxHeaderSize: headerBytesMax,
  shouldUpgradeCallback: asksForWebSocket,
};

/** The HTTP side of a port, which listens and hands connections over: health questions, upgrades, and pages if there are any. */
export function createHttp(parts: HttpParts): Server {
  const server = createServer(options);
  const unanswered = new Unanswered();
  // Of a connection that says nothing. A WebSocket leaves it behind.
  server.timeout = limits.httpQuietMs;
  server.keepAliveTimeout = limits.httpKeptMs;
  // Of a request that comes byte by byte.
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
    // After an offer that was not taken, Node 26 loses what follows the request.
    if (request.headers.upgrade !== undefined) response.shouldKeepAlive = false;
    guarded(request, response);
  });
  server.on('checkContinue', (request, response) => {
    unanswered.add(response);
    // Who is refused sends no body, and nobody knows whether what comes next is one.
    response.shouldKeepAlive = false;
    guarded(request, response);
  });
  const upgrade: Upgrade = (request, socket, head) => {
    if (unanswered.at(socket) !== undefined) return void socket.destroy();
    if (!asksForWebSocket(request)) return withoutOffer(server, request, socket, head);
    // Node has taken its own listener off.
    socket.on('timeout', () => socket.destroy());
    const path = pathOf(request);
    const forPages = parts.pageUpgrades?.(path);
    const take = forPages ?? parts.upgrades.get(path);
    if (take === undefined) refuse(socket, '404 Not Found');
    // Browsers alone say where they come from, and let any page open a WebSocket to any host: a page
    // from anywhere could else write to a cluster on its reader's own machine, or read from it.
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

/** What each connection still has to answer. A client would take what is said besides for the answer to that. */
class Unanswered {
  readonly #all = new WeakMap<Duplex, Set<ServerResponse>>();

  add(response: ServerResponse): void {
    const { socket } = response.req;
    const all = this.#all.get(socket) ?? new Set();
    this.#all.set(socket, all.add(response));
    response.once('close', () => all.delete(response));
  }

  /** The first of them. */
  at(socket: Duplex): ServerResponse | undefined {
    return this.#all.get(socket)?.values().next().value;
  }
}

/** What Node's parser objects to. */
function statusFor({ code, rawPacket }: NodeJS.ErrnoException & { rawPacket?: Buffer }): string {
  if (code === 'HPE_HEADER_OVERFLOW') return '431 Request Header Fields Too Large';
  if (code === 'ERR_HTTP_REQUEST_TIMEOUT') return '408 Request Timeout';
  const isOtherMethod = /^[A-Z]+ \S+ HTTP\/1\.[01]\r?\n/.test(rawPacket?.toString('latin1') ?? '');
  if (code === 'HPE_INVALID_METHOD' && isOtherMethod) return '501 Not Implemented';
  return '400 Bad Request';
}

/**
 * Whoever offers another protocol, as `curl --http2` does, may be answered in this one (RFC 9110, 7.8). Node's parser has
 * let go of the connection, in the middle of a body perhaps: it reads the request again, without the offer.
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
  // Paused, or the bytes put back would flow before the server listens for them.
  socket.pause();
  socket.unshift(Buffer.concat([Buffer.from(`${lines.join('\r\n')}\r\n\r\n`, 'latin1'), head]));
  server.emit('connection', socket);
  socket.resume();
}

/** A page asks: of another host, or where no page may. */
function isFromElsewhere({ headers }: IncomingMessage, ownPagesMay: boolean): boolean {
  const { origin, host } = headers;
  if (origin === undefined) return false;
  return !ownPagesMay || !URL.canParse(origin) || new URL(origin).host !== host?.toLowerCase();
}

/** The path a request asks for, without its query. */
export const pathOf = (request: IncomingMessage): string => targetOf(request).path;

function answer(parts: HttpParts, request: IncomingMessage, response: ServerResponse): void {
  const path = pathOf(request);
  if (parts.tree !== undefined && path.startsWith('/v1/')) return parts.tree(request, response);
  // Nothing else takes a body; what comes of one is read and thrown away.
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

/** Ends a connection that is HTTP no more, or never was, with a status line. */
export function refuse(socket: Duplex, status: string): void {
  if (socket.writableEnded) return;
  socket.on('error', () => socket.destroy());
  hangUp(socket, `HTTP/1.1 ${status}\r\nconnection: close\r\ncontent-length: 0\r\n\r\n`);
}

/** Closes after what was written, and does not wait long for the other side to do the same. */
export function hangUp(socket: Duplex, lastWords: string | Uint8Array = ''): void {
  const patience = setTimeout(() => socket.destroy(), limits.farewellMs);
  socket.once('close', () => clearTimeout(patience));
  socket.end(lastWords);
  // Unread, what still comes would hide that the other side has closed.
  socket.resume();
}
