import { limits } from '../../../../base/index.ts';
import {
  excludesAddress,
  explainInstance,
  instanceFile,
  type ListedInstance,
  type ListedState,
  listedState,
  type ServiceTable,
  weightFile,
} from '../../../../core/services/index.ts';
import type { Scan } from '../../../../core/tree/index.ts';
import { type ReportContext, truncateText } from './context.ts';
import { containsWords, Pager } from './pager.ts';
import type { InstanceRow, Report, ReportQuery, ServiceRow, ServiceStatus } from './types.ts';

export type ServicesContext = ReportContext & {
  readonly table: ServiceTable;
  readonly nowMs: number;
};

type ServiceSummary = {
  readonly row: ServiceRow;
  /** The addresses that get no requests, because one of their instances is draining or out. */
  readonly excludedAddresses: ReadonlySet<string>;
  /** True if the service's name and one of its instances contain the search words. */
  readonly matchesSearch: boolean;
};

const toSearchTexts = (service: string, listed: ListedInstance): string[] => {
  const { address = '', version = '', tags = [] } = listed.instance ?? {};
  return [service, listed.id, address, version, tags.join(' ')];
};

/** Returns true if the viewer may read any instance of the service, and its weight. */
export const maySeeService = ({ scope }: ReportContext, name: string): boolean =>
  scope === null || [instanceFile, weightFile].every((file) => scope.mayRead(file(name, '_')));

/**
 * Evaluates a service, or only its instances with `tag`. Returns `null` if there are none. The rules
 * are those of `ServiceTable.endpoints`, which cannot pause and is too slow for a huge service.
 */
export function* summariseService(
  context: ServicesContext,
  name: string,
  { words = [], tag = null }: { words?: readonly string[]; tag?: string | null } = {},
): Scan<ServiceSummary | null> {
  const states: Partial<Record<ListedState, number>> = {};
  const tags = new Set<string>();
  const excludedAddresses = new Set<string>();
  const candidates: { readonly address: string; readonly state: ListedState }[] = [];
  let matchesSearch = words.length === 0;
  for (const listed of context.table.eachInstance(name, context.nowMs)) {
    const { address = '', portTaken, tags: own = [] } = listed.instance ?? {};
    yield 1 + own.length;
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
    yield 1;
  }
  const status = maySeeService(context, name) ? toStatus(states, inRotation) : 'unknown';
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

export function* reportServices(context: ServicesContext, query: ReportQuery): Scan<Report> {
  const pager = new Pager<ServiceRow>(query);
  for (const name of context.table.serviceNames()) {
    const summary = yield* summariseService(context, name, { words: pager.searchWords });
    if (summary?.matchesSearch === true) pager.add(name, summary.row, summary.row.status);
  }
  return { name: 'services', page: pager.toPage((row) => row) };
}

export function* reportService(context: ServicesContext, query: ReportQuery): Scan<Report> {
  const { subject: name } = query;
  const summary = yield* summariseService(context, name);
  const pager = new Pager<ListedInstance>(query);
  for (const listed of context.table.eachInstance(name, context.nowMs)) {
    if (pager.matchesSearch(() => toSearchTexts(name, listed))) {
      pager.add(listed.id, listed, listedState(listed));
    }
    yield 2;
  }
  const page = pager.toPage((listed) => toInstanceRow(context, name, listed, summary));
  return { name: 'service', service: summary?.row ?? null, page };
}

function toInstanceRow(
  { view }: ReportContext,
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
    weightRevision: view.files.get(weightFile(service, id))?.changed ?? 0,
    sinceMs,
  };
}
