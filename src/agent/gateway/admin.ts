import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { Registry } from 'prom-client';
import {
  type InternalErrors,
  isClaimableHostName,
  isLocalHostName,
  limits,
  toHostName,
} from '../../base/index.ts';
import { CatalogError, isCatalogPath, parseCatalogQuery } from '../../core/catalog/index.ts';
import { listedToJson } from '../../core/services/index.ts';
import { CatalogServer } from '../../io/catalog/index.ts';
import {
  getBoundAddress,
  listenOn,
  listMachineNames,
  sendText,
  systemClock,
} from '../../io/system/index.ts';
import { type ClientPolicy, createClientPolicy } from './proxy/client-policy.ts';
import { hopName } from './proxy/head.ts';
import type { GatewayTable } from './table.ts';

/** A load balancer checks at least twice in this time. */
const pollWindowMs = 60_000;

/** The paths besides the catalog that show the registry. */
const tablePaths: readonly string[] = ['/services', '/inherited'];
const hostRefusal = 'The Host header must be an IP address or localhost.\n';
const isLoopbackClient = createClientPolicy();

/** The admin port, which serves health checks, metrics, the service table and the catalog. */
export class AdminPort {
  readonly #server: Server;
  readonly #table: GatewayTable;
  readonly #registry: Registry;
  readonly #catalog: CatalogServer;
  readonly #mayReadRegistry: ClientPolicy;
  /** The times of the last two successful responses to `/readyz`. */
  #readyAtMs: readonly number[] = [];
  #isStopping = false;

  constructor(
    table: GatewayTable,
    registry: Registry,
    errors: InternalErrors,
    mayReadRegistry = isLoopbackClient,
  ) {
    this.#mayReadRegistry = mayReadRegistry;
    this.#table = table;
    this.#registry = registry;
    const clock = systemClock();
    this.#catalog = new CatalogServer(table, clock);
    let clearedAtMs = clock.now();
    table.onChange(() => {
      this.#catalog.notifyChange();
      if (clock.now() - clearedAtMs < limits.catalogIdleMs) return;
      // The responses for removed services would otherwise stay until the cache is full.
      this.#catalog.clearCache();
      clearedAtMs = clock.now();
    });
    this.#server = createServer((request, response) => {
      this.#handle(request, response).catch((error: unknown) => {
        errors.report('admin', error, request.method ?? '');
        if (response.headersSent) response.destroy();
        else sendText(response, 500, "Internal error: see the gateway's log.\n");
      });
    });
    this.#server.maxConnections = limits.adminConnectionsMax;
  }

  /** Resolves with the bound address. @throws the errors of `listenOn`. */
  async listen(address: string): Promise<string> {
    await listenOn(this.#server, address);
    return getBoundAddress(this.#server);
  }

  /** True if `/readyz` is checked repeatedly, unlike by a script that waits for the start. */
  get isReadinessPolled(): boolean {
    return this.#readyAtMs.filter((atMs) => performance.now() - atMs < pollWindowMs).length > 1;
  }

  failReadiness(): void {
    this.#isStopping = true;
  }

  close(): void {
    this.#server.close();
    this.#server.closeAllConnections();
  }

  async #handle(request: IncomingMessage, response: ServerResponse): Promise<void> {
    request.resume();
    const { headers, method = '', url = '' } = request;
    // Reject requests that came through a gateway, because any client with permission to register
    // instances could register this port as a service. Every gateway release sets this header.
    if (headers['cdn-loop']?.includes(hopName)) {
      return sendText(
        response,
        403,
        'The admin port does not accept requests through a gateway.\n',
      );
    }
    // Prevents DNS rebinding, which would let any web page read this port.
    if (!isLocalHostName(headers.host ?? '')) return sendText(response, 403, hostRefusal);
    const [path = '', query = ''] = url.split(/\?(.*)/s);
    const showsRegistry = isCatalogPath(path) || tablePaths.includes(path);
    const refusal = showsRegistry ? this.#getRegistryRefusal(request) : null;
    if (refusal !== null) return sendText(response, 403, refusal);
    if (isCatalogPath(path)) return this.#sendCatalog(response, method, path, query);
    if (method !== 'GET' && method !== 'HEAD') return sendText(response, 405, '');
    switch (path) {
      case '/livez':
        return sendText(response, 200, 'live\n');
      case '/readyz':
        return this.#sendReadiness(response);
      case '/metrics':
        return sendText(response, 200, await this.#registry.metrics(), this.#registry.contentType);
      case '/services':
        return this.#sendServices(response);
      case '/inherited':
        return this.#sendInherited(response);
      default:
        return sendText(response, 404, 'Not found. Try /services, /metrics, /livez or /readyz.\n');
    }
  }

  /** The gateway has read the registry with its own secret, and the client has shown none. */
  #getRegistryRefusal({ headers, socket }: IncomingMessage): string | null {
    const { remoteAddress = '' } = socket;
    if (!this.#mayReadRegistry(remoteAddress, headers))
      return 'This client may not read the registry: to allow it, start the gateway with --admin-clients loopback --admin-clients NETWORK.\n';
    const host = headers.host ?? '';
    const mayBeRebound =
      isClaimableHostName(host) &&
      isLoopbackClient(remoteAddress, {}) &&
      !listMachineNames().includes(toHostName(host));
    return mayBeRebound ? hostRefusal : null;
  }

  #sendReadiness(response: ServerResponse): void {
    if (this.#isStopping) return sendText(response, 503, 'stopping\n');
    if (!this.#table.isLoaded) return sendText(response, 503, 'no table yet\n');
    this.#readyAtMs = [...this.#readyAtMs.slice(-1), performance.now()];
    sendText(response, 200, 'ready\n');
  }

  async #sendCatalog(
    response: ServerResponse,
    method: string,
    path: string,
    queryText: string,
  ): Promise<void> {
    try {
      const query = parseCatalogQuery(method, path, queryText);
      if (query.consistency === 'consistent') {
        const text = 'A gateway serves its own copy: omit "consistent", or query a node.\n';
        return sendText(response, 400, text);
      }
      // An empty list would make a proxy remove its routes.
      if (!this.#table.isLoaded) return sendText(response, 503, 'no table yet\n');
      const stalenessMs = () => this.#table.ageMs;
      await this.#catalog.respond({ query, response, authorize: () => null, stalenessMs });
    } catch (error) {
      if (!(error instanceof CatalogError)) throw error;
      sendText(response, error.status, `${error.message}\n`);
    }
  }

  /** Uses the format of `doozer export --format consul`, which has whole paths. */
  #sendInherited(response: ServerResponse): void {
    const files = [...this.#table.inherited.values()].map(({ body, path }) => ({
      key: path.slice(1),
      flags: 0,
      value: Buffer.from(body).toString('base64'),
    }));
    sendText(response, 200, `${JSON.stringify(files)}\n`, 'application/json');
  }

  #sendServices(response: ServerResponse): void {
    const { ageMs, cluster, isLoaded } = this.#table;
    if (!isLoaded) return sendText(response, 503, 'no table yet\n');
    const services = Object.fromEntries(
      this.#table.list().map(([name, instances]) => [name, instances.map(listedToJson)]),
    );
    const text = JSON.stringify({ ageMs: ageMs && Math.round(ageMs), cluster, services });
    sendText(response, 200, `${text}\n`, 'application/json');
  }
}
