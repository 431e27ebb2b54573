// The replicas of a simulated cluster, and their faults.
import type { SimCluster } from './cluster.ts';
import type { SimDirectory } from './disk/directory-tree.ts';
import { SimDisk } from './disk/disk.ts';
import { Machine } from './machine.ts';
import { split } from './net/shapes.ts';
import { getNodeOptions, toAddress } from './options.ts';
import { steady } from './process.ts';
import { type ReplicaPlan, type ReplicaStep, replicaLetters } from './replica-plan.ts';
import { until } from './until.ts';

const catchUpTimeoutMs = 30_000;

/**
 * Creates a replica machine. `ended` is called when its process exits on its own, and by default
 * restarts it.
 */
export function createReplica(
  { checkers, failed, net, plan, readers, world }: SimCluster,
  name: string,
  ended = (_: unknown, machine: Machine): void => machine.start(machine.attach),
): Machine {
  const machine = new Machine(name, toAddress(name), {
    world,
    net,
    witness: checkers.replicas,
    store: null,
    disk: new SimDisk(world, name, { slowMs: 0, tailMs: 0 }),
    options: { ...getNodeOptions(plan), isReplica: true },
    pace: () => steady,
    copied: () => {},
    failed,
    ended: (one, error) => ended(error, one),
  });
  readers.push(machine);
  return machine;
}

/**
 * Runs the replicas of a plan. Each attaches to the members, but every second one tries the
 * preceding replica first.
 */
export class SimReplicas {
  readonly all: readonly Machine[];
  readonly #cluster: SimCluster;
  readonly #plan: ReplicaPlan;

  constructor(cluster: SimCluster, plan: ReplicaPlan) {
    this.#cluster = cluster;
    this.#plan = plan;
    this.all = [...replicaLetters]
      .slice(0, plan.count)
      .map((letter) => createReplica(cluster, letter));
  }

  start(): void {
    const { world } = this.#cluster;
    for (const machine of this.all) this.#start(machine);
    for (const step of this.#plan.steps) {
      world.after(step.atMs, () => {
        const machine = this.all[step.who % this.all.length];
        if (machine !== undefined && !this.#cluster.calm) this.#act(machine, step);
      });
    }
  }

  /** Removes all faults and restarts stopped replicas. */
  heal(): void {
    const { happened } = this.#cluster;
    for (const machine of this.all) {
      machine.heal();
      // If all members have moved, an operator must restart the replica with their new addresses.
      if (happened.moves > 0) machine.kill();
      if (machine.state === 'paused') machine.resume();
      if (machine.state === 'down') this.#start(machine);
    }
  }

  /** Waits until every replica has caught up with the cluster. */
  async awaitCaughtUp(core: readonly Machine[]): Promise<void> {
    const haveCaughtUp = (): boolean => {
      const index = Math.max(...core.map(({ node }) => node?.view().appliedIndex ?? 0));
      return this.all.every(({ isUp, node }) => isUp && (node?.view().appliedIndex ?? 0) >= index);
    };
    await until(this.#cluster.world, haveCaughtUp, 'all replicas have caught up', catchUpTimeoutMs);
  }

  #start(machine: Machine): void {
    const at = this.all.indexOf(machine);
    const { addresses } = this.#cluster;
    const before = this.all[at - 1]?.address;
    const first = at % 2 === 1 && before !== undefined ? [before] : [];
    machine.start([...first, ...addresses.slice(at), ...addresses.slice(0, at)]);
  }

  #startLater(machine: Machine, ms: number): void {
    this.#cluster.world.after(ms, () => this.#start(machine));
  }

  #act(machine: Machine, { kind, who, forMs }: ReplicaStep): void {
    const { addresses, happened, net, world } = this.#cluster;
    happened.replicaFaults++;
    world.say(() => `-- replica ${machine.name} ${kind} ${forMs} ms`);
    switch (kind) {
      case 'kill':
      case 'cutPower':
      case 'terminate':
        machine[kind]();
        return this.#startLater(machine, forMs);
      case 'pause':
      case 'freeze':
        machine.pause(kind === 'freeze');
        world.after(forMs, () => machine.resume());
        return;
      case 'cutOff': {
        const some = addresses.filter((_, i) => who % 3 === 0 || ((who >> i) & 1) === 1);
        world.after(forMs, net.cut(split([...some, machine.address], [machine.address])));
        return;
      }
      case 'resetClients':
        return net.resetClients(machine.address);
      case 'loseDataDirectory':
        machine.kill();
        machine.loseDataDirectory();
        return this.#startLater(machine, forMs);
      case 'oldCopy': {
        const { disk } = machine;
        const copy: SimDirectory = disk.names.copy(disk.prng, 'all kept');
        world.after(forMs, () => {
          machine.kill();
          disk.names.putBack(copy);
          this.#startLater(machine, forMs);
        });
      }
    }
  }
}
