// Finds the access and route files that nodes and gateways ignore, and the routes without an
// instance, for `doozer status`.
import {
  ClusterError,
  decodeText,
  escapeControls,
  limits,
  truncateForMessage,
} from '../../base/index.ts';
import type { Client } from '../../client/index.ts';
import { accessDirectory } from '../../core/paths/index.ts';
import {
  formatRouteHost,
  parseRouteFile,
  type Route,
  routesDirectory,
  servicesDirectory,
} from '../../core/services/index.ts';
import { isAccessName } from '../../protocol/index.ts';
import { listNamedClients, type NamedClient } from '../access.ts';
import { createRouteInspector } from '../services/route-instances.ts';
import type { StatusProblem } from './cluster-status.ts';

const timeoutMs = 2000;
const reportedMax = 10;
/** `doozer route` checks all routes. */
const inspectedRoutesMax = 100;

type NamedRoute = readonly [name: string, route: Route];

export type FileCheck = {
  readonly clients: readonly NamedClient[];
  readonly invalidCount: number;
  readonly problems: readonly StatusProblem[];
  readonly warnings: readonly StatusProblem[];
};

/** Checks the files that the caller may read. */
export async function checkFiles(client: Client): Promise<FileCheck> {
  const unchecked: StatusProblem[] = [];
  const read = async <T>(what: string, list: () => Promise<T[]>): Promise<T[]> => {
    try {
      return await list();
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error;
      if (error.code === 'ERR_ACCESS_DENIED') return [];
      const cause = `the files in ${what} could not be checked: ${error.message}`;
      unchecked.push(toProblem('files-unchecked', cause, 'retry: `doozer status`'));
      return [];
    }
  };
  const valid: NamedRoute[] = [];
  const [clients, routes] = await Promise.all([
    read(accessDirectory, () => listNamedClients(client, timeoutMs)),
    read(routesDirectory, () => invalidRoutes(client, valid)),
  ]);
  const unserved = await read(servicesDirectory, () => findUnservedRoutes(client, valid));
  const access = clients.flatMap(invalidAccess);
  return {
    clients,
    invalidCount: access.length + routes.length,
    problems: [...access.slice(0, reportedMax), ...routes.slice(0, reportedMax), ...unchecked],
    warnings: unserved.slice(0, reportedMax),
  };
}

export const toProblem = (name: string, cause: string, next: string): StatusProblem => ({
  name,
  cause: escapeControls(cause),
  next,
  forMs: null,
  at: null,
});

function invalidAccess({ name, invalidReason }: NamedClient): StatusProblem[] {
  if (invalidReason === null) return [];
  const cause = `${accessDirectory}/${truncateForMessage(name)} is invalid, so this client has no access: ${invalidReason}`;
  const next = isAccessName(name)
    ? `set its permissions again: \`doozer access change ${name} --read GLOB --write GLOB\``
    : 'remove the account: `doozer access remove NAME`';
  return [toProblem('invalid-access', cause, next)];
}

async function findUnservedRoutes(
  client: Client,
  routes: readonly NamedRoute[],
): Promise<StatusProblem[]> {
  const inspect = createRouteInspector(client, { timeoutMs });
  const found = await Promise.all(routes.map(([, route]) => inspect(route)));
  return routes.flatMap(([name, { service }], i) => {
    const reason = found[i]?.reason;
    const cause = `the route ${truncateForMessage(name)} has no usable instance: ${reason}`;
    return reason ? [toProblem('route-unserved', cause, `see \`doozer services ${service}\``)] : [];
  });
}

/** Also adds the first valid routes to `valid`. */
async function invalidRoutes(client: Client, valid: NamedRoute[]): Promise<StatusProblem[]> {
  const problems: StatusProblem[] = [];
  let usesRoutes = false;
  let count = 0;
  for await (const { path, body } of client.walk(`${routesDirectory}/*`, { timeoutMs })) {
    if (++count > limits.routeHostsMax) {
      const cause = `${routesDirectory} has more than ${limits.routeHostsMax} hosts, so gateways ignore the rest`;
      problems.unshift(toProblem('invalid-routes', cause, 'delete the routes of unused hosts'));
      break;
    }
    const host = path.slice(routesDirectory.length + 1);
    const routes = parseRouteFile(host, body);
    usesRoutes ||= /^\s*\{\s*\W?\//.test(decodeText(body.subarray(0, 64)) ?? '');
    if (typeof routes === 'string') {
      const cause = `${truncateForMessage(path)} is invalid, so gateways have no routes for this host: ${routes}`;
      const next = 'correct the file, or delete it and add the routes again with `doozer route`';
      problems.push(toProblem('invalid-routes', cause, next));
    } else {
      for (const [prefix, route] of routes)
        if (valid.length < inspectedRoutesMax) valid.push([formatRouteHost(host) + prefix, route]);
    }
  }
  if (usesRoutes || problems.length === 0) return problems;
  // /route is not reserved: a cluster without services may keep unrelated data there.
  for await (const _ of client.walk(`${servicesDirectory}/*/*`, { timeoutMs })) return problems;
  return [];
}
