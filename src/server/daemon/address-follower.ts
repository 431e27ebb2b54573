// Chooses the address of a node that listens on a wildcard without --advertise, and chooses again
// whenever the machine's addresses change.
import { isIPv4 } from 'node:net';
import { errorMessage, limits } from '../../base/index.ts';
import { repeat } from '../../io/async/index.ts';
import type { Clock, Logger, Timer } from '../../io/interfaces/index.ts';
import {
  formatHostPort,
  getAddressHost,
  getAddressPort,
  isLoopback,
  listReachableAddresses,
  stripHostBrackets,
} from '../../io/system/index.ts';
import { WaitLogger } from '../lifecycle/index.ts';
import { chooseAdvertisedAddress } from './address.ts';
import { hasRouteToAny, listOwnCandidates, type Machine } from './host-network.ts';
import type { PeerRecord } from './peers/peer-record.ts';

export type AddressFollowerDeps = {
  /** The wildcard and the port. */
  readonly listen: string;
  /** Returns the configured addresses of the nodes. */
  readonly listMembers: () => Promise<readonly string[]>;
  /** See `listOwnCandidates`. */
  readonly mayChangeFamily: boolean;
  readonly record: Pick<PeerRecord, 'network' | 'recordNetwork'>;
  readonly machine: Machine;
  readonly clock: Clock;
  readonly logger: Logger;
};

type FollowingNode = {
  /** Returns the addresses of the other members, or `null` while the node starts. */
  readonly listPeers: () => readonly string[] | null;
  /** Returns why the node cannot use `address`, or else prepares for it and returns `null`. */
  readonly prepareMove: (address: string) => string | null;
  readonly onMoved: () => void;
};

type Choice = {
  /** Has several addresses if nothing favours one, and the loopback address if the machine has none. */
  readonly candidates: readonly [string, ...string[]];
  /** `routed` is the address from which the machine reaches other nodes. */
  readonly basis: 'routed' | 'recorded' | 'guessed';
  /** The addresses of the members on other machines. */
  readonly remotePeers: readonly string[];
};

const getIp = (address: string): string => stripHostBrackets(getAddressHost(address));
const isOnLoopback = (address: string): boolean => isLoopback(getAddressHost(address));

/**
 * Only a route to the other nodes justifies a new address for a member with peers. Without one, the
 * machine's remaining address may be a container bridge, so the node keeps its recorded address.
 */
export class AddressFollower {
  readonly #deps: AddressFollowerDeps;
  readonly #waitLogger: WaitLogger;
  #address = '';
  #isRouted = false;
  /** The machine's addresses at the last poll, and at the last choice. */
  #polledIps: string;
  #evaluatedIps: string;
  #evaluatedPeers: string | null = null;
  #timer: Timer | null = null;
  #isStopped = false;

  private constructor(deps: AddressFollowerDeps) {
    this.#deps = deps;
    this.#waitLogger = new WaitLogger(deps.clock, deps.logger);
    this.#polledIps = this.#evaluatedIps = deps.machine.own().join();
  }

  /** @throws ERR_BAD_ARGUMENT if the choice is ambiguous. */
  static async open(deps: AddressFollowerDeps): Promise<AddressFollower> {
    const follower = new AddressFollower(deps);
    const { basis, candidates } = await follower.#choose(null);
    follower.#address =
      candidates.length === 1
        ? candidates[0]
        : chooseAdvertisedAddress(deps.listen, [], candidates.map(getIp));
    follower.#isRouted = basis === 'routed';
    return follower;
  }

  get address(): string {
    return this.#address;
  }

