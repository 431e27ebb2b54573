import type { Endpoint, Route } from '../../core/services/index.ts';

/** What a gateway knows of services and routes, whoever keeps it up to date. */
export type Directory = {
  /** `false`: neither the cluster nor the disk has given a table yet. */
  readonly isKnown: boolean;
  /** Where requests for a service may go now. Empty: nowhere. `null`: there is no such service. */
  readonly endpoints: (service: string) => readonly Endpoint[] | null;
  /** The same with those that fail, for who finds out that the others do not answer. `tag`: only those that have it. */
  readonly usable: (service: string, tag: string | null) => readonly Endpoint[] | null;
  /** IP:PORT of one instance, whatever its state. `null`: there is none. */
  readonly address: (service: string, instance: string) => string | null;
  /**
   * Returns the route for a host (from `routeHost`) and path (from `routePath`), or `null`. `allowsImplicit` is called
   * only for an implicit service name. If it returns false, there is no route: the default route might lead to
   * another gateway that would serve the name.
   */
  readonly route: (host: string, path: string, allowsImplicit: () => boolean) => Route | null;
  /** Calls back after each change, until the function that it returns is called. What only lapses is not told. */
  readonly onChange: (call: () => void) => () => void;
};
