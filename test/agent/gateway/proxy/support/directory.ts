import type { ServiceDirectory } from '../../../../../src/agent/gateway/service-directory.ts';
import {
  anyHost,
  type Endpoint,
  type HostRoutes,
  inferServiceFromHost,
  matchRoute,
  parseRoutes,
} from '../../../../../src/core/services/index.ts';

/** Services and routes that a test controls. */
export class FakeServiceDirectory implements ServiceDirectory {
  isLoaded = true;
  readonly #services = new Map<string, readonly Endpoint[]>();
  readonly #routes = new Map<string, HostRoutes>();
  readonly #calls = new Set<() => void>();

  readonly endpoints = (service: string) => this.usableEndpoints(service, null);

  readonly usableEndpoints = (service: string, tag: string | null): readonly Endpoint[] | null => {
    const all = this.#services.get(service) ?? null;
    return tag === null ? all : (all?.filter(({ tags }) => tags.includes(tag)) ?? null);
  };

  readonly instanceAddress = () => null;
  readonly instances = () => [];
  readonly isRouted = () => false;
  readonly reportRefusal = () => {};

  readonly findRoute = (host: string, path: string, allowsImplicit: () => boolean) => {
    const routes = this.#routes.get(host);
    if (routes !== undefined) return matchRoute(routes, path);
    const service = inferServiceFromHost(host, 'doozer');
    if (service !== null) return allowsImplicit() ? { service, tag: null } : null;
    const others = this.#routes.get(anyHost);
    return others === undefined ? null : matchRoute(others, path);
  };

  readonly onChange = (call: () => void) => {
    this.#calls.add(call);
    return () => void this.#calls.delete(call);
  };

  readonly onAddressLost = () => () => {};

  /** Replaces a service's instances with these local ports. */
  serve(service: string, ports: readonly number[], more: Partial<Endpoint> = {}): void {
    this.#services.set(service, endpointsAt(ports, more));
    this.changed();
  }

  /** Adds an instance to the existing ones. */
  add(service: string, port: number, more: Partial<Endpoint> = {}): void {
    const before = this.#services.get(service) ?? [];
    this.#services.set(service, [...before, ...endpointsAt([port], more)]);
    this.changed();
  }

  routes(host: string, routes: Readonly<Record<string, unknown>>): void {
    const parsed = parseRoutes(new TextEncoder().encode(JSON.stringify(routes)));
    if (typeof parsed === 'string') throw new Error(parsed);
    this.#routes.set(host, parsed);
    this.changed();
  }

  changed(): void {
    for (const call of [...this.#calls]) call();
  }
}

const endpointsAt = (ports: readonly number[], more: Partial<Endpoint>): readonly Endpoint[] =>
  ports.map((port) => {
    const defaults = { ports: {}, tags: [], version: '', meta: {}, state: 'passing' as const };
    return { id: `i${port}`, address: `127.0.0.1:${port}`, weight: 100, ...defaults, ...more };
  });
