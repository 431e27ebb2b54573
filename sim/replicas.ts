// The replicas of a simulated cluster, and their faults.
import type { SimCluster } from './cluster.ts';
import type { SimDirectory } from './disk/directory-tree.ts';
import { SimDisk } from './disk/disk.ts';
import { Machine } from './machine.ts';
import { splitPartition } from './net/shapes.ts';
import { getNodeOptions, toAddress } from './options.ts';
import { steadyPace } from './process.ts';
import { type ReplicaPlan, type ReplicaStep, replicaLetters } from './replica-plan.ts';
import { until } from './until.ts';

const catchUpTimeoutMs = 30_000;

/**
 * Creates a replica machine. `ended` is called when its process exits on its own, and by default
 * restarts it.
 */
export function createReplica(
  { checkers, onViolation, net, plan, replicaMachines, world }: SimCluster,
  name: string,
  ended = (_: unknown, machine: Machine): void => machine.start(machine.joinAddresses),
): Machine {
  const machine = new Machine(name, toAddress(name), {
    world,
    net,
    observer: checkers.replicaChecker,
    store: null,
    disk: new SimDisk(world, name, { slowMs: 0, tailMs: 0 }),
    options: { ...getNodeOptions(plan), isReplica: true },
    getClockPace: () => steadyPace,
    onCopyReport: () => {},
    onViolation,
    onExit: (one, error) => ended(error, one),
  });
  replicaMachines.push(machine);
  return machine;
}

/**
 * Runs the replicas of a plan. Each attaches to the members, but every second one tries the
 * preceding replica first.
 */
export class SimReplicas {
  readonly machines: readonly Machine[];
  readonly #cluster: SimCluster;
  readonly #plan: ReplicaPlan;

  constructor(cluster: SimCluster, plan: ReplicaPlan) {
    this.#cluster = cluster;
    this.#plan = plan;
    this.machines = [...replicaLetters]
      .slice(0, plan.count)
      .map((letter) => createReplica(cluster, letter));
  }

  start(): void {
    const { world } = this.#cluster;
    for (const machine of this.machines) this.#start(machine);
    for (const step of this.#plan.steps) {
      world.after(step.atMs, () => {
        const machine = this.machines[step.machineChoice % this.machines.length];
        if (machine !== undefined && !this.#cluster.haveFaultsStopped)
          this.#executeStep(machine, step);
      });
    }
  }

  /** Removes all faults and restarts stopped replicas. */
  heal(): void {
    const { coverageCounts } = this.#cluster;
    for (const machine of this.machines) {
      machine.heal();
      // If all members have moved, an operator must restart the replica with their new addresses.
      if (coverageCounts.moves > 0) machine.kill();
      if (machine.state === 'paused') machine.resume();
      if (machine.state === 'down') this.#start(machine);
    }
  }

  /** Waits until every replica has caught up with the cluster. */
  async awaitCaughtUp(core: readonly Machine[]): Promise<void> {
    const haveCaughtUp = (): boolean => {
      const index = Math.max(...core.map(({ node }) => node?.view().appliedIndex ?? 0));
      return this.machines.every(
        ({ isUp, node }) => isUp && (node?.view().appliedIndex ?? 0) >= index,
      );
    };
    await until(this.#cluster.world, haveCaughtUp, 'all replicas have caught up', catchUpTimeoutMs);
  }

  #start(machine: Machine): void {
    const at = this.machines.indexOf(machine);
    const { addresses } = this.#cluster;
    const before = this.machines[at - 1]?.address;
    const first = at % 2 === 1 && before !== undefined ? [before] : [];
    machine.start([...first, ...addresses.slice(at), ...addresses.slice(0, at)]);
  }

  #startLater(machine: Machine, ms: number): void {
    this.#cluster.world.after(ms, () => this.#start(machine));
  }

  #executeStep(machine: Machine, { kind, machineChoice, forMs }: ReplicaStep): void {
    const { addresses, coverageCounts, net, world } = this.#cluster;
    coverageCounts.replicaFaults++;
    world.trace(() => `-- replica ${machine.name} ${kind} ${forMs} ms`);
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
        const some = addresses.filter(
          (_, i) => machineChoice % 3 === 0 || ((machineChoice >> i) & 1) === 1,
        );
        world.after(
          forMs,
          net.partition(splitPartition([...some, machine.address], [machine.address])),
        );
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
        const copy: SimDirectory = disk.directoryTree.copyAfterPowerCut(disk.prng, 'all kept');
        world.after(forMs, () => {
          machine.kill();
          disk.directoryTree.restoreCopy(copy);
          this.#startLater(machine, forMs);
        });
      }
    }
  }
}
