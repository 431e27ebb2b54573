import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { type ClusterError, type Effect, internalError } from '../../../base/index.ts';
import type { Server } from '../rpc/index.ts';
import { send } from './answer.ts';
import { discard } from './body.ts';
import { type BrowserRules, checkHost, checkOrigin } from './browsers.ts';
import { type Call, type ConnectionParts, HttpConnection } from './connection.ts';
import type { Exchange } from './exchange.ts';
import { takeKeys } from './keys.ts';
import { Problem } from './problem.ts';
import { read } from './read.ts';
import { challenge, type Session } from './session.ts';
import { Parameters, type Target, targetOf, treePath } from './target.ts';
import { transact } from './transaction.ts';
import { watch } from './watch.ts';
import { endOf, events, formFor, Texts } from './watch-forms.ts';
import { put, remove } from './write.ts';

export type HttpInterfaceParts = Omit<ConnectionParts, 'server' | 'texts' | 'errors'> & {
  readonly server: Pick<Server, 'openNative' | 'node' | 'guarded' | 'errors'>;
  readonly browsers: BrowserRules;
  /** Called once per connection. Returns the reason to reject it, or `null` to accept it. */
  readonly welcome: (socket: Socket) => NotWelcome | null;
  /** Returns the request's secret, or an empty string if it has none. */
  readonly secretIn: (request: IncomingMessage) => string;
};

/** The status and reason with which a connection is rejected. */
export type NotWelcome = { readonly status: 403 | 503; readonly why: string };

/** The handler for one method of a resource, and the query parameters that it accepts. */
type Method = {
  /** Returns why the client may not do this. It runs before the parameters and the body are read. */
  readonly authorize: (client: Session['client'], path: string) => ClusterError | null;
  readonly parameters: readonly string[];
  readonly answer: (exchange: Exchange, path: string) => Promise<void>;
};

const toRead: Method['authorize'] = (client) => client.refusalTo('read');
const toWrite: Method['authorize'] = (client, path) => client.refusalToWrite(path);

const get: Method = {
  authorize: toRead,
  parameters: ['revision', 'local', 'recursive'],
  answer: read,
};

type Methods = { readonly [method: string]: Method };

const tree: Methods = {
  GET: get,
  HEAD: get,
  PUT: { authorize: toWrite, parameters: ['length'], answer: put },
  DELETE: { authorize: toWrite, parameters: [], answer: remove },
};

const watching: Methods = {
  GET: { authorize: toRead, parameters: ['glob', 'from', 'wait'], answer: watch },
};

const transactions: Methods = {
  POST: { authorize: (client) => client.refusalTo('write'), parameters: [], answer: transact },
};

const keys: Methods = {
  POST: {
    authorize: (client, space) => client.refusalToTakeKeys(space),
    parameters: ['n', 'form', 'start', 'skip'],
    answer: takeKeys,
  },
};

/**
 * Serves the routes under `/v1`, for clients that do not use the library. See docs/guides/http.md.
 */
export class HttpInterface {
  readonly #parts: HttpInterfaceParts;
  readonly #texts = new Texts();
  readonly #connections = new Map<Duplex, HttpConnection>();

  constructor(parts: HttpInterfaceParts) {
    this.#parts = parts;
  }

  /** The connections that have sent a request to this API. */
  get connections(): ReadonlyMap<Duplex, HttpConnection> {
    return this.#connections;
  }

  readonly take = (request: IncomingMessage, response: ServerResponse): void => {
    const { socket } = request;
    let connection = this.#connections.get(socket);
    if (connection === undefined) {
      const refusal = this.#parts.welcome(socket);
      if (refusal !== null) return turnAway(request, response, refusal);
      connection = new HttpConnection(
        { ...this.#parts, texts: this.#texts, errors: this.#parts.server.errors },
        socket,
        this.#answer,
      );
      this.#connections.set(socket, connection);
      socket.once('close', () => this.#connections.delete(socket));
    }
    connection.take({ request, response });
  };

  readonly #answer = async (call: Call, connection: HttpConnection): Promise<void> => {
    const { request, response } = call;
    try {
      await this.#do(call, connection);
    } catch (error) {
      const problem = this.#problemFor(request, error, 'none');
      // The headers are already sent, so close the connection to show that the response is
      // incomplete.
      if (response.headersSent) return void request.socket.destroy();
      refuse(request, response, problem);
    }
  };

  #problemFor(request: IncomingMessage, error: unknown, effect: Effect): Problem {
    if (error instanceof Problem) return error;
    this.#parts.server.errors.report('http', error, request.method ?? '');
    const { code, message } = internalError(effect);
    return new Problem(code, message);
  }

