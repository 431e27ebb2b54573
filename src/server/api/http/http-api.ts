import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { type ClusterError, type Effect, internalError } from '../../../base/index.ts';
import { CatalogError, isCatalogPath, parseCatalogQuery } from '../../../core/catalog/index.ts';
import type { Server } from '../rpc/index.ts';
import { discardBody } from './body.ts';
import { type BrowserRules, checkHost, checkOrigin } from './browsers.ts';
import { getConsulToken, NodeCatalog } from './catalog.ts';
import { readChangeHeaders } from './change-headers.ts';
import { type ConnectionDeps, HttpConnection } from './connection.ts';
import { removeFileOrTree } from './delete-tree.ts';
import type { Exchange } from './exchange.ts';
import { Problem } from './problem.ts';
import { addJob } from './queue.ts';
import { read } from './read.ts';
import { send } from './response.ts';
import { authChallengeHeaders, type HttpSession } from './session.ts';
import { decodeTreePath, parseTarget, QueryParameters, type RequestTarget } from './target.ts';
import { transact } from './transaction.ts';
import { watch } from './watch.ts';
import {
  EventTextCache,
  eventStreamFormat,
  selectWatchFormat,
  toEndEvent,
} from './watch-formats.ts';
import { put, revokeLease, takeKeys } from './write.ts';

export type HttpApiDeps = Omit<ConnectionDeps, 'eventTextCache'> & {
  readonly server: Pick<Server, 'memory' | 'requiresSecret'>;
  readonly browserRules: BrowserRules;
  /** True if the requests come from the web view's own pages. */
  readonly isWebView?: boolean;
  /** Called once per connection. Returns the reason to reject it, or `null` to accept it. */
  readonly admitClient: (socket: Socket) => ConnectionRejection | null;
  /** Returns the request's secret, or an empty string if it has none. */
  readonly extractSecret: (request: IncomingMessage) => string;
};

/** The status and reason with which a connection is rejected. */
export type ConnectionRejection = { readonly status: 403 | 503; readonly reason: string };

/** The handler for one method of a resource, and the query parameters that it accepts. */
type MethodHandler = {
  /** Returns why the client may not do this. It runs before the parameters and the body are read. */
  readonly authorize: (client: HttpSession['client'], path: string) => ClusterError | null;
  readonly parameters: readonly string[];
  readonly handle: (exchange: Exchange, path: string) => Promise<void>;
};

const authorizeRead: MethodHandler['authorize'] = (client) => client.getRefusal('read');
const authorizeWrite: MethodHandler['authorize'] = (client, path) => client.getWriteRefusal(path);

const get: MethodHandler = {
  authorize: authorizeRead,
  parameters: ['revision', 'local', 'recursive'],
  handle: read,
};

type MethodHandlers = { readonly [method: string]: MethodHandler };

const tree: MethodHandlers = {
  GET: get,
  HEAD: get,
  PUT: { authorize: authorizeWrite, parameters: ['length', 'ttl'], handle: put },
  DELETE: {
    // The permission for the path depends on `recursive`, so the handler checks it.
    authorize: (client) => client.getRefusal('write'),
    parameters: ['recursive', 'guard'],
    handle: removeFileOrTree,
  },
};

const watching: MethodHandlers = {
  GET: {
    authorize: authorizeRead,
    parameters: ['glob', 'from', 'wait', 'transactions'],
    handle: watch,
  },
};

const transactions: MethodHandlers = {
  POST: { authorize: (client) => client.getRefusal('write'), parameters: [], handle: transact },
};

const queues: MethodHandlers = {
  POST: { authorize: (client) => client.getRefusal('write'), parameters: [], handle: addJob },
};

const leases: MethodHandlers = {
  DELETE: {
    authorize: (client) => client.getRefusal('write'),
    parameters: [],
    handle: revokeLease,
  },
};

const keys: MethodHandlers = {
  POST: {
    authorize: (client, space) => client.getTakeKeysRefusal(space),
    parameters: ['n', 'form', 'start', 'skip'],
    handle: takeKeys,
  },
};

type Route = {
  readonly name: string;
  /** Its group, if it has one, captures the handler's argument. */
  readonly pattern: RegExp;
  readonly decode?: (argument: string) => string;
  readonly methods: MethodHandlers;
};

