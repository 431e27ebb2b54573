// Tests that only one node bootstraps, although any process may pause, crash or restart between any
// two steps.

import { expect, test } from 'vitest';
import { ClusterError, createPrng, type NodeId, type Prng } from '../../../../src/base/index.ts';
import { discoverByBootCluster } from '../../../../src/server/lifecycle/bootstrap/boot-cluster.ts';
import { generateNodeId } from '../../../../src/server/lifecycle/join/removal.ts';
import { FakeBoot, FakeBootClient } from '../../../support/fake-boot.ts';
import { FakeClock } from '../../../support/fake-clock.ts';
import { scale } from '../../../support/scale.ts';
import { silentLogger } from '../../api/rpc/support/silent.ts';

/** A promise that never settles. A simulated process awaits it once it has crashed. */
const never = new Promise<never>(() => {});

/** A machine with one address. Its data directory survives its process unless it is wiped. */
class Machine {
  readonly address: string;
  id: NodeId;
  /** The cluster whose data is in the data directory. */
  data: string | null = null;
  process: Candidate | null = null;

  constructor(address: string, id: NodeId) {
    this.address = address;
    this.id = id;
  }
}

class Scenario {
  readonly clock = new FakeClock();
  readonly boot = new FakeBoot();
  readonly random: Prng;
  readonly machines: Machine[];
  readonly keepsData: boolean;
  isQuiet = false;
  founded = 0;
  /**
   * Safety violations: a node bootstrapped while another had data or, in memory, a valid
   * permission.
   */
  readonly violations: string[] = [];

  constructor(seed: number, keepsData: boolean) {
    this.random = createPrng(seed);
    this.keepsData = keepsData;
    const count = 2 + this.random.below(3);
    this.machines = Array.from(
      { length: count },
      (_, i) => new Machine(`m:${i + 1}`, this.freshId()),
    );
  }

  freshId(): NodeId {
    return generateNodeId({
      bytes: (n: number) => Uint8Array.from({ length: n }, () => this.random.below(256)),
      seed: () => this.random.below(1000),
    });
  }

  machineAt(address: string): Machine {
    const found = this.machines.find((machine) => machine.address === address);
    if (found === undefined || found.process === null) {
      throw new ClusterError('ERR_UNREACHABLE', `nothing listens at ${address}`);
    }
    return found;
  }

  bootstrap(machine: Machine): void {
    const cluster = `c${++this.founded}`;
    for (const other of this.machines) {
      if (other === machine) continue;
      const holds = this.keepsData
        ? other.data
        : other.process?.certain() === true
          ? 'memory'
          : null;
      if (holds !== null)
        this.violations.push(`${machine.address} bootstraps ${cluster} although ${holds} exists`);
    }
    machine.data = cluster;
  }
}

/** A process that searches for its cluster. */
class Candidate {
  readonly #world: Scenario;
  readonly #machine: Machine;
  readonly #client: FakeBootClient;
  isDead = false;
  certain: () => boolean = () => false;

  constructor(world: Scenario, machine: Machine) {
    this.#world = world;
    this.#machine = machine;
    this.#client = new FakeBootClient(world.boot, world.clock, () => this.hop());
  }

