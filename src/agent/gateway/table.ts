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
  /** Shared for the metric; absent: exceptions are only logged. */
  readonly errors?: InternalErrors;
  /** Names below it are services: NAME.service.DOMAIN. */
  readonly domain: string;
};

type HostFile = { readonly file: ServiceFile; readonly routes: HostRoutes };
type Half = 'services' | 'routes';

/** What this gateway knows of services and routes. What the cluster said last stays until it says something else. */
export class Table implements Directory {
  readonly #parts: TableParts;
  readonly #errors: InternalErrors;
  #services: ServiceTable;
  readonly #hosts = new Map<string, HostFile>();
  readonly #listeners = new Set<() => void>();
  /** What this cluster has not told yet. */
  #untold: ReadonlySet<Half> = new Set(['services', 'routes']);
  #isKnown = false;
  #cluster: TableCluster | null = null;
  /** On our own clock; `null`: never. */
  #confirmedAtMs: number | null = null;
  /** Where somebody answered when it was tried; `null`: it was not, and nobody is left out. */
  #answering: ReadonlySet<string> | null = null;
  /** What is left of lists of endpoints without the others. */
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

  /** For how long no cluster has confirmed it; `null`: none ever did. */
  get ageMs(): number | null {
    return this.#confirmedAtMs === null ? null : this.#parts.clock.now() - this.#confirmedAtMs;
  }

  endpoints(service: string): readonly Endpoint[] | null {
    // How an instance was so long ago says less than that it answers.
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

  /** Its own routes, else the service it is named after, else the routes of every other host. */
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

  /** Every service with all that is known of its instances, in byte order. */
  list(): readonly (readonly [name: string, instances: readonly ListedInstance[]])[] {
    this.#settle();
    return [...this.#services.names()].sort().map((name) => [name, this.#services.instances(name)]);
  }

  /** What a disk kept; it is not known before a cluster has told the rest, or `useSaved`. */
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

  /** No cluster tells anything: what the disk kept has to do, if there was something. */
  useSaved(): void {
    if (this.#confirmedAtMs === null) return;
    this.#isKnown = true;
    this.#tell();
  }

  /** As a disk is to keep it, at `atMs`; `null`: no cluster has told anything. */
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

  /** Nobody has confirmed it for so long that its addresses may belong to others. */
  get isUnproven(): boolean {
    return (this.ageMs ?? 0) > limits.tableTrustMs;
  }

  /** Every address in it. */
  addresses(): ReadonlySet<string> {
    const all = this.list().flatMap(([, instances]) => instances);
    return new Set(all.flatMap(({ instance }) => (instance === null ? [] : [instance.address])));
  }

  /** Only these are still where they were, as long as no cluster tells more. */
  useOnly(answering: ReadonlySet<string>): void {
    if (!this.isUnproven) return;
    this.#answering = answering;
    this.#used = new WeakMap();
    this.#tell();
  }

  /** From now on this cluster tells; it has told nothing yet. */
  begin(cluster: TableCluster): void {
    const before = this.#cluster;
    if (before !== null && (before.id !== cluster.id || before.epoch !== cluster.epoch)) {
      const { epoch, id, name } = cluster;
      this.#parts.logger.info(
        { cluster: name, id, epoch },
        'the table becomes that of another cluster',
      );
    }
    this.#cluster = cluster;
    this.#untold = new Set(['services', 'routes']);
  }

  takeServices(change: Changes): void {
    // What was there long ago does not stay for a while, as what has just gone does.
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

  /** The cluster answered what was asked at `atMs`: nothing is missing that was there then. */
  confirm(atMs: number): void {
    if (this.#untold.size > 0) return;
    this.#confirmedAtMs = Math.max(atMs, this.#confirmedAtMs ?? atMs);
    this.#answering = null;
  }

  /** Who went without a word lapses after a while, also where nobody asks for the service. */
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
        { path, reason: 'a host is in lower case here' },
        'routes are not used',
      );
      return;
    }
    if (!isRead) this.#parts.logger.error({ path, reason: read }, 'routes are not used');
    // Without any its requests go nowhere, rather than where those of other hosts do.
    if (!isTooMany) this.#hosts.set(host, { file, routes: isRead ? read : new Map() });
  }
}

const routesOf = ({ body, by, path }: Pick<WalkedFile, 'path' | 'body' | 'by'>): ServiceFile => ({
  path,
  body,
  lease: 0,
  atMs: by?.time ?? null,
});

/** The host whose routes a file below /route holds. */
function hostOf(file: string): string {
  const path = parsePath(file);
  return path === null ? '' : nameOf(path);
}
