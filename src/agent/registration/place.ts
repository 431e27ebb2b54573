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
 * HOST:PORT of a service, as somebody typed it. A port alone means this machine, as do the addresses on which servers
 * listen: the one at which others reach it, or, with `isHere`, just this machine.
 *
 * @throws TypeError saying what is wrong, and what to type instead.
 */
export function servicePlace(typed: string, isHere = false): string {
  const text = trimmed(typed);
  const wrong = (why: string): TypeError =>
    new TypeError(`${JSON.stringify(shown(typed))} is no address of a service: ${why}`);
  if (/["'`\u2018-\u201f]/.test(text)) throw wrong('it has quotes in it');
  const [, scheme = '', authority] = /^([a-z][a-z0-9+.-]*):\/\/([^/?#]*)/i.exec(text) ?? [];
  if (authority !== undefined) {
    const port = /:[0-9]+$/.test(authority) ? '' : (usualPorts[scheme.toLowerCase()] ?? ':PORT');
    throw wrong(`it is a URL, use ${authority.replace(/^.*@/, '')}${port}`);
  }
  if (isIP(text) === 6) throw wrong(`the port is missing, use [${text}]:PORT`);
  const [, port] = /(?:^|:)([0-9]+)$/.exec(text) ?? [];
  if (port === undefined) throw wrong(`the port is missing, use ${text || 'HOST'}:PORT`);
  if (Number(port) < 1 || Number(port) > 65_535) throw wrong('a port is from 1 to 65535');
  const isPort = /^:?[0-9]+$/.test(text);
  const address = isPort ? `0.0.0.0:${port}` : parseAddress(text);
  if (address === null) throw wrong('use HOST:PORT, or a port alone for this machine');
  if (isHere && isWildcard(hostOf(address))) return `127.0.0.1:${port}`;
  const [only, ...more] = addressesForOthers(address);
  if (more.length === 0) return only;
  const all = [only, ...more];
  throw wrong(`this machine has ${all.length}, use one of them: ${all.join(', ')}`);
}

const usualPorts: Readonly<Record<string, string>> = { http: ':80', https: ':443' };

/** What stands after -advertise, with the port of `place` if it names none. @throws TypeError. */
export function advertisedPlace(typed: string, place: string): string {
  const address = parseAddress(typed, portOf(place));
  if (address !== null && !isWildcard(hostOf(address))) return address;
  throw new TypeError(
    `Cannot advertise ${JSON.stringify(shown(typed))}: others need HOST or HOST:PORT at which they reach the service`,
  );
}

/**
 * IP:PORT for HOST:PORT; `last`, if that is still one of its addresses.
 *
 * @throws Error saying why there is none.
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
  if (found === null) throw new Error(`${host} was not found within ${checkTimeoutMs / 1000} s`);
  if (found instanceof Error) {
    throw new Error(found.code === 'ENOTFOUND' ? `there is no host ${host}` : found.message);
  }
  const all = found.map(({ address }) => formatHostPort(address, portOf(place)));
  const [first] = all;
  if (first === undefined) throw new Error(`${host} has no address`);
  return last !== null && all.includes(last) ? last : first;
}

/** Why others may not reach `address`, with what to do; `null`: nothing is known against it. */
export function whyOnlyHere(address: string): string | null {
  const host = bareHost(hostOf(address));
  if (isLoopback(hostOf(address))) {
    return `${address} leads nowhere from other machines; for them give -advertise HOST`;
  }
  if (!containerMarks.some((file) => existsSync(file)) || !isVirtual(host)) return null;
  return `${address} is an address of this container, which other machines may not reach; for them give -advertise HOST:PORT with the address of its machine and the published port`;
}

/** Whether it is an address of this machine that others may know. */
export const isOwn = (address: string): boolean => ownHosts().includes(bareHost(hostOf(address)));

/** Docker and Podman leave them in their containers. */
const containerMarks = ['/.dockerenv', '/run/.containerenv'];

/** Whether `host` belongs to this machine's end of a link to another one inside the same machine. */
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
