import type { Endpoint, ListedInstance, Route } from '../../core/services/index.ts';

/** A view of the services and routes that a gateway knows. */
export type ServiceDirectory = {
  /** False until a table has been loaded from the cluster or from disk. */
  readonly isLoaded: boolean;
  /**
   * Returns the endpoints that may receive requests now, possibly none, or `null` if the service
   * does not exist.
   */
  readonly endpoints: (service: string) => readonly Endpoint[] | null;
  /**
   * Like `endpoints`, but includes failing instances as a fallback. With a `tag`, returns only
   * instances that have it.
   */
  readonly usableEndpoints: (service: string, tag: string | null) => readonly Endpoint[] | null;
  /** Returns the service's instances in any state. */
  readonly instances: (service: string) => readonly ListedInstance[];
  /** Returns true if a configured route has exactly this service and tag. */
  readonly isRouted: (service: string, tag: string | null) => boolean;
  /** Reports a refused connection, which suggests that the program at the address has ended. */
  readonly reportRefusal: (address: string) => void;
  /** Returns the IP:PORT of an instance in any state, or `null` if the instance does not exist. */
  readonly instanceAddress: (service: string, instance: string) => string | null;
  /**
   * Returns the route for a host (from `normaliseRouteHost`) and path (from `normaliseRoutePath`),
   * or `null`.
   * `allowsImplicit` is called only if the host names a service directly, as in NAME.localhost. If
   * it returns false, the result is `null` rather than the default route, which might lead to
   * another gateway that would serve the name.
   */
  readonly findRoute: (host: string, path: string, allowsImplicit: () => boolean) => Route | null;
  /**
   * Calls the listener after each change, but not when an instance merely expires. Returns a
   * function that unsubscribes.
   */
  readonly onChange: (call: () => void) => () => void;
  /**
   * Calls the listener, before those of `onChange`, when the service loses an address: its lease
   * expired or its id moved to another address without draining, or it was that of a singleton.
   * Returns a function that unsubscribes.
   */
  readonly onAddressLost: (service: string, call: (address: string) => void) => () => void;
};
