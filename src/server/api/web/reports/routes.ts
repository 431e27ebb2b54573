import { baseName, type Path, parentPath } from '../../../../core/paths/index.ts';
import {
  enabledRouteOptions,
  formatRouteHost,
  parseRouteFile,
  type Route,
  routesDirectory,
} from '../../../../core/services/index.ts';
import type { Scan } from '../../../../core/tree/index.ts';
import { truncateText } from './context.ts';
import { Pager } from './pager.ts';
import { scanStepsPerParse } from './service-cache.ts';
import { maySeeService, type ServicesContext, summariseService } from './services.ts';
import type { Report, ReportQuery, RouteRow } from './types.ts';

type Target = Pick<RouteRow, 'status' | 'reason'>;

export function* reportRoutes(context: ServicesContext, query: ReportQuery): Scan<Report> {
  const pager = new Pager<RouteRow>(query);
  const targets = new Map<string, Target>();
  const within = `${routesDirectory}/`;
  for (const path of context.view.files.scan(routesDirectory, true, within)) {
    yield scanStepsPerParse;
    if (path === null) continue;
    if (!path.startsWith(within)) break;
    if (parentPath(path) === routesDirectory) yield* addHost(context, path, pager, targets);
  }
  return { name: 'routes', page: pager.toPage((row) => row) };
}

function* addHost(
  context: ServicesContext,
  path: Path,
  pager: Pager<RouteRow>,
  targets: Map<string, Target>,
): Scan<void> {
  const file = context.view.files.get(path);
  if (file === undefined) return;
  const name = baseName(path);
  const host = formatRouteHost(name);
  const routes = parseRouteFile(name, file.body);
  if (typeof routes === 'string') {
    const row = { path, host, prefix: '', service: '', tag: null, options: [], reason: routes };
    if (pager.matchesSearch(() => [host]))
      pager.add(name, { ...row, status: 'invalid' }, 'invalid');
    return;
  }
  // The position identifies a route, because its prefix may be too long for a page's request.
  for (const [index, [prefix, route]] of [...routes].entries()) {
    yield 2;
    const { service, tag } = route;
    if (!pager.matchesSearch(() => [host + prefix, service, tag ?? ''])) continue;
    const key = JSON.stringify([service, tag]);
    const target = targets.get(key) ?? (yield* evaluateTarget(context, route));
    targets.set(key, target);
    const options = enabledRouteOptions(route);
    const row = {
      path,
      host,
      prefix: truncateText(prefix),
      service,
      tag: tag && truncateText(tag),
      options,
    };
    pager.add(`${name} ${String(index).padStart(5)}`, { ...row, ...target }, target.status);
  }
}

function* evaluateTarget(context: ServicesContext, { service, tag }: Route): Scan<Target> {
  if (!maySeeService(context, service)) {
    return { status: 'unknown', reason: 'your secret may not read this service' };
  }
  const summary = yield* summariseService(context, service, { tag });
  if (summary !== null) return { status: summary.row.status, reason: '' };
  const reason = tag === null ? 'the service is not registered' : 'no instance has this tag';
  return { status: 'missing', reason };
}
