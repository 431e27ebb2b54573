import { limits } from '../../base/index.ts';
import type { WalkedFile } from '../../client/index.ts';
import {
  checkServiceName,
  enabledRouteOptions,
  excludesAddress,
  explainInstance,
  formatRouteHost,
  type ListedInstance,
  type ListedState,
  listedState,
  parseRouteFile,
  type Route,
  routesDirectory,
} from '../../core/services/index.ts';
import { ServiceFollower } from '../../operations/services/follower.ts';
import { mayReadService } from '../../operations/services/services.ts';
import type {
  InstanceRow,
  Report,
  ReportQuery,
  RouteRow,
  ServiceRow,
  ServiceStatus,
} from '../reports/types.ts';
import { containsWords, Pager, truncateText } from './pager.ts';
import {
  cacheByRevision,
  ignoreDenial,
  type ReportReader,
  type ReportSource,
} from './report-source.ts';

type ServiceSummary = {
  readonly row: ServiceRow;
  /** The addresses that get no requests, because one of their instances is draining or out. */
  readonly excludedAddresses: ReadonlySet<string>;
  /** True if the service's name and one of its instances contain the search words. */
  readonly matchesSearch: boolean;
};

type ServicesContext = {
  readonly follower: ServiceFollower;
  readonly nowMs: number;
  readonly maySee: (service: string) => Promise<boolean>;
};

/** Returns the reader of the services, of the one named `only`, or of the routes. */
export function openServices({ client, isRestricted }: ReportSource, only?: string): ReportReader {
  const follower = new ServiceFollower(client, only);
  const verdicts = new Map<string, boolean>();
  const maySee = async (service: string): Promise<boolean> => {
    if (isRestricted && !verdicts.has(service))
      verdicts.set(service, await mayReadService(client, service));
    return verdicts.get(service) ?? true;
  };
  const readRoutes = cacheByRevision(
    client,
    async () => (await client.walk(`${routesDirectory}/*`).toArray().catch(ignoreDenial)) ?? [],
  );
  return async (query) => {
    const context = { follower, maySee, nowMs: performance.now() };
    if (only === undefined || checkServiceName(only) === null)
      await follower.update(context.nowMs).catch(ignoreDenial);
    if (query.name === 'routes') return reportRoutes(context, await readRoutes(), query);
    return query.name === 'service'
      ? reportService(context, query)
      : reportServices(context, query);
  };
}

const toSearchTexts = (service: string, listed: ListedInstance): string[] => {
  const { address = '', version = '', tags = [] } = listed.instance ?? {};
  return [service, listed.id, address, version, tags.join(' ')];
};

/**
 * Evaluates a service, or only its instances with `tag`. Returns `null` if there are none.
 */
async function summariseService(
  context: ServicesContext,
  name: string,
  { words = [], tag = null }: { words?: readonly string[]; tag?: string | null } = {},
): Promise<ServiceSummary | null> {
  const states: Partial<Record<ListedState, number>> = {};
  const tags = new Set<string>();
  const excludedAddresses = new Set<string>();
  const candidates: { readonly address: string; readonly state: ListedState }[] = [];
  let matchesSearch = words.length === 0;
  for (const listed of context.follower.table.eachInstance(name, context.nowMs)) {
    const { address = '', portTaken, tags: own = [] } = listed.instance ?? {};
    const state = listedState(listed);
    if (excludesAddress(state)) excludedAddresses.add(address);
    if (tag !== null && !own.includes(tag)) continue;
    states[state] = (states[state] ?? 0) + 1;
    if (state !== 'ignored' && listed.weight > 0 && !portTaken) candidates.push({ address, state });
    for (const each of own) if (tags.size < limits.webReportItems) tags.add(truncateText(each));
    matchesSearch ||= containsWords(words, toSearchTexts(name, listed));
  }
  if (Object.keys(states).length === 0) return null;
  const inRotation = new Set<ListedState>();
  for (const { address, state } of candidates) {
    if (!excludedAddresses.has(address)) inRotation.add(state);
  }
  const status = (await context.maySee(name)) ? toStatus(states, inRotation) : 'unknown';
  return {
    row: { name, status, states, tags: [...tags].sort() },
    excludedAddresses,
    matchesSearch,
  };
}

