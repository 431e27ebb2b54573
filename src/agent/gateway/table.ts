import { InternalErrors, limits } from '../../base/index.ts';
import { applyTo, type Changes, type WalkedFile } from '../../client/index.ts';
import { nameOf, parsePath } from '../../core/paths/index.ts';
import {
  anyHost,
  type Endpoint,
  type HostRoutes,
  type ListedInstance,
  parseRoutes,
  type Route,
  routeIn,
  type ServiceFile,
  ServiceTable,
  serviceOfHost,
} from '../../core/services/index.ts';
import type { Clock, Logger } from '../../io/interfaces/index.ts';
import type { Directory } from './directory.ts';
import type { SavedTable, TableCluster } from './table-text.ts';

type TableParts = {
  readonly clock: Clock;
  readonly logger: Logger;
  /** Shared so that exceptions are counted in the metric. If absent, they are only logged. */
  readonly errors?: InternalErrors;
  /** The DOMAIN in NAME.service.DOMAIN. */
  readonly domain: string;
};

type HostFile = { readonly file: ServiceFile; readonly routes: HostRoutes };
type Half = 'services' | 'routes';

/**
 * The gateway's copy of the services and routes. It keeps the last state received until the cluster
 * sends a newer one.
 */
export class Table implements Directory {
  readonly #parts: TableParts;
  readonly #errors: InternalErrors;
  #services: ServiceTable;
  readonly #hosts = new Map<string, HostFile>();
  readonly #listeners = new Set<() => void>();
  /** The sections that the current cluster has not sent yet. */
  #untold: ReadonlySet<Half> = new Set(['services', 'routes']);
  #isKnown = false;
  #cluster: TableCluster | null = null;
  /** On the local clock, or `null` if the table was never confirmed. */
  #confirmedAtMs: number | null = null;
  /**
   * The addresses that responded to the last probe. `null` if no probe applies, so all addresses
   * are used.
   */
  #answering: ReadonlySet<string> | null = null;
  /** Caches endpoint lists filtered by `#reachable`. */
  #used = new WeakMap<readonly Endpoint[], readonly Endpoint[]>();

  constructor(parts: TableParts) {
    this.#parts = parts;
    this.#errors = parts.errors ?? new InternalErrors(parts);
    this.#services = new ServiceTable(this.#errors);
  }

  get isKnown(): boolean {
    return this.#isKnown;
  }

  get cluster(): TableCluster | null {
    return this.#cluster;
  }

  /** The time since a cluster last confirmed the table, or `null` if none ever did. */
  get ageMs(): number | null {
    return this.#confirmedAtMs === null ? null : this.#parts.clock.now() - this.#confirmedAtMs;
  }

