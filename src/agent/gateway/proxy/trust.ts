import { BlockList, isIP } from 'node:net';
import { ClusterError, truncateForMessage } from '../../../base/index.ts';

const cachedAddressesMax = 256;

/** Returns false for anything that is not an IP address. */
export type AddressTest = (address: string) => boolean;

/** Tests whether an address is one of `proxies`. @throws ERR_BAD_ARGUMENT. */
export const trustedProxyTest = (proxies: readonly string[]): AddressTest =>
  createNetworkTest(
    proxies,
    (text) => `Cannot trust "${text}": expected an IP address or a network such as 10.0.0.0/8`,
  );

/**
 * Tests whether an address is in one of `networks`, which are IP addresses or CIDR ranges. An IPv4-mapped IPv6 address
 * counts as its IPv4 address.
 *
 * @throws ERR_BAD_ARGUMENT with the message that `invalid` returns.
 */
export function createNetworkTest(
  networks: readonly string[],
  invalid: (text: string) => string,
): AddressTest {
  if (networks.length === 0) return () => false;
  const list = new BlockList();
  for (const text of networks) {
    const [, address = '', bits] = /^([^/]*)(?:\/([0-9]{1,3}))?$/.exec(text) ?? [];
    const family = isIP(address);
    const width = family === 4 ? 32 : 128;
    if (family === 0 || Number(bits ?? 0) > width) {
      throw new ClusterError('ERR_BAD_ARGUMENT', invalid(truncateForMessage(text)));
    }
    list.addSubnet(address, Number(bits ?? width), family === 4 ? 'ipv4' : 'ipv6');
  }
  // Each check allocates a native object, which is too slow for every request.
  const cache = new Map<string, boolean>();
  return (address) => {
    const cached = cache.get(address);
    if (cached !== undefined) return cached;
    const family = isIP(address);
    if (family === 0) return false;
    const isInside = list.check(address, family === 6 ? 'ipv6' : 'ipv4');
    if (cache.size >= cachedAddressesMax) cache.clear();
    cache.set(address, isInside);
    return isInside;
  };
}
