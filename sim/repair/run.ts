import { limits, majority, must, type Prng } from '../../src/base/index.ts';
import type { CoverageCounts } from '../coverage.ts';
import type { Machine } from '../machine.ts';
import { drawPartition } from '../net/shapes.ts';
import { Simulation, type SimulationOptions } from '../simulation.ts';
import { createTally } from '../tally.ts';
import { sleep, until } from '../until.ts';
import { Violation } from '../witness.ts';
import { Fleet } from './fleet.ts';
import { type NameKind, shuffle } from './shared-name.ts';
import { Writer } from './writer.ts';

/** Once faults end, every slot has a live voter within the member timeout plus this time. */
const repairMs = 20_000;
const bootstrapMs = 2 * limits.seedMemoryMs + repairMs;
/** A report is settled once it has stayed the same for longer than a dead link takes to close. */
const settledMs = 5000;
const failoverMs = 10_000;
const nameKinds: readonly NameKind[] = [
  'complete',
  'complete',
  'complete',
  'partial',
  'dualStack',
  'balancer',
];

/**
 * A run without an operator. Machines that share a name bootstrap one cluster, lose voters, replace
 * them, and finally lose as many voters as the leader reports that they may.
 */
export class RepairRun extends Simulation {
  readonly #prng: Prng = this.world.createPrng('repair');
  readonly #voterCount = this.#pick([3, 3, 3, 3, 3, 4, 5, 5, 5, 5, 6, 7]);
  readonly #nameKind = this.#pick(nameKinds);
  readonly #fleet: Fleet;
  readonly #writer: Writer;
  readonly #counts = createTally([
    'startsWithoutCount',
    'hiddenFounders',
    'severalVotersLost',
    'moves',
    'turnovers',
    'reportsChecked',
    'reportsWithMissingLinks',
    'reportsUnsettled',
    'excused',
  ]);

  constructor(seed: number, options: SimulationOptions = {}) {
    super(seed, options);
    const { below } = this.#prng;
    const nodeOptions = {
      silenceMs: 2000 + below(2000),
      minVoters: 2 + below(this.#voterCount - 1),
      handsOverSlot: true,
      // Fewer heartbeats make a run much cheaper.
      ...(below(4) > 0 && { timing: { tickMs: 100, heartbeatTicks: 2, electionTimeoutTicks: 10 } }),
      secrets: { rw: below(4) === 0 ? 'simulated' : '', ro: '' },
    };
    this.#trace(`${this.#voterCount} voters, ${this.#nameKind}, ${JSON.stringify(nodeOptions)}`);
    const fail = (error: unknown): void => this.fail(error);
    this.#fleet = new Fleet(this.world, this.#nameKind, nodeOptions, fail);
    this.#writer = new Writer(this.#fleet);
    this.#writer.run().catch(fail);
    this.#runScenario().then(() => {
      this.isOver = true;
    }, fail);
  }

  protected reportStateChanges(): void {
    this.#fleet.reportStateChanges();
  }

  protected countEvents(): CoverageCounts {
    const { replacements, shrinks } = this.#fleet.checkers.counts;
    return { ...this.#counts, replacements, shrinks };
  }

  async #runScenario(): Promise<void> {
    const { below } = this.#prng;
    await this.#bootstrap();
    if (below(8) === 0 && this.#nameKind !== 'balancer') await this.#moveAll();
    if (!(await this.#loseVoters())) return void this.#counts.excused++;
    if (below(4) === 0) await this.#turnOver();
    await this.#writer.checkNothingLost();
    await this.#checkReportedTolerance();
  }

  /** The checkers fail the run as soon as a second cluster has its first entry. */
  async #bootstrap(): Promise<void> {
    const [fleet, { below }] = [this.#fleet, this.#prng];
    for (let i = this.#voterCount + below(3); i > 0; i--) fleet.add();
    if (below(6) === 0) {
      this.#counts.startsWithoutCount++;
      for (const machine of fleet.machines) this.#startWithin(machine, 1500);
      await sleep(this.world, 4000);
      for (const machine of fleet.machines) machine.kill();
    }
    fleet.options = { ...fleet.options, seedCount: this.#voterCount };
    // A headless service lists only the machines that run.
    if (below(2) === 0) fleet.isListed = ({ state }) => state !== 'down';
    for (const machine of fleet.machines) this.#startWithin(machine, 3000);
    if (below(8) === 0) await this.#hideFounder();
    else await this.#injectFaults(3000 + below(5000));
    await this.#awaitAllSlots('bootstrap', bootstrapMs);
  }

  /** The others restart without a trace of the node that has just bootstrapped, and with a substitute. */
  async #hideFounder(): Promise<void> {
    const fleet = this.#fleet;
    this.#counts.hiddenFounders++;
    await until(this.world, () => fleet.leader !== null, 'a node leads', bootstrapMs, 'bootstrap');
    const founder = fleet.leader;
    for (const machine of fleet.machines) machine.cutPower();
    fleet.isListed = ({ state }) => state !== 'down';
    fleet.add();
    for (const machine of fleet.machines) if (machine !== founder) machine.start([]);
    await sleep(this.world, 3 * limits.seedSettleMs);
    founder?.start([]);
  }

  /** Restarts all machines at new addresses. For a while, the first can reach only itself. */
  async #moveAll(): Promise<void> {
    const { machines } = this.#fleet;
    this.#counts.moves++;
    for (const machine of machines) {
      machine.kill();
      machine.address = machine.address.replace(':', '2:');
    }
    this.#pick(machines).start([]);
    await sleep(this.world, 3000);
    for (const machine of machines) machine.start([]);
    await this.#awaitAllSlots('repair');
  }

  /** Returns false if no majority is left, because a voter was lost just as the membership changed. */
  async #loseVoters(): Promise<boolean> {
    const [fleet, { below }] = [this.#fleet, this.#prng];
    const lengthMs = 1 + below(8000);
    const lostMax = this.#voterCount - majority(this.#voterCount);
    const victims = shuffle(fleet.voters, this.#prng).slice(0, lostMax - below(2) * below(lostMax));
    const spreadMs = below(2) === 0 ? 1 : lengthMs;
    for (const victim of victims) this.world.after(below(spreadMs), () => this.#lose(victim));
    const freshCount = this.#voterCount + victims.length - fleet.machines.length + below(2);
    for (let i = 0; i < freshCount; i++) this.#startWithin(fleet.add(), lengthMs);
    await this.#injectFaults(lengthMs);
    if (victims.filter((it) => !fleet.machines.includes(it)).length > 1)
      this.#counts.severalVotersLost++;
    try {
      await this.#awaitAllSlots('repair');
    } catch (error) {
      if (fleet.hasQuorumWithout()) throw error;
      return false;
    }
    for (const victim of victims) if (!fleet.machines.includes(victim)) victim.kill();
    return true;
  }

  /** Ends a machine for good, or leaves it running with a network that works in one direction. */
  #lose(victim: Machine): void {
    const fleet = this.#fleet;
    if (!fleet.hasQuorumWithout(victim)) return;
    fleet.retire(victim);
    const how = this.#pick(['kill', 'cutPower', 'in', 'out'] as const);
    this.#trace(`${victim.name} is lost: ${how}`);
    if (how === 'kill' || how === 'cutPower') return victim[how]();
    for (const { address } of fleet.machines) {
      const [from, to] = how === 'in' ? [address, victim.address] : [victim.address, address];
      fleet.net.stallRoute(from, to, 3_600_000);
    }
  }

  /** Stops every voter beside enough spares, faster than the member timeout could replace them. */
  async #turnOver(): Promise<void> {
    const fleet = this.#fleet;
    this.#counts.turnovers++;
    while (fleet.machines.length < 2 * this.#voterCount) fleet.add().start([]);
    const haveJoined = (): boolean =>
      fleet.spares.length + fleet.voters.length === fleet.machines.length;
    await until(this.world, haveJoined, 'the spares have joined', repairMs, 'repair');
    await sleep(this.world, limits.peerRedialMsMax);
    const gapMs = this.#pick([0, 30, 300]);
    for (const voter of shuffle(fleet.voters, this.#prng)) {
      voter.terminate();
      fleet.retire(voter);
      await sleep(this.world, gapMs);
    }
    await this.#awaitAllSlots('handOver', limits.slotHandOverMs + 1000);
  }

  async #checkReportedTolerance(): Promise<void> {
    const [fleet, { below }] = [this.#fleet, this.#prng];
    const affected = fleet.voters.filter((voter) => voter !== fleet.leader || below(8) === 0);
    const blockCount = below(1 + this.#voterCount);
    for (let i = 0; i < blockCount; i++) {
      const [from, to] = shuffle(affected, this.#prng);
      if (from === undefined || to === undefined) continue;
      this.#trace(`${from.name} cannot send to ${to.name}`);
      fleet.net.block(from.address, to.address);
    }
    const leader = await this.#awaitSettledReport();
    const report = leader?.evaluateClusterHealth();
    if (!leader || !report?.writes) return void this.#counts.reportsUnsettled++;
    const { alarms, failureTolerance } = report;
    this.#counts.reportsChecked++;
    if (alarms.some(({ name }) => name === 'voters-unlinked'))
      this.#counts.reportsWithMissingLinks++;
    if (blockCount === 0 && failureTolerance !== this.#voterCount - majority(this.#voterCount))
      throw new Violation(
        'tolerance',
        `a cluster without faults reports ${JSON.stringify(report)}`,
      );
    const order = new Set([
      ...(below(4) > 0 ? [leader] : []),
      ...shuffle(fleet.voters, this.#prng),
    ]);
    for (const voter of [...order].slice(0, failureTolerance))
      voter[this.#pick(['kill', 'cutPower'] as const)]();
    const stoppedAtMs = this.world.nowMs;
    await until(
      this.world,
      () => this.#writer.lastSuccessStartedAtMs > stoppedAtMs,
      `a write succeeds without the ${failureTolerance} voters that may be lost`,
      failoverMs,
      'tolerance',
    );
  }

  /** Returns the leader, or `null` if there is none or its report keeps changing. */
  async #awaitSettledReport(): Promise<Machine | null> {
    const { world } = this;
    const endMs = world.nowMs + 5 * settledMs;
    let last = { key: '', sinceMs: 0 };
    while (world.nowMs < endMs) {
      const { checkers, leader } = this.#fleet;
      const tolerance = leader?.evaluateClusterHealth()?.failureTolerance;
      const key = `${leader?.name} ${tolerance} ${checkers.membership.voters}`;
      if (key !== last.key) last = { key, sinceMs: world.nowMs };
      if (world.nowMs - last.sinceMs >= settledMs) return leader;
      await sleep(world, 250);
    }
    return null;
  }

  /** Crashes, pauses and partitions machines. All of these faults end within `lengthMs`. */
  async #injectFaults(lengthMs: number): Promise<void> {
    const { below } = this.#prng;
    for (let i = below(5); i > 0; i--) {
      const atMs = below(lengthMs);
      this.world.after(atMs, () => this.world.after(below(lengthMs - atMs), this.#startFault()));
    }
    await sleep(this.world, lengthMs);
    this.#trace('the faults have ended');
  }

  /** Returns a function that ends the fault. */
  #startFault(): () => void {
    const { machines, net } = this.#fleet;
    const machine = this.#pick(machines);
    const kind = this.#pick(['kill', 'cutPower', 'pause', 'partition', 'partition'] as const);
    if (kind === 'partition') {
      const addresses = machines.map(({ address }) => address);
      const shape = drawPartition(addresses, this.#prng.below(2 ** 30), machine.address);
      this.#trace(`partition ${shape.map((pair) => pair.join('>')).join(' ')}`);
      return net.partition(shape);
    }
    if (kind === 'pause') {
      machine.pause(false);
      return () => machine.resume();
    }
    machine[kind]();
    return () => machine.start([]);
  }

  async #awaitAllSlots(
    checker: string,
    withinMs = this.#fleet.options.silenceMs + repairMs,
  ): Promise<void> {
    const startMs = this.world.nowMs;
    const isRepaired = (): boolean =>
      this.#writer.lastSuccessStartedAtMs > startMs &&
      this.#fleet.voters.length === this.#voterCount;
    await until(this.world, isRepaired, 'every slot has a live voter', withinMs, checker);
    this.#trace(`${checker} took ${Math.round(this.world.nowMs - startMs)} ms`);
  }

  #startWithin(machine: Machine, ms: number): void {
    this.world.after(this.#prng.below(ms), () => machine.start([]));
  }

  #pick<T>(items: readonly T[]): T {
    return must(items[this.#prng.below(items.length)], 'there is an item to pick');
  }

  #trace(text: string): void {
    this.world.trace(() => `-- ${text}`);
  }
}
