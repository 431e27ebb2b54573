import { ClusterError, limits, type NodeId } from '../base/index.ts';
import { Client, type ClientOptions } from '../client/index.ts';
import type { CopyReport } from '../server/backup/index.ts';
import { votersInNewestLog } from './blocked.ts';
import { Checkers } from './checkers/checkers.ts';
import { type KnownCopy, RollbackChecker } from './checkers/old-copies.ts';
import type { SimDirectory } from './disk/directory-tree.ts';
import { SimDisk } from './disk/disk.ts';
import type { PowerCutMode } from './disk/image.ts';
import { History } from './history.ts';
import { Machine, type MachineDeps } from './machine.ts';
import { dialFrom } from './net/dial.ts';
import { SimNet } from './net/net.ts';
import type { PartitionShape } from './net/shapes.ts';
import { firstAddresses, getNodeOptions, letters, toAddress } from './options.ts';
import { machinesMax, type Plan } from './plan.ts';
import { SimProcess } from './process.ts';
import { replicaAddresses } from './replica-plan.ts';
import { SimStore } from './store.ts';
import { createTally } from './tally.ts';
import { Violation } from './witness.ts';
import type { World } from './world.ts';

/** The addresses that machines can move to. */
const laterAddresses = firstAddresses.map((address) => address.replace(':1', ':2'));
const everyAddress = [...firstAddresses, ...laterAddresses];

/** Records when a machine lost durable data. */
type DataLoss = {
  /** The number of process starts at that time. */
  readonly starts: number;
  /** The highest index that any node had applied at that time. */
  readonly committed: number;
};

/** A report from a node's backup copier that the backup is complete through this log index. */
export type BackupProgress = { readonly atMs: number; readonly index: number };

/** A point-in-time copy of a data directory. */
export type OldCopy = {
  readonly disk: SimDirectory;
  /** The expected state of a node that starts on it. */
  readonly known: KnownCopy;
};

/**
 * A simulated cluster with its machines, network, clients and operator. The steps of a plan act on
 * it.
 */
export class SimCluster {
  readonly world: World;
  readonly plan: Plan;
  readonly net: SimNet;
  readonly history: History;
  readonly checkers: Checkers;
  readonly oldCopies: RollbackChecker;
  readonly machines: Machine[] = [];
  /** The backup store, or `null` if the run has no backup. */
  readonly store: SimStore | null;
  /** The progress reports from the backup copiers of the original machines. */
  readonly stored: BackupProgress[] = [];
  /** The replicas, which serve reads and are not members. */
  readonly readers: Machine[] = [];
  /** The machines that replaced lost ones. */
  readonly heirs: Machine[] = [];
  /** Coverage counters, in addition to those of the checkers. */
  readonly happened = createTally([
    'crashes',
    'moves',
    'powerCuts',
    'blackouts',
    'pauses',
    'partitions',
    'resets',
    'throttles',
    'quotas',
    'slowLinkChecks',
    'attaches',
    'diskErrors',
    'diskFull',
    'rots',
    'overruled',
    'foldersLost',
    'refusedToStart',
    'operatorChanges',
    'scribbles',
    'selfEnded',
    'clientsKilled',
    'clientsCutOff',
    'clientsStalled',
    'oldCopies',
    'clones',
    'replicaFaults',
    /** Total losses followed by a restore from backup. */
    'returns',
    /** Restores in which an operator chose an older state. */
    'oldRestores',
    /** Running clusters that objected to a restore, and were not replaced when they fell silent. */
    'objections',
    /** Acknowledged writes that were too recent to be in the backup. */
    'writesLost',
    /** Watches that were notified that they missed events because of a restore from backup. */
    'gapsTold',
    /**
     * Locks that were held when the whole cluster was lost, and that another client acquired after
     * the restore.
     */
    'locksPassed',
    /**
     * Runs with permanent data loss because no peer could detect that a data directory was an
     * outdated copy.
     */
    'givenUp',
    /**
     * Runs that lost too many data directories to continue, because operators had left too few
     * voters.
     */
    'excused',
  ]);
  readonly #prng;
  readonly failed: (violation: unknown) => void;
  /** Machines with injected disk faults, whose process may therefore fail. */
  readonly troubled = new Set<Machine>();
  /** Machines that have ever lost durable data. */
  readonly destroyed = new Set<Machine>();
  /** Nodes that may have lost acknowledged data. */
  readonly #broken = new Set<NodeId>();
  /** Machines that lost durable data and have not yet been seen to recover. */
  readonly hits = new Map<Machine, DataLoss>();
  readonly clients = new Set<SimProcess>();
  /** The number of short-lived clients. */
  visitors = 0;
  /** Machines that were ever affected by a fault. `hadNetworkFault` is the same for the network. */
  readonly touched = new Set<Machine>();
  hadNetworkFault = false;
  /** True if any clock jumped, so timeouts may have fired early. */
  clocksJumped = false;
  /** True if an operator requested fewer voters, or may have. */
  operatorShrinks = false;
  /** True once fault injection has stopped. */
  calm = false;
  #operator: Client | null = null;