export const routes: readonly Route[] = [
  {
    name: '/v1/tree/PATH',
    pattern: /^\/v1\/tree(?:$|(\/.*))/,
    decode: decodeTreePath,
    methods: tree,
  },
  { name: '/v1/watch', pattern: /^\/v1\/watch$/, methods: watching },
  { name: '/v1/transaction', pattern: /^\/v1\/transaction$/, methods: transactions },
  {
    name: '/v1/queue/PATH',
    pattern: /^\/v1\/queue(\/.+)/,
    decode: decodeTreePath,
    methods: queues,
  },
  { name: '/v1/leases/ID', pattern: /^\/v1\/leases\/(.+)/, methods: leases },
  {
    name: '/v1/keys/SPACE',
    pattern: /^\/v1\/keys(\/.+)/,
    decode: (space) => decodeTreePath(space).slice(1),
    methods: keys,
  },
];

/**
 * Serves the routes under `/v1`, for clients that do not use the library. See docs/guides/http.md.
 */
export class HttpApi {
  readonly #deps: HttpApiDeps;
  readonly #eventTextCache = new EventTextCache();
  readonly #connections = new Map<Duplex, HttpConnection>();
  readonly #catalog: NodeCatalog;
  readonly #unsubscribeDiverged: () => void;

  constructor(deps: HttpApiDeps) {
    this.#deps = deps;
    this.#catalog = new NodeCatalog(deps.server, deps.clock);
    this.#unsubscribeDiverged = deps.server.node.onDiverged(() => this.#eventTextCache.clear());
  }

  /** Frees what outlives the connections. */
  stop(): void {
    this.#catalog.stop();
    this.#unsubscribeDiverged();
  }

  /** The connections that have sent a request to this API. */
  get connections(): ReadonlyMap<Duplex, HttpConnection> {
    return this.#connections;
  }

  readonly onRequest = (request: IncomingMessage, response: ServerResponse): void => {
    const { socket } = request;
    let connection = this.#connections.get(socket);
    if (connection === undefined) {
      const refusal = this.#deps.admitClient(socket);
      if (refusal !== null) return rejectConnection(request, response, refusal);
      connection = new HttpConnection(
        { ...this.#deps, eventTextCache: this.#eventTextCache },
        request,
      );
      this.#connections.set(socket, connection);
      socket.once('close', () => this.#connections.delete(socket));
    }
    this.#handle(request, response, connection).catch((error: unknown) =>
      connection.abortWithError(error),
    );
  };

  async #handle(
    request: IncomingMessage,
    response: ServerResponse,
    connection: HttpConnection,
  ): Promise<void> {
    connection.beginRequest(request);
    try {
      await this.#dispatch(request, response, connection);
    } catch (error) {
      const problem = this.#toProblem(request, error, 'none');
      // The headers are already sent, so close the connection to show that the response is
      // incomplete.
      if (response.headersSent) return void request.socket.destroy();
      sendProblem(request, response, problem);
    } finally {
      connection.endRequest();
    }
  }

