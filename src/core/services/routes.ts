import {
  decodeText,
  isRecord,
  isTooDeep,
  jsonTooDeepMessage,
  limits,
  trimBlanks,
  truncateForMessage,
} from '../../base/index.ts';
import { joinPath, type Path, path } from '../paths/index.ts';
import { checkServiceName } from './names.ts';

/** The target of a route: a service, optionally restricted to the instances with a tag. */
export type Route = {
  readonly service: string;
  readonly tag: string | null;
  /** A cookie pins each client to one instance. */
  readonly sticky?: true;
  /** Plain HTTP is redirected to HTTPS. */
  readonly https?: true;
  /** The route's own prefix, if it is removed from the path. */
  readonly strip?: string;
  /** Each request gets its own connection to the instance. */
  readonly close?: true;
  /** A connection to the instance serves any client, even after it has carried a body. */
  readonly share?: true;
};

/** The options of a route, which are booleans in its file. A release ignores those that it does not know. */
export const routeOptions = ['sticky', 'https', 'strip', 'close', 'share'] as const;
type RouteOption = (typeof routeOptions)[number];

export const createRoute = (
  prefix: string,
  { service, tag }: Route,
  isOn: (option: RouteOption) => boolean,
): Route => ({
  service,
  tag,
  ...(isOn('sticky') && { sticky: true }),
  ...(isOn('https') && { https: true }),
  ...(isOn('strip') && { strip: prefix }),
  ...(isOn('close') && { close: true }),
  ...(isOn('share') && { share: true }),
});

export const enabledRouteOptions = (route: Route): RouteOption[] =>
  routeOptions.filter((option) => route[option] !== undefined);

/** The routes of one host, by path prefix. `/` matches all paths. */
export type HostRoutes = ReadonlyMap<string, Route>;

/**
 * /route/HOST holds a host's routes as JSON: `{"/":"web","/api":{"service":"api","tag":"blue"}}`.
 * The host `-` is the default for hosts without a file.
 */
export const routesDirectory: Path = path('/route');
export const anyHost = '-';
/** The file of the host `*.example.com` is named `+.example.com`, because paths cannot contain `*`. */
export const wildcardLabel = '+';
/** Returns the host that a route file with this name serves. */
export const formatRouteHost = (name: string): string =>
  name.startsWith(`${wildcardLabel}.`) ? `*${name.slice(1)}` : name;
/** `host` must already be validated. */
export const routeFile = (host: string): Path => joinPath(routesDirectory, host);

/** Normalises a host name for routing, removing any port. Returns `null` if it is invalid. */
export function normaliseRouteHost(text: string): string | null {
  const host = trimBlanks(text)
    .toLowerCase()
    .replace(/:[0-9]*$/, '')
    .replace(/\.$/, '');
  const isName = host.length <= 253 && /^[a-z0-9_-]+(\.[a-z0-9_-]+)*$/.test(host);
  return isName && host !== anyHost ? host : null;
}

/**
 * Returns the service that a host implies without a route: `web` for `web.localhost` or, with
 * domain `doozer`, for `web.service.doozer`.
 */
export function inferServiceFromHost(host: string, domain: string): string | null {
  const suffix = ['.localhost', `.service.${domain}`].find((each) => host.endsWith(each));
  const name = suffix === undefined ? '' : host.slice(0, -suffix.length);
  return checkServiceName(name) === null ? name : null;
}

/**
 * Normalises a request target or route prefix the way an instance would interpret it, so `%61`
 * becomes `a` and `//` becomes `/`. Returns `null` if it has `.` or `..` segments, which only some
 * servers resolve.
 */