  /**
   * True between the arrival of the network and the next choice. The node must then connect to no
   * other, because it may join with a guess, or run on a copy of the node at the recorded address.
   */
  get isOutdated(): boolean {
    if (this.#isRouted || this.#isStopped) return false;
    return this.#deps.machine.own().join() !== this.#evaluatedIps;
  }

  start(node: FollowingNode): void {
    if (this.#isStopped) return;
    const { clock, logger } = this.#deps;
    this.#timer = repeat(clock, limits.ownAddressCheckMs, () =>
      this.#poll(node).catch((error: unknown) =>
        logger.debug({ error: errorMessage(error) }, 'cannot check the address of this node'),
      ),
    );
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  async #poll(node: FollowingNode): Promise<void> {
    const { machine, record } = this.#deps;
    const own = machine.own();
    const ips = own.join();
    // Routes arrive a moment after an address, and DHCP may remove an address only to add it again.
    const isStable = ips === this.#polledIps;
    this.#polledIps = ips;
    if (!isStable) return;
    const peers = node.listPeers();
    const peerList = peers?.join() ?? null;
    const isUnchanged = ips === this.#evaluatedIps && peerList === this.#evaluatedPeers;
    if (this.#isRouted && isUnchanged) return record.recordNetwork(record.network);
    const choice = await this.#choose(peers);
    if (this.#isStopped) return;
    const isFollowed = this.#follow(choice, peers ?? [], node);
    this.#isRouted = isFollowed && choice.basis === 'routed';
    this.#evaluatedIps = ips;
    this.#evaluatedPeers = peerList;
    const ip = getIp(this.#address);
    if (!own.includes(ip)) {
      if (isFollowed && choice.remotePeers.length > 0 && !isOnLoopback(this.#address))
        this.#waitLogger.report(
          `for the network: this machine has neither the address ${ip} nor a single other one that leads to ${choice.remotePeers.join(', ')}`,
          false,
        );
    } else if (peers !== null && (this.#isRouted || (record.network?.ip ?? ip) === ip))
      await record.recordNetwork({ ip, peers: choice.remotePeers });
  }

  /** Moves the node if the choice calls for it. Returns false if the node cannot move. */
  #follow({ basis, candidates }: Choice, peers: readonly string[], node: FollowingNode): boolean {
    const [address, before] = [candidates[0], this.#address];
    const { findInterface } = this.#deps.machine;
    if (candidates.length > 1 || isOnLoopback(address)) return true;
    // A further address on the same interface, such as a temporary or a floating one, is no reason.
    const [from, to] = [before, address].map((it) => findInterface(getIp(it)));
    if (to === null || from === to) return true;
    if (basis !== 'routed' && isOnLoopback(before) && peers.some(isOnLoopback)) return true;
    const obstacle = node.prepareMove(address);
    if (obstacle !== null) {
      this.#waitLogger.report(`cannot move from ${before} to ${address}: ${obstacle}`, true);
      return false;
    }
    this.#deps.logger.info({ address, before }, 'moving to another address of this machine');
    this.#address = address;
    node.onMoved();
    return true;
  }

  async #choose(peers: readonly string[] | null): Promise<Choice> {
    const { listen, listMembers, machine, mayChangeFamily, record } = this.#deps;
    const own = machine.own();
    const members = await listMembers();
    const remotePeers = (peers ?? record.network?.peers ?? []).filter(
      (peer) => !isOnLoopback(peer) && !own.includes(getIp(peer)),
    );
    const nodes = [...members, ...remotePeers];
    const ips = await listOwnCandidates(listen, nodes, mayChangeFamily, machine);
    const candidates = listReachableAddresses(listen, members, ips);
    if (candidates.length === 1 && !isOnLoopback(candidates[0]))
      if (await hasRouteToAny(nodes, machine)) return { candidates, basis: 'routed', remotePeers };
    const { ip, peers: recordedPeers = [] } = record.network ?? {};
    if (ip !== undefined && (isIPv4(ip) || getAddressHost(listen) === '[::]')) {
      const hasPeers = remotePeers.length > 0 && recordedPeers.length > 0;
      const recorded = formatHostPort(ip, getAddressPort(listen));
      if (own.includes(ip) || hasPeers)
        return { candidates: [recorded], basis: 'recorded', remotePeers };
    }
    return { candidates, basis: 'guessed', remotePeers };
  }
}
