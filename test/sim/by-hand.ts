// A cluster in the simulator that a test drives by hand: machines are named by their letters, A founded it.
import { type NodeId, textOf } from '../../src/base/index.ts';
import type { Client } from '../../src/client/index.ts';
import { slotPath } from '../../src/core/paths/index.ts';
import { Cluster, type OldCopy } from '../../src/sim/cluster.ts';
import type { Machine } from '../../src/sim/machine.ts';
import { calmSettings } from '../../src/sim/net/network.ts';
import { drawPlan, type Shape } from '../../src/sim/plan.ts';
import { steady } from '../../src/sim/process.ts';
import { Stage } from './stage.ts';

export class ByHand extends Stage {
  readonly cluster: Cluster;
  #failure: unknown = null;

  private constructor(shape: Partial<Shape>, seed: number) {
    super(seed);
    const plan = drawPlan(seed);
    const still: Partial<Shape> = {
      timing: { tickMs: 50, heartbeatTicks: 2, electionTimeoutTicks: 10 },
      silenceMs: 0,
      minVoters: 1,
      smallLogs: false,
      net: calmSettings,
      disks: plan.shape.disks.map(() => ({ slowMs: 0, tailMs: 0 })),
      paces: plan.shape.paces.map(() => steady),
      bad: null,
    };
    const calm = {
      ...plan,
      steps: [],
      workloads: [],
      shape: { ...plan.shape, ...still, ...shape },
    };
    this.cluster = new Cluster(this.world, calm, (failure) => {
      this.#failure ??= failure;
    });
    // A test does what it likes to machines and links, and nobody is to wonder that a member went.
    this.cluster.netTouched = true;
  }

  /** A cluster of so many voters, all of which are up. */
  static async of(voters: number, shape: Partial<Shape> = {}, seed = 1): Promise<ByHand> {
    const hand = new ByHand(shape, seed);
    hand.cluster.addMachine()?.start([]);
    await hand.until(() => hand.machine('A').isUp);
    for (let i = 1; i < voters; i++) await hand.join();
    return hand;
  }

  /** One more machine, until it votes. */
  async join(): Promise<string> {
    const { cluster } = this;
    const machine = cluster.addMachine();
    if (machine === null) throw new Error('there are enough machines');
    await this.done(this.client.set(slotPath(`${cluster.machines.length - 1}`), '', -1));
    cluster.start(machine);
    await this.until(() => this.votes(machine.name) && this.areLevel());
    return machine.name;
  }

  get client(): Client {
    return this.cluster.operator;
  }

  machine(name: string): Machine {
    const machine = this.cluster.machines.find((each) => each.name === name);
    if (machine === undefined) throw new Error(`there is no machine ${name}`);
    return machine;
  }

  protected override step(): boolean {
    this.cluster.observe();
    if (this.#failure !== null) throw this.#failure;
    return super.step();
  }

  // --- what people do ---------------------------------------------------------------------------

  /** SIGKILL; it stays down. */
  stop(...names: string[]): void {
    for (const name of names) this.machine(name).kill();
  }

  /** Power cut, of all at once; they stay down. */
  cutPower(...names: string[]): void {
    for (const name of names) this.machine(name).cutPower();
  }

  /** With the addresses of the others as `-a`, unless told otherwise. */
  start(name: string, attach?: readonly string[]): void {
    const machine = this.machine(name);
    machine.start(attach ?? this.cluster.others(machine));
  }

  /** Its folder as it is now, also while it runs. */
  copy(name: string): OldCopy {
    return this.cluster.copy(this.machine(name));
  }

  /** The copy takes the place of this machine's folder. */
  putBack(name: string, copy: OldCopy): void {
    this.cluster.putBack(this.machine(name), copy);
  }

  /** Nobody on one side reaches anybody on the other. */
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

  /** Writes `/PREFIX/0` and so on, each answered. */
  async write(prefix: string, count = 1): Promise<void> {
    const writes = Array.from({ length: count }, (_, i) =>
      this.client.set(`/${prefix}/${i}`, prefix, -1),
    );
    await this.done(Promise.all(writes));
  }

  /** An operator removes the node that runs there, as soon as no other change is under way. */
  async remove(name: string): Promise<void> {
    const id = this.id(name);
    const isMember = (): boolean =>
      this.cluster.leader()?.node?.status().raft.membership.addresses.has(id) ?? true;
    while (isMember()) {
      await this.done(this.client.changeMembership({ kind: 'remove', id }, null)).catch(() => {});
    }
  }

  // --- what is there ----------------------------------------------------------------------------

  get leader(): string | null {
    return this.cluster.leader()?.name ?? null;
  }

  async read(prefix: string, i = 0): Promise<string | null> {
    const found = await this.done(this.client.get(`/${prefix}/${i}`));
    return found === null ? null : textOf(found.body);
  }

  /** Of the node that runs there, or ran last. */
  id(name: string): NodeId {
    const { folderOf } = this.machine(name);
    if (folderOf === null) throw new Error(`no node ever ran on ${name}`);
    return folderOf;
  }

  /** It is up, and whoever leads counts on its vote. */
  votes(name: string): boolean {
    const { id, isUp } = this.machine(name);
    const membership = this.cluster.leader()?.node?.status().raft.membership;
    return isUp && id !== null && membership?.outgoing === null && membership.voters.includes(id);
  }

  /** All that are up have applied the same, and somebody leads. */
  areLevel(): boolean {
    const applied = this.cluster.machines.flatMap(({ isUp, node }) =>
      isUp && node !== null ? [node.view().appliedIndex] : [],
    );
    return this.leader !== null && new Set(applied).size === 1;
  }
}
