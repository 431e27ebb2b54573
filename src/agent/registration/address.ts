import { lookup } from 'node:dns/promises';
import { existsSync, readFileSync } from 'node:fs';
import { isIP } from 'node:net';
import { networkInterfaces } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { limits, trimBlanks, truncateForMessage } from '../../base/index.ts';
import { parseAddress } from '../../client/discovery/index.ts';
import {
  formatHostPort,
  getAddressHost,
  getAddressPort,
  isLoopback,
  isWildcard,
  listLocalAddresses,
  listReachableAddresses,
  stripHostBrackets,
} from '../../io/system/index.ts';

/**
 * Parses a service's HOST:PORT from user input. A bare port or a wildcard address means this
 * machine: `localHost` if it is given, and otherwise a wildcard for `followOwnAddress`.
 *
 * @throws TypeError that explains what is wrong and what to use instead.
 */
export function parseServiceAddress(input: string, localHost?: string): string {
  const text = trimBlanks(input);
  const invalid = (reason: string): TypeError =>
    new TypeError(
      `${JSON.stringify(truncateForMessage(input))} is not a service address: ${reason}`,
    );
  if (/["'`\u2018-\u201f]/.test(text)) throw invalid('it contains quotes');
  const [, scheme = '', authority] = /^([a-z][a-z0-9+.-]*):\/\/([^/?#]*)/i.exec(text) ?? [];
  if (authority !== undefined) {
    const port = /:[0-9]+$/.test(authority) ? '' : (defaultPorts[scheme.toLowerCase()] ?? ':PORT');
    throw invalid(`it is a URL; use ${authority.replace(/^.*@/, '')}${port}`);
  }
  if (isIP(text) === 6) throw invalid(`the port is missing; use [${text}]:PORT`);
  const [, port] = /(?:^|:)([0-9]+)$/.exec(text) ?? [];
  if (port === undefined) throw invalid(`the port is missing; use ${text || 'HOST'}:PORT`);
  if (Number(port) < 1 || Number(port) > 65_535)
    throw invalid('the port must be between 1 and 65535');
  const isPort = /^:?[0-9]+$/.test(text);
  const address = isPort ? `0.0.0.0:${port}` : parseAddress(text);
  if (address === null) throw invalid('use HOST:PORT, or just a port for this machine');
  if (localHost && isWildcard(getAddressHost(address))) return `${localHost}:${port}`;
  const all = listReachableAddresses(address);
  if (all.length === 1) return address;
  throw invalid(`this machine has ${all.length} addresses; use one of them: ${all.join(', ')}`);
}

const defaultPorts: Readonly<Record<string, string>> = { http: ':80', https: ':443' };

/** Returns the address to check and the one to register, given any --advertise. @throws TypeError. */
export function parseInstanceAddresses(
  input: string,
  advertise: string | undefined,
): { readonly checkAddress: string; readonly advertisedAddress: string } {
  if (advertise === undefined) {
    const address = parseServiceAddress(input);
    return { checkAddress: address, advertisedAddress: address };
  }
  const advertisedAddress = parseAdvertisedAddress(
    advertise,
    parseServiceAddress(input, '127.0.0.1'),
  );
  const host = getAddressHost(advertisedAddress);
  // A program may listen on only one of the loopback addresses.
  const checkAddress = parseServiceAddress(input, isLoopback(host) ? host : '127.0.0.1');
  return { checkAddress, advertisedAddress };
}

/** Parses the value of --advertise. The port defaults to that of `hostPort`. @throws TypeError. */
export function parseAdvertisedAddress(input: string, hostPort: string): string {
  const address = parseAddress(input, getAddressPort(hostPort));
  if (address !== null && !isWildcard(getAddressHost(address))) return address;
  throw new TypeError(
    `Cannot advertise ${JSON.stringify(truncateForMessage(input))}: expected the HOST or HOST:PORT at which clients reach the service`,
  );
}

/**
 * Resolves HOST:PORT to IP:PORT, preferring `last` if the host still has that address.
 *
 * @throws Error if the host does not resolve.
 */
export async function resolveAddress(
  hostPort: string,
  last: string | null = null,
): Promise<string> {
  const host = stripHostBrackets(getAddressHost(hostPort));
  if (isIP(host) !== 0) return hostPort;
  const { checkTimeoutMs } = limits;
  const timeout = new AbortController();
  const result = await Promise.race([
    lookup(host, { all: true, order: 'ipv4first' }).catch((error: NodeJS.ErrnoException) => error),
    sleep(checkTimeoutMs, null, { signal: timeout.signal }),
  ]).finally(() => timeout.abort());
  if (result === null) throw new Error(`${host} did not resolve within ${checkTimeoutMs / 1000} s`);
  if (result instanceof Error) {
    throw new Error(result.code === 'ENOTFOUND' ? `host ${host} was not found` : result.message);
  }
  const all = result.map(({ address }) => formatHostPort(address, getAddressPort(hostPort)));
  const [first] = all;
  if (first === undefined) throw new Error(`${host} has no address`);
  return last !== null && all.includes(last) ? last : first;
}

/** Returns a warning with advice if other machines may be unable to reach `address`, or `null`. */
export function reachabilityWarning(address: string): string | null {
  const host = stripHostBrackets(getAddressHost(address));
  if (isLoopback(getAddressHost(address))) {
    return `${address} is not reachable from other machines; use --advertise HOST if they need it`;
  }
  if (!containerMarkerFiles.some((file) => existsSync(file)) || !isVirtual(host)) return null;
  return `${address} is a container address that other machines may be unable to reach; use --advertise HOST:PORT with the host's address and the published port`;
}

/** Returns true if `address` is one of this machine's external addresses. */
export const isOwnAddress = (address: string): boolean =>
  listLocalAddresses().includes(stripHostBrackets(getAddressHost(address)));

/** Docker and Podman create these files in their containers. */
const containerMarkerFiles = ['/.dockerenv', '/run/.containerenv'];

/**
 * Returns true if `host` belongs to an interface that is linked to another one, such as one end of
 * a veth pair.
 */
function isVirtual(host: string): boolean {
  const [name] =
    Object.entries(networkInterfaces()).find(([, all]) =>
      all?.some(({ address }) => address === host),
    ) ?? [];
  if (name === undefined) return false;
  const [own, other] = ['ifindex', 'iflink'].map((file) => {
    try {
      return readFileSync(`/sys/class/net/${name}/${file}`, 'utf8');
    } catch {
      return null;
    }
  });
  return own !== other;
}