  constructor(world: World, plan: Plan, failed: (violation: unknown) => void) {
    this.world = world;
    this.history = new History(() => world.nowMs);
    this.plan = plan;
    this.failed = failed;
    this.#prng = world.prng('cluster');
    this.net = new SimNet(world);
    this.store = plan.loss === undefined ? null : new SimStore(world);
    const { shape } = plan;
    this.checkers = new Checkers({
      history: this.history,
      minVoters: shape.silenceMs === 0 ? 1 : shape.minVoters,
      operatorShrinks: () => this.operatorShrinks,
      wasCopied: (id) => this.oldCopies.wasCopied(id),
      isAlwaysReachable: (id) => this.#isAlwaysReachable(id),
      lostByFault: (id) => this.#broken.has(id),
      // A node answers without a quorum after the request timeout, measured on a clock that may be
      // fast.
      mayBeStale: ({ tookMs }) => this.clocksJumped || tookMs > limits.requestTimeoutMs / 1.3,
      hasMonotonicRevisions: (workload) => workload.startsWith('l'),
      clocks: () => this.#clocks(),
      hasSession: (workload) =>
        plan.workloads.some(
          ({ name, kind, sessionLengthMs }) =>
            name === workload &&
            (kind === 'caller' || (kind === 'library' && sessionLengthMs !== null)),
        ),
    });
    this.oldCopies = new RollbackChecker(
      this.checkers,
      () => world.nowMs,
      (id) => this.#savedWithinMs(id),
    );
    this.net.tap = this.checkers.streams;
  }

  /** Adds a machine without starting it. Returns `null` if the cluster is at its maximum size. */
  addMachine(): Machine | null {
    const { machines, net, stored, world } = this;
    if (machines.length >= machinesMax) return null;
    const name = letters.charAt(machines.length);
    const copied = ({ index }: CopyReport): void => {
      stored.push({ atMs: world.nowMs, index });
    };
    const machine = this.#machine(name, { net, witness: this.oldCopies, copied });
    machines.push(machine);
    return machine;
  }

  /** Creates a replacement for `before`, with its address and an empty disk. */
  replace(before: Machine, deps: Pick<MachineDeps, 'net' | 'witness' | 'copied'>): Machine {
    const [letter, turn = '1'] = before.name;
    const machine = this.#machine(`${letter}${Number(turn) + 1}`, deps);
    this.heirs.push(machine);
    return machine;
  }

