import { InternalErrors, limits } from '../../base/index.ts';
import {
  applyServiceChange,
  type Event,
  type ListingOrEvent,
  toServiceFile,
  type WalkedFile,
} from '../../client/index.ts';
import { baseName, parsePath } from '../../core/paths/index.ts';
import {
  anyHost,
  type Endpoint,
  type HostRoutes,
  inferServiceFromHost,
  instanceFile,
  type ListedInstance,
  matchRoute,
  parseRoutes,
  parseServicePath,
  type Route,
  type ServiceFile,
  ServiceTable,
  TableReloads,
  wildcardLabel,
} from '../../core/services/index.ts';
import type { Clock, Logger } from '../../io/interfaces/index.ts';
import { missedProbesMax } from './address-rule.ts';
import { InheritedFiles, listStaticFiles } from './inherited-files.ts';
import { findLostAddresses } from './lost-instances.ts';
import type { ProbeResult } from './probe-port.ts';
import { noRetention, Registrations } from './registrations.ts';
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

/** A longer gap between two confirmations was an outage. */
const confirmedStepMsMax = 3000;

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
  #registrations: Registrations;
  readonly #reloads = new TableReloads();
  readonly #inherited = new InheritedFiles();
  /** True if the table has followed another cluster or epoch before. */
  #hasSwitched = false;
  /** A clock that runs only while the cluster confirms the table. */
  #clusterMs = 0;
  readonly #routeFileByHost = new Map<string, HostFile>();
  /** The tags of the routes to each service, or `null` if they must be collected again. */
  #routeTagsByService: Map<string, Set<string | null>> | null = null;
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
  /** True if all addresses have been probed since the table became stale. */
  #isProbed = false;

  constructor(deps: TableDeps) {
    this.#deps = deps;
    this.#errors = deps.errors ?? new InternalErrors(deps);
    [this.#services, this.#registrations] = this.#createEmpty();
  }

  #createEmpty(): [ServiceTable, Registrations] {
    const { clock, logger } = this.#deps;
    const table = new ServiceTable(this.#errors);
    const getContext = () => ({
      nowMs: clock.now(),
      clusterMs: this.#clusterMs,
      isStale: this.#isProbed,
    });
    const isRouted = (service: string, tag: string): boolean => this.isRouted(service, tag);
    return [table, new Registrations({ table, logger, getContext, isRouted })];
  }

  get isLoaded(): boolean {
    return this.#isLoaded;
  }

  get hasIgnoredFiles(): boolean {
    return this.#services.hasIgnoredFiles;
  }

  /** Returns true if the caller must list the services again. */
  takeReload(): boolean {
    return this.#reloads.takeReload(this.#services, this.#deps.clock.now());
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
    if (this.#isProbed) return this.usableEndpoints(service, null);
    return this.#services.endpoints(service, this.#deps.clock.now());
  }

  usableEndpoints(service: string, tag: string | null): readonly Endpoint[] | null {
    return this.#services.usableEndpoints(service, this.#deps.clock.now(), tag);
  }

  instanceAddress(service: string, instance: string): string | null {
    return this.#services.findInstanceAddress(service, instance);
  }

  /** The number of instances that are used although their leases have expired. */
  get retainedCount(): number {
    return this.#registrations.retained.size;
  }

  /** The inherited files. It is empty while it is unknown which of them the cluster has. */
  get inherited(): ReadonlyMap<string, ServiceFile> {
    return this.#pendingSections.size > 0 ? new Map() : this.#inherited.byPath;
  }

  /**
   * Finds the route for a request. Tries the routes configured for the host, then a service named
   * by the host (such as NAME.localhost), then the wildcards from the longest, then the default routes.
   */
  findRoute(host: string, path: string, allowsImplicit: () => boolean): Route | null {
    let route = this.#matchHost(host, path);
    if (route !== undefined) return route;
    const service = inferServiceFromHost(host, this.#deps.domain);
    if (service !== null) return allowsImplicit() ? { service, tag: null } : null;
    for (
      let dot = host.indexOf('.');
      dot !== -1 && route === undefined;
      dot = host.indexOf('.', dot + 1)
    )
      route = this.#matchHost(wildcardLabel + host.slice(dot), path);
    return route === undefined ? (this.#matchHost(anyHost, path) ?? null) : route;
  }

  /** Returns `null` if the host's file is invalid, because the request may belong to one of its routes. */
  #matchHost(host: string, path: string): Route | null | undefined {
    const routes = this.#routeFileByHost.get(host)?.routes;
    return routes?.size === 0 ? null : routes && (matchRoute(routes, path) ?? undefined);
  }

  isRouted(service: string, tag: string | null): boolean {
    this.#routeTagsByService ??= collectRouteTags(this.#routeFileByHost.values());
    return this.#routeTagsByService.get(service)?.has(tag) === true;
  }

  reportRefusal(address: string): void {
    this.#registrations.recordRefusal(address);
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
  loadSaved(saved: SavedTable, atMs: number): void {
    const { cluster, confirmedAtMs, holdMsByPath, lapsing, routes, services } = saved;
    const confirmedAt = this.#deps.clock.now() - Math.max(0, atMs - confirmedAtMs);
    this.#cluster = cluster;
    this.#confirmedAtMs = confirmedAt;
    for (const file of [...services, ...lapsing]) this.#services.set(file);
    for (const { path } of lapsing) this.#services.delete(path, confirmedAt);
    // No probe has checked the retained ports since, so retention survives only a quick restart.
    const retentionMsMax =
      atMs - confirmedAtMs > limits.tableRewriteMs ? noRetention : limits.serviceRetentionMs;
    for (const { path } of sortByTime([...services, ...lapsing]))
      this.#observe(
        path,
        confirmedAt + Math.min(holdMsByPath[path] ?? noRetention, retentionMsMax),
      );
    for (const file of routes) this.#setHostRoutes(file);
    const inherited = new Set(saved.inherited);
    this.#inherited.add([...services, ...routes].filter(({ path }) => inherited.has(path)));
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
    const confirmedAt = this.#confirmedAtMs ?? 0;
    const retentions = [...this.#registrations.all].flatMap(
      ({ gone, id, missedProbeCount, service }) =>
        gone === null || gone.retentionEndMs === noRetention || missedProbeCount >= missedProbesMax
          ? []
          : [[instanceFile(service, id), Math.round(gone.retentionEndMs - confirmedAt)] as const],
    );
    return {
      holdMsByPath: Object.fromEntries(retentions),
      inherited: [...this.#inherited.byPath.keys()],
      cluster: this.#cluster,
      confirmedAtMs: Math.round(atMs - ageMs),
      services: [...this.#services.files()],
      lapsing: [...this.#services.deletedFallbackFiles()],
      routes: this.#listRouteFiles(),
    };
  }

  /**
   * True if the cluster has been unreachable for so long that the addresses in the table may have
   * been reassigned.
   */
  get isStale(): boolean {
    return (this.ageMs ?? 0) > limits.tableTrustMs;
  }

  /** Returns the addresses that `review` needs probes of. `includesAll` is for a stale table. */
  listAddressesToProbe(includesAll: boolean): ReadonlySet<string> {
    return this.#registrations.listAddressesToProbe(includesAll);
  }

  /** Decides again on the instances whose use depends on time or on probes. */
  review(probes: ReadonlyMap<string, ProbeResult>, includesAll: boolean): void {
    // The cluster may have responded during the probes.
    const isProbed = includesAll && this.isStale;
    this.#isProbed ||= isProbed;
    if (this.#registrations.review(probes, isProbed) || isProbed) this.#notify();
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
      this.#hasSwitched = true;
      const statics = listStaticFiles(this.#services, this.#registrations);
      this.#inherited.switchCluster(before, cluster, [...statics, ...this.#listRouteFiles()]);
    }
    this.#cluster = cluster;
    this.#pendingSections = new Set(['services', 'routes']);
  }

  applyServices(change: ListingOrEvent): void {
    const before = new Map(
      this.#watchedServices(change).map((name) => [name, this.instances(name)]),
    );
    const isAuthorlessDelete = change.kind === 'delete' && (change.by ?? null) === null;
    if (change.kind === 'all') this.#replaceServices(change.files.map(toServiceFile));
    else {
      const nowMs = this.#deps.clock.now();
      this.#inherited.supersede(change.path);
      applyServiceChange(this.#services, change, nowMs);
      this.#observe(
        change.path,
        isAuthorlessDelete ? nowMs + limits.serviceRetentionMs : noRetention,
      );
    }
    for (const [name, instances] of before) {
      for (const address of findLostAddresses(instances, this.instances(name), isAuthorlessDelete))
        this.#notifyLoss(name, address);
    }
    this.#onApplied('services', change);
  }

  #replaceServices(listed: readonly ServiceFile[]): void {
    const nowMs = this.#deps.clock.now();
    // Start empty, so that the instances of a stale table do not get the grace period of recently
    // deleted ones.
    if (this.isStale) [this.#services, this.#registrations] = this.#createEmpty();
    const files = this.#inherited.complete(listed, '/service/');
    // An instance that left while the gateway was down may have left long ago, and on purpose.
    const hasGrace = this.#isLoaded || this.#hasSwitched;
    this.#services.replace(files, hasGrace ? nowMs : Number.NEGATIVE_INFINITY);
    for (const { path } of sortByTime(files)) this.#observe(path);
    for (const { id, service } of [...this.#registrations.all])
      this.#registrations.observe(service, id);
  }

  #observe(file: string, retentionEndMs = noRetention): void {
    const path = parsePath(file);
    const parsed = path && parseServicePath(path);
    if (parsed?.isWeight === false)
      this.#registrations.observe(parsed.service, parsed.id, retentionEndMs);
  }

  #listRouteFiles(): ServiceFile[] {
    return [...this.#routeFileByHost.values()].map(({ file }) => file);
  }

  applyRoutes(change: ListingOrEvent): void {
    this.#routeTagsByService = null;
    if (change.kind === 'all') {
      // Beyond the limit, a gateway that starts must ignore the same hosts as one that runs.
      const oldestFirst = change.files.toSorted((a, b) => this.#rankByAge(a) - this.#rankByAge(b));
      this.#routeFileByHost.clear();
      for (const file of this.#inherited.complete(oldestFirst.map(toRouteFile), '/route/'))
        this.#setHostRoutes(file);
    } else {
      this.#inherited.supersede(change.path);
      if (change.kind === 'set') this.#setHostRoutes(toRouteFile(change));
      else this.#routeFileByHost.delete(routeFileHost(change.path));
    }
    this.#onApplied('routes', change);
  }

  /** An event lacks the revision that created its file, but a host that is in use is not new. */
  #rankByAge(file: WalkedFile | Event): number {
    if ('created' in file) return file.created;
    return this.#routeFileByHost.has(routeFileHost(file.path)) ? 0 : file.revision;
  }

  /**
   * Records that the cluster responded to a request sent at `atMs`, so the table was complete at
   * that time.
   */
  markCurrentAt(atMs: number): void {
    if (this.#pendingSections.size > 0) return;
    const elapsedMs = Math.max(0, atMs - (this.#confirmedAtMs ?? atMs));
    this.#clusterMs += Math.min(elapsedMs, confirmedStepMsMax);
    this.#confirmedAtMs = Math.max(atMs, this.#confirmedAtMs ?? atMs);
    if (!this.#isProbed) return;
    this.#isProbed = false;
    this.#registrations.review(new Map(), true);
    this.#notify();
  }

  /**
   * Expires instances whose grace period has ended, even in services that no request has looked up.
   */
  #expireInstances(): void {
    const now = this.#deps.clock.now();
    for (const name of this.#services.serviceNames()) this.#services.endpoints(name, now);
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

function collectRouteTags(hosts: Iterable<HostFile>): Map<string, Set<string | null>> {
  const tags = new Map<string, Set<string | null>>();
  for (const { routes } of hosts) {
    for (const { service, tag } of routes.values())
      tags.set(service, (tags.get(service) ?? new Set()).add(tag));
  }
  return tags;
}

const sortByTime = (files: readonly ServiceFile[]): readonly ServiceFile[] =>
  [...files].sort((a, b) => (a.atMs ?? 0) - (b.atMs ?? 0));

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
