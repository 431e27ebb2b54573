import { InternalErrors, limits } from '../../base/index.ts';
import { applyServiceChange, type ListingOrEvent, type WalkedFile } from '../../client/index.ts';
import { baseName, parsePath } from '../../core/paths/index.ts';
import {
  anyHost,
  type Endpoint,
  type HostRoutes,
  inferServiceFromHost,
  type ListedInstance,
  matchRoute,
  parseRoutes,
  parseServicePath,
  type Route,
  type ServiceFile,
  ServiceTable,
  wildcardLabel,
} from '../../core/services/index.ts';
import type { Clock, Logger } from '../../io/interfaces/index.ts';
import { findLostAddresses } from './lost-instances.ts';
import type { ServiceDirectory } from './service-directory.ts';
import type { SavedTable, TableCluster } from './table-format.ts';

type TableDeps = {
  readonly clock: Clock;
  readonly logger: Logger;
  /** Shared so that exceptions are counted in the metric. If absent, they are only logged. */
  readonly errors?: InternalErrors;
  /** The DOMAIN in NAME.service.DOMAIN. */
  readonly domain: string;
};

type HostFile = { readonly file: ServiceFile; readonly routes: HostRoutes };
type TableSection = 'services' | 'routes';

/**
 * The gateway's copy of the services and routes. It keeps the last state received until the cluster
 * sends a newer one.
 */
export class GatewayTable implements ServiceDirectory {
  readonly #deps: TableDeps;
  readonly #errors: InternalErrors;
  #services: ServiceTable;
  readonly #routeFileByHost = new Map<string, HostFile>();
  readonly #listeners = new Set<() => void>();
  readonly #lossListenersByService = new Map<string, Set<(address: string) => void>>();
  /** The sections that the current cluster has not sent yet. */
  #pendingSections: ReadonlySet<TableSection> = new Set(['services', 'routes']);
  #isLoaded = false;
  #cluster: TableCluster | null = null;
  /**
   * When the cluster last confirmed that the table is current, on the local clock, or `null` if it
   * never has.
   */
  #confirmedAtMs: number | null = null;
  /**
   * The addresses that responded to the last probe. `null` if no probe applies, so all addresses
   * are used.
   */
  #reachableAddresses: ReadonlySet<string> | null = null;
  /** Caches endpoint lists filtered by `#reachableAddresses`. */
  #reachableEndpointsCache = new WeakMap<readonly Endpoint[], readonly Endpoint[]>();

  constructor(deps: TableDeps) {
    this.#deps = deps;
    this.#errors = deps.errors ?? new InternalErrors(deps);
    this.#services = new ServiceTable(this.#errors);
  }

  get isLoaded(): boolean {
    return this.#isLoaded;
  }

  get cluster(): TableCluster | null {
    return this.#cluster;
  }

  /** The time since a cluster last confirmed the table, or `null` if none ever did. */
  get ageMs(): number | null {
    return this.#confirmedAtMs === null ? null : this.#deps.clock.now() - this.#confirmedAtMs;
  }

