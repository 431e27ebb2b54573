import { domainToASCII } from 'node:url';
import { isDeepStrictEqual } from 'node:util';
import {
  ClusterError,
  escapeControls,
  limits,
  truncateForMessage,
  utf8,
} from '../../../base/index.ts';
import { type Client, del, put, sendAlone } from '../../../client/index.ts';
import { baseName, parsePath } from '../../../core/paths/index.ts';
import {
  anyHost,
  checkServiceName,
  createRoute,
  enabledRouteOptions,
  formatRouteHost,
  formatRoutes,
  type HostRoutes,
  normaliseRouteHost,
  normaliseRoutePrefix,
  parseRouteFile,
  parseRoutes,
  type Route,
  routeFile,
  routeOptions,
  routesDirectory,
  wildcardLabel,
} from '../../../core/services/index.ts';
import { createRouteInspector } from '../../../operations/services/route-instances.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import { jsonLine } from '../../kit/output/output.ts';
import { formatTable } from '../../kit/output/table.ts';
import { DeletionGuard } from '../files/deletion-guard.ts';
import type { Action, CommandContext } from '../subcommand.ts';

/** The maximum number of attempts when other clients change the same host's routes concurrently. */
const attemptsMax = 20;
/** Each service takes a request, so one at a time would cost a round trip for each. */
const inspectedAtOnce = 100;

type RouteOptions = {
  readonly tag: readonly string[];
  readonly sticky?: boolean;
  readonly https?: boolean;
  readonly strip?: boolean;
  readonly close?: boolean;
  readonly share?: boolean;
  readonly remove?: boolean;
};

export const route: Action<RouteOptions> = async (context, [hostAndPath, service]) => {
  if (hostAndPath === undefined) return print(context);
  const { host, prefix } = parseHostAndPath(hostAndPath);
  const isRemoval = context.options.remove;
  const target = isRemoval ? null : parseTarget(service, context.options.tag.at(-1) ?? null);
  const to = target && createRoute(prefix, target, (option) => context.options[option] === true);
  if (to?.strip === '/') {
    throw new CliError('Error: --strip needs a path prefix, as in shop.example/api', status.usage);
  }
  if (to?.close && to.share) {
    throw new CliError(
      'Error: --close never reuses a connection, so it cannot be combined with --share',
      status.usage,
    );
  }
  if (isRemoval && routeOptions.some((option) => context.options[option])) {
    throw new CliError(
      'Error: --remove removes the whole route; to drop an option, set the route again without it',
      status.usage,
    );
  }
  if (isRemoval && service !== undefined) {
    throw new CliError(
      'Error: --remove takes only a host and path, without a service',
      status.usage,
    );
  }
  const client = await context.connect();
  // Only the main route has another spelling, because /api/ and /api are different routes.
  const confirmLoss = async (old: Route): Promise<void> => {
    if (prefix !== '/' || !hostAndPath.endsWith('/')) return;
    await new DeletionGuard(context, hostAndPath, { meaning: 'the main route' }).confirm(
      `${to === null ? 'Remove' : 'Replace'} the route of ${host}${prefix} to ${formatTarget(old)}`,
      false,
    );
  };
  const before = await updateRoute(
    client,
    host.replace('*', wildcardLabel),
    prefix,
    to,
    confirmLoss,
  );
  const existed = before !== undefined;
  if (to === null && !existed) {
    throw new CliError(`Error: there is no route ${host}${prefix}`, status.not);
  }
  const now = to === null ? null : formatTarget(to);
  const was = existed ? formatTarget(before) : null;
  const text = now === null ? `removed, was ${was}` : was === null ? now : `${now}, was ${was}`;
  await context.print(`${host}${prefix}  ${text}\n`, { host, path: prefix, ...routeToJson(to) });
  const found = to && (await createRouteInspector(client)(to));
  if (found?.reason) warnUnserved(context, host + prefix, found.reason);
  return status.done;
};

function formatTarget(to: Route): string {
  const tag = to.tag === null ? [] : [`(${escapeControls(to.tag)})`];
  return [to.service, ...tag, ...enabledRouteOptions(to).map((name) => `--${name}`)].join(' ');
}

const routeToJson = (to: Route | null) => ({
  service: to?.service ?? null,
  tag: to?.tag ?? null,
  ...Object.fromEntries((to === null ? [] : enabledRouteOptions(to)).map((name) => [name, true])),
});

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
  const wildcard = named.startsWith('*.') ? '*.' : '';
  const domain = named.slice(wildcard.length);
  if (domain.includes('*'))
    throw invalid(
      'a wildcard must be the first label, as in *.shop.example; "-" matches all hosts',
    );
  // Browsers send international host names in Punycode.
  const host = named === anyHost ? anyHost : normaliseRouteHost(domainToASCII(domain));
  if (host === null) throw invalid('the host name is invalid');
  const prefix = normaliseRoutePrefix(text.slice(slash) || '/');
  if (prefix === null)
    throw invalid('the path cannot contain "?", "#", spaces, or "." and ".." segments');
  return { host: wildcard + host, prefix };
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
 * Calls `confirmLoss` before an existing route is changed or removed.
 */
