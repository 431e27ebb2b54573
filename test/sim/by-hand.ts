// A simulated cluster that a test controls step by step. Machines are named by letter, and A
// bootstraps the cluster.

import { type OldCopy, SimCluster } from '../../sim/cluster.ts';
import { forEachFile } from '../../sim/disk/directory-tree.ts';
import { memoryDisk } from '../../sim/disk/memory-disk.ts';
import type { Machine } from '../../sim/machine.ts';
import { calmSettings } from '../../sim/net/network.ts';
import { drawPlan, type RunShape } from '../../sim/plan.ts';
import { steadyPace } from '../../sim/process.ts';
import { decodeUtf8, type NodeId } from '../../src/base/index.ts';
import type { Client } from '../../src/client/index.ts';
import { slotPath } from '../../src/core/paths/index.ts';
import { listLastWrites, listUnmergedCopies } from '../../src/server/wal/index.ts';
import { openForReading } from '../../src/server/wal/leftovers.ts';
import { Stage } from './stage.ts';

export class ScriptedCluster extends Stage {
  readonly cluster: SimCluster;
  #failure: unknown = null;

  private constructor(shape: Partial<RunShape>, seed: number) {
    super(seed);
    const plan = drawPlan(seed);
    const faultFree: Partial<RunShape> = {
      timing: { tickMs: 50, heartbeatTicks: 2, electionTimeoutTicks: 10 },
      silenceMs: 0,
      minVoters: 1,
      smallLogs: false,
      net: calmSettings,
      values: null,
      disks: plan.shape.disks.map(() => ({ slowMs: 0, tailMs: 0 })),
      paces: plan.shape.paces.map(() => steadyPace),
      bad: null,
    };
    const calm = {
      ...plan,
      steps: [],
      workloads: [],
      shape: { ...plan.shape, ...faultFree, ...shape },
    };
    this.cluster = new SimCluster(this.world, calm, (failure) => {
      this.#failure ??= failure;
    });
    // Tests inject faults directly, so the checkers must not treat a removed member as always
    // reachable.
    this.cluster.hadNetworkFault = true;
  }

  /** Creates a cluster with this many voters and waits until all are up. */
  static async of(
    voters: number,
    shape: Partial<RunShape> = {},
    seed = 1,
  ): Promise<ScriptedCluster> {
    const script = new ScriptedCluster(shape, seed);
    script.cluster.addMachine()?.start([]);
    await script.until(() => script.machine('A').isUp);
    for (let i = 1; i < voters; i++) await script.join();
    return script;
  }

  /** Adds a machine and waits until it is a voter. */
  async join(): Promise<string> {
    const { cluster } = this;
    const machine = cluster.addMachine();
    if (machine === null) throw new Error('the cluster already has the maximum number of machines');
    await this.done(this.client.set(slotPath(`${cluster.machines.length - 1}`), ''));
    cluster.startMachine(machine);
    await this.until(() => this.votes(machine.name) && this.haveCaughtUp());
    return machine.name;
  }

  get client(): Client {
    return this.cluster.operatorClient;
  }

  machine(name: string): Machine {
    const machine = this.cluster.machines.find((each) => each.name === name);
    if (machine === undefined) throw new Error(`there is no machine ${name}`);
    return machine;
  }

  protected override step(): boolean {
    this.cluster.reportStateChanges();
    if (this.#failure !== null) throw this.#failure;
    return super.step();
  }

  // Actions

  /** Kills the machines with SIGKILL. They stay down. */
  stop(...names: string[]): void {
    for (const name of names) this.machine(name).kill();
  }

  /** Cuts the power of the machines at the same time. They stay down. */
  cutPower(...names: string[]): void {
    for (const name of names) this.machine(name).cutPower();
  }

  /** Starts a machine. By default it gets the addresses of all others as `-a`. */
  start(name: string, attach?: readonly string[]): void {
    const machine = this.machine(name);
    machine.start(attach ?? this.cluster.getOtherAddresses(machine));
  }

  /** Copies a machine's data directory, even while its node is running. */
  copy(name: string): OldCopy {
    return this.cluster.copyDataDirectory(this.machine(name));
  }

  /** Replaces the machine's data directory with the copy. */
  putBack(name: string, copy: OldCopy): void {
    this.cluster.restoreOldCopy(this.machine(name), copy);
  }

  /** Blocks all traffic between two groups of machines. */
  cut(some: string, others: string): void {
    const { net } = this.cluster;
    for (const a of some) {
      for (const b of others) {
        const [from, to] = [this.machine(a).address, this.machine(b).address];
        net.block(from, to);
        net.block(to, from);
      }
    }
  }

  heal(): void {
    this.cluster.net.healAll();
  }

  /** Writes `/PREFIX/0`, `/PREFIX/1` and so on, and waits for the acknowledgements. */
  async write(prefix: string, count = 1): Promise<void> {
    const writes = Array.from({ length: count }, (_, i) =>
      this.client.set(`/${prefix}/${i}`, prefix),
    );
    await this.done(Promise.all(writes));
  }

  /** Removes the machine's node from the cluster, retrying while another change is in progress. */
  async remove(name: string): Promise<void> {
    const id = this.id(name);
    const isMember = (): boolean =>
      this.cluster.findLeader()?.node?.status().raft.membership.addresses.has(id) ?? true;
    while (isMember()) {
      await this.done(this.client.admin.changeMembership({ kind: 'remove', id }, null)).catch(
        () => {},
      );
    }
  }

  // Queries

  get leader(): string | null {
    return this.cluster.findLeader()?.name ?? null;
  }

  async read(prefix: string, i = 0): Promise<string | null> {
    const file = await this.done(this.client.get(`/${prefix}/${i}`));
    return file === null ? null : decodeUtf8(file.body);
  }

  /** Lists the copies in `aside/` of all machines that raise the alarm, with the first names of their paths. */
  async unmerged(): Promise<Record<string, string[]>> {
    const found = {};
    for (const machine of this.cluster.machines) {
      const files = new Map();
      forEachFile(machine.disk.directoryTree.root, (path, image) =>
        files.set(path, image.read(0, image.size)),
      );
      const disk = memoryDisk(files);
      for (const copy of await listUnmergedCopies(disk)) {
        const writes = await listLastWrites(openForReading(disk, copy));
        const names = writes.map(({ path }) => path.split('/')[1]);
        found[machine.name] = [...new Set([...(found[machine.name] ?? []), ...names])];
      }
    }
    return found;
  }

  /** Returns the id of the node that runs, or last ran, on the machine. */
  id(name: string): NodeId {
    const { dataDirectoryOwner } = this.machine(name);
    if (dataDirectoryOwner === null) throw new Error(`no node ever ran on ${name}`);
    return dataDirectoryOwner;
  }

  /** Returns true if the machine is up and is a voter in the leader's non-joint membership. */
  votes(name: string): boolean {
    const { nodeId, isUp } = this.machine(name);
    const membership = this.cluster.findLeader()?.node?.status().raft.membership;
    return (
      isUp && nodeId !== null && membership?.outgoing === null && membership.voters.includes(nodeId)
    );
  }

  /** Returns true if all running nodes have heard from the leader, and have the same applied index. */
  haveCaughtUp(): boolean {
    const applied = this.cluster.machines.flatMap(({ isUp, node }) =>
      isUp && node !== null ? [node.stateAgeMs() === null ? null : node.view().appliedIndex] : [],
    );
    return this.leader !== null && new Set(applied).size === 1 && applied[0] !== null;
  }
}
