import { lookup } from 'node:dns/promises';
import { networkInterfaces } from 'node:os';
import { isLoopback, unmapIpv4Address } from '../../../base/index.ts';
import { repeat } from '../../../io/async/index.ts';
import type { Clock, Timer } from '../../../io/interfaces/index.ts';
import { getAddressHost, stripHostBrackets } from '../../../io/system/index.ts';

const checkEveryMs = 500;
const resolveEveryMs = 30_000;

/**
 * The IP addresses of this machine and those of the other members. A client on any of them follows
 * redirects and fails over to this node.
 */
export class MemberMachines {
  readonly #clock: Clock;
  readonly #hosts = new Map<string, { ips: readonly string[]; dueAtMs: number }>();
  #timer: Timer | null = null;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Keeps the members' host names resolved until `stop`. */
  start(listAddresses: () => Iterable<string>): void {
    this.#update(listAddresses());
    this.#timer = repeat(this.#clock, checkEveryMs, () => this.#update(listAddresses()));
  }

  stop(): void {
    this.#timer?.cancel();
  }

  readonly has = (address: string): boolean => {
    const ip = unmapIpv4Address(address);
    return (
      isLoopback(ip) ||
      ip === '::1' ||
      [...this.#hosts.values()].some(({ ips }) => ips.includes(ip)) ||
      isOwn(ip)
    );
  };

  #update(addresses: Iterable<string>): void {
    const hosts = Array.from(addresses, (address) => stripHostBrackets(getAddressHost(address)));
    for (const host of this.#hosts.keys()) if (!hosts.includes(host)) this.#hosts.delete(host);
    for (const host of hosts) void this.#resolveIfDue(host);
  }

  async #resolveIfDue(host: string): Promise<void> {
    const entry = this.#hosts.get(host) ?? { ips: [], dueAtMs: 0 };
    if (this.#clock.now() < entry.dueAtMs) return;
    this.#hosts.set(host, entry);
    entry.dueAtMs = Number.POSITIVE_INFINITY;
    const found = await lookup(host, { all: true }).catch(() => []);
    entry.ips = found.map(({ address }) => address);
    entry.dueAtMs = this.#clock.now() + resolveEveryMs;
  }
}

function isOwn(ip: string): boolean {
  try {
    return Object.values(networkInterfaces()).some((all) =>
      all?.some(({ address }) => address === ip),
    );
  } catch {
    // A sandbox may forbid the netlink socket that lists the interfaces.
    return false;
  }
}