  #machine(name: string, deps: Pick<MachineDeps, 'net' | 'witness' | 'copied'>): Machine {
    const { world, plan, store } = this;
    const { shape } = plan;
    const i = letters.indexOf(name.charAt(0));
    const pace = shape.paces[i] ?? { startMs: 0, rate: 1, pollMs: 0 };
    return new Machine(name, toAddress(name.charAt(0)), {
      ...deps,
      world,
      store,
      disk: new SimDisk(world, name, shape.disks[i] ?? { slowMs: 0, tailMs: 0 }),
      options: getNodeOptions(plan),
      pace: () => (this.calm ? { ...pace, pollMs: 0 } : pace),
      ended: (ended, error) => this.#processEnded(ended, error),
      failed: this.failed,
    });
  }

  /** Returns the addresses of all other machines, through which this one attaches. */
  others(machine: Machine): string[] {
    return this.addresses.filter((address) => address !== machine.address);
  }

  start(machine: Machine): void {
    machine.start(this.store === null ? this.others(machine) : []);
  }

  startLater(machine: Machine, ms: number): void {
    this.world.after(ms, () => this.start(machine));
  }

  /** Kills the process or cuts the power, and restarts the machine after `afterMs`. */
  restart(machine: Machine, how: 'kill' | 'cutPower', afterMs: number): void {
    this.touched.add(machine);
    this.happened[how === 'kill' ? 'crashes' : 'powerCuts']++;
    machine[how]();
    this.startLater(machine, afterMs);
  }

  /** Blocks the directions in `shape` for `forMs`. */
  partition(shape: PartitionShape, forMs: number): void {
    this.hadNetworkFault = true;
    this.happened.partitions++;
    this.world.after(forMs, this.net.cut(shape));
  }

  /** The machine whose disk may lose durable data. */
  get bad(): Machine | null {
    const { bad } = this.plan.shape;
    return bad === null ? null : (this.machines[bad] ?? null);
  }

  get addresses(): string[] {
    return this.machines.map(({ address }) => address);
  }

  /**
   * Kills the machines and changes their addresses. Exactly two machines swap addresses; otherwise
   * each gets a free one.
   */
  move(machines: readonly Machine[]): void {
    const [first, second] = machines;
    for (const machine of machines) machine.kill();
    if (first !== undefined && second !== undefined && machines.length === 2) {
      [first.address, second.address] = [second.address, first.address];
      return;
    }
    for (const machine of machines) {
      const free = laterAddresses.find((address) => !this.addresses.includes(address));
      machine.address = free ?? machine.address;
    }
  }

  /** Returns the machine whose node considers itself leader in the highest term. */
  leader(): Machine | null {
    let best: Machine | null = null;
    let bestTerm = -1;
    for (const machine of this.machines) {
      const { node } = machine;
      if (node === null || machine.state === 'down' || !node.leads()) continue;
      const { term } = node.status().raft;
      if (term <= bestTerm) continue;
      best = machine;
      bestTerm = term;
    }
    return best;
  }

  /** Picks the leader one time in three, and otherwise any machine. */
  victim(choice: number): Machine {
    const leader = choice % 3 === 0 ? this.leader() : null;
    const machine = leader ?? this.machines[Math.floor(choice / 3) % this.machines.length];
    if (machine === undefined) throw new TypeError('the cluster has no machines');
    return machine;
  }

  /** The operator's client, which is never cut off from any node. */
  get operator(): Client {
    this.#operator ??= this.client(new SimProcess(this.world), 'operator');
    return this.#operator;
  }

  /** Creates a client that runs in `process`. */
  client(
    process: SimProcess,
    name: string,
    options: Pick<ClientOptions, 'sessionLengthMs' | 'requestTimeoutMs'> = {},
  ): Client {
    this.clients.add(process);
    return new Client(
      {
        dial: dialFrom(this.net, process),
        clock: process,
        prng: this.world.prng(`client ${name}`),
      },
      // Includes addresses that machines will move to later, because a client learns the members
      // only when it connects, and all of those may be gone by the time it reconnects.
      {
        addresses: this.plan.replicas ? [...everyAddress, ...replicaAddresses] : everyAddress,
        clusterName: 'sim',
        client: name,
        ...options,
      },
    );
  }

  /** Ends every client process. */
  endClients(): void {
    for (const process of this.clients) {
      process.end();
      this.net.processEnded(process, 'reset');
    }
  }

  /** Runs an operator action and ignores cluster errors, because the cluster may reject it. */
  attempt(action: (client: Client) => Promise<unknown>): void {
    this.happened.operatorChanges++;
    action(this.operator).catch((error: unknown) => {
      if (!(error instanceof ClusterError)) this.failed(error);
    });
  }

  /**
   * Returns true if no quorum remains, because data directories (and their node ids) are lost or
   * machines stay away. Nodes with suspect logs then count as lost too, since only the missing
   * nodes could repair them.
   */
  isLost(away: ReadonlySet<Machine>): boolean {
    const gone = new Set<NodeId>();
    for (const machine of this.machines) {
      const { ids, dataDirectoryOwner, isUp } = machine;
      // A node whose disk lost data may be unable to return under its id.
      const isBroken = this.destroyed.has(machine) && (!isUp || machine.isInDoubt);
      const isGone = away.has(machine) || isBroken;
      for (const id of ids) if (id !== dataDirectoryOwner || isGone) gone.add(id);
    }
    const { cluster } = this.checkers;
    // After a permanent loss the checkers no longer track the voters, so query the nodes.
    const isWhole = this.oldCopies.loss === null;
    const effectiveVoters = isWhole
      ? cluster.effectiveVoterSets()
      : votersInNewestLog(this.machines);
    if (!effectiveVoters.flat().some((id) => gone.has(id))) return false;
    for (const machine of this.machines) {
      if (machine.id !== null && machine.isInDoubt) gone.add(machine.id);
    }
    return !cluster.hasQuorumWithout(gone, effectiveVoters);
  }

  /** Records that the machine is about to lose durable data. */
  hit(machine: Machine): void {
    this.destroyed.add(machine);
    for (const id of machine.ids) this.#broken.add(id);
    this.hits.set(machine, { starts: machine.starts, committed: this.checkers.cluster.tip.index });
  }

  /** Copies the machine's data directory, even while its node is running. */
  copy({ disk, dataDirectoryOwner, name }: Machine, mode: PowerCutMode = 'all kept'): OldCopy {
    const known = this.oldCopies.copy(dataDirectoryOwner, name);
    return { disk: disk.names.copy(disk.prng, mode), known };
  }

  /**
   * Replaces the data directory of a stopped machine with an outdated copy of its own or another
   * machine's.
   */
  putBack(machine: Machine, { disk, known }: OldCopy): void {
    machine.disk.names.putBack(disk);
    machine.dataDirectoryOwner = known.of;
    this.destroyed.add(machine);
    this.oldCopies.putBack(machine.name, known);
  }

  /** Returns an upper bound on the time to save a small file with write and rename. */
  #savedWithinMs(id: NodeId): number {
    const i = this.machines.findIndex(({ dataDirectoryOwner }) => dataDirectoryOwner === id);
    const { slowMs = 0, tailMs = 0 } = this.plan.shape.disks[i] ?? {};
    return this.calm ? 150 : 10 * slowMs + 2 * tailMs;
  }

  #isAlwaysReachable(id: NodeId): boolean {
    const { net, disks, paces } = this.plan.shape;
    if (this.calm || this.hadNetworkFault || net.lossPercent > 0 || net.tailPercent > 0)
      return false;
    const i = this.machines.findIndex(({ dataDirectoryOwner }) => dataDirectoryOwner === id);
    const machine = this.machines[i];
    if (machine === undefined || this.touched.has(machine)) return false;
    return disks[i]?.tailMs === 0 && paces[i]?.pollMs === 0;
  }

  /**
   * Returns the fastest clock rate, and the furthest that a slow machine's clock was ever ahead of
   * simulated time.
   */
  #clocks(): { readonly fastest: number; readonly aheadMs: number } {
    const { paces } = this.plan.shape;
    let fastest = 1;
    let aheadMs = 0;
    for (const [i, machine] of this.machines.entries()) {
      fastest = Math.max(fastest, paces[i]?.rate ?? 1);
      aheadMs = Math.max(aheadMs, machine.aheadMs);
    }
    return { fastest, aheadMs };
  }

  observe(): void {
    for (const some of [this.machines, this.heirs, this.readers]) {
      for (const machine of some) machine.observe();
    }
  }

  /** Handles a process that exited on its own, and restarts it as a supervisor would. */
  #processEnded(machine: Machine, error: unknown): void {
    const { happened } = this;
    this.touched.add(machine);
    if (error !== null) happened.selfEnded++;
    const restartMs = 50 + this.#prng.below(500);
    const code = error instanceof ClusterError ? error.code : null;
    if (code === 'ERR_DISK_FAILED' && !this.troubled.has(machine)) {
      return this.failed(
        new Violation(
          'disk',
          `${machine.name} reported a disk failure without an injected fault: ${error}`,
        ),
      );
    }
    if (code === 'ERR_STORE_REFUSED' || code === 'ERR_STORE_UNREACHABLE') {
      const message = `${machine.name} exited instead of waiting for the backup: ${error}`;
      return this.failed(new Violation('return', message));
    }
    if (code === 'ERR_DISK_CORRUPT') {
      happened.refusedToStart++;
      if (!this.destroyed.has(machine)) {
        return this.failed(
          new Violation(
            'recovery',
            `${machine.name} cannot read its data, although no corruption was injected: ${error}`,
          ),
        );
      }
      // Follow the advice in the error: delete the data directory and return as a new node.
      this.oldCopies.givenUp();
      machine.loseDataDirectory();
    }
    this.startLater(machine, restartMs);
  }
}