function toStatus(states: ServiceRow['states'], used: ReadonlySet<ListedState>): ServiceStatus {
  if (!used.has('passing')) return used.size > 0 ? 'failing' : 'unavailable';
  return (states.failing ?? states.ignored ?? states.gone) === undefined ? 'healthy' : 'degraded';
}

async function reportServices(context: ServicesContext, query: ReportQuery): Promise<Report> {
  const pager = new Pager<ServiceRow>(query);
  for (const name of context.follower.table.serviceNames()) {
    const summary = await summariseService(context, name, { words: pager.searchWords });
    if (summary?.matchesSearch === true) pager.add(name, summary.row, summary.row.status);
  }
  return { name: 'services', page: pager.toPage((row) => row) };
}

async function reportService(context: ServicesContext, query: ReportQuery): Promise<Report> {
  const { subject: name } = query;
  const summary = await summariseService(context, name);
  const pager = new Pager<ListedInstance>(query);
  for (const listed of context.follower.table.eachInstance(name, context.nowMs)) {
    if (pager.matchesSearch(() => toSearchTexts(name, listed))) {
      pager.add(listed.id, listed, listedState(listed));
    }
  }
  const page = pager.toPage((listed) => toInstanceRow(context, name, listed, summary));
  return { name: 'service', service: summary?.row ?? null, page };
}

function toInstanceRow(
  { follower }: ServicesContext,
  service: string,
  listed: ListedInstance,
  summary: ServiceSummary | null,
): InstanceRow {
  const { id, instance, sinceMs, weight } = listed;
  const { address = '', tags = [], version = '' } = instance ?? {};
  return {
    id,
    status: listedState(listed),
    address,
    version: truncateText(version),
    tags: tags.slice(0, limits.webReportItems).map(truncateText),
    reason: truncateText(explainInstance(listed, summary?.excludedAddresses ?? new Set())),
    weight,
    weightRevision: follower.getWeightRevision(service, id),
    sinceMs,
  };
}

type Target = Pick<RouteRow, 'status' | 'reason'>;

async function reportRoutes(
  context: ServicesContext,
  files: readonly WalkedFile[],
  query: ReportQuery,
): Promise<Report> {
  const pager = new Pager<RouteRow>(query);
  const targets = new Map<string, Target>();
  for (const { body, path } of files) {
    const name = path.slice(routesDirectory.length + 1);
    const host = formatRouteHost(name);
    const routes = parseRouteFile(name, body);
    if (typeof routes === 'string') {
      const row = { path, host, prefix: '', service: '', tag: null, options: [], reason: routes };
      if (pager.matchesSearch(() => [host]))
        pager.add(name, { ...row, status: 'invalid' }, 'invalid');
      continue;
    }
    // The position identifies a route, because its prefix may be too long for a URL.
    for (const [index, [prefix, route]] of [...routes].entries()) {
      const { service, tag } = route;
      if (!pager.matchesSearch(() => [host + prefix, service, tag ?? ''])) continue;
      const key = JSON.stringify([service, tag]);
      const target = targets.get(key) ?? (await evaluateTarget(context, route));
      targets.set(key, target);
      const row = {
        path,
        host,
        prefix: truncateText(prefix),
        service,
        tag: tag && truncateText(tag),
        options: enabledRouteOptions(route),
      };
      pager.add(`${name} ${String(index).padStart(5)}`, { ...row, ...target }, target.status);
    }
  }
  return { name: 'routes', page: pager.toPage((row) => row) };
}

async function evaluateTarget(context: ServicesContext, { service, tag }: Route): Promise<Target> {
  if (!(await context.maySee(service)))
    return { status: 'unknown', reason: 'your secret may not read this service' };
  const summary = await summariseService(context, service, { tag });
  if (summary !== null) return { status: summary.row.status, reason: '' };
  return {
    status: 'missing',
    reason: tag === null ? 'the service is not registered' : 'no instance has this tag',
  };
}
