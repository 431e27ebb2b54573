// Lists the names and IP addresses in the certificate that a node issues to itself.
import { isIP } from 'node:net';
import { hostname } from 'node:os';
import { domainToASCII } from 'node:url';
import { isHostName } from '../../client/discovery/index.ts';
import {
  getAddressHost,
  isWildcard,
  listLocalAddresses,
  stripHostBrackets,
} from '../../io/system/index.ts';
import type { DaemonOptions } from './options.ts';

type NodeAddresses = {
  readonly options: DaemonOptions;
  /** The advertised address. */
  readonly address: string;
  readonly boundAddresses: readonly string[];
  /** The advertised hosts of the etcd API. */
  readonly etcdHosts: readonly string[];
};

export function listCertifiedHosts(node: NodeAddresses, own = tryListLocalAddresses()): string[] {
  const { address, boundAddresses, etcdHosts, options } = node;
  const { browsers, listen, seedCount, seeds = [], web } = options;
  const { etcd, etcdListenUrls = [], etcdMetricsUrls = [] } = options;
  const urls = [...etcdListenUrls, ...etcdMetricsUrls].filter(({ isUnix }) => !isUnix);
  const ports = [address, listen, ...boundAddresses, ...urls.map((url) => url.address)];
  if (etcd !== undefined) ports.push(etcd);
  if (web !== null && web !== 'default') ports.push(web);
  const portHosts = ports.map(getAddressHost);
  // Any name may lead to this node, and with `seedCount` so may the address of a load balancer.
  const seedHosts = seeds
    .map(getAddressHost)
    .filter((host) => seedCount !== undefined || isIP(stripHostBrackets(host)) === 0);
  const hosts = [
    ...portHosts,
    ...(portHosts.some(isWildcard) ? [...own, hostname()] : []),
    ...etcdHosts,
    ...seedHosts,
    ...(browsers?.hosts ?? []),
    ...(options.etcdHosts ?? []),
    ...['localhost', '127.0.0.1', '::1'],
  ];
  return [...new Set(hosts.filter((host) => !isWildcard(host)).flatMap(normalise))];
}

/** Returns a host as a certificate spells it, or nothing if a certificate cannot contain it. */
function normalise(host: string): string[] {
  const ip = stripHostBrackets(host).replace(/%.*/, '');
  if (isIP(ip) !== 0) return [ip];
  const name = domainToASCII(host).replace(/\.$/, '');
  return isHostName(name) ? [name] : [];
}

/** A sandbox may forbid the query, and a node with an advertised address can do without it. */
function tryListLocalAddresses(): string[] {
  try {
    return listLocalAddresses();
  } catch {
    return [];
  }
}
