// The wrong clocks of a run with expiring files. They are all on one machine, so the others can outvote it.
import type { Checkers } from '../checkers/checkers.ts';
import type { Machine } from '../machine.ts';
import type { Plan } from '../plan.ts';
import type { World } from '../world.ts';

type WrongClockDeps = {
  readonly world: World;
  readonly plan: Plan;
  readonly machines: readonly Machine[];
  readonly checkers: Checkers;
  readonly coverageCounts: { wrongWallClocks: number };
};

const wallErrorsMs = [21 * 86_400_000, -21 * 86_400_000, 5000, -5000];
/** A leader cannot tell a jump up to this size from a stall. */
const trustedJumpMsMax = 700;
/** A follower's clock runs at its own rate until the leader sets it, and those messages may be lost. */
const unsetMsMax = 4000;
const roundingMs = 5;

export class WrongClock {
  readonly #cluster: WrongClockDeps;
  #machine: Machine | null = null;
  /** The log index at the first fault. */
  #firstIndex = 0;
  #wallErrorMs = 0;
  #trustedJumpsMs = 0;

  constructor(cluster: WrongClockDeps) {
    this.#cluster = cluster;
  }

  getWallErrorMs(machineName: string): number {
    return machineName === this.#machine?.name ? this.#wallErrorMs : 0;
  }

  setWallClock(victim: Machine, choice: number, forMs: number): void {
    const { coverageCounts, world } = this.#cluster;
    const { name } = this.#choose(victim);
    this.#wallErrorMs = wallErrorsMs[choice % wallErrorsMs.length] ?? 0;
    world.trace(() => `${name} wall clock is off by ${this.#wallErrorMs} ms`);
    coverageCounts.wrongWallClocks++;
    world.after(forMs, () => this.correct());
  }

  correct(): void {
    this.#wallErrorMs = 0;
  }

  /** Returns the machine whose monotonic clock may jump. */
  onJump(victim: Machine, ms: number): Machine {
    if (ms <= trustedJumpMsMax) this.#trustedJumpsMs += ms;
    return this.#choose(victim);
  }

  /** Returns how early a file may expire. A sole voter has only its own clock. */
  getExpiryErrorMs(): number {
    const { checkers, machines, plan } = this.#cluster;
    let [isSole, wasEverSole] = [false, false];
    for (const { index, membership } of checkers.clusterModel.committedEntries) {
      const [voter, ...others] = membership?.voters ?? [];
      if (voter !== undefined)
        isSole = others.length === 0 && this.#machine?.everHostedNodeIds.has(voter) === true;
      wasEverSole ||= isSole && index >= this.#firstIndex;
    }
    if (wasEverSole) return Number.POSITIVE_INFINITY;
    const rates = [1, ...plan.shape.paces.slice(0, machines.length).map(({ rate }) => rate)];
    const driftMs = (Math.max(...rates) - Math.min(...rates)) * unsetMsMax;
    return this.#trustedJumpsMs + driftMs + roundingMs;
  }

  #choose(victim: Machine): Machine {
    if (this.#machine === null)
      this.#firstIndex = this.#cluster.checkers.clusterModel.lastCommittedEntry.index;
    this.#machine ??= victim;
    return this.#machine;
  }
}
