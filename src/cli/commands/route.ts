import { domainToASCII } from 'node:url';
import {
  ClusterError,
  escapeControls,
  limits,
  truncateForMessage,
  utf8,
} from '../../base/index.ts';
import type { Client } from '../../client/index.ts';
import { baseName, parsePath } from '../../core/paths/index.ts';
import {
  anyHost,
  checkServiceName,
  formatRoutes,
  type HostRoutes,
  normaliseRouteHost,
  parseRouteFile,
  parseRoutes,
  type Route,
  routeFile,
  routePrefix,
  routesDirectory,
  serviceDirectory,
} from '../../core/services/index.ts';
import { CliError, status } from '../cli-error.ts';
import { isFlagOn, lastGiven } from '../go-flags.ts';
import { formatTable } from '../operators/table.ts';
import { jsonLine } from '../output.ts';
import { tagFlag } from '../shared-flags.ts';
import type { CommandContext, Subcommand } from '../subcommand.ts';

/** The maximum number of attempts when other clients change the same host's routes concurrently. */
const attemptsMax = 20;

export const route: Subcommand = {
  name: 'route',
  args: ['[host/path]', '[service]'],
  flags: [tagFlag, { name: 'remove', value: null, text: 'remove the route' }],
  summary: 'route requests for a host and path to a service',
  help: `Sets the service to which "doozer gateway" forwards requests for a host, or for a path prefix on that host. The longest
prefix wins; "/api" matches /api and /api/x, but not /apix. The host "-" matches every host that has no routes.

  doozer route shop.example web            routes the whole host
  doozer route shop.example/api api        routes one path prefix
  doozer route --tag blue shop.example web  uses only instances with the tag
  doozer route --remove shop.example/api    removes a route

Changes apply immediately to new requests. For private clients, NAME.localhost and NAME.service.doozer reach the service
NAME without a route.

Without arguments, lists all routes. With --json, each line is {"host", "path", "service", "tag"}.`,
  run: async (context, [hostAndPath, service]) => {
    if (hostAndPath === undefined) return print(context);
    const { host, prefix } = parseHostAndPath(hostAndPath);
    const isRemoval = isFlagOn(context.flags, 'remove');
    const to = isRemoval ? null : parseTarget(service, lastGiven(context.flags, 'tag'));
    if (isRemoval && service !== undefined) {
      throw new CliError(
        'Error: --remove takes only a host and path, without a service',
        status.usage,
      );
    }
    const client = await context.connect();
    const before = await updateRoute(client, host, prefix, to);
    const existed = before !== undefined;
    if (to === null && !existed) {
      throw new CliError(`Error: there is no route ${host}${prefix}`, status.not);
    }
    const now = to === null ? null : formatTarget(to);
    const was = existed ? formatTarget(before) : null;
    const text = now === null ? `removed, was ${was}` : was === null ? now : `${now}, was ${was}`;
    await context.print(`${host}${prefix}  ${text}\n`, { host, path: prefix, ...routeToJson(to) });
    if (to !== null && !(await isRegistered(client, to.service))) {
      context.note(`doozer: no instance of "${to.service}" is registered yet`);
    }
    return status.done;
  },
};

const formatTarget = ({ service, tag }: Route): string =>
  tag === null ? service : `${service} (${escapeControls(tag)})`;
const routeToJson = (to: Route | null) => ({ service: to?.service ?? null, tag: to?.tag ?? null });

/** Splits an argument such as `shop.example/api` into a host and a path prefix. */
function parseHostAndPath(text: string): { readonly host: string; readonly prefix: string } {
  const invalid = (reason: string): CliError =>
    new CliError(
      `Error: invalid host and path "${truncateForMessage(text)}" (expected a form such as shop.example/api): ${reason}`,
    );
  if (/^[a-z]+:\/\//i.test(text)) throw invalid('omit the scheme');
  const slash = text.includes('/') ? text.indexOf('/') : text.length;
  const named = text.slice(0, slash);
  if (/:[0-9]*$/.test(named)) throw invalid('omit the port, since a route applies to all ports');
  // Browsers send international host names in Punycode.
  const host = named === anyHost ? anyHost : normaliseRouteHost(domainToASCII(named));
  if (host === null) throw invalid('the host name is invalid');
  const prefix = routePrefix(text.slice(slash) || '/');
  if (prefix === null)
    throw invalid('the path cannot contain "?", "#", spaces, or "." and ".." segments');
  return { host, prefix };
}

function parseTarget(service: string | undefined, tag: string | null): Route {
  if (service === undefined) {
    throw new CliError(
      'Error: missing service; for example: doozer route shop.example web',
      status.usage,
    );
  }
  const reason = checkServiceName(service);
  if (reason === null) return { service, tag };
  throw new CliError(`Error: invalid service name "${truncateForMessage(service)}": ${reason}`);
}

/**
 * Sets or removes one route with a guarded write, retrying on conflict. Returns the previous route.
 */
async function updateRoute(
  client: Client,
  host: string,
  prefix: string,
  to: Route | null,
): Promise<Route | undefined> {
  const path = routeFile(host);
  for (let tries = 1; ; tries++) {
    const file = await client.get(path);
    const routes = new Map(file === null ? [] : parseRoutesOrThrow(path, file.body));
    const before = routes.get(prefix);
    if (to === null) routes.delete(prefix);
    else routes.set(prefix, to);
    if (to === null && before === undefined) return before;
    const body = utf8(formatRoutes(routes));
    if (body.length > limits.routeFileBytesMax) {
      throw new CliError(
        `Error: the routes of one host cannot exceed ${limits.routeFileBytesMax} bytes`,
      );
    }
    try {
      const revision = file?.revision ?? 0;
      if (routes.size > 0) await client.set(path, body, revision);
      else await client.delete(path, revision);
      return before;
    } catch (error) {
      const isChanged = error instanceof ClusterError && error.code === 'ERR_REV_MISMATCH';
      if (!isChanged || tries === attemptsMax) throw error;
    }
  }
}

function parseRoutesOrThrow(path: string, body: Uint8Array): HostRoutes {
  const routes = parseRoutes(body);
  if (typeof routes !== 'string') return routes;
  throw new CliError(
    `Error: ${path} is not a valid route file: ${routes}. Correct it, or delete it with "doozer del ${path} -1"`,
  );
}

async function isRegistered(client: Client, service: string): Promise<boolean> {
  for await (const _ of client.walk(`${serviceDirectory(service)}/*`)) return true;
  return false;
}

async function print(context: CommandContext): Promise<number> {
  const client = await context.connect();
  const rows: string[][] = [];
  for await (const { body, path } of client.walk(`${routesDirectory}/*`)) {
    const known = parsePath(path);
    const host = known === null ? path : baseName(known);
    const routes = parseRouteFile(host, body);
    if (typeof routes === 'string') {
      context.note(`doozer: ${path} is not a valid route file: ${routes}`);
      continue;
    }
    for (const [prefix, to] of [...routes].sort(([a], [b]) => (a < b ? -1 : 1))) {
      rows.push([host, prefix, to.service, to.tag ?? '']);
      const json = jsonLine({ host, path: prefix, ...routeToJson(to) });
      if (context.isJson) await context.terminal.write(json);
    }
  }
  if (rows.length === 0) context.note('there are no routes; see "doozer help route"');
  else if (!context.isJson) {
    await context.terminal.write(formatTable([['HOST', 'PATH', 'SERVICE', 'TAG'], ...rows]));
  }
  return status.done;
}
