import type { Prng } from '../../src/base/index.ts';
import type { HostNetwork } from '../../src/server/lifecycle/index.ts';
import type { World } from '../world.ts';

/**
 * How the name leads to the machines:
 *
 * - `complete`: every answer lists all of them.
 * - `partial`: an answer lists two or more at random, and each machine caches it for a while.
 * - `dualStack`: each machine also has an IPv6 address, on which every second one listens.
 * - `balancer`: one address, which passes each connection to any of them.
 */
export type NameKind = 'complete' | 'partial' | 'dualStack' | 'balancer';

export const sharedName = 'servers:1';
const balancerAddress = 'balancer:1';
const cacheMsMax = 1500;

const toIpv6 = (address: string): string => address.replace(/^(\w+):/, '[$1]:');

/** One name for all machines. */
export class SharedName {
  readonly #world: World;
  readonly #prng: Prng;
  readonly #kind: NameKind;
  readonly #listAddresses: (caller: string) => readonly string[];
  readonly #cacheByCaller = new Map<string, { answer: readonly string[]; untilMs: number }>();

  constructor(world: World, kind: NameKind, listAddresses: (caller: string) => readonly string[]) {
    this.#world = world;
    this.#prng = world.createPrng('name');
    this.#kind = kind;
    this.#listAddresses = listAddresses;
  }

  readonly createHostNetwork = (own: string): HostNetwork => ({
    lookUp: async (address) => (address === sharedName ? this.#lookUp(own) : [address]),
    isOnThisMachine: (address) => address === own || address === toIpv6(own),
    isListenAddress: (address) => address === own,
  });

  /** See `SimNet.findDestination`. */
  readonly findDestination = (from: string, to: string): string => {
    const isAnyMachine = to === balancerAddress || (to === sharedName && this.#kind !== 'partial');
    if (isAnyMachine || to === sharedName) {
      const choices = isAnyMachine ? this.#listAddresses(from) : this.#lookUp(from);
      return choices[this.#prng.below(Math.max(1, choices.length))] ?? to;
    }
    return to.startsWith('[') && to.charCodeAt(1) % 2 === 0 ? to.replace(/[[\]]/g, '') : to;
  };

  #lookUp(caller: string): readonly string[] {
    const all = this.#listAddresses(caller);
    switch (this.#kind) {
      case 'complete':
        return all;
      case 'dualStack':
        return [...all.map(toIpv6), ...all];
      case 'balancer':
        return [balancerAddress];
      case 'partial': {
        const { nowMs } = this.#world;
        const cached = this.#cacheByCaller.get(caller);
        if (cached !== undefined && nowMs < cached.untilMs) return cached.answer;
        const answer = shuffle(all, this.#prng).slice(0, 2 + this.#prng.below(all.length + 1));
        this.#cacheByCaller.set(caller, { answer, untilMs: nowMs + this.#prng.below(cacheMsMax) });
        return answer;
      }
    }
  }
}

export function shuffle<T>(items: readonly T[], prng: Prng): T[] {
  const rest = [...items];
  return items.flatMap(() => rest.splice(prng.below(rest.length), 1));
}
