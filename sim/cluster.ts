import { ClusterError, limits, type NodeId } from '../src/base/index.ts';
import { Client, type ClientDeps, type ClientOptions } from '../src/client/index.ts';
import type { CopyReport } from '../src/server/backup/index.ts';
import { votersInNewestLog } from './blocked.ts';
import { Checkers } from './checkers/checkers.ts';
import { KeptWritesChecker } from './checkers/kept-writes.ts';
import { type ExpectedCopyState, RollbackChecker } from './checkers/old-copies.ts';
import { drawCopyOnWrite } from './disk/copy-on-write.ts';
import type { SimDirectory } from './disk/directory-tree.ts';
import { SimDisk } from './disk/disk.ts';
import type { PowerCutMode } from './disk/image.ts';
import { WrongClock } from './faults/wrong-clock.ts';
import { ClientHistory } from './history.ts';
import { createHost, wallStartMs } from './host.ts';
import { findLeader, Machine, type MachineDeps } from './machine.ts';
import { createSimDial } from './net/dial.ts';
import { SimNet } from './net/net.ts';
import type { PartitionShape } from './net/shapes.ts';
import {
  firstAddresses,
  getInitialMemberOptions,
  getNodeOptions,
  getSecret,
  machineLetters,
  toAddress,
} from './options.ts';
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
  readonly startCountAtLoss: number;
  /** The highest index that any node had applied at that time. */
  readonly commitIndex: number;
};

/** A report from a node's backup copier that the backup is complete through this log index. */
export type BackupProgress = { readonly atMs: number; readonly index: number };

/** A point-in-time copy of a data directory. */
export type OldCopy = {
  readonly disk: SimDirectory;
  /** The expected state of a node that starts on it. */
  readonly expectedState: ExpectedCopyState;
};

/**
 * A simulated cluster with its machines, network, clients and operator. The steps of a plan act on
 * it.
 */
export class SimCluster {
  readonly world: World;
  readonly plan: Plan;
  readonly net: SimNet;
  readonly history: ClientHistory;
  readonly checkers: Checkers;
  readonly rollbackChecker: RollbackChecker;
  readonly machines: Machine[] = [];
  readonly keptWritesChecker = new KeptWritesChecker(this.machines);
  /** The backup store, or `null` if the run has no backup. */
  readonly backupStore: SimStore | null;
  /** The progress reports from the backup copiers of the original machines. */
  readonly backupProgress: BackupProgress[] = [];
  /** The replicas, which serve reads and are not members. */
  readonly replicaMachines: Machine[] = [];
  /** The machines that replaced lost ones. */
  readonly replacementMachines: Machine[] = [];
  /** Coverage counters, in addition to those of the checkers. */
  readonly coverageCounts = createTally([
    'crashes',
    'moves',
    'powerCuts',
    'blackouts',
    'pauses',
    'partitions',
    'resets',
    'throttles',
    'quotas',
    'quotasSet',
    'quotasChanged',
    'quotasRemoved',
    'quotasRestored',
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
    'clientsClosedUnderLock',
    'oldCopies',
    'clones',
    /** Acknowledged writes that a revert left only in `aside/`. */
    'writesSetAside',
    'replicaFaults',
    'wrongWallClocks',
    /** Stops of the whole cluster, and restores, after which the expiry time was checked. */
    'downtimesCounted',
    'restoresCounted',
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
  readonly onViolation: (violation: unknown) => void;
  /** Machines with injected disk faults, whose process may therefore fail. */
  readonly machinesWithDiskFaults = new Set<Machine>();
  /** Machines that have ever lost durable data. */
  readonly machinesThatLostData = new Set<Machine>();
  /** Nodes that may have lost acknowledged data. */
  readonly #nodesThatLostData = new Set<NodeId>();
  /** Machines that lost durable data and have not yet been seen to recover. */
  readonly unrecoveredLossByMachine = new Map<Machine, DataLoss>();
  /** Machines that the cluster turned away after healing, because of a `MemberRemove`. */
  readonly removedMachines = new Set<Machine>();
  readonly clientProcesses = new Set<SimProcess>();
  /** The number of short-lived clients. */
  shortLivedClientCount = 0;
  /** Machines that were ever affected by a fault. `hadNetworkFault` is the same for the network. */
  readonly everFaultedMachines = new Set<Machine>();
  hadNetworkFault = false;
  /** True if any clock jumped, so timeouts may have fired early. */
  hasClockJumped = false;
  readonly wrongClock: WrongClock = new WrongClock(this);
  /** True if an operator requested fewer voters, or may have. */
  hasOperatorShrunkCluster = false;
  /** True once fault injection has stopped. */
  haveFaultsStopped = false;
  #operatorClient: Client | null = null;

  constructor(world: World, plan: Plan, onViolation: (violation: unknown) => void) {
    this.world = world;
    this.history = new ClientHistory(() => world.nowMs);
    this.plan = plan;
    this.onViolation = onViolation;
    this.#prng = world.createPrng('cluster');
    this.net = new SimNet(world);
    this.backupStore = plan.loss === undefined ? null : new SimStore(world);
    const { shape } = plan;
    this.checkers = new Checkers({
      writtenValues: world.writtenValues,
      history: this.history,
      minVoters: shape.silenceMs === 0 ? 1 : shape.minVoters,
      hasOperatorShrunkCluster: () => this.hasOperatorShrunkCluster,
      wasRolledBack: (id) => this.rollbackChecker.wasRolledBack(id),
      mayRemoveItself: (id) => this.rollbackChecker.mayRemoveItself(id),
      hasStayedReachable: (id) => this.#hasStayedReachable(id),
      mayHaveLostData: (id) => this.#nodesThatLostData.has(id),
      // A node answers without a quorum after the request timeout, measured on a clock that may be
      // fast.
      mayHaveSkippedQuorum: ({ tookMs }) =>
        this.hasClockJumped || tookMs > limits.requestTimeoutMs / 1.3,
      hasMonotonicRevisions: (workload) => workload.startsWith('l'),
      getClockBounds: () => this.#getClockBounds(),
      getExpiryErrorMs: () => this.wrongClock.getExpiryErrorMs(),
      hasSession: (workload) =>
        plan.workloads.some(
          ({ name, kind, sessionLengthMs }) =>
            name === workload &&
            (kind === 'caller' || (kind === 'library' && sessionLengthMs !== null)),
        ),
    });
    this.rollbackChecker = new RollbackChecker(
      this.checkers,
      this.keptWritesChecker,
      () => world.nowMs,
      (id) => this.#getSaveDelayMsMax(id),
    );
    this.net.tap = this.checkers.streamChecker;
  }

  /** Adds a machine without starting it. Returns `null` if the cluster is at its maximum size. */
  addMachine(): Machine | null {
    const { machines, net, backupProgress, world } = this;
    if (machines.length >= machinesMax) return null;
    const name = machineLetters.charAt(machines.length);
    const onCopyReport = ({ index }: CopyReport): void => {
      backupProgress.push({ atMs: world.nowMs, index });
    };
    const machine = this.#createMachine(name, {
      net,
      observer: this.rollbackChecker,
      onCopyReport,
    });
    machines.push(machine);
    return machine;
  }