  endpoints(service: string): readonly Endpoint[] | null {
    // A recent probe is better evidence than a stale health state.
    if (this.#answering !== null) return this.usable(service, null);
    return this.#services.endpoints(service, this.#parts.clock.now());
  }

  usable(service: string, tag: string | null): readonly Endpoint[] | null {
    const all = this.#services.usable(service, this.#parts.clock.now(), tag);
    if (all === null || this.#answering === null) return all;
    const used = this.#used.get(all) ?? all.filter(({ address }) => this.#isUsed(address));
    this.#used.set(all, used);
    return used;
  }

  address(service: string, instance: string): string | null {
    const address = this.#services.addressOf(service, instance);
    return address !== null && this.#isUsed(address) ? address : null;
  }

  /** Uses the host's own routes, else the service that the host names, else the default routes. */
  route(host: string, path: string, allowsImplicit: () => boolean): Route | null {
    const own = this.#hosts.get(host);
    if (own !== undefined) return routeIn(own.routes, path);
    const service = serviceOfHost(host, this.#parts.domain);
    if (service !== null) return allowsImplicit() ? { service, tag: null } : null;
    const others = this.#hosts.get(anyHost);
    return others === undefined ? null : routeIn(others.routes, path);
  }

  onChange(call: () => void): () => void {
    this.#listeners.add(call);
    return () => this.#listeners.delete(call);
  }

  /** Returns every service with its instances, sorted by name in byte order. */
  list(): readonly (readonly [name: string, instances: readonly ListedInstance[]])[] {
    this.#settle();
    return [...this.#services.names()].sort().map((name) => [name, this.#services.instances(name)]);
  }

  /**
   * Loads a saved table. It is not served until the cluster has updated it or `useSaved` is called.
   */
  load({ cluster, confirmedAtMs, lapsing, routes, services }: SavedTable, atMs: number): void {
    const now = this.#parts.clock.now();
    this.#cluster = cluster;
    this.#confirmedAtMs = now - Math.max(0, atMs - confirmedAtMs);
    for (const file of services) this.#services.set(file);
    for (const file of lapsing) {
      this.#services.set(file);
      this.#services.delete(file.path, this.#confirmedAtMs);
    }
    for (const file of routes) this.#setHost(file);
  }

  /**
   * Starts serving the saved table, if one was loaded. Called when the cluster does not respond.
   */
  useSaved(): void {
    if (this.#confirmedAtMs === null) return;
    this.#isKnown = true;
    this.#tell();
  }

  /**
   * Returns the table for saving at wall-clock time `atMs`, or `null` if there is nothing to save
   * yet.
   */
  saved(atMs: number): SavedTable | null {
    const { ageMs } = this;
    if (this.#cluster === null || ageMs === null || !this.#isKnown) return null;
    this.#settle();
    return {
      cluster: this.#cluster,
      confirmedAtMs: Math.round(atMs - ageMs),
      services: [...this.#services.files()],
      lapsing: [...this.#services.lapsing()],
      routes: [...this.#hosts.values()].map(({ file }) => file),
    };
  }

  /**
   * True if the table has been unconfirmed for so long that its addresses may have been reassigned.
   */
  get isUnproven(): boolean {
    return (this.ageMs ?? 0) > limits.tableTrustMs;
  }

  addresses(): ReadonlySet<string> {
    const all = this.list().flatMap(([, instances]) => instances);
    return new Set(all.flatMap(({ instance }) => (instance === null ? [] : [instance.address])));
  }

  /** Restricts a stale table to these addresses until the cluster confirms it again. */
  useOnly(answering: ReadonlySet<string>): void {
    if (!this.isUnproven) return;
    this.#answering = answering;
    this.#used = new WeakMap();
    this.#tell();
  }

  /** Starts following this cluster, from which nothing has been received yet. */
  begin(cluster: TableCluster): void {
    const before = this.#cluster;
    if (before !== null && (before.id !== cluster.id || before.epoch !== cluster.epoch)) {
      const { epoch, id, name } = cluster;
      this.#parts.logger.info(
        { cluster: name, id, epoch },
        'switching the table to another cluster',
      );
    }
    this.#cluster = cluster;
    this.#untold = new Set(['services', 'routes']);
  }

  takeServices(change: Changes): void {
    // Start empty, so that the instances of a stale table do not get the grace period of recently
    // deleted ones.
    if (change.kind === 'all' && this.isUnproven) this.#services = new ServiceTable(this.#errors);
    applyTo(this.#services, change, this.#parts.clock.now());
    this.#took('services', change);
  }

  takeRoutes(change: Changes): void {
    if (change.kind === 'all') {
      this.#hosts.clear();
      for (const file of change.files) this.#setHost(routesOf(file));
    } else if (change.kind === 'set') this.#setHost(routesOf(change));
    else this.#hosts.delete(hostOf(change.path));
    this.#took('routes', change);
  }

  /**
   * Records that the cluster responded to a request sent at `atMs`, so the table was complete at
   * that time.
   */
  confirm(atMs: number): void {
    if (this.#untold.size > 0) return;
    this.#confirmedAtMs = Math.max(atMs, this.#confirmedAtMs ?? atMs);
    this.#answering = null;
  }

  /**
   * Expires instances whose grace period has ended, even in services that no request has looked up.
   */
  #settle(): void {
    const now = this.#parts.clock.now();
    for (const name of this.#services.names()) this.#services.endpoints(name, now);
  }

  #isUsed(address: string): boolean {
    return this.#answering?.has(address) ?? true;
  }

  #took(half: Half, { kind }: Changes): void {
    if (kind === 'all' && this.#untold.has(half)) {
      this.#untold = new Set([...this.#untold].filter((other) => other !== half));
      if (this.#untold.size === 0) this.#isKnown = true;
      this.confirm(this.#parts.clock.now());
    }
    this.#tell();
  }

  #tell(): void {
    for (const call of this.#listeners)
      this.#errors.guard('proxy', 'table changed', call, () => {});
  }

  #setHost(file: ServiceFile): void {
    const { body, path } = file;
    const host = hostOf(path);
    const isTooMany = !this.#hosts.has(host) && this.#hosts.size >= limits.routeHostsMax;
    const read = isTooMany
      ? `there are more than ${limits.routeHostsMax} hosts`
      : this.#errors.guard(
          'file',
          path,
          () => parseRoutes(body),
          () => 'an internal error occurred while reading it',
        );
    const isRead = typeof read !== 'string';
    if (host !== host.toLowerCase()) {
      this.#parts.logger.error(
        { path, reason: 'the host name must be lower case' },
        'ignoring routes',
      );
      return;
    }
    if (!isRead) this.#parts.logger.error({ path, reason: read }, 'ignoring routes');
    // Store empty routes for an invalid file, so that the host's requests fail instead of using the
    // default routes.
    if (!isTooMany) this.#hosts.set(host, { file, routes: isRead ? read : new Map() });
  }
}

const routesOf = ({ body, by, path }: Pick<WalkedFile, 'path' | 'body' | 'by'>): ServiceFile => ({
  path,
  body,
  lease: 0,
  atMs: by?.time ?? null,
});

/** Returns the host that a file under /route configures. */
function hostOf(file: string): string {
  const path = parsePath(file);
  return path === null ? '' : nameOf(path);
}
