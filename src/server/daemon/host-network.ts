import { createSocket } from 'node:dgram';
import { lookup } from 'node:dns/promises';
import { isIP } from 'node:net';
import { networkInterfaces } from 'node:os';
import { setTimeout } from 'node:timers/promises';
import { limits } from '../../base/index.ts';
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
import { configuredAddresses, type HostNetwork } from '../lifecycle/index.ts';
import type { DaemonOptions } from './options.ts';

/** The network configuration of a machine. An interface without a carrier has no addresses. */
export type Machine = {
  readonly own: () => readonly string[];
  /** Returns the address from which the system would reach the IP address `target`. */
  readonly findSource: (target: string) => Promise<string | null>;
  readonly findInterface: (ip: string) => string | null;
};

export const thisMachine: Machine = {
  own: listLocalAddresses,
  findSource: findSourceAddress,
  findInterface: (ip) =>
    Object.entries(networkInterfaces())
      .find(([, entries]) => entries?.some(({ address }) => address === ip))?.[0]
      // An alias such as eth0:1 belongs to eth0.
      .replace(/:.*/, '') ?? null,
};

const lookupTimeoutMs = 1500;
const discardPort = 9;
/** A lookup cannot be cancelled and occupies a thread, so callers share one that is in progress. */
const pendingByHost = new Map<string, Promise<string[]>>();

/** The duration of each name's last successful lookup. */
const lookupMsByHost = new Map<string, number>();

/** Returns the time to add to a timeout that includes a lookup. It is negligible unless DNS is slow. */
export const getLookupAllowanceMs = (): number =>
  Math.round(2 * Math.max(0, ...lookupMsByHost.values()));

/** See `HostNetwork.lookUp`. */
async function lookUpAddress(address: string): Promise<string[]> {
  const host = stripHostBrackets(getAddressHost(address));
  if (isIP(host) !== 0 || host === '') return [address];
  const pending = pendingByHost.getOrInsertComputed(host, () =>
    lookUpHost(host).finally(() => pendingByHost.delete(host)),
  );
  const timeoutMs = lookupTimeoutMs + getLookupAllowanceMs();
  const ips = await Promise.race([pending, setTimeout(timeoutMs, [], { ref: false })]);
  return ips.map((ip) => formatHostPort(ip, getAddressPort(address)));
}

async function lookUpHost(host: string): Promise<string[]> {
  const startMs = performance.now();
  try {
    const answers = await lookup(host, { all: true });
    if (lookupMsByHost.size >= limits.peerAddressesMax) lookupMsByHost.clear();
    lookupMsByHost.set(host, Math.min(performance.now() - startMs, limits.slowLookupMsMax));
    return [...new Set(answers.map(({ address }) => address))];
  } catch {
    lookupMsByHost.delete(host);
    return [];
  }
}

/** Returns the configured addresses of the nodes, and resolves a seed that stands for several. */
export async function listMemberAddresses(options: DaemonOptions): Promise<readonly string[]> {
  const addresses = configuredAddresses(options);
  if (options.seedCount === undefined) return addresses;
  const answers = await Promise.all(addresses.map(lookUpAddress));
  return addresses.flatMap((address, i) => (answers[i]?.length ? answers[i] : address));
}

/**
 * Returns the addresses of this machine among which a node on a wildcard chooses the one to advertise.
 * If there is a choice, that is the one which the members name, or else the one from which the system
 * would reach them. A machine that is not a seed can then use the same options as the others.
 *
 * @param mayChangeFamily  if false, a single IPv4 address is chosen even if the members use IPv6.
 */
export async function listOwnCandidates(
  listen: string,
  members: readonly string[],
  mayChangeFamily: boolean,
  { own, findSource }: Machine,
): Promise<readonly string[]> {
  const host = getAddressHost(listen);
  if (!isWildcard(host)) return [];
  const all = own();
  const isAmbiguous = listReachableAddresses(listen, members, all).length > 1;
  if (!isAmbiguous && !(mayChangeFamily && host === '[::]')) return all;
  const targets = (await lookUpIps(members)).filter((ip) => isIP(ip) === 4 || host === '[::]');
  const named = all.filter((ip) => targets.includes(ip));
  if (named.length > 0) return named;
  const sources = await Promise.all(targets.map(findSource));
  const routed = all.filter((ip) => sources.includes(ip));
  return routed.length > 0 ? routed : all;
}

/** Returns true if the system would reach one of `addresses` through an interface that is up. */
export async function hasRouteToAny(
  addresses: readonly string[],
  { own, findSource }: Machine,
): Promise<boolean> {
  const sources = await Promise.all((await lookUpIps(addresses)).map(findSource));
  return own().some((ip) => sources.includes(ip));
}

const lookUpIps = async (addresses: readonly string[]): Promise<string[]> =>
  (await Promise.all(addresses.map(lookUpAddress)))
    .flat()
    .map((address) => stripHostBrackets(getAddressHost(address)));

/** Connecting a UDP socket only consults the routing table, and sends nothing. */
function findSourceAddress(target: string): Promise<string | null> {
  const socket = createSocket(isIP(target) === 6 ? 'udp6' : 'udp4');
  return new Promise<string | null>((resolve) => {
    socket.once('error', () => resolve(null));
    socket.once('connect', () => resolve(socket.address().address));
    socket.connect(discardPort, target);
  }).finally(() => socket.close());
}

/** `listen` is the numeric address of the node's port. */
export function createHostNetwork(listen: string): HostNetwork {
  const listenHost = getAddressHost(listen);
  const isOnThisMachine = (address: string): boolean => {
    const host = getAddressHost(address);
    // Beside a node on a loopback address, the other loopback addresses are meant for other nodes.
    if (host.startsWith('127.') && listenHost.startsWith('127.')) return host === listenHost;
    if (host === listenHost || isLoopback(host)) return true;
    return thisMachine.findInterface(stripHostBrackets(host)) !== null;
  };
  return {
    lookUp: lookUpAddress,
    isOnThisMachine,
    isListenAddress: (address) =>
      isWildcard(listenHost)
        ? getAddressPort(address) === getAddressPort(listen) && isOnThisMachine(address)
        : address === listen,
  };
}
