import type { Entry } from './entries.ts';

/** Returns a target group of Prometheus's HTTP service discovery. `port` is a named port. */
export function toTargetGroup({ id, instance, service, weight }: Entry, port: string | null) {
  const { address, meta, ports, state, tags, version } = instance;
  const labels: Record<string, string> = {};
  const add = (name: string, value: string | number): void => {
    // Prometheus rejects the whole response if one label name is invalid.
    labels[`__meta_doozer_${name.replace(/[^A-Za-z0-9_]/g, '_')}`] = `${value}`;
  };
  // The outer commas let a regular expression match a tag at any position.
  const fields = { service, id, state, weight, version, tags: `,${tags.join()},` };
  for (const [name, value] of Object.entries(fields)) add(name, value);
  for (const [name, value] of Object.entries(meta)) add(`meta_${name}`, value);
  for (const [name, value] of Object.entries(ports)) add(`port_${name}`, value);
  const target = port === null ? address : address.replace(/[0-9]+$/, `${ports[port]}`);
  return { targets: [target], labels };
}
