import {
  decodeText,
  isRecord,
  isTooDeep,
  limits,
  shown,
  tooDeep,
  trimmed,
} from '../../base/index.ts';
import { childOf, type Path, path } from '../paths/index.ts';
import { whyNoName } from './names.ts';

/** Where requests go: to a service, or to those of its instances that have a tag. */
export type Route = { readonly service: string; readonly tag: string | null };

/** The routes of one host: by the path that a request begins with, `/` for all. */
export type HostRoutes = ReadonlyMap<string, Route>;

/**
 * /route/HOST holds the routes of a host as JSON: `{"/":"web","/api":{"service":"api","tag":"blue"}}`. `-` stands for
 * every host that has none of its own.
 */
export const routesFolder: Path = path('/route');
export const anyHost = '-';
/** `host` was checked by `hostOf`. */
export const routeFile = (host: string): Path => childOf(routesFolder, host);

/** A host's name as requests and files have it, or `null` when it is none. The port is left out. */
export function routeHost(text: string): string | null {
  const host = trimmed(text)
    .toLowerCase()
    .replace(/:[0-9]*$/, '')
    .replace(/\.$/, '');
  const isName = host.length <= 253 && /^[a-z0-9_-]+(\.[a-z0-9_-]+)*$/.test(host);
  return isName && host !== anyHost ? host : null;
}

/** The service that a host leads to without a route: that of `web.localhost` and, in the domain `doozer`, of `web.service.doozer`. */
export function serviceOfHost(host: string, domain: string): string | null {
  const ending = ['.localhost', `.service.${domain}`].find((each) => host.endsWith(each));
  const name = ending === undefined ? '' : host.slice(0, -ending.length);
  return whyNoName(name) === null ? name : null;
}

/**
 * The path by which routes decide, of a request's target or of what people typed: as the instance will read it, so `%61` is
 * `a`, and `//` is `/`. `null`: it has parts `.` or `..`, which some would resolve and others not.
 */
export function routePath(target: string): string | null {
  const [path = ''] = /^[^?]*/.exec(target) ?? [];
  if (/^(?:\/[\w~-][\w.~-]*)*\/?$/.test(path)) return path;
  const read = path
    .replace(/[^\0-\x7f]+/g, encodeURIComponent)
    .replace(/%([0-9a-f]{2})/gi, (whole, hex: string) => {
      const char = String.fromCharCode(Number.parseInt(hex, 16));
      return /[!-~]/.test(char) && !'%?#'.includes(char) ? char : whole.toUpperCase();
    })
    // Some read a backslash as a slash, and nothing from ";" on.
    .replace(/[\\/]+/g, '/');
  return /\/\.{1,2}(?:;[^/]*)?(?:\/|$)/.test(read) ? null : read;
}

/** The routes that a file holds, or why it holds none, for people. */
export function parseRoutes(body: Uint8Array): HostRoutes | string {
  if (body.length > limits.routeFileBytesMax) {
    return `it has more than ${limits.routeFileBytesMax} bytes`;
  }
  const text = decodeText(body) ?? '';
  if (isTooDeep(text)) return tooDeep;
  let json: unknown;
  try {
    json = JSON.parse(trimmed(text));
  } catch {
    return 'it is no JSON, as in {"/":"web"}';
  }
  if (!isRecord(json)) {
    return 'it is no JSON object, as in {"/":"web"}';
  }
  const routes = new Map<string, Route>();
  for (const [prefix, to] of Object.entries(json)) {
    const path = routePrefix(prefix);
    if (path === null) {
      return `${JSON.stringify(shown(prefix))} is no path, as in "/api", without "?", "#", "." and ".." as parts`;
    }
    const { service, tag = null } = isRecord(to) ? to : { service: to };
    if (typeof service !== 'string' || (tag !== null && typeof tag !== 'string')) {
      return `${JSON.stringify(shown(prefix))} has to lead to a service, as in "web" or {"service":"web","tag":"blue"}`;
    }
    const why = whyNoName(service);
    if (why !== null) return `${JSON.stringify(shown(service))} is no name of a service: ${why}`;
    routes.set(path, { service, tag });
  }
  return routes;
}

/** Like `parseRoutes`, but also checks the file name: gateways match hosts in lower case. */
export const parseRouteFile = (host: string, body: Uint8Array): HostRoutes | string =>
  host === host.toLowerCase() ? parseRoutes(body) : 'its name must be lower case';

/** What people typed as the beginning of paths, as routes have it. `null`: it is none. */
export const routePrefix = (text: string): string | null =>
  text.startsWith('/') && !/[?#\s]|\p{Surrogate}/u.test(text) ? routePath(text) : null;

export const routesText = (routes: HostRoutes): string =>
  JSON.stringify(
    Object.fromEntries(
      [...routes].map(([prefix, { service, tag }]) => [
        prefix,
        tag === null ? service : { service, tag },
      ]),
    ),
  );

/** The route whose beginning is the longest that `path`, as `routePath` gives it, has: whole parts only, so `/api` takes `/api/x` and not `/apix`. */
export function routeIn(routes: HostRoutes, path: string): Route | null {
  let best = '';
  for (const prefix of routes.keys()) {
    const isOver =
      path.startsWith(prefix) &&
      (prefix.endsWith('/') || path.length === prefix.length || path[prefix.length] === '/');
    if (isOver && prefix.length > best.length) best = prefix;
  }
  return routes.get(best) ?? null;
}