  async #do({ request, response }: Call, connection: HttpConnection): Promise<void> {
    const { browsers, secretIn, server } = this.#parts;
    const target = targetOf(request);
    checkOrigin(request, response, target.host, browsers);
    const { methods, path } = resourceAt(target);
    const allow = `${Object.keys(methods).join(', ')}, OPTIONS`;
    const method = methods[request.method ?? ''];
    // Browsers send preflight requests without credentials.
    if (request.method === 'OPTIONS') return offer(response, allow);
    const secret = server.guarded ? secretIn(request) : '';
    if (secret === '') checkHost(target.host, browsers, server.guarded);
    if (method === undefined) {
      const words = `Method ${request.method} is not allowed here: use one of ${allow}`;
      throw new Problem('ERR_UNKNOWN_VERB', words, { status: 405, headers: { allow } });
    }
    if (connection.isQuiet)
      throw new Problem('ERR_STOPPED', 'This node is shutting down: retry on another node');
    const session = await connection.session(secret);
    const { writes } = session;
    try {
      const why = method.authorize(session.client, path);
      if (why !== null) throw new Problem(why.code, why.message);
      const parameters = new Parameters(target.query, method.parameters);
      await method.answer({ request, response, connection, session, parameters }, path);
    } catch (thrown) {
      const error = this.#problemFor(request, thrown, session.writes > writes ? 'unknown' : 'none');
      if (error.code === 'ERR_ACCESS_DENIED') {
        // The secret may have new permissions or belong to another client by now.
        connection.forgetSession();
        if (secret === '') {
          throw new Problem(error.code, error.message, { status: 401, headers: challenge });
        }
      }
      throw error;
    }
  }
}

function turnAway(
  request: IncomingMessage,
  response: ServerResponse,
  { status, why }: NotWelcome,
): void {
  response.shouldKeepAlive = false;
  const code = status === 403 ? 'ERR_ACCESS_DENIED' : 'ERR_OVERLOADED';
  refuse(request, response, new Problem(code, why, { status }));
}

function refuse(request: IncomingMessage, response: ServerResponse, problem: Problem): void {
  discard(request);
  // A browser's EventSource never reconnects after a response that is not an event stream.
  if (problem.status === 503 && formFor(request) === events) {
    return send(response, 200, events.type, events.mark(endOf(problem)));
  }
  send(response, problem.status, 'application/problem+json', problem.json, problem.headers);
}

/** @throws Problem if no route matches. */
function resourceAt({ path }: Target) {
  const found = /^\/v1\/tree(?:$|(\/.*))/.exec(path);
  if (found !== null) return { methods: tree, path: treePath(found[1] ?? '') };
  const space = /^\/v1\/keys(\/.+)/.exec(path)?.[1];
  if (space !== undefined) return { methods: keys, path: treePath(space).slice(1) };
  if (path === '/v1/watch') return { methods: watching, path };
  if (path === '/v1/transaction') return { methods: transactions, path };
  const there = '/v1/tree/PATH, /v1/watch, /v1/transaction and /v1/keys/SPACE';
  const words = `No route matches ${path.slice(0, 80)}: the routes are ${there}`;
  throw new Problem('ERR_UNKNOWN_VERB', words, { status: 404 });
}

/** Responds to OPTIONS, including CORS preflight requests. */
function offer(response: ServerResponse, allow: string): void {
  if (response.hasHeader('access-control-allow-origin')) {
    const headers = 'authorization, content-type, if-match, if-none-match, last-event-id';
    response.setHeader('access-control-allow-methods', allow);
    response.setHeader('access-control-allow-headers', headers);
    response.setHeader('access-control-max-age', '600');
  }
  response.writeHead(204, { allow });
  response.end();
}
