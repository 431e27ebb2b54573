// A configured host name stands for all of its addresses.
import { limits } from '../../base/index.ts';
import type { Environment } from './types.ts';

type NameEnvironment = Pick<Environment, 'network'>;

/** One machine. `via` selects one of the numeric addresses (IP:port) of the name in `address`. */
export type DialTarget = { readonly address: string; readonly via?: string };

/** Returns the numeric addresses (IP:port) of host:port, or none if the lookup fails. */
export const lookUp = async (
  { network }: NameEnvironment,
  address: string,
): Promise<readonly string[]> => (network ? network.lookUp(address) : [address]);

export const isIpv6Address = (address: string): boolean => address.startsWith('[');

/** A dual-stack host has one address of each family, between which a connection chooses by itself. */
function maySpanHosts(resolved: readonly string[]): boolean {
  const ipv6Count = resolved.filter(isIpv6Address).length;
  return Math.max(ipv6Count, resolved.length - ipv6Count) > 1;
}

/** Returns a target for each machine that `address` may stand for. */
export const toDialTargets = (address: string, resolved: readonly string[]): DialTarget[] =>
  maySpanHosts(resolved)
    ? resolved.slice(0, limits.seedAddressesMax).map((via) => ({ address, via }))
    : [{ address }];

/**
 * Returns a function that lists `addresses` and the machines behind them. Each call refreshes the
 * lookups in the background, for a later call.
 */
export function createAddressExpander(
  env: NameEnvironment,
  addresses: readonly string[],
): () => readonly string[] {
  let expanded = addresses;
  let isRefreshing = false;
  const refresh = async (): Promise<void> => {
    isRefreshing = true;
    const answers = await Promise.all(addresses.map((address) => lookUp(env, address)));
    expanded = [...addresses, ...answers.filter(maySpanHosts).flat()];
    isRefreshing = false;
  };
  return () => {
    if (!isRefreshing) void refresh();
    return expanded;
  };
}
