import { type Advice, ClusterError, type NodeId } from '../../base/index.ts';
import { defaultWebPort, parseAddress } from '../../client/discovery/index.ts';
import {
  formatHostPort,
  getAddressHost,
  getAddressPort,
  isLoopback,
  isWildcard,
  listLocalAddresses,
  listReachableAddresses,
  PortBinder,
  stripHostBrackets,
  systemRandom,
} from '../../io/system/index.ts';
import { generateNodeId } from '../lifecycle/index.ts';

/** Number of ports to try for the web view if none is given. */
const webPortsTried = 100;

/** The options that make a daemon one of the first members of an in-process cluster. */
type InitialMember = {
  readonly listen: string;
  readonly portBinder: PortBinder;
  readonly founders: ReadonlyMap<NodeId, string>;
};

/** Allocates ids and binds ports for the members of an in-process cluster. */
export async function allocateInitialMembers(count: number): Promise<InitialMember[]> {
  const random = systemRandom();
  const founders = new Map<NodeId, string>();
  const members: InitialMember[] = [];
  try {
    while (members.length < count) {
      const portBinder = new PortBinder();
      const [listen = ''] = await portBinder.reserve(['127.0.0.1:0']);
      founders.set(generateNodeId(random), listen);
      members.push({ listen, portBinder, founders });
    }
    return members;
  } catch (error) {
    for (const { portBinder } of members) portBinder.release();
    throw error;
  }
}

/**
 * Returns the address to advertise for a node that listens on `address`. Peers dial it literally,
 * so a wildcard is replaced with the machine's only address, the one that `members` names, or the
 * loopback address if the machine has no other.
 *
 * @throws ERR_BAD_ARGUMENT listing the candidates if the choice is ambiguous.
 */
export function chooseAdvertisedAddress(
  address: string,
  members: readonly string[] = [],
  own: readonly string[] = listLocalAddresses(),
): string {
  const [only, ...more] = listReachableAddresses(address, members, own);
  if (more.length === 0) return only;
  const hosts = [only, ...more].map(getAddressHost);
  throw new ClusterError(
    'ERR_BAD_ARGUMENT',
    `Cannot listen on "${address}": other nodes need a single address for this node, but the machine has ${hosts.length}: ${hosts.join(', ')}; listen on one of them, or choose one with --advertise`,
  );
}

/**
 * Parses the configured `advertise` address. Its port defaults to that of `listen`.
 *
 * @throws ERR_BAD_ARGUMENT naming the value.
 */
export function resolveAdvertisedAddress(configured: string, listen: string): string {
  const address = parseAddress(configured, getAddressPort(listen));
  if (address !== null && !isWildcard(getAddressHost(address))) return address;
  throw new ClusterError(
    'ERR_BAD_ARGUMENT',
    `Cannot advertise "${configured}": expected a HOST or HOST:PORT at which other nodes can reach this node`,
  );
}

/**
 * Returns the address to advertise for a second port, which was given as `configured` and is bound
 * to `bound`. It has the node's advertised host, unless it listens on another interface.
 */
export function advertisedSecondAddress(
  configured: string,
  bound: string,
  node: { readonly listen: string; readonly address: string },
): string {
  const isShared =
    isWildcard(getAddressHost(bound)) || getAddressHost(bound) === getAddressHost(node.listen);
  return `${getAddressHost(isShared ? node.address : configured)}:${getAddressPort(bound)}`;
}

/**
 * Explains why nodes on other machines cannot reach `address` and suggests flags to fix it. Returns
 * `null` if there is no known problem. `configured` is the address as the user gave it, and
 * `members` lists the other configured nodes.
 */
export function explainUnreachable(
  address: string,
  configured: string,
  members: readonly string[],
  { listenOptions }: Advice,
  own: readonly string[] = listLocalAddresses(),
): string | null {
  const isLocal = (host: string): boolean =>
    isLoopback(host) || own.includes(stripHostBrackets(host));
  if (!isLoopback(getAddressHost(address))) return null;
  const name = getAddressHost(parseAddress(configured) ?? address);
  const other = members.find(
    (member) => !isLocal(getAddressHost(member)) && getAddressHost(member) !== name,
  );
  const resolvesToLoopback = !isLoopback(name) && !isWildcard(name);
  if (!resolvesToLoopback && other === undefined) return null;
  const reason = resolvesToLoopback
    ? `"${name}" resolves to the loopback address on this machine, see /etc/hosts`
    : `${other} is on another machine, but this is the loopback address`;
  const port = getAddressPort(address);
  const [only] = own;
  const flags = listenOptions(
    only !== undefined && own.length === 1 ? formatHostPort(only, port) : null,
    port,
  );
  return `${reason}; use ${flags}, and --data-dir with the current data directory`;
}

/**
 * Calls `start` with successive ports of `host`, from the default web port on, until one is free.
 */
export async function startOnNextFreePort<T>(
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