  kill(): void {
    this.isDead = true;
    this.#client.dies();
    this.#machine.process = null;
    if (!this.#world.keepsData) this.#machine.data = null;
  }

  async hop(): Promise<void> {
    const { random: prng, clock, isQuiet } = this.#world;
    const pauses = !isQuiet && prng.below(12) === 0;
    const ms = pauses ? 1000 + prng.below(29_000) : prng.below(120);
    if (pauses) this.#client.stillFor(ms);
    await new Promise<void>((resolve) => clock.after(ms, resolve));
    if (this.isDead) await never;
  }

  async run(): Promise<void> {
    const { clock, keepsData } = this.#world;
    const machine = this.#machine;
    const context = {
      deps: {
        env: { clock, connect: ({ addresses: [address] }) => this.#connect(address) },
        options: {
          clusterName: 'x',
          dataDirectory: keepsData ? 'data' : null,
          secrets: { rw: '' },
        },
        address: machine.address,
        logger: silentLogger,
      },
      nodeId: machine.id,
      attach: async ([address]) => {
        await this.hop();
        machine.data = this.#world.machineAt(address).data;
      },
      belongsToCluster: () => machine.data !== null,
      backup: { restore: async () => null, diagnoseWait: async () => null },
      mayBootstrap: () => true,
    };
    const boot = { addresses: ['boot'], secret: '' };
    const { signal } = new AbortController();
    while (machine.data === null) {
      const permission = await discoverByBootCluster(context as never, boot, false, signal);
      // Stopping the empty node takes time, during which any fault may occur.
      await this.hop();
      if (permission === null || !permission.isValid()) continue;
      this.certain = () => permission.bootClusterLease?.lease.isLost === false;
      this.#world.bootstrap(machine);
    }
  }

  async #connect(address: string) {
    await this.hop();
    const close = async () => {};
    if (address === 'boot') return { ...this.#client.asClient, close };
    const home = async () => {
      const { id: nodeId, data } = this.#world.machineAt(address);
      await this.hop();
      return { nodeId, belongs: data !== null, seeds: [] };
    };
    return { admin: { home }, close };
  }
}

/** Injects faults for a while. Then starts all machines, which must converge on one cluster. */
async function runScenario(world: Scenario): Promise<void> {
  const { random: prng, clock, machines } = world;
  const start = (machine: Machine): void => {
    const process = new Candidate(world, machine);
    machine.process = process;
    void process.run();
  };
  for (let step = 0; step < 25; step++) {
    const machine = machines[prng.below(machines.length)];
    if (machine === undefined) continue;
    if (machine.process === null) {
      // Occasionally lose a data directory, but only an empty one. After real data loss, a second
      // bootstrap would be correct.
      if (!world.keepsData || (machine.data === null && prng.below(3) === 0)) {
        machine.id = world.freshId();
      }
      start(machine);
    } else if (prng.below(3) === 0) machine.process.kill();
    await clock.advance(prng.below(4000));
  }
  world.isQuiet = true;
  for (const machine of machines) if (machine.process === null) start(machine);
  await clock.advance(120_000);
}

test.each([
  ['with data directories', true],
  ['in memory', false],
])(
  '%s: nodes that race through the boot cluster under random faults bootstrap exactly one cluster',
  async (_, keepsData) => {
    for (let seed = 1; seed <= scale(150, 50); seed++) {
      const world = new Scenario(seed, keepsData);
      await runScenario(world);
      expect({ seed, violations: world.violations }).toEqual({ seed, violations: [] });
      if (!keepsData) continue;
      const clusters = new Set(world.machines.map(({ data }) => data));
      expect({ seed, clusters: [...clusters] }).toEqual({ seed, clusters: [expect.any(String)] });
    }
  },
);

test('a node with a long election timeout bootstraps although each round takes over five seconds', async () => {
  const clock = new FakeClock();
  const slowHop = () => new Promise<void>((resolve) => clock.after(1000, resolve));
  const client = new FakeBootClient(new FakeBoot(), clock, slowHop).asClient;
  const context = {
    deps: {
      env: { clock, connect: async () => ({ ...client, close: async () => {} }) },
      options: {
        clusterName: 'x',
        dataDirectory: 'data',
        timing: { electionTimeoutTicks: 10, tickMs: 500 },
      },
      address: 'm:1',
      logger: silentLogger,
    },
    nodeId: 'SELFAAAAAAAAAAAA',
    belongsToCluster: () => false,
    backup: { restore: async () => null, diagnoseWait: async () => null },
    mayBootstrap: () => true,
  };
  const boot = { addresses: ['boot'], secret: '' };
  let mayBootstrap = false;
  void discoverByBootCluster(context as never, boot, false, new AbortController().signal).then(
    (permission) => {
      mayBootstrap = permission?.isValid() === true;
    },
  );
  await clock.advance(120_000);
  expect(mayBootstrap).toBe(true);
});