  #toProblem(request: IncomingMessage, error: unknown, effect: Effect): Problem {
    if (error instanceof Problem) return error;
    if (error instanceof CatalogError) {
      return new Problem(error.code, error.message, { status: error.status });
    }
    this.#deps.server.errors.report('http', error, request.method ?? '');
    const { code, message } = internalError(effect);
    return new Problem(code, message);
  }

  async #dispatch(
    request: IncomingMessage,
    response: ServerResponse,
    connection: HttpConnection,
  ): Promise<void> {
    const { browserRules, extractSecret, server } = this.#deps;
    const target = parseTarget(request);
    checkOrigin(request, response, target.host, browserRules);
    const isCatalog = isCatalogPath(target.path);
    const { methods, path } = isCatalog ? this.#resolveCatalogRoute(target) : resolveRoute(target);
    const allow = `${Object.keys(methods).join(', ')}, OPTIONS`;
    // The catalog rejects other methods itself, with an explanation for Consul's clients.
    const method = methods[isCatalog ? 'GET' : (request.method ?? '')];
    // Browsers send preflight requests without credentials.
    if (request.method === 'OPTIONS') return sendOptions(response, allow);
    const secret = server.requiresSecret
      ? (isCatalog && getConsulToken(request)) || extractSecret(request)
      : '';
    if (secret === '') checkHost(target.host, browserRules, server.requiresSecret);
    if (method === undefined) {
      const detail = `Method ${request.method} is not allowed here: use one of ${allow}`;
      throw new Problem('ERR_UNKNOWN_VERB', detail, { status: 405, headers: { allow } });
    }
    if (connection.isShuttingDown)
      throw new Problem('ERR_STOPPED', 'This node is shutting down: retry on another node');
    const session = await connection.getSession(secret);
    const { sentWriteCount } = session;
    try {
      const reason = method.authorize(session.client, path);
      if (reason !== null) throw new Problem(reason.code, reason.message);
      const parameters = new QueryParameters(isCatalog ? '' : target.query, method.parameters);
      session.change = readChangeHeaders(request, response, session, this.#deps.isWebView);
      await method.handle({ request, response, connection, session, parameters }, path);
    } catch (thrown) {
      const error = this.#toProblem(
        request,
        thrown,
        session.sentWriteCount > sentWriteCount ? 'unknown' : 'none',
      );
      if (error.code === 'ERR_ACCESS_DENIED') {
        // Authenticate the next request again, because the secret may by now have different
        // permissions or belong to another client.
        connection.closeSession();
        if (secret === '') {
          throw new Problem(error.code, error.message, {
            status: 401,
            headers: authChallengeHeaders,
          });
        }
      }
      throw error;
    }
  }

  /** The catalog parses its own query string, because Consul's rules for it differ from ours. */
  #resolveCatalogRoute({ path, query }: RequestTarget): ReturnType<typeof resolveRoute> {
    const handle = async (exchange: Exchange): Promise<void> =>
      this.#catalog.respond(
        exchange,
        parseCatalogQuery(exchange.request.method ?? '', path, query),
      );
    const handler = { authorize: authorizeRead, parameters: [], handle };
    return { methods: { GET: handler, HEAD: handler }, path };
  }
}

function rejectConnection(
  request: IncomingMessage,
  response: ServerResponse,
  { status, reason }: ConnectionRejection,
): void {
  response.shouldKeepAlive = false;
  const code = status === 403 ? 'ERR_ACCESS_DENIED' : 'ERR_OVERLOADED';
  sendProblem(request, response, new Problem(code, reason, { status }));
}

export function sendProblem(
  request: IncomingMessage,
  response: ServerResponse,
  problem: Problem,
): void {
  discardBody(request);
  // A browser's EventSource never reconnects after a response that is not an event stream.
  if (problem.status === 503 && selectWatchFormat(request) === eventStreamFormat) {
    return send(
      response,
      200,
      eventStreamFormat.contentType,
      eventStreamFormat.formatControlEvent(toEndEvent(problem)),
    );
  }
  send(response, problem.status, 'application/problem+json', problem.json, problem.headers);
}

export const isApiPath = (path: string): boolean => path.startsWith('/v1/');

/** @throws Problem if no route matches. */
function resolveRoute({ path }: RequestTarget) {
  for (const { pattern, methods, decode } of routes) {
    const match = pattern.exec(path);
    if (match !== null) return { methods, path: decode?.(match[1] ?? '') ?? match[1] ?? path };
  }
  const names = routes.map(({ name }) => name);
  const detail = `No route matches ${path.slice(0, 80)}: the routes are ${names.slice(0, -1).join(', ')} and ${names.at(-1)}`;
  throw new Problem('ERR_UNKNOWN_VERB', detail, { status: 404 });
}

/** Responds to OPTIONS, including CORS preflight requests. */
function sendOptions(response: ServerResponse, allow: string): void {
  if (response.hasHeader('access-control-allow-origin')) {
    const headers =
      'authorization, content-type, doozer-change, doozer-purpose, if-match, if-none-match, last-event-id';
    response.setHeader('access-control-allow-methods', allow);
    response.setHeader('access-control-allow-headers', headers);
    response.setHeader('access-control-max-age', '600');
  }
  response.writeHead(204, { allow });
  response.end();
}
