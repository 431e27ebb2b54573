import type { IncomingMessage } from 'node:http';
import { limits } from '../../../base/index.ts';
import type { CatalogQuery, ServiceFilter } from '../../../core/catalog/index.ts';
import { serviceDirectory, servicesDirectory } from '../../../core/services/index.ts';
import { CatalogServer } from '../../../io/catalog/index.ts';
import type { Clock, Timer } from '../../../io/interfaces/index.ts';
import { estimates, type Server, ServicesTooLargeError } from '../rpc/index.ts';
import type { Exchange } from './exchange.ts';
import { Problem } from './problem.ts';
import { ServiceMirror } from './service-mirror.ts';
import type { HttpSession } from './session.ts';

type Client = HttpSession['client'];
type Scope = NonNullable<Client['scope']>;

/** Returns the secret in `X-Consul-Token`, or an empty string. Node decodes headers as Latin-1. */
export const getConsulToken = ({ headers }: IncomingMessage): string =>
  Buffer.from(`${headers['x-consul-token'] ?? ''}`, 'latin1').toString('utf8');

/** Serves the catalog API from this node's tree (docs/reference/catalog.md). */
export class NodeCatalog {
  readonly #node: Server['node'];
  readonly #clock: Clock;
  readonly #mirror: ServiceMirror;
  readonly #server: CatalogServer;
  readonly #filterByScope = new WeakMap<Scope, ServiceFilter>();
  /** A node that has just started has an old or empty tree, which would remove a proxy's routes. */
  #hasPassedReadBarrier = false;
  #pendingRequestCount = 0;
  #idleTimer: Timer | null = null;
  #isStopped = false;

  constructor({ errors, memory, node }: Pick<Server, 'errors' | 'memory' | 'node'>, clock: Clock) {
    this.#node = node;
    this.#clock = clock;
    this.#mirror = new ServiceMirror({
      node,
      clock,
      errors,
      memory: memory.serviceTables,
      onChange: () => this.#server.notifyChange(),
    });
    const cacheBytesMax = Math.min(limits.catalogCacheBytesMax, memory.pools.results.bytesMax);
    this.#server = new CatalogServer(this.#mirror, clock, limits.catalogRequestsMax, cacheBytesMax);
  }

  async respond(exchange: Exchange, query: CatalogQuery): Promise<void> {
    const { connection, response, session } = exchange;
    const ended = new AbortController();
    this.#authorize(session.client, query);
    if (query.consistency !== 'stale' || !this.#hasPassedReadBarrier) {
      // This never settles if the connection closes, so the request is counted only afterwards.
      await session.request({ kind: 'rev', tag: session.nextTag() });
      this.#hasPassedReadBarrier = true;
    }
    this.#pendingRequestCount += 1;
    this.#idleTimer?.cancel();
    const blockingBytes = query.blockingIndex > 0 ? estimates.blockingQuery : 0;
    connection.memory.shares.streams.charge(blockingBytes);
    try {
      if (!(await this.#mirror.catchUp().catch(toProblem))) throw notLoaded();
      const authorize = (): ServiceFilter | null => {
        if (!this.#mirror.isLoaded) throw notLoaded();
        return this.#authorize(session.client, query);
      };
      if (query.blockingIndex > 0) connection.setWatchCanceller(() => ended.abort());
      const stalenessMs = () => this.#node.stateAgeMs();
      await this.#server.respond({
        query,
        response,
        authorize,
        stalenessMs,
        signal: ended.signal,
        reservation: connection.memory.result,
      });
    } finally {
      connection.setWatchCanceller(null);
      connection.memory.shares.streams.release(blockingBytes);
      if (--this.#pendingRequestCount === 0) this.#scheduleMirrorRelease();
    }
  }

  stop(): void {
    this.#isStopped = true;
    if (this.#pendingRequestCount === 0) this.#scheduleMirrorRelease();
  }

  #scheduleMirrorRelease(): void {
    const release = (): void => {
      this.#mirror.stop();
      this.#server.clearCache();
    };
    this.#idleTimer?.cancel();
    if (this.#isStopped || this.#mirror.isTooLarge) release();
    else this.#idleTimer = this.#clock.after(limits.catalogIdleMs, release);
  }

  /**
   * A client sees a service only if it may read its whole directory, because the status of an
   * instance depends on the other instances and on the weights.
   */
  #authorize(client: Client, { selection: { service } }: CatalogQuery): ServiceFilter | null {
    const refusal = client.getRefusal('read');
    if (refusal !== null) throw new Problem(refusal.code, refusal.message);
    const { scope } = client;
    if (scope === null || scope.mayReadAllIn(servicesDirectory)) return null;
    const filter = this.#filterByScope.get(scope) ?? createFilter(scope);
    this.#filterByScope.set(scope, filter);
    if (service === null ? scope.mayReadBelow(servicesDirectory) : filter(service)) return filter;
    const needed = service === null ? servicesDirectory : serviceDirectory(service);
    const detail = `permission denied: this needs permission to read ${needed}/**`;
    throw new Problem('ERR_ACCESS_DENIED', detail);
  }
}

const createFilter =
  (scope: Scope): ServiceFilter =>
  (service) =>
    scope.mayReadAllIn(serviceDirectory(service));

function toProblem(error: unknown): never {
  throw error instanceof ServicesTooLargeError ? new Problem(error.code, error.message) : error;
}

const notLoaded = (): Problem =>
  new Problem(
    'ERR_OVERLOADED',
    'This node has not loaded the services: retry, or use another node',
  );