  /** Creates a replacement for `before`, with its address and an empty disk. */
  createReplacement(
    before: Machine,
    deps: Pick<MachineDeps, 'net' | 'observer' | 'onCopyReport'>,
  ): Machine {
    const [letter, turn = '1'] = before.name;
    const machine = this.#createMachine(`${letter}${Number(turn) + 1}`, deps);
    this.replacementMachines.push(machine);
    return machine;
  }

  #createMachine(
    name: string,
    deps: Pick<MachineDeps, 'net' | 'observer' | 'onCopyReport'>,
  ): Machine {
    const { world, plan, backupStore } = this;
    const { shape } = plan;
    const i = machineLetters.indexOf(name.charAt(0));
    const pace = shape.paces[i] ?? { startMs: 0, rate: 1, pollMs: 0 };
    const disk = new SimDisk(world, name, shape.disks[i] ?? { slowMs: 0, tailMs: 0 });
    disk.copyOnWrite = drawCopyOnWrite(world.createPrng(`file system ${name}`));
    return new Machine(name, toAddress(name.charAt(0)), {
      ...deps,
      world,
      store: backupStore,
      disk,
      options: getNodeOptions(plan),
      ...((plan.hasExpiry ||
        plan.workloads.some(({ kind }) => kind === 'sharer' || kind === 'queuer')) && {
        host: createHost(() =>
          Math.floor(wallStartMs + world.nowMs + this.wrongClock.getWallErrorMs(name)),
        ),
      }),
      ...(plan.hasInitialMembers && { seedOptions: getInitialMemberOptions(plan) }),
      getClockPace: () => (this.haveFaultsStopped ? { ...pace, pollMs: 0 } : pace),
      onExit: (ended, error) => this.#onProcessEnded(ended, error),
      onViolation: this.onViolation,
    });
  }

  /** Returns the addresses of all other machines, through which this one attaches. */
  getOtherAddresses(machine: Machine): string[] {
    return this.addresses.filter((address) => address !== machine.address);
  }

  startMachine(machine: Machine): void {
    machine.start(this.backupStore === null ? this.getOtherAddresses(machine) : []);
  }

  startMachineLater(machine: Machine, ms: number): void {
    this.world.after(ms, () => this.startMachine(machine));
  }

  /** Kills the process or cuts the power, and restarts the machine after `afterMs`. */
  crashAndRestart(machine: Machine, how: 'kill' | 'cutPower', afterMs: number): void {
    this.everFaultedMachines.add(machine);
    this.coverageCounts[how === 'kill' ? 'crashes' : 'powerCuts']++;
    machine[how]();
    this.startMachineLater(machine, afterMs);
  }

  /** Blocks the directions in `shape` for `forMs`. */
  partition(shape: PartitionShape, forMs: number): void {
    this.hadNetworkFault = true;
    this.coverageCounts.partitions++;
    this.world.after(forMs, this.net.partition(shape));
  }

  /** The machine whose disk may lose durable data. */
  get corruptibleMachine(): Machine | null {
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
  killAndChangeAddresses(machines: readonly Machine[]): void {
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

  findLeader(): Machine | null {
    return findLeader(this.machines);
  }

  /** Picks the leader one time in three, and otherwise any machine. */
  pickVictim(choice: number): Machine {
    const leader = choice % 3 === 0 ? this.findLeader() : null;
    const machine = leader ?? this.machines[Math.floor(choice / 3) % this.machines.length];
    if (machine === undefined) throw new TypeError('the cluster has no machines');
    return machine;
  }

  /** The operator's client, which is never cut off from any node. */
  get operatorClient(): Client {
    this.#operatorClient ??= this.createClient(new SimProcess(this.world), 'operator');
    return this.#operatorClient;
  }

  /** Creates a client that runs in `process`. */
  createClient(
    process: SimProcess,
    name: string,
    options: Pick<ClientOptions, 'sessionLengthMs' | 'requestTimeoutMs'> = {},
    deps: Pick<ClientDeps, 'calendar'> = {},
  ): Client {
    this.clientProcesses.add(process);
    return new Client(
      {
        dial: createSimDial(this.net, process),
        clock: process,
        prng: this.world.createPrng(`client ${name}`),
        ...deps,
      },
      // Includes addresses that machines will move to later, because a client learns the members
      // only when it connects, and all of those may be gone by the time it reconnects.
      {
        addresses: this.plan.replicas ? [...everyAddress, ...replicaAddresses] : everyAddress,
        clusterName: 'sim',
        client: name,
        secret: getSecret(this.plan),
        ...options,
      },
    );
  }

  /** Ends every client process. */
  endClients(): void {
    for (const process of this.clientProcesses) {
      process.end();
      this.net.onProcessEnded(process, 'reset');
    }
  }

  /** Runs an operator action and ignores cluster errors, because the cluster may reject it. */
  tryOperatorAction(action: (client: Client) => Promise<unknown>): void {
    this.coverageCounts.operatorChanges++;
    action(this.operatorClient).catch((error: unknown) => {
      if (!(error instanceof ClusterError)) this.onViolation(error);
    });
  }

  /**
   * Returns true if no quorum remains, because data directories (and their node ids) are lost or
   * machines stay away. Nodes with suspect logs then count as lost too, since only the missing
   * nodes could repair them.
   */
  isQuorumLost(away: ReadonlySet<Machine>): boolean {
    const gone = new Set<NodeId>();
    for (const machine of this.machines) {
      const { everHostedNodeIds: nodeIds, dataDirectoryOwner, isUp } = machine;
      // A node whose disk lost data may be unable to return under its id.
      const isBroken =
        this.machinesThatLostData.has(machine) && (!isUp || machine.mayHaveLostEntries);
      const isGone = away.has(machine) || isBroken;
      for (const id of nodeIds) if (id !== dataDirectoryOwner || isGone) gone.add(id);
    }
    const { clusterModel } = this.checkers;
    // After a permanent loss the checkers no longer track the voters, so query the nodes.
    const isWhole = this.rollbackChecker.permanentLossReason === null;
    const effectiveVoters = isWhole
      ? clusterModel.possibleVoterSets()
      : votersInNewestLog(this.machines);
    if (!effectiveVoters.flat().some((id) => gone.has(id))) return false;
    for (const machine of this.machines) {
      if (machine.nodeId !== null && machine.mayHaveLostEntries) gone.add(machine.nodeId);
    }
    return !clusterModel.hasQuorumWithout(gone, effectiveVoters);
  }

  /** Records that the machine is about to lose durable data. */
  recordDataLoss(machine: Machine): void {
    this.machinesThatLostData.add(machine);
    for (const id of machine.everHostedNodeIds) this.#nodesThatLostData.add(id);
    this.unrecoveredLossByMachine.set(machine, {
      startCountAtLoss: machine.startCount,
      commitIndex: this.checkers.clusterModel.lastCommittedEntry.index,
    });
  }

  /** Copies the machine's data directory, even while its node is running. */
  copyDataDirectory(
    { disk, dataDirectoryOwner, name }: Machine,
    mode: PowerCutMode = 'all kept',
  ): OldCopy {
    const expectedState = this.rollbackChecker.captureCopyState(dataDirectoryOwner, name);
    return { disk: disk.directoryTree.copyAfterPowerCut(disk.prng, mode), expectedState };
  }

  /**
   * Replaces the data directory of a stopped machine with an outdated copy of its own or another
   * machine's.
   */
  restoreOldCopy(machine: Machine, { disk, expectedState }: OldCopy): void {
    this.keptWritesChecker.replaceDirectory(machine, expectedState.ownerId, () =>
      machine.disk.directoryTree.restoreCopy(disk),
    );
    machine.dataDirectoryOwner = expectedState.ownerId;
    this.machinesThatLostData.add(machine);
    this.rollbackChecker.onRolledBack(machine.name, expectedState);
  }

  /** Returns an upper bound on the time to save a small file with write and rename. */
  #getSaveDelayMsMax(id: NodeId): number {
    const i = this.machines.findIndex(({ dataDirectoryOwner }) => dataDirectoryOwner === id);
    const { slowMs = 0, tailMs = 0 } = this.plan.shape.disks[i] ?? {};
    return this.haveFaultsStopped ? 150 : 10 * slowMs + 2 * tailMs;
  }

  #hasStayedReachable(id: NodeId): boolean {
    const { net, disks, paces } = this.plan.shape;
    if (
      this.haveFaultsStopped ||
      this.hadNetworkFault ||
      net.lossPercent > 0 ||
      net.tailPercent > 0
    )
      return false;
    const i = this.machines.findIndex(({ dataDirectoryOwner }) => dataDirectoryOwner === id);
    const machine = this.machines[i];
    if (machine === undefined || this.everFaultedMachines.has(machine)) return false;
    return disks[i]?.tailMs === 0 && paces[i]?.pollMs === 0;
  }

  /**
   * Returns the fastest clock rate, and the furthest that a slow machine's clock was ever ahead of
   * simulated time.
   */
  #getClockBounds(): { readonly fastestRate: number; readonly aheadMs: number } {
    const { paces } = this.plan.shape;
    let fastestRate = 1;
    let aheadMs = 0;
    for (const [i, machine] of this.machines.entries()) {
      fastestRate = Math.max(fastestRate, paces[i]?.rate ?? 1);
      aheadMs = Math.max(aheadMs, machine.clockAheadMsMax);
    }
    return { fastestRate, aheadMs };
  }

  reportStateChanges(): void {
    for (const some of [this.machines, this.replacementMachines, this.replicaMachines]) {
      for (const machine of some) {
        if (machine.reportStateChanges() && some === this.machines) this.#checkLocalReads(machine);
      }
    }
  }

  #checkLocalReads(machine: Machine): void {
    const { instanceId, node } = machine;
    if (instanceId === null || node === null) return;
    if (!this.rollbackChecker.shouldCheckInstance(instanceId)) return;
    const mayHaveLostData =
      this.#nodesThatLostData.has(node.id) || this.rollbackChecker.wasRolledBack(node.id);
    machine.inspectWithoutClockCost(() =>
      this.checkers.localReadChecker.check(node, mayHaveLostData),
    );
  }

  /** Handles a process that exited on its own, and restarts it as a supervisor would. */
  #onProcessEnded(machine: Machine, error: unknown): void {
    const { coverageCounts } = this;
    this.everFaultedMachines.add(machine);
    if (error !== null) coverageCounts.selfEnded++;
    const restartMs = 50 + this.#prng.below(500);
    const code = error instanceof ClusterError ? error.code : null;
    if (code === 'ERR_DISK_FAILED' && !this.machinesWithDiskFaults.has(machine)) {
      return this.onViolation(
        new Violation(
          'disk',
          `${machine.name} reported a disk failure without an injected fault: ${error}`,
        ),
      );
    }
    if (code === 'ERR_STORE_REFUSED' || code === 'ERR_STORE_UNREACHABLE') {
      const message = `${machine.name} exited instead of waiting for the backup: ${error}`;
      return this.onViolation(new Violation('return', message));
    }
    if (code === 'ERR_MEMBERSHIP_REFUSED' && this.haveFaultsStopped) {
      this.removedMachines.add(machine);
      return machine.preventRestart();
    }
    if (code === 'ERR_DISK_CORRUPT') {
      coverageCounts.refusedToStart++;
      if (!this.machinesThatLostData.has(machine)) {
        return this.onViolation(
          new Violation(
            'recovery',
            `${machine.name} cannot read its data, although no corruption was injected: ${error}`,
          ),
        );
      }
      // Follow the advice in the error: delete the data directory and return as a new node.
      this.rollbackChecker.onDataDirectoryAbandoned();
      this.keptWritesChecker.replaceDirectory(machine, null, () => machine.loseDataDirectory());
    }
    this.startMachineLater(machine, restartMs);
  }
}
