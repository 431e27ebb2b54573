// The JSON of Consul's API. Each IP address appears as a node, and each instance has one check.
import { type CatalogEntry, getStatus, isInMaintenance } from './entries.ts';
import { datacenter } from './query.ts';

/** The part of `/v1/agent/self` from which clients learn the data centre. */
export const agent = { Config: { Datacenter: datacenter, NodeName: 'doozer' } };

function splitAddress({ instance: { address } }: CatalogEntry): { ip: string; port: number } {
  const at = address.lastIndexOf(':');
  return { ip: address.slice(0, at).replace(/^\[|\]$/g, ''), port: Number(address.slice(at + 1)) };
}

/** Consul has no fields for the version and named ports, so they become metadata. */
const toMeta = ({ instance: { meta, ports, version } }: CatalogEntry): Record<string, string> => ({
  ...(version !== '' && { version }),
  ...Object.fromEntries(Object.entries(ports).map(([name, port]) => [`port_${name}`, `${port}`])),
  ...meta,
});

const toWeights = ({ weight }: CatalogEntry) => ({ Passing: weight, Warning: weight });

const toNode = (ip: string) => ({
  ID: '',
  Node: ip,
  Address: ip,
  Datacenter: datacenter,
  TaggedAddresses: {},
});

function describeCheck({
  instance: { reason, state },
  receivesTraffic,
  weight,
}: CatalogEntry): string {
  if (weight === 0) return 'its weight is 0';
  if (state !== 'passing') return reason || state;
  return receivesTraffic ? '' : 'it does not accept connections';
}

export function toCheck(entry: CatalogEntry) {
  const { id, instance, service } = entry;
  return {
    Node: splitAddress(entry).ip,
    // Consul's clients report this prefix as the status "maintenance".
    CheckID: `${isInMaintenance(entry) ? '_service_maintenance' : 'service'}:${service}:${id}`,
    Name: `Service '${service}' check`,
    Status: getStatus(entry),
    // Traefik reloads only if a check changes, and would otherwise miss a change of port.
    Notes: instance.address,
    Output: describeCheck(entry),
    ServiceID: id,
    ServiceName: service,
    ServiceTags: instance.tags,
  };
}

export function toHealthEntry(entry: CatalogEntry) {
  const { ip, port } = splitAddress(entry);
  return {
    Node: { ...toNode(ip), Meta: {} },
    Service: {
      ID: entry.id,
      Service: entry.service,
      Tags: entry.instance.tags,
      Address: ip,
      Meta: toMeta(entry),
      Port: port,
      Weights: toWeights(entry),
    },
    Checks: [toCheck(entry)],
  };
}

export function toCatalogEntry(entry: CatalogEntry) {
  const { ip, port } = splitAddress(entry);
  return {
    ...toNode(ip),
    NodeMeta: {},
    ServiceID: entry.id,
    ServiceName: entry.service,
    ServiceTags: entry.instance.tags,
    ServiceAddress: ip,
    ServiceWeights: toWeights(entry),
    ServiceMeta: toMeta(entry),
    ServicePort: port,
  };
}
