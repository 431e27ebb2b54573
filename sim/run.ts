import type { NodeId } from '../src/base/index.ts';
import { isOutOfReach, needsOperatorToProgress } from './blocked.ts';
import { bootstrap } from './bootstrap.ts';
import { haveSameState } from './checkers/states.ts';
import { SimCluster } from './cluster.ts';
import { addCounts, type CoverageCounts } from './coverage.ts';
import { runMemberOperators, settleMembers } from './etcd/member-operator.ts';
import { drainEtcdWatches, prepareEtcd } from './etcd/phases.ts';
import { partitionPartly } from './faults/partial-partition.ts';
import { checkSlowLink } from './faults/slow-links.ts';
import { executeStep } from './faults/steps.ts';
import { TotalLoss } from './faults/total-loss.ts';
import { checkValuesReadable } from './faults/value-repair.ts';
import { checkDowntimeCounts, checkFilesExpire } from './file-expiry.ts';
import { checkLeasesExpire } from './lease-expiry.ts';
import type { Machine } from './machine.ts';
import { calmSettings } from './net/network.ts';
import type { Plan, PlanSubset } from './plan.ts';
import { SimProcess } from './process.ts';
import { replicaAddresses } from './replica-plan.ts';
import { SimReplicas } from './replicas.ts';
import { sampleStaleness } from './sample-ages.ts';
import { Simulation, type SimulationOptions } from './simulation.ts';
import { sleep, until } from './until.ts';
import { Violation } from './witness.ts';
import { writeKeptFiles } from './workloads/kept-writes.ts';
import { endWorkload, runWorkload } from './workloads/run-workload.ts';
import type { Task, WorkloadKind, WorkloadPlan } from './workloads/tasks.ts';
import { writeUntilAcknowledged } from './write-until-acknowledged.ts';

/** The result of a run. */
export type RunOptions = SimulationOptions & {
  /** Restricts the run to part of the plan. */
  readonly left?: PlanSubset;
};

const drainWithinMs = 30_000;
const agesEveryMs = 53;
const slowLinkEveryRuns = 13;
/**
 * The time allowed for two running instances with the same node id to decide which one stays. One
 * gives way only after the other's connection has lasted too long to be a stale one, and the other
 * waits equally long before it participates.
 */
const duplicateResolvedMs = 16_000;
/**
 * How long a client waits for a session at each replica. It may try all replicas before it reaches
 * a member.
 */
const replicaMs = 2750;
/** The elections allowed while some nodes are partly partitioned and there are no other faults. */
const electionsMax = 2;
/** The kinds of client that may be killed. The final checks need the others. */
const mayDie: ReadonlySet<WorkloadKind> = new Set([
  'library',
  'caller',
  'locker',
  'sharer',
  'queuer',
]);

/**
 * One simulated run, in two phases. First, any fault may occur and the safety rules must hold. Then
 * a core of machines is healed and must make progress.
 */
export class Run extends Simulation {
  readonly #plan: Plan;
  readonly #cluster: SimCluster;
  readonly #replicas: SimReplicas | null;
  readonly #planSubset: PlanSubset | null;
  #unfinishedClientCount = 0;
  #healedAtMs = 0;
  #healedMachinesLackQuorum = false;

  constructor(plan: Plan, options: RunOptions) {
    super(plan.seed, options);
    this.#plan = plan;
    this.#planSubset = options.left ?? null;
    this.#cluster = new SimCluster(this.world, plan, (failure) => this.fail(failure));
    this.#replicas = plan.replicas ? new SimReplicas(this.#cluster, plan.replicas) : null;
    this.#runScenario().catch((error: unknown) => this.fail(error));
  }

  protected reportStateChanges(): void {
    this.#cluster.reportStateChanges();
  }

