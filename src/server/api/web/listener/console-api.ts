import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import type { Clock } from '../../../../io/interfaces/index.ts';
import { sendText } from '../../../../io/system/index.ts';
import {
  type ConnectionRejection,
  discardBody,
  type HostRules,
  HttpApi,
} from '../../http/index.ts';
import { authenticateRequest, extractSecret } from '../../listeners/index.ts';
import type { Server } from '../../rpc/index.ts';

/** The prefix of the HTTP API on the web port, where `/v1/` is the URL of a directory in the tree. */
export const consoleApiPath = '/$api';

export type ConsoleApiDeps = {
  readonly server: Server;
  readonly clock: Clock;
  readonly hostRules: HostRules;
  readonly admitClient: (socket: Socket) => ConnectionRejection | null;
};

/**
 * Returns true for a request from the console's scripts. A page of another origin cannot add this
 * header without a CORS preflight, which the web port never grants.
 */
export const isConsoleRequest = ({ headers }: IncomingMessage): boolean =>
  headers['doozer-console'] !== undefined &&
  (headers['sec-fetch-site'] ?? 'same-origin') === 'same-origin';

/**
 * Serves the HTTP API to the console under the page's own origin, so that it works wherever the page
 * does. It exists only if editing is enabled.
 */
export class ConsoleApi {
  readonly #deps: ConsoleApiDeps;
  readonly #api: HttpApi;

  constructor(deps: ConsoleApiDeps) {
    this.#deps = deps;
    const { server, clock, hostRules, admitClient } = deps;
    this.#api = new HttpApi({
      server,
      clock,
      extractSecret: (request) => extractSecret(server, request),
      browserRules: { ...hostRules, origins: [], webPort: () => null },
      admitClient,
      isWebView: true,
    });
  }

  getClientName(socket: Socket): string {
    return this.#api.connections.get(socket)?.usage.client?.author.name ?? '';
  }

  stop(): void {
    this.#api.stop();
  }

  readonly onRequest = (request: IncomingMessage, response: ServerResponse): void => {
    if (!isConsoleRequest(request)) {
      discardBody(request);
      const hint = "other clients can use /v1 on the node's --listen port";
      return sendText(response, 403, `Only the web view's own pages may use this path; ${hint}.\n`);
    }
    const forward = (): void => {
      request.url = (request.url ?? '').replace(consoleApiPath, '');
      this.#api.onRequest(request, response);
    };
    // The API's own challenge is Basic, which would open the browser's password prompt.
    authenticateRequest(this.#deps, request, response, forward, 'Bearer');
  };
}