  endpoints(service: string): readonly Endpoint[] | null {
    // A recent probe is better evidence than a stale health state.
    if (this.#reachableAddresses !== null) return this.usableEndpoints(service, null);
    return this.#services.endpoints(service, this.#deps.clock.now());
  }

  usableEndpoints(service: string, tag: string | null): readonly Endpoint[] | null {
    const all = this.#services.usableEndpoints(service, this.#deps.clock.now(), tag);
    if (all === null || this.#reachableAddresses === null) return all;
    const used =
      this.#reachableEndpointsCache.get(all) ??
      all.filter(({ address }) => this.#isReachable(address));
    this.#reachableEndpointsCache.set(all, used);
    return used;
  }

  instanceAddress(service: string, instance: string): string | null {
    const address = this.#services.findInstanceAddress(service, instance);
    return address !== null && this.#isReachable(address) ? address : null;
  }

  /**
   * Finds the route for a request. Tries the routes configured for the host, then a service named
   * by the host (such as NAME.localhost), then the longest wildcard, then the default routes.
   */
  findRoute(host: string, path: string, allowsImplicit: () => boolean): Route | null {
    const own = this.#routeFileByHost.get(host);
    if (own !== undefined) return matchRoute(own.routes, path);
    const service = inferServiceFromHost(host, this.#deps.domain);
    if (service !== null) return allowsImplicit() ? { service, tag: null } : null;
    for (let dot = host.indexOf('.'); dot !== -1; dot = host.indexOf('.', dot + 1)) {
      const wildcard = this.#routeFileByHost.get(wildcardLabel + host.slice(dot));
      if (wildcard !== undefined) return matchRoute(wildcard.routes, path);
    }
    const others = this.#routeFileByHost.get(anyHost);
    return others === undefined ? null : matchRoute(others.routes, path);
  }

  onChange(call: () => void): () => void {
    this.#listeners.add(call);
    return () => this.#listeners.delete(call);
  }

  onAddressLost(service: string, call: (address: string) => void): () => void {
    const listeners = this.#lossListenersByService.get(service) ?? new Set();
    this.#lossListenersByService.set(service, listeners.add(call));
    return () => {
      if (listeners.delete(call) && listeners.size === 0)
        this.#lossListenersByService.delete(service);
    };
  }

  serviceNames(): Iterable<string> {
    return this.#services.serviceNames();
  }

  instances(service: string): readonly ListedInstance[] {
    return this.#services.instances(service);
  }

  /** Returns every service with its instances, sorted by name in byte order. */
  list(): readonly (readonly [name: string, instances: readonly ListedInstance[]])[] {
    this.#expireInstances();
    return [...this.#services.serviceNames()]
      .sort()
      .map((name) => [name, this.#services.instances(name)]);
  }

  /**
   * Loads a saved table. It is not served until the cluster has updated it or `startServingSaved` is called.
   */
  loadSaved({ cluster, confirmedAtMs, lapsing, routes, services }: SavedTable, atMs: number): void {
    const now = this.#deps.clock.now();
    this.#cluster = cluster;
    this.#confirmedAtMs = now - Math.max(0, atMs - confirmedAtMs);
    for (const file of services) this.#services.set(file);
    for (const file of lapsing) {
      this.#services.set(file);
      this.#services.delete(file.path, this.#confirmedAtMs);
    }
    for (const file of routes) this.#setHostRoutes(file);
  }

  /**
   * Starts serving the saved table, if one was loaded. Called when the cluster does not respond.
   */
  startServingSaved(): void {
    if (this.#confirmedAtMs === null) return;
    this.#isLoaded = true;
    this.#notify();
  }

  /**
   * Returns the table for saving at wall-clock time `atMs`, or `null` if there is nothing to save
   * yet.
   */
  toSavedTable(atMs: number): SavedTable | null {
    const { ageMs } = this;
    if (this.#cluster === null || ageMs === null || !this.#isLoaded) return null;
    this.#expireInstances();
    return {
      cluster: this.#cluster,
      confirmedAtMs: Math.round(atMs - ageMs),
      services: [...this.#services.files()],
      lapsing: [...this.#services.deletedFallbackFiles()],
      routes: [...this.#routeFileByHost.values()].map(({ file }) => file),
    };
  }

  /**
   * True if the cluster has been unreachable for so long that the addresses in the table may have
   * been reassigned.
   */
  get isStale(): boolean {
    return (this.ageMs ?? 0) > limits.tableTrustMs;
  }

  instanceAddresses(): ReadonlySet<string> {
    const all = this.list().flatMap(([, instances]) => instances);
    return new Set(all.flatMap(({ instance }) => (instance === null ? [] : [instance.address])));
  }

  /** Restricts a stale table to these addresses until the cluster confirms it again. */
  restrictToReachable(reachable: ReadonlySet<string>): void {
    if (!this.isStale) return;
    this.#reachableAddresses = reachable;
    this.#reachableEndpointsCache = new WeakMap();
    this.#notify();
  }

  /** Starts following this cluster, from which nothing has been received yet. */
  setCluster(cluster: TableCluster): void {
    const before = this.#cluster;
    if (before !== null && (before.id !== cluster.id || before.epoch !== cluster.epoch)) {
      const { epoch, id, name } = cluster;
      this.#deps.logger.info(
        { cluster: name, id, epoch },
        'switching the table to another cluster',
      );
    }
    this.#cluster = cluster;
    this.#pendingSections = new Set(['services', 'routes']);
  }

  applyServices(change: ListingOrEvent): void {
    const before = new Map(
      this.#watchedServices(change).map((name) => [name, this.instances(name)]),
    );
    // Start empty, so that the instances of a stale table do not get the grace period of recently
    // deleted ones.
    if (change.kind === 'all' && this.isStale) this.#services = new ServiceTable(this.#errors);
    applyServiceChange(this.#services, change, this.#deps.clock.now());
    const isAuthorlessDelete = change.kind === 'delete' && (change.by ?? null) === null;
    for (const [name, instances] of before) {
      for (const address of findLostAddresses(instances, this.instances(name), isAuthorlessDelete))
        this.#notifyLoss(name, address);
    }
    this.#onApplied('services', change);
  }

  applyRoutes(change: ListingOrEvent): void {
    if (change.kind === 'all') {
      this.#routeFileByHost.clear();
      for (const file of change.files) this.#setHostRoutes(toRouteFile(file));
    } else if (change.kind === 'set') this.#setHostRoutes(toRouteFile(change));
    else this.#routeFileByHost.delete(routeFileHost(change.path));
    this.#onApplied('routes', change);
  }

  /**
   * Records that the cluster responded to a request sent at `atMs`, so the table was complete at
   * that time.
   */
  markCurrentAt(atMs: number): void {
    if (this.#pendingSections.size > 0) return;
    this.#confirmedAtMs = Math.max(atMs, this.#confirmedAtMs ?? atMs);
    this.#reachableAddresses = null;
  }

  /**
   * Expires instances whose grace period has ended, even in services that no request has looked up.
   */
  #expireInstances(): void {
    const now = this.#deps.clock.now();
    for (const name of this.#services.serviceNames()) this.#services.endpoints(name, now);
  }

  #isReachable(address: string): boolean {
    return this.#reachableAddresses?.has(address) ?? true;
  }

  #onApplied(section: TableSection, { kind }: ListingOrEvent): void {
    if (kind === 'all' && this.#pendingSections.has(section)) {
      this.#pendingSections = new Set(
        [...this.#pendingSections].filter((other) => other !== section),
      );
      if (this.#pendingSections.size === 0) this.#isLoaded = true;
      this.markCurrentAt(this.#deps.clock.now());
    }
    this.#notify();
  }

  #notify(): void {
    for (const call of this.#listeners)
      this.#errors.runCatching('proxy', 'table changed', call, () => {});
  }

  /** Returns the services that have a listener for losses, and that the change may affect. */
  #watchedServices(change: ListingOrEvent): readonly string[] {
    if (change.kind === 'all') return [...this.#lossListenersByService.keys()];
    const path = parsePath(change.path);
    const name = path === null ? undefined : parseServicePath(path)?.service;
    return name !== undefined && this.#lossListenersByService.has(name) ? [name] : [];
  }

  #notifyLoss(service: string, address: string): void {
    for (const call of this.#lossListenersByService.get(service) ?? [])
      this.#errors.runCatching(
        'proxy',
        'address lost',
        () => call(address),
        () => {},
      );
  }

  #setHostRoutes(file: ServiceFile): void {
    const { body, path } = file;
    const host = routeFileHost(path);
    const isTooMany =
      !this.#routeFileByHost.has(host) && this.#routeFileByHost.size >= limits.routeHostsMax;
    const read = isTooMany
      ? `there are more than ${limits.routeHostsMax} hosts`
      : this.#errors.runCatching(
          'file',
          path,
          () => parseRoutes(body),
          () => 'an internal error occurred while reading it',
        );
    const isValid = typeof read !== 'string';
    if (host !== host.toLowerCase()) {
      this.#deps.logger.error(
        { path, reason: 'the host name must be lower case' },
        'ignoring routes',
      );
      return;
    }
    if (!isValid) this.#deps.logger.error({ path, reason: read }, 'ignoring routes');
    // Store empty routes for an invalid file, so that the host's requests fail instead of using the
    // default routes.
    if (!isTooMany) this.#routeFileByHost.set(host, { file, routes: isValid ? read : new Map() });
  }
}

const toRouteFile = ({
  body,
  by,
  path,
}: Pick<WalkedFile, 'path' | 'body' | 'by'>): ServiceFile => ({
  path,
  body,
  lease: 0,
  atMs: by?.time ?? null,
});

/** Returns the host that a file under /route configures. */
function routeFileHost(file: string): string {
  const path = parsePath(file);
  return path === null ? '' : baseName(path);
}