async function updateRoute(
  client: Client,
  host: string,
  prefix: string,
  to: Route | null,
  confirmLoss: (old: Route) => Promise<void>,
): Promise<Route | undefined> {
  const path = routeFile(host);
  for (let tries = 1; ; tries++) {
    const file = await client.get(path);
    const routes = new Map(file === null ? [] : parseRoutesOrThrow(path, file.body));
    const before = routes.get(prefix);
    if (to === null) routes.delete(prefix);
    else routes.set(prefix, to);
    if (to === null && before === undefined) return before;
    if (before !== undefined && !isDeepStrictEqual(routeToJson(before), routeToJson(to)))
      await confirmLoss(before);
    if (file === null) await checkHostCount(client);
    const body = utf8(formatRoutes(routes));
    if (body.length > limits.routeFileBytesMax) {
      throw new CliError(
        `Error: the routes of one host cannot exceed ${limits.routeFileBytesMax} bytes`,
      );
    }
    try {
      const terms = { unchangedSince: file?.revision ?? 0 };
      await sendAlone(client, routes.size > 0 ? put(path, body, terms) : del(path, terms));
      return before;
    } catch (error) {
      const isChanged = error instanceof ClusterError && error.code === 'ERR_REV_MISMATCH';
      if (!isChanged || tries === attemptsMax) throw error;
    }
  }
}

async function checkHostCount(client: Client): Promise<void> {
  const directory = await client.stat(routesDirectory).catch((error: unknown) => {
    // An account may be allowed to write only its own hosts.
    if (error instanceof ClusterError && error.code === 'ERR_ACCESS_DENIED') return null;
    throw error;
  });
  if (directory?.kind !== 'directory' || directory.count < limits.routeHostsMax) return;
  throw new CliError(
    `Error: gateways serve at most ${limits.routeHostsMax} hosts, and that many have routes; remove one first, or use a wildcard such as *.shop.example`,
  );
}

function parseRoutesOrThrow(path: string, body: Uint8Array): HostRoutes {
  const routes = parseRoutes(body);
  if (typeof routes !== 'string') return routes;
  throw new CliError(
    `Error: ${path} is not a valid route file: ${routes}. Correct it, or delete it with "doozer del ${path} -1"`,
  );
}

function warnUnserved(context: CommandContext, route: string, reason: string): void {
  context.printNotice(`doozer: ${route} has no usable instance: ${reason}`);
}

async function print(context: CommandContext): Promise<number> {
  const client = await context.connect();
  const rows: string[][] = [];
  const listed: { readonly host: string; readonly prefix: string; readonly to: Route }[] = [];
  for await (const { body, path } of client.walk(`${routesDirectory}/*`)) {
    const known = parsePath(path);
    const name = known === null ? path : baseName(known);
    const host = formatRouteHost(name);
    const routes = parseRouteFile(name, body);
    if (typeof routes === 'string') {
      context.printNotice(`doozer: ${path} is not a valid route file: ${routes}`);
      continue;
    }
    for (const [prefix, to] of [...routes].sort(([a], [b]) => (a < b ? -1 : 1)))
      listed.push({ host, prefix, to });
  }
  const inspect = createRouteInspector(client);
  for (let start = 0; start < listed.length; start += inspectedAtOnce) {
    const batch = listed.slice(start, start + inspectedAtOnce);
    const found = await Promise.all(batch.map(({ to }) => inspect(to)));
    for (const [i, { host, prefix, to }] of batch.entries()) {
      const { reason = null, usableCount: usable = null } = found[i] ?? {};
      if (reason !== null) warnUnserved(context, host + prefix, reason);
      const options = enabledRouteOptions(to).join(',');
      rows.push([host, prefix, to.service, to.tag ?? '', options, String(usable ?? '?')]);
      const json = jsonLine({ host, path: prefix, ...routeToJson(to), usable });
      if (context.isJson) await context.terminal.write(json);
    }
  }
  if (rows.length === 0) context.printNotice('there are no routes; see "doozer help route"');
  else if (!context.isJson) {
    const hasOptions = rows.some((row) => row[4] !== '');
    // A script would take a column after an empty one for the tag.
    const isShown = [true, true, true, true, hasOptions, context.terminal.isOutputTty];
    const table = [['HOST', 'PATH', 'SERVICE', 'TAG', 'OPTIONS', 'USABLE'], ...rows];
    await context.terminal.write(formatTable(table.map((row) => row.filter((_, i) => isShown[i]))));
  }
  return status.done;
}
