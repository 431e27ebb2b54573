import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { getAdvice, truncateForMessage } from '../../../../base/index.ts';
import type { HttpRequestHead, TextResponse } from '../../../../io/system/index.ts';
import {
  type EtcdError,
  findJsonMethod,
  grpcCodes,
  type Method,
  methods,
} from '../../../../protocol/etcd/index.ts';
import {
  type BrowserRules,
  checkOrigin,
  discardBody,
  getHostRefusal,
  Problem,
  parseTarget,
} from '../../http/index.ts';
import type { Server } from '../../rpc/index.ts';
import { readCallMetadata, sendJsonError } from './json-http.ts';
import { sendError } from './json-message-stream.ts';
import { JsonTransport } from './json-transport.ts';

export type JsonGatewayDeps = {
  readonly server: Pick<Server, 'requiresSecret'>;
  readonly browsers: BrowserRules;
  /** Returns the transport of a socket, or the reason to reject the socket. */
  readonly admitSocket: (socket: Socket) => JsonTransport | EtcdError;
};

const allow = 'POST, OPTIONS';

export const isGatewayPath = (path: string): boolean => path.startsWith('/v3');

const denied = (message: string): EtcdError => ({ code: grpcCodes.permissionDenied, message });

/** Checks and routes the requests under `/v3`, `/v3beta` and `/v3alpha`. */
export class JsonGateway {
  readonly #deps: JsonGatewayDeps;

  constructor(deps: JsonGatewayDeps) {
    this.#deps = deps;
  }

  readonly onRequest = (request: IncomingMessage, response: ServerResponse): void => {
    const transport = this.#deps.admitSocket(request.socket);
    if (!(transport instanceof JsonTransport)) {
      response.shouldKeepAlive = false;
      return sendError(response, transport);
    }
    const method = this.findMethodOrRespond(request, response);
    if (method === undefined) discardBody(request);
    else transport.startCall(method, response);
  };

  /** Returns the method to call, unless it has responded to the request itself. */
  findMethodOrRespond(request: HttpRequestHead, response: TextResponse): Method | undefined {
    const { host, path } = parseTarget(request);
    try {
      checkOrigin(request, response, host, this.#deps.browsers);
    } catch (error) {
      if (!(error instanceof Problem)) throw error;
      return void sendJsonError(response, denied(error.message));
    }
    const found = findJsonMethod(path) ?? {
      code: grpcCodes.notFound,
      message: `unknown path ${truncateForMessage(path)}`,
    };
    if ('code' in found) return void sendJsonError(response, found);
    if (request.method !== 'POST') return void sendAllowed(request, response);
    const refusal = this.#hasCredentials(request, found)
      ? null
      : getHostRefusal(
          host,
          this.#deps.browsers,
          getAdvice(this.#deps.browsers.program).etcdHostOption,
        );
    if (refusal !== null) return void sendJsonError(response, denied(refusal));
    const coding = request.headers['content-encoding'] ?? 'identity';
    if (coding.toLowerCase() === 'identity') return found;
    const message = `Content-Encoding "${truncateForMessage(coding)}" is not supported: send the body uncompressed`;
    return void sendJsonError(response, { code: grpcCodes.unimplemented, message });
  }

  /** A page that reaches the node by DNS rebinding has no valid credentials, so these may use any host name. */
  #hasCredentials(request: HttpRequestHead, method: Method): boolean {
    if (!this.#deps.server.requiresSecret) return false;
    return method === methods.authenticate || readCallMetadata(request).token !== '';
  }
}

/** Responds to any method other than POST, including CORS preflight requests. */
function sendAllowed(request: HttpRequestHead, response: TextResponse): void {
  response.setHeader('allow', allow);
  if (request.method !== 'OPTIONS') {
    const message = `method ${request.method} is not allowed: use POST`;
    return sendJsonError(response, { code: grpcCodes.unimplemented, message }, 405);
  }
  if (response.hasHeader('access-control-allow-origin')) {
    response.setHeader('access-control-allow-methods', allow);
    response.setHeader('access-control-allow-headers', 'authorization, content-type');
    response.setHeader('access-control-max-age', '600');
  }
  response.writeHead(204);
  response.end('');
}
