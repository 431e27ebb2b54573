import { createServer, type Server } from 'node:net';
import { ClusterError, type NodeId } from '../../base/index.ts';
import { defaultWebPort, parseAddress } from '../../client/discovery/index.ts';
import {
  addressesForOthers,
  addressOf,
  bareHost,
  formatHostPort,
  hostOf,
  isLoopback,
  isWildcard,
  listenOn,
  ownHosts,
  portOf,
  systemRandom,
} from '../../io/system/index.ts';
import { freshNodeId } from '../lifecycle/index.ts';

/** Without a port given, the next free one of so many is taken. */
const webPortsTried = 100;

/**
 * The resolved, numeric addresses that `listens` stand for, all free at this moment. Asked before
 * anything is written, so that a taken port leaves no trace; port 0 becomes a free port.
 *
 * @throws ERR_ADDRESS_IN_USE, ERR_BAD_ARGUMENT, naming the address.
 */
export async function claimAddresses(listens: readonly string[]): Promise<string[]> {
  const servers: Server[] = [];
  try {
    for (const listen of listens) {
      // Who connects within this moment is let go as if nobody listened yet; kept, it would keep us too.
      const server = createServer((socket) => socket.resetAndDestroy());
      await listenOn(server, listen);
      servers.push(server);
    }
    return servers.map(addressOf);
  } finally {
    // Held until all are had: one address may have been given twice.
    await Promise.all(servers.map((server) => new Promise((resolve) => server.close(resolve))));
  }
}

/** Ids and free addresses for the members of a cluster that lives in this process. */
export async function claimFounders(count: number): Promise<ReadonlyMap<NodeId, string>> {
  const addresses = await claimAddresses(Array.from({ length: count }, () => '127.0.0.1:0'));
  const random = systemRandom();
  return new Map(addresses.map((address) => [freshNodeId(random), address]));
}

/**
 * Where others reach a node that listens on `address`. They connect to exactly this, so a wildcard
 * becomes this machine's own address, if it has one only or `members` names one of them, or the loopback address,
 * if it has none.
 *
 * @throws ERR_BAD_ARGUMENT naming the addresses among which somebody has to choose.
 */
export function publishedAddress(
  address: string,
  members: readonly string[] = [],
  own: readonly string[] = ownHosts(),
): string {
  const [only, ...more] = addressesForOthers(address, members, own);
  if (more.length === 0) return only;
  const hosts = [only, ...more].map(hostOf);
  throw new ClusterError(
    'ERR_BAD_ARGUMENT',
    `Cannot listen on "${address}": other nodes must reach this one at one address, and the machine has ${hosts.length}: ${hosts.join(', ')}; use one of them, or tell which with -advertise`,
  );
}

/**
 * Where others reach a node that listens on `listen` and was told how it is called: `told`, with the
 * port that it listens on if `told` names none.
 *
 * @throws ERR_BAD_ARGUMENT naming `told`.
 */
export function advertisedAddress(told: string, listen: string): string {
  const address = parseAddress(told, portOf(listen));
  if (address !== null && !isWildcard(hostOf(address))) return address;
  throw new ClusterError(
    'ERR_BAD_ARGUMENT',
    `Cannot advertise "${told}": others need HOST or HOST:PORT under which they reach this node`,
  );
}

/**
 * Why nodes on other machines cannot reach this one at `address`, and what to type instead; `null`: nothing is known
 * against it. `told`: what was typed for it. `members`: other nodes, as far as they were named.
 */
export function whyUnreachable(
  address: string,
  told: string,
  members: readonly string[],
  own: readonly string[] = ownHosts(),
): string | null {
  const isHere = (host: string): boolean => isLoopback(host) || own.includes(bareHost(host));
  if (!isLoopback(hostOf(address))) return null;
  const name = hostOf(parseAddress(told) ?? address);
  const other = members.find((member) => !isHere(hostOf(member)) && hostOf(member) !== name);
  const isMisled = !isLoopback(name) && !isWildcard(name);
  if (!isMisled && other === undefined) return null;
  const why = isMisled
    ? `"${name}" is the loopback address on this machine, see /etc/hosts`
    : `${other} is elsewhere, and this is the loopback address`;
  const port = portOf(address);
  const [only] = own;
  const way =
    only !== undefined && own.length === 1
      ? `-l ${formatHostPort(only, port)}`
      : `-l 0.0.0.0:${port} -advertise HOST`;
  return `${why}; use ${way}, and -data with the same folder as now`;
}

/** Tries `start` on the web view's port of `host` and the ports after it, until one is free. */
export async function onNextFreePort<T>(
  host: string,
  start: (address: string) => Promise<T>,
): Promise<T> {
  for (let port = defaultWebPort; ; port++) {
    try {
      return await start(`${host}:${port}`);
    } catch (error) {
      const isTaken = error instanceof ClusterError && error.code === 'ERR_ADDRESS_IN_USE';
      if (!isTaken || port - defaultWebPort >= webPortsTried) throw error;
    }
  }
}
