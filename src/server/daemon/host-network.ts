import { lookup } from 'node:dns/promises';
import { isIP } from 'node:net';
import { networkInterfaces } from 'node:os';
import { setTimeout } from 'node:timers/promises';
import {
  formatHostPort,
  getAddressHost,
  getAddressPort,
  isLoopback,
  isWildcard,
  stripHostBrackets,
} from '../../io/system/index.ts';
import { configuredAddresses, type HostNetwork } from '../lifecycle/index.ts';
import type { DaemonOptions } from './options.ts';

const lookupTimeoutMs = 1500;
/** A lookup cannot be cancelled and occupies a thread, so callers share one that is in progress. */
const pendingByHost = new Map<string, Promise<string[]>>();

/** See `HostNetwork.lookUp`. */
async function lookUpAddress(address: string): Promise<string[]> {
  const host = stripHostBrackets(getAddressHost(address));
  if (isIP(host) !== 0 || host === '') return [address];
  const pending =
    pendingByHost.get(host) ?? lookUpHost(host).finally(() => pendingByHost.delete(host));
  pendingByHost.set(host, pending);
  const ips = await Promise.race([pending, setTimeout(lookupTimeoutMs, [], { ref: false })]);
  return ips.map((ip) => formatHostPort(ip, getAddressPort(address)));
}

async function lookUpHost(host: string): Promise<string[]> {
  try {
    return [...new Set((await lookup(host, { all: true })).map(({ address }) => address))];
  } catch {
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

/** `listen` is the numeric address of the node's port. */
export function createHostNetwork(listen: string): HostNetwork {
  const listenHost = getAddressHost(listen);
  const isOnThisMachine = (address: string): boolean => {
    const host = getAddressHost(address);
    // Beside a node on a loopback address, the other loopback addresses are meant for other nodes.
    if (host.startsWith('127.') && listenHost.startsWith('127.')) return host === listenHost;
    if (host === listenHost || isLoopback(host)) return true;
    return Object.values(networkInterfaces()).some((entries) =>
      entries?.some((entry) => entry.address === stripHostBrackets(host)),
    );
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
