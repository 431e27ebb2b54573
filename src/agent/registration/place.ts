import { lookup } from 'node:dns/promises';
import { existsSync, readFileSync } from 'node:fs';
import { isIP } from 'node:net';
import { networkInterfaces } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { limits, shown, trimmed } from '../../base/index.ts';
import { parseAddress } from '../../client/discovery/index.ts';
import {
  addressesForOthers,
  bareHost,
  formatHostPort,
  hostOf,
  isLoopback,
  isWildcard,
  ownHosts,
  portOf,
} from '../../io/system/index.ts';

/**
 * Parses a service's HOST:PORT from user input. A bare port or a wildcard address means this
 * machine: its externally reachable address, or loopback if `localOnly` is set.
 *
 * @throws TypeError that explains what is wrong and what to use instead.
 */
export function servicePlace(typed: string, isHere = false): string {
  const text = trimmed(typed);
  const wrong = (why: string): TypeError =>
    new TypeError(`${JSON.stringify(shown(typed))} is not a service address: ${why}`);
  if (/["'`\u2018-\u201f]/.test(text)) throw wrong('it contains quotes');
  const [, scheme = '', authority] = /^([a-z][a-z0-9+.-]*):\/\/([^/?#]*)/i.exec(text) ?? [];
  if (authority !== undefined) {
    const port = /:[0-9]+$/.test(authority) ? '' : (usualPorts[scheme.toLowerCase()] ?? ':PORT');
    throw wrong(`it is a URL; use ${authority.replace(/^.*@/, '')}${port}`);
  }
  if (isIP(text) === 6) throw wrong(`the port is missing; use [${text}]:PORT`);
  const [, port] = /(?:^|:)([0-9]+)$/.exec(text) ?? [];
  if (port === undefined) throw wrong(`the port is missing; use ${text || 'HOST'}:PORT`);
  if (Number(port) < 1 || Number(port) > 65_535)
    throw wrong('the port must be between 1 and 65535');
  const isPort = /^:?[0-9]+$/.test(text);
  const address = isPort ? `0.0.0.0:${port}` : parseAddress(text);
  if (address === null) throw wrong('use HOST:PORT, or just a port for this machine');
  if (isHere && isWildcard(hostOf(address))) return `127.0.0.1:${port}`;
  const [only, ...more] = addressesForOthers(address);
  if (more.length === 0) return only;
  const all = [only, ...more];
  throw wrong(`this machine has ${all.length} addresses; use one of them: ${all.join(', ')}`);
}

const usualPorts: Readonly<Record<string, string>> = { http: ':80', https: ':443' };

/** Parses the value of -advertise. The port defaults to that of `place`. @throws TypeError. */
export function advertisedPlace(typed: string, place: string): string {
  const address = parseAddress(typed, portOf(place));
  if (address !== null && !isWildcard(hostOf(address))) return address;
  throw new TypeError(
    `Cannot advertise ${JSON.stringify(shown(typed))}: expected the HOST or HOST:PORT at which clients reach the service`,
  );
}

/**
 * Resolves HOST:PORT to IP:PORT, preferring `last` if the host still has that address.
 *
 * @throws Error if the host does not resolve.
 */
export async function located(place: string, last: string | null = null): Promise<string> {
  const host = bareHost(hostOf(place));
  if (isIP(host) !== 0) return place;
  const { checkTimeoutMs } = limits;
  const late = new AbortController();
  const found = await Promise.race([
    lookup(host, { all: true, order: 'ipv4first' }).catch((error: NodeJS.ErrnoException) => error),
    sleep(checkTimeoutMs, null, { signal: late.signal }),
  ]).finally(() => late.abort());
  if (found === null) throw new Error(`${host} did not resolve within ${checkTimeoutMs / 1000} s`);
  if (found instanceof Error) {
    throw new Error(found.code === 'ENOTFOUND' ? `host ${host} was not found` : found.message);
  }
  const all = found.map(({ address }) => formatHostPort(address, portOf(place)));
  const [first] = all;
  if (first === undefined) throw new Error(`${host} has no address`);
  return last !== null && all.includes(last) ? last : first;
}

/** Returns a warning with advice if other machines may be unable to reach `address`, or `null`. */
export function whyOnlyHere(address: string): string | null {
  const host = bareHost(hostOf(address));
  if (isLoopback(hostOf(address))) {
    return `${address} is not reachable from other machines; use -advertise HOST if they need it`;
  }
  if (!containerMarks.some((file) => existsSync(file)) || !isVirtual(host)) return null;
  return `${address} is a container address that other machines may be unable to reach; use -advertise HOST:PORT with the host's address and the published port`;
}

/** Returns true if `address` is one of this machine's external addresses. */
export const isOwn = (address: string): boolean => ownHosts().includes(bareHost(hostOf(address)));

/** Docker and Podman create these files in their containers. */
const containerMarks = ['/.dockerenv', '/run/.containerenv'];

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
