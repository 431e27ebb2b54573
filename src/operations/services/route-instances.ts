import { escapeControls, getErrorCode } from '../../base/index.ts';
import { applyServiceChange, type Client } from '../../client/index.ts';
import {
  explainUnserved,
  type Route,
  ServiceTable,
  serviceDirectory,
} from '../../core/services/index.ts';

export type RouteInstances = {
  /** The number of passing addresses in rotation. */
  readonly usableCount: number;
  /** Why there is none, or `null`. */
  readonly reason: string | null;
};

/**
 * Returns a function that finds the instances of a route, and reads each service only once. Its
 * result is `null` if the account may not read the service.
 */
export function createRouteInspector(
  client: Client,
  options: { readonly timeoutMs?: number } = {},
): (route: Route) => Promise<RouteInstances | null> {
  const tables = new Map<string, Promise<ServiceTable | null>>();
  const read = async (service: string): Promise<ServiceTable | null> => {
    try {
      const table = new ServiceTable();
      const files = await client.walk(`${serviceDirectory(service)}/*`, options).toArray();
      applyServiceChange(table, { kind: 'all', files }, 0);
      return table;
    } catch (error) {
      if (getErrorCode(error) === 'ERR_ACCESS_DENIED') return null;
      throw error;
    }
  };
  return async ({ service, tag }) => {
    if (!tables.has(service)) tables.set(service, read(service));
    const table = await tables.get(service);
    if (!table) return null;
    const passing = table.endpoints(service, 0, tag)?.filter(({ state }) => state === 'passing');
    const reason = explainUnserved(table.instances(service), tag);
    return { usableCount: passing?.length ?? 0, reason: reason && escapeControls(reason) };
  };
}