export function normaliseRoutePath(target: string): string | null {
  const [path = ''] = /^[^?]*/.exec(target) ?? [];
  if (/^(?:\/[\w~-][\w.~-]*)*\/?$/.test(path)) return path;
  const read = path
    .replace(/[^\0-\x7f]+/g, encodeURIComponent)
    .replace(/%([0-9a-f]{2})/gi, (whole, hex: string) => {
      const char = String.fromCharCode(Number.parseInt(hex, 16));
      return /[!-~]/.test(char) && !'%?#'.includes(char) ? char : whole.toUpperCase();
    })
    // Some servers treat a backslash as a slash, and ignore a segment's text after ";".
    .replace(/[\\/]+/g, '/');
  return /\/\.{1,2}(?:;[^/]*)?(?:\/|$)/.test(read) ? null : read;
}

/** Parses a route file. Returns a human-readable reason if it is invalid. */
export function parseRoutes(body: Uint8Array): HostRoutes | string {
  if (body.length > limits.routeFileBytesMax) {
    return `it has more than ${limits.routeFileBytesMax} bytes`;
  }
  const text = decodeText(body) ?? '';
  if (isTooDeep(text)) return jsonTooDeepMessage;
  let json: unknown;
  try {
    json = JSON.parse(trimBlanks(text));
  } catch {
    return 'it is not valid JSON, such as {"/":"web"}';
  }
  if (!isRecord(json)) {
    return 'it is not a JSON object, such as {"/":"web"}';
  }
  const routes = new Map<string, Route>();
  for (const [prefix, to] of Object.entries(json)) {
    const path = normaliseRoutePrefix(prefix);
    if (path === null) {
      return `${JSON.stringify(truncateForMessage(prefix))} is not a valid path: expected one like "/api", without "?", "#", or "." and ".." segments`;
    }
    const fields: Readonly<Record<string, unknown>> = isRecord(to) ? to : { service: to };
    const { service, tag = null } = fields;
    if (typeof service !== 'string' || (tag !== null && typeof tag !== 'string')) {
      return `${JSON.stringify(truncateForMessage(prefix))} must map to a service, such as "web" or {"service":"web","tag":"blue"}`;
    }
    const reason = checkServiceName(service);
    if (reason !== null)
      return `${JSON.stringify(truncateForMessage(service))} is not a valid service name: ${reason}`;
    const invalid = routeOptions.find((option) => typeof (fields[option] ?? false) !== 'boolean');
    if (invalid !== undefined) {
      return `"${invalid}" of ${JSON.stringify(truncateForMessage(prefix))} must be true or false`;
    }
    routes.set(
      path,
      createRoute(path, { service, tag }, (option) => fields[option] === true),
    );
  }
  return routes;
}

/** Like `parseRoutes`, but also checks the file name: gateways match hosts in lower case. */
export const parseRouteFile = (host: string, body: Uint8Array): HostRoutes | string =>
  host === host.toLowerCase() ? parseRoutes(body) : 'its name must be lower case';

/** Normalises a user-supplied route prefix. Returns `null` if it is invalid. */
export const normaliseRoutePrefix = (text: string): string | null =>
  text.startsWith('/') && !/[?#\s]|\p{Surrogate}/u.test(text) ? normaliseRoutePath(text) : null;

export const formatRoutes = (routes: HostRoutes): string =>
  JSON.stringify(
    Object.fromEntries(
      [...routes].map(([prefix, route]) => {
        const { service, tag } = route;
        const fields: [string, unknown][] = enabledRouteOptions(route).map((name) => [name, true]);
        if (tag !== null) fields.unshift(['tag', tag]);
        return [prefix, fields.length === 0 ? service : { service, ...Object.fromEntries(fields) }];
      }),
    ),
  );

/**
 * Returns the route with the longest prefix of `path`, which must be normalised. Prefixes match
 * whole segments, so `/api` matches `/api/x` but not `/apix`.
 */
export function matchRoute(routes: HostRoutes, path: string): Route | null {
  let best = '';
  for (const prefix of routes.keys()) {
    const isMatch =
      path.startsWith(prefix) &&
      (prefix.endsWith('/') || path.length === prefix.length || path[prefix.length] === '/');
    if (isMatch && prefix.length > best.length) best = prefix;
  }
  return routes.get(best) ?? null;
}
