import { isIPv4 } from 'node:net';
import { hostname, networkInterfaces } from 'node:os';
import { formatHostPort, getAddressHost, getAddressPort, isWildcard } from './host-port.ts';

/**
 * Returns this machine's external IP addresses. Link-local ones are excluded, because they are only
 * valid on their own link.
 */
export const listLocalAddresses = (): string[] =>
  Object.values(networkInterfaces())
    .flatMap((candidate) => candidate ?? [])
    .filter(({ internal, address }) => !internal && !/^(fe80:|169[.]254[.])/i.test(address))
    .map(({ address }) => address);

/** Returns this machine's host name in lower case, also without its domain and as mDNS announces it. */
export function listMachineNames(): string[] {
  try {
    const name = hostname().toLowerCase();
    const label = name.replace(/\..*/, '');
    return [name, label, `${label}.local`];
  } catch {
    // A sandbox may deny the system call.
    return [];
  }
}

/**
 * Returns the addresses at which other machines can reach a listener on `address`. A wildcard
 * resolves to this machine's only address, to the one listed in `known`, or to loopback if the
 * machine has none. If several remain, the operator must choose.
 */
export function listReachableAddresses(
  address: string,
  known: readonly string[] = [],
  own: readonly string[] = listLocalAddresses(),
): readonly [string, ...string[]] {
  const host = getAddressHost(address);
  if (!isWildcard(host)) return [address];
  const ipv4Hosts = own.filter((candidate) => isIPv4(candidate));
  // An IPv6 wildcard also accepts IPv4 connections.
  const hosts = ipv4Hosts.length === 0 && host === '[::]' ? own : ipv4Hosts;
  const addresses = hosts.map((candidate) => formatHostPort(candidate, getAddressPort(address)));
  const named = addresses.filter((candidate) => known.includes(candidate));
  const [first = formatHostPort('127.0.0.1', getAddressPort(address)), ...more] =
    named.length === 1 ? named : addresses;
  return [first, ...more];
}