  protected countEvents(): CoverageCounts {
    const { coverageCounts, checkers, machines, net } = this.#cluster;
    const disks: Record<string, number> = {};
    for (const { disk } of machines) addCounts(disks, disk.counts);
    return {
      ...checkers.counts,
      ...coverageCounts,
      ...prefixed('frames', net.counts),
      ...prefixed('disk', disks),
      ...(this.#plan.etcd && prefixed('etcd', checkers.etcdChecker.counts)),
    };
  }

  // The scenario

  async #runScenario(): Promise<void> {
    const { shape, loss, etcd } = this.#plan;
    const { backupStore } = this.#cluster;
    const total = loss && backupStore && new TotalLoss(this.#cluster, loss, backupStore);
    // Await only when necessary, because the driver may start stepping immediately.
    if (total) await total.initBackupStore();
    await bootstrap(this.#cluster);
    if (etcd !== undefined) await prepareEtcd(this.#cluster, etcd);
    total?.startStoreFaults();
    this.world.trace(() => '-- founded');
    this.#cluster.net.settings = shape.net;
    this.#replicas?.start();
    this.#startWorkloads();
    if (this.#plan.hasOldCopies) writeKeptFiles(this.#cluster).catch((error) => this.fail(error));
    if (this.#plan.hasMemberCalls) this.#startMemberOperators();
    this.#sampleStaleness();
    this.#plan.steps.forEach((step, i) => {
      if (this.#planSubset !== null && !this.#planSubset.steps.has(i)) return;
      this.world.after(step.atMs, () => executeStep(this.#cluster, step));
    });
    await this.#sleep(shape.lengthMs);
    if (total) {
      await total.run(loss?.isHealedFirst === true && (await this.#healAndCheckProgress()));
      this.isOver = true;
      return;
    }
    this.#cluster.haveFaultsStopped = true;
    let core = this.#healCoreMachines();
    const isAlive = await this.#checkProgress(core);
    if (isAlive && shape.halfCut) core = await this.#reconnectPartitioned(core);
    const isDrained = isAlive && (await this.#tryAwaitConvergence(core));
    this.#cluster.reportStateChanges();
    this.#runFinalChecks(isDrained);
    await this.#checkKeptWrites();
    const checksSlowLink = this.#plan.seed % slowLinkEveryRuns === 3;
    if (checksSlowLink && isDrained && this.#hasNoPermanentDataLoss)
      await checkSlowLink(
        this.#cluster,
        core.filter((one) => !this.#cluster.removedMachines.has(one)),
      );
    if (this.#plan.hasExpiry && isDrained && this.#hasNoPermanentDataLoss)
      await checkDowntimeCounts(this.#cluster, core);
    this.isOver = true;
  }

  #healAndCheckProgress(): Promise<boolean> {
    this.#cluster.haveFaultsStopped = true;
    return this.#checkProgress(this.#healCoreMachines());
  }

  #runFinalChecks(isDrained: boolean): void {
    const { checkers, rollbackChecker, coverageCounts } = this.#cluster;
    if (rollbackChecker.permanentLossReason === null) {
      checkers.finish(isDrained);
      this.#cluster.history.issuedKeys.check();
    } else coverageCounts.givenUp++;
  }

  async #checkKeptWrites(): Promise<void> {
    const { keptWritesChecker, coverageCounts, machinesThatLostData } = this.#cluster;
    if (machinesThatLostData.size === 0) keptWritesChecker.checkNoAlarm();
    if (this.#plan.hasOldCopies) coverageCounts.writesSetAside += await keptWritesChecker.check();
  }

  #startWorkloads(): void {
    for (const plan of this.#plan.workloads) {
      const process = new SimProcess(this.world);
      this.#cluster.clientProcesses.add(process);
      this.#unfinishedClientCount++;
      let isBusy = true;
      const left = (): void => {
        if (isBusy) this.#unfinishedClientCount--;
        isBusy = false;
      };
      runWorkload(this.#cluster, plan, process, this.#selectedTasks(plan)).then(
        left,
        (error: unknown) => this.fail(error),
      );
      const { killedAfterMs, kind } = plan;
      if (killedAfterMs === null || !mayDie.has(kind)) continue;
      this.world.after(killedAfterMs, () => {
        this.world.trace(() => `-- ${plan.name} is killed`);
        this.#cluster.coverageCounts.clientsKilled++;
        endWorkload(this.#cluster, process);
        left();
      });
    }
  }

  #startMemberOperators(): void {
    this.#unfinishedClientCount++;
    runMemberOperators(this.#cluster).then(
      () => this.#unfinishedClientCount--,
      (error: unknown) => this.fail(error),
    );
  }

  /** Samples the nodes' staleness periodically until the run ends. */
  #sampleStaleness(): void {
    this.world.after(agesEveryMs, () => {
      sampleStaleness(this.#cluster);
      this.#sampleStaleness();
    });
  }

  /** Yields the tasks that the shrinker kept, and stops when the fault phase ends. */
  *#selectedTasks({ name, tasks }: WorkloadPlan): Generator<Task> {
    for (const [i, task] of tasks.entries()) {
      if (this.#cluster.haveFaultsStopped) return;
      if (this.#planSubset !== null && !this.#planSubset.tasks.has(`${name}.${i}`)) continue;
      yield task;
    }
  }

  /**
   * Removes all faults and returns the core: the machines that must now make progress. Machines
   * that the quorum does not need may stay down.
   */
  #healCoreMachines(): readonly Machine[] {
    const cluster = this.#cluster;
    const { world, net, machines } = cluster;
    const { shape } = this.#plan;
    const isBare = shape.bareCore && this.#hasNoPermanentDataLoss;
    const spare = isBare ? this.#pickDispensableMachines() : new Set<Machine>();
    world.trace(
      () => `-- healed, without ${[...spare].map(({ name }) => name).join('') || 'none'}`,
    );
    net.healAll();
    const isCalm = shape.halfCut && spare.size > 0;
    // The network may stay slow, but not so slow that timeouts become meaningless.
    const fair = { lossPercent: 0, repeatPercent: 0, reorderPercent: 0, tailPercent: 0 };
    net.settings = isCalm ? calmSettings : { ...shape.net, ...fair };
    const core: Machine[] = [];
    for (const machine of machines) {
      machine.heal();
      if (spare.has(machine)) {
        if (shape.halfCut) partitionPartly(cluster, machine);
        else machine.killPermanently();
        continue;
      }
      machine.disk.speed = isCalm ? { slowMs: 0.2, tailMs: 0 } : { slowMs: 4, tailMs: 50 };
      core.push(machine);
      if (machine.state === 'paused') machine.resume();
      if (this.#hasNoUsableJoinAddress(machine)) machine.kill();
      if (machine.state === 'down') cluster.startMachine(machine);
    }
    this.#replicas?.heal();
    this.#healedAtMs = world.nowMs;
    // A membership change that started before the healed machines were chosen may need the machines
    // that were left down.
    const { tickMs, electionTimeoutTicks } = shape.timing;
    world.after(2.5 * electionTimeoutTicks * tickMs, () => {
      this.#healedMachinesLackQuorum = !this.#coreHasQuorum(core);
    });
    return core;
  }

  /**
   * Returns true if the machine is not a member and none of its attach addresses is in use. An
   * operator must then restart it with new ones.
   */
  #hasNoUsableJoinAddress({ joinAddresses, dataDirectoryOwner }: Machine): boolean {
    const { checkers, machines } = this.#cluster;
    if (dataDirectoryOwner !== null && checkers.membership.addresses.has(dataDirectoryOwner))
      return false;
    return !machines.some(({ address }) => joinAddresses.includes(address));
  }

  /** Reconnects the partly partitioned machines, because a quorum may need them by now. */
  async #reconnectPartitioned(core: readonly Machine[]): Promise<readonly Machine[]> {
    const { machines, net } = this.#cluster;
    if (core.length === machines.length) return core;
    await this.#checkLeadershipStable();
    net.healAll();
    const { checkers } = this.#cluster;
    const whole: Machine[] = [];
    for (const machine of machines) {
      const isMember =
        machine.dataDirectoryOwner !== null &&
        checkers.membership.addresses.has(machine.dataDirectoryOwner);
      if (!core.includes(machine) && !isMember) {
        machine.killPermanently();
        continue;
      }
      whole.push(machine);
      if (machine.state === 'down') this.#cluster.startMachine(machine);
    }
    return whole;
  }

  /**
   * Checks that partly partitioned nodes do not disrupt leadership. Once the cluster has settled,
   * it may hold only as many elections as the autopilot could request. (Such a fault caused six
   * hours of elections at Cloudflare in 2020.)
   */
  async #checkLeadershipStable(): Promise<void> {
    const { tickMs, electionTimeoutTicks } = this.#plan.shape.timing;
    const timeoutMs = electionTimeoutTicks * tickMs;
    const { counts } = this.#cluster.checkers;
    await this.#sleep(8 * timeoutMs);
    const before = counts.elections;
    await this.#sleep(12 * timeoutMs);
    const elections = counts.elections - before;
    if (elections <= electionsMax) return;
    throw new Violation(
      'stability',
      `${elections} elections within ${12 * timeoutMs} ms, but at most ${electionsMax} are allowed`,
    );
  }

  /** Picks machines without which every membership that may be in force keeps its quorum. */
  #pickDispensableMachines(): Set<Machine> {
    const cluster = this.#cluster;
    const prng = this.world.createPrng('core');
    const away = new Set<Machine>();
    const candidates = [...cluster.machines];
    while (candidates.length > 0) {
      const [machine] = candidates.splice(prng.below(candidates.length), 1);
      if (machine === undefined) break;
      away.add(machine);
      const gone = getNodeIds([...away, ...cluster.machinesThatLostData]);
      if (!cluster.checkers.clusterModel.hasQuorumWithout(gone)) away.delete(machine);
    }
    return away;
  }

  /**
   * Checks that a write is acknowledged within ten maximum election timeouts of healing. Returns
   * false if progress is impossible.
   */
  async #checkProgress(core: readonly Machine[]): Promise<boolean> {
    const { tickMs, electionTimeoutTicks } = this.#plan.shape.timing;
    const settleMs = this.#cluster.coverageCounts.clones > 0 ? duplicateResolvedMs : 0;
    const replicaAttemptsMs = this.#plan.replicas ? replicaAddresses.length * replicaMs : 0;
    const withinMs = 10 * 2 * electionTimeoutTicks * tickMs + settleMs + replicaAttemptsMs;
    const process = new SimProcess(this.world);
    const client = this.#cluster.createClient(process, 'progress');
    let alive = false;
    writeUntilAcknowledged(client, process, () => alive).then(
      () => {
        alive = true;
      },
      (error: unknown) => this.fail(error),
    );
    const coreNames = core.map(({ name }) => name).join('');
    const startMs = Math.max(this.world.nowMs, this.#cluster.net.stalledUntilMs);
    while (!alive && this.world.nowMs < startMs + withinMs) {
      await this.#sleep(25);
    }
    if (!alive && this.#isProgressImpossible(core)) return false;
    if (!alive) {
      throw new Violation(
        'progress',
        `${coreNames} accepted no write within ${withinMs} ms after healing`,
      );
    }
    this.world.trace(() => `-- alive after ${(this.world.nowMs - this.#healedAtMs).toFixed(0)} ms`);
    return true;
  }

  #getMachinesOutsideCore(core: readonly Machine[]): Set<Machine> {
    return new Set(this.#cluster.machines.filter((machine) => !core.includes(machine)));
  }

  /** Returns true if no implementation could make progress (see docs/internals/simulator.md). */
  #isProgressImpossible(core: readonly Machine[]): boolean {
    const haveForgotten = this.#cluster.coverageCounts.oldCopies > 0;
    const isLost =
      this.#cluster.isQuorumLost(this.#getMachinesOutsideCore(core)) ||
      needsOperatorToProgress(core, haveForgotten);
    if (!this.#healedMachinesLackQuorum && !isLost) return false;
    this.world.trace(() => '-- the quorum is permanently lost');
    this.#cluster.coverageCounts.excused++;
    return true;
  }

  #coreHasQuorum(core: readonly Machine[]): boolean {
    return this.#cluster.checkers.clusterModel.hasQuorumWithout(
      getNodeIds(this.#getMachinesOutsideCore(core)),
    );
  }

  async #tryAwaitConvergence(core: readonly Machine[]): Promise<boolean> {
    try {
      await this.#awaitConvergence(core);
      return true;
    } catch (error) {
      if (error instanceof Violation && this.#isProgressImpossible(core)) return false;
      throw error;
    }
  }

  /**
   * Waits until all requests are answered, all watches have caught up, and all running nodes agree.
   */
  async #awaitConvergence(all: readonly Machine[]): Promise<void> {
    const cluster = this.#cluster;
    const hasClones = cluster.coverageCounts.clones > 0;
    let core = hasClones ? all.filter((one) => !isOutOfReach(one, all)) : all;
    await this.#until(
      () => this.#unfinishedClientCount === 0,
      'all clients have their responses',
      drainWithinMs,
    );
    if (this.#plan.hasMemberCalls) core = await settleMembers(cluster, core);
    const haveSameIndex = (): boolean => {
      let applied = -1;
      for (const { node, isUp } of core) {
        if (!isUp || node === null) return false;
        const { appliedIndex } = node.view();
        if (applied === -1) applied = appliedIndex;
        if (applied !== appliedIndex) return false;
      }
      return true;
    };
    await this.#until(haveSameIndex, 'all nodes have the same applied index', drainWithinMs);
    if (!this.#hasNoPermanentDataLoss) {
      // After a data loss, some nodes may have applied entries that are no longer committed, which
      // they only detect by comparing state digests. If no majority agrees, no node can know which
      // state is correct.
      const nodes = () => core.flatMap(({ node }) => node ?? []);
      const isSame = (): boolean =>
        haveSameState(nodes()) ||
        nodes().some((node) => node.status().digestComparison.dispute !== null);
      return this.#until(isSame, 'all nodes have the same state', drainWithinMs);
    }
    if (this.#plan.shape.values !== null) await checkValuesReadable(cluster, core);
    await this.#replicas?.awaitCaughtUp(core);
    await checkLeasesExpire(cluster, core);
    if (cluster.history.promisedLivesByBody.size > 0) await checkFilesExpire(cluster, core);
    if (this.#plan.etcd !== undefined) await drainEtcdWatches(cluster);
    const { checkers } = cluster;
    const areWatchesDrained = (): boolean =>
      !this.#hasNoPermanentDataLoss || checkers.haveWatchesCaughtUp();
    await this.#until(areWatchesDrained, 'all watches have caught up', drainWithinMs);
  }

  /** True if no unavoidable data loss has occurred. */
  get #hasNoPermanentDataLoss(): boolean {
    return this.#cluster.rollbackChecker.permanentLossReason === null;
  }

  #sleep(ms: number): Promise<void> {
    return sleep(this.world, ms);
  }

  #until(condition: () => boolean, what: string, withinMs: number): Promise<void> {
    return until(this.world, condition, what, withinMs);
  }
}

const getNodeIds = (machines: Iterable<Machine>): ReadonlySet<NodeId> =>
  new Set([...machines].flatMap(({ everHostedNodeIds: nodeIds }) => [...nodeIds]));

const prefixed = (prefix: string, counts: CoverageCounts): CoverageCounts =>
  Object.fromEntries(Object.entries(counts).map(([name, count]) => [`${prefix}.${name}`, count]));
