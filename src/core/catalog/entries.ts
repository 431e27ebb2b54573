import type { Endpoint, Instance, ListedInstance } from '../services/index.ts';
import type { CatalogSelection, CheckStatus } from './query.ts';

/** One address of a service. */
export type CatalogEntry = {
  readonly service: string;
  readonly id: string;
  readonly instance: Instance;
  readonly weight: number;
  /** True if a gateway would send requests to it. */
  readonly receivesTraffic: boolean;
};

/** Returns one entry per address, in the order of `instances`. */
export function* listEntries(
  service: string,
  instances: readonly ListedInstance[],
  endpoints: readonly Endpoint[],
): Generator<void, readonly CatalogEntry[]> {
  const used = new Map<string, Endpoint>();
  for (const endpoint of endpoints) used.set(endpoint.address, endpoint);
  const entries = new Map<string, CatalogEntry>();
  for (const { id, instance, isGone, trouble, weight } of instances) {
    yield;
    if (instance === null || trouble !== null) continue;
    const endpoint = used.get(instance.address);
    if (endpoint === undefined ? isGone : endpoint.id !== id) continue;
    const receivesTraffic = endpoint !== undefined;
    const entry = { service, id, instance, weight: endpoint?.weight ?? weight, receivesTraffic };
    // Of several unused instances at one address, list one that shows why it is unused.
    if (!entries.has(instance.address) || isInMaintenance(entry)) {
      entries.set(instance.address, entry);
    }
  }
  return [...entries.values()];
}

export const isInMaintenance = ({ instance, weight }: CatalogEntry): boolean =>
  instance.state === 'draining' || weight === 0;

/** A failing instance is used if none is passing. It is then a warning, which proxies still use. */
export function getStatus({ instance, receivesTraffic }: CatalogEntry): CheckStatus {
  if (!receivesTraffic) return 'critical';
  return instance.state === 'passing' ? 'passing' : 'warning';
}

export function isSelected(entry: CatalogEntry, { port, status, tags }: CatalogSelection): boolean {
  if (status !== null && getStatus(entry) !== status) return false;
  if (port !== null && !Object.hasOwn(entry.instance.ports, port)) return false;
  if (tags.length === 0) return true;
  const own = new Set(entry.instance.tags.map((tag) => tag.toLowerCase()));
  return tags.every((tag) => own.has(tag));
}
