import { createHash } from 'node:crypto';
import { hostname, networkInterfaces } from 'node:os';
import { getAddressHost, isLoopback, isWildcard, stripHostBrackets } from './host-port.ts';
import { listReachableAddresses } from './local-addresses.ts';

/**
 * Returns a function that gives the current IP:PORT of a listener on `address`, which may be a wildcard.
 * When the machine loses that IP, the result moves to a new one, as after a change by DHCP. It never
 * moves to loopback or to an IP that existed beside the lost one, such as a container bridge.
 */
export function followOwnAddress(
  address: string,
  listAll: (address: string) => readonly [string, ...string[]] = listReachableAddresses,
): () => string {
  if (!isWildcard(getAddressHost(address))) return () => address;
  let known = listAll(address);
  let [current] = known;
  return () => {
    const all = listAll(address);
    const added = all.filter((one) => !known.includes(one) && !isLoopback(getAddressHost(one)));
    if (!all.includes(current) && added.length === 1) current = added[0] ?? current;
    if (all.includes(current)) known = all;
    return current;
  };
}

/**
 * Returns an id of this machine or container if the IP of `address` is one of its external ones. Some
 * platforms derive the MAC address from the IP, so the id also depends on the host name.
 */
export function identifyMachineAt(address: string): string | undefined {
  const ip = stripHostBrackets(getAddressHost(address));
  if (isLoopback(getAddressHost(address))) return undefined;
  try {
    const own = Object.values(networkInterfaces())
      .flat()
      .find((one) => one?.address === ip);
    return (
      own && createHash('sha256').update(`${own.mac} ${hostname()}`).digest('hex').slice(0, 12)
    );
  } catch {
    // A sandbox may forbid listing the interfaces.
    return undefined;
  }
}
