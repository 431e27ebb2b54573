import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { Registry } from 'prom-client';
import { type InternalErrors, isOwnHost, limits } from '../../base/index.ts';
import { listedJson } from '../../core/services/index.ts';
import { addressOf, listenOn, plain } from '../../io/system/index.ts';
import { hopName } from './proxy/head.ts';
import type { Table } from './table.ts';

/** The admin port, which serves health checks, metrics and the service table. */
export class AdminPort {
  readonly #server: Server;
  readonly #table: Table;
  readonly #registry: Registry;

  constructor(table: Table, registry: Registry, errors: InternalErrors) {
    this.#table = table;
    this.#registry = registry;
    this.#server = createServer((request, response) => {
      this.#answer(request, response).catch((error: unknown) => {
        errors.report('admin', error, request.method ?? '');
        if (response.headersSent) response.destroy();
        else plain(response, 500, "Internal error: see the gateway's log.\n");
      });
    });
    this.#server.maxConnections = limits.adminConnectionsMax;
  }

  /** Resolves with the bound address. @throws the errors of `listenOn`. */
  async listen(address: string): Promise<string> {
    await listenOn(this.#server, address);
    return addressOf(this.#server);
  }

  close(): void {
    this.#server.close();
    this.#server.closeAllConnections();
  }

  async #answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    request.resume();
    const { headers, method = '', url = '' } = request;
    // Any client that may register an instance can register this port. Every release of the gateway sets this header.
    if (headers['cdn-loop']?.includes(hopName)) {
      return plain(response, 403, 'The admin port does not accept requests through a gateway.\n');
    }
    // Prevents DNS rebinding, which would let any web page read this port.
    if (!isOwnHost(headers.host ?? '')) {
      return plain(response, 403, 'The Host header must be an IP address or localhost.\n');
    }
    if (method !== 'GET' && method !== 'HEAD') return plain(response, 405, '');
    switch (url.replace(/\?.*$/, '')) {
      case '/livez':
        return plain(response, 200, 'live\n');
      case '/readyz':
        return this.#table.isKnown
          ? plain(response, 200, 'ready\n')
          : plain(response, 503, 'no table yet\n');
      case '/metrics':
        return plain(response, 200, await this.#registry.metrics(), this.#registry.contentType);
      case '/services':
        return this.#services(response);
      default:
        return plain(response, 404, 'Not found. Try /services, /metrics, /livez or /readyz.\n');
    }
  }

  #services(response: ServerResponse): void {
    const { ageMs, cluster, isKnown } = this.#table;
    if (!isKnown) return plain(response, 503, 'no table yet\n');
    const services = Object.fromEntries(
      this.#table.list().map(([name, instances]) => [name, instances.map(listedJson)]),
    );
    const text = JSON.stringify({ ageMs: ageMs && Math.round(ageMs), cluster, services });
    plain(response, 200, `${text}\n`, 'application/json');
  }
}
