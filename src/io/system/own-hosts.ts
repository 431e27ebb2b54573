import { isIPv4 } from 'node:net';
import { networkInterfaces } from 'node:os';
import { formatHostPort, hostOf, isWildcard, portOf } from './host-port.ts';

/**
 * Returns this machine's external IP addresses. Link-local ones are excluded, because they are only
 * valid on their own link.
 */
export const ownHosts = (): string[] =>
  Object.values(networkInterfaces())
    .flatMap((each) => each ?? [])
    .filter(({ internal, address }) => !internal && !/^(fe80:|169[.]254[.])/i.test(address))
    .map(({ address }) => address);

/**
 * Returns the addresses at which other machines can reach a listener on `address`. A wildcard
 * resolves to this machine's only address, to the one listed in `known`, or to loopback if the
 * machine has none. If several remain, the operator must choose.
 */
export function addressesForOthers(
  address: string,
  known: readonly string[] = [],
  own: readonly string[] = ownHosts(),
): readonly [string, ...string[]] {
  const host = hostOf(address);
  if (!isWildcard(host)) return [address];
  const fours = own.filter((each) => isIPv4(each));
  // An IPv6 wildcard also accepts IPv4 connections.
  const hosts = fours.length === 0 && host === '[::]' ? own : fours;
  const addresses = hosts.map((each) => formatHostPort(each, portOf(address)));
  const named = addresses.filter((each) => known.includes(each));
  const [first = formatHostPort('127.0.0.1', portOf(address)), ...more] =
    named.length === 1 ? named : addresses;
  return [first, ...more];
}
