// The scenario in which all machines are lost at once and the cluster is restored from backup on
// new ones.

import { ClusterError, keyForms, type Lineage, must, utf8 } from '../../src/base/index.ts';
import type { Lock } from '../../src/client/index.ts';
import { slotsDirectory } from '../../src/core/paths/index.ts';
import { initStore } from '../../src/server/backup/index.ts';
import { type LostCluster, RestoreChecker, toLostCluster } from '../checkers/restore.ts';
import type { BackupProgress, SimCluster } from '../cluster.ts';
import { checkRestoreCounts } from '../file-expiry.ts';
import { checkIssuesKeys, takeKeys } from '../key-taker.ts';
import type { Machine } from '../machine.ts';
import { SimNet } from '../net/net.ts';
import { calmSettings } from '../net/network.ts';
import { restoreWaitMs } from '../options.ts';
import {
  listingDelayMs,
  type ScheduledStoreFault,
  type SimStore,
  storeLatencyMsMax,
} from '../store.ts';
import { sleep, until } from '../until.ts';
import { createSessionlessClient } from '../visitor.ts';
import { Violation } from '../witness.ts';
import { writeUntilAcknowledged } from '../write-until-acknowledged.ts';
import type { LossPlan } from './loss.ts';
import { restoreManually } from './manual-restore.ts';
import { checkObjectionIsFinal, replaceObjectedMachines, wasObjectedTo } from './second-cluster.ts';

/** Allows for a copier's backoff after many failures, and for another copier taking over. */
const copiedWithinMs = 60_000;
const stoppedWithinMs = 20_000;
const backWithinMs = 60_000;
const equalWithinMs = 60_000;
const refusedWithinMs = 60_000;
/**
 * The directory of the lock that is held while the cluster is lost. Like the workloads' locks, it
 * is under `/turns` and has an odd lease length.
 */
const lockDirectory = '/turns/kept';
const lockMs = 3333;
/** The old lease runs for its full length again once there is a leader, and clocks may be slow. */
const lockedWithinMs = 15_000;
const restartedMs = 3000;
const startedWithinMs = 4000;
/** How long a surviving machine stays up. */
const survivorUptimeMs = restoreWaitMs + 6000;
/** How long a restarting cluster is down after the first new machine has started. */
const restartingMs = 3000;
/** The maximum age of a lost write. An upload takes a few calls of up to 40 ms each. */
const lossMsMax = 1300;

type AckedWrite = { readonly revision: number; readonly atMs: number };

const getEndMs = (faults: readonly ScheduledStoreFault[]): number =>
  Math.max(0, ...faults.map(({ atMs, forMs }) => atMs + forMs));

export class TotalLoss {
  readonly #cluster: SimCluster;
  readonly #lossPlan: LossPlan;
  readonly #store: SimStore;
  #restoreChecker = new RestoreChecker();
  #acknowledgedWrites: AckedWrite[] = [];
  #lostClusterLineage: Lineage | null = null;
  /** A lock that a surviving client holds while the cluster is lost. */
  #lockHeldAcrossLoss: Lock | null = null;
  /** True while the restored cluster is being lost in turn, which always happens by SIGKILL. */
  #isSecondLoss = false;
  /** The revision that was restored. */
  #restoredRevision = 0;
  /** True if an operator chose to restore an older state. */
  #isOlderRestore = false;
  #storeFaultsUntilMs = 0;
  /** The backup progress reports of the cluster that will be lost next. */
  #backupProgress: BackupProgress[];

  constructor(cluster: SimCluster, lossPlan: LossPlan, store: SimStore) {
    this.#cluster = cluster;
    this.#lossPlan = lossPlan;
    this.#store = store;
    this.#backupProgress = cluster.backupProgress;
  }

  /** Initialises the store. Call it before the first machine starts. */
  async initBackupStore(): Promise<void> {
    const marked = initStore({ store: this.#store.memoryStore, key: null }, true);
    await Promise.all([marked, sleep(this.#cluster.world, 1)]);
  }

  /** Starts the store faults. Call it after the bootstrap. */
  startStoreFaults(): void {
    const { storeFaultsBefore } = this.#lossPlan;
    const [first] = this.#cluster.machines;
    this.#lostClusterLineage = first?.node?.view().lineage ?? null;
    this.#scheduleStoreFaults(storeFaultsBefore);
  }

  #scheduleStoreFaults(faults: readonly ScheduledStoreFault[]): void {
    this.#store.scheduleFaults(faults);
    this.#storeFaultsUntilMs = this.#cluster.world.nowMs + getEndMs(faults);
  }

  /** @param isAlive  true if the cluster was healed and accepts writes. */
  async run(isAlive: boolean): Promise<void> {
    const { world, machines } = this.#cluster;
    const { mode, replacementDelayMs, writeDurationMs } = this.#lossPlan;
    takeKeys(this.#cluster, this.#cluster.net, keyForms);
    if (isAlive) {
      await this.#awaitBackup();
      this.#startSteadyWrites(this.#cluster.net);
      this.#watchAcrossRestore(this.#cluster.net).catch(this.#cluster.onViolation);
      await this.#acquireLock(this.#cluster.net);
      await sleep(world, writeDurationMs);
    }
    world.trace(() => `-- total loss: ${mode}`);
    const lostAtMs = world.nowMs;
    const keepsRunning = mode === 'cutOff' || mode === 'inSight';
    const survivors =
      mode === 'oneLeft' ? pickSurvivor(this.#cluster, this.#lossPlan.machineChoice) : [];
    const lost = machines.filter((machine) => !survivors.includes(machine));
    if (keepsRunning) this.#isolateOldMachines(mode);
    else await this.#loseMachines(lost);
    const stoppedAtMs = world.nowMs;
    const net = keepsRunning ? new SimNet(world) : this.#cluster.net;
    await sleep(world, replacementDelayMs);
    const backedUpIndex = this.#backedUpIndex();
    this.#backupProgress = [];
    this.#scheduleStoreFaults(this.#lossPlan.storeFaultsAfter);
    if (mode === 'inSight' && this.#lossPlan.areOldMachinesRestarting) {
      for (const machine of machines) this.#cluster.crashAndRestart(machine, 'kill', restartingMs);
    }
    await this.#replaceMachines(lost, net, mode !== 'inSight' && mode !== 'oneLeft');
    this.#scheduleReplacementCrashes();
    if (mode === 'inSight') await this.#checkTakeoverThenKillSurvivors(machines, isAlive);
    if (survivors.length > 0) {
      await this.#checkTakeoverThenKillSurvivors(survivors, isAlive);
      await this.#replaceMachines(survivors, net, false);
    }
    await this.#awaitRestore(net);
    if (mode === 'cutOff' && !this.#wasBootstrappedAfresh) await this.#checkSuperseded();
    this.#cluster.reportStateChanges();
    const past = toLostCluster(
      this.#cluster.checkers.finish(false),
      must(this.#lostClusterLineage, 'the cluster must have been bootstrapped'),
    );
    this.#checkRestoredState(past, {
      lostAtMs,
      backedUpIndex,
      isOnlyRecentLossAllowed: isAlive && !keepsRunning,
    });
    const restored = this.#restoreChecker.firstRestoredState;
    const hasEndedAtOnce = !keepsRunning && survivors.length === 0 && !this.#wasBootstrappedAfresh;
    if (this.#cluster.plan.hasExpiry && restored !== null && hasEndedAtOnce)
      checkRestoreCounts(this.#cluster, restored, stoppedAtMs);
    if (!keepsRunning) await this.#checkLockPassesOn(net);
    if (this.#lossPlan.isLostTwice) await this.#loseAndRestoreAgain(net);
    this.#cluster.history.issuedKeys.check();
  }

  /**
   * Checks that a client learns that it has lost its lock before another client acquires the lock.
   */
  async #checkLockPassesOn(net: SimNet): Promise<void> {
    const before = this.#lockHeldAcrossLoss;
    // A lock acquired too late to be in the backup is protected only by its fencing token.
    if (before === null || before.token > this.#restoredRevision) return;
    const { client, process } = createSessionlessClient(this.#cluster, net);
    let isTaken = false;
    const take = async (): Promise<void> => {
      while (!isTaken) {
        try {
          await client.lock(lockDirectory, { lengthMs: lockMs });
          isTaken = true;
        } catch (error) {
          if (!(error instanceof ClusterError)) throw error;
          await process.sleep(50);
        }
      }
      if (!before.isLost) throw new Violation('return', 'two clients hold the same lock');
      this.#cluster.coverageCounts.locksPassed++;
    };
    take().catch(this.#cluster.onViolation);
    await until(this.#cluster.world, () => isTaken, 'the lock is free', lockedWithinMs);
  }

  /** Loses the restored cluster too, and restores it again. */
  async #loseAndRestoreAgain(net: SimNet): Promise<void> {
    const { replacementMachines, world } = this.#cluster;
    const before = this.#restoreChecker;
    const lost = [...replacementMachines];
    this.#isSecondLoss = true;
    this.#acknowledgedWrites = [];
    this.#startSteadyWrites(net);
    await sleep(world, this.#lossPlan.writeDurationMs);
    world.trace(() => '-- second total loss');
    const lostAtMs = world.nowMs;
    for (const machine of lost) machine.killPermanently();
    replacementMachines.length = 0;
    this.#cluster.endClients();
    await sleep(world, listingDelayMs);
    const backedUpIndex = this.#backedUpIndex();
    this.#backupProgress = [];
    this.#restoreChecker = new RestoreChecker();
    await this.#replaceMachines(lost, net, true);
    this.#scheduleReplacementCrashes();
    await this.#awaitRestore(net);
    this.#cluster.reportStateChanges();
    // A state that an operator chose to restore may date from the original cluster, so it cannot be
    // checked here.
    if (!this.#isOlderRestore)
      this.#checkRestoredState(before.asLostCluster, {
        lostAtMs,
        backedUpIndex,
        isOnlyRecentLossAllowed: true,
      });
  }

  // Losing the cluster

  async #awaitBackup(): Promise<void> {
    const { checkers, backupProgress, world } = this.#cluster;
    // A copier may still be waiting for a lost response.
    await sleep(world, this.#storeFaultsUntilMs + 2 * storeLatencyMsMax - world.nowMs);
    const { index } = checkers.clusterModel.lastCommittedEntry;
    const isStored = (): boolean => backupProgress.some((one) => one.index >= index);
    await until(world, isStored, `the backup is complete through index ${index}`, copiedWithinMs);
  }

  /** Writes at a steady rate and records the acknowledged writes. */
  #startSteadyWrites(net: SimNet): void {
    const { world } = this.#cluster;
    const { client, process } = createSessionlessClient(this.#cluster, net);
    this.#cluster.clientProcesses.add(process);
    const acknowledged = this.#acknowledgedWrites;
    const next = (n: number): void => {
      client.set('/alive', utf8(`steady ${n}`)).then(
        (revision) => acknowledged.push({ revision, atMs: world.nowMs }),
        () => {},
      );
      process.after(20, () => next(n + 1));
    };
    next(0);
  }

  /**
   * Runs a watch that stays open while the cluster is lost and restored, and checks that it is
   * notified of the events that it missed.
   */
  async #watchAcrossRestore(net: SimNet): Promise<void> {
    const { client, process } = createSessionlessClient(this.#cluster, net);
    for (;;) {
      let before = Number.POSITIVE_INFINITY;
      try {
        for await (const { revision } of client.watch('/alive')) {
          const begins = this.#restoreChecker.firstRestoredState?.revision ?? 0;
          if (before < begins && revision >= begins) {
            throw new Violation(
              'return',
              `a watch skips from revision ${before} to ${revision} without an error`,
            );
          }
          before = revision;
        }
      } catch (error) {
        if (!(error instanceof ClusterError)) throw error;
        if (error.code === 'ERR_COMPACTED') this.#cluster.coverageCounts.gapsTold++;
        await process.sleep(50);
      }
    }
  }

  async #acquireLock(net: SimNet): Promise<void> {
    const { client } = createSessionlessClient(this.#cluster, net);
    this.#lockHeldAcrossLoss = await client
      .lock(lockDirectory, { lengthMs: lockMs })
      .catch((error: unknown) => {
        // The leader can change even without faults.
        if (error instanceof ClusterError) return null;
        throw error;
      });
  }

  /** Keeps the old machines running, isolated from the new ones. */
  #isolateOldMachines(how: LossPlan['mode']): void {
    const { machines } = this.#cluster;
    this.#cluster.haveFaultsStopped = true;
    if (how === 'cutOff') for (const { name } of machines) this.#store.cutOffMachines.add(name);
  }

  async #loseMachines(lost: readonly Machine[]): Promise<void> {
    const cluster = this.#cluster;
    const { world, net } = cluster;
    const { mode } = this.#lossPlan;
    cluster.haveFaultsStopped = true;
    for (const machine of lost) machine.preventRestart();
    if (mode === 'stopped') {
      for (const machine of lost) machine.terminate();
      const areDown = (): boolean => lost.every(({ state }) => state !== 'runs');
      // A node that was just removed returns under a new id and needs another signal.
      world.after(stoppedWithinMs / 2, () => {
        for (const machine of lost) if (machine.state === 'runs') machine.terminate();
      });
      await until(world, areDown, 'all nodes have stopped', stoppedWithinMs);
    }
    for (const [i, machine] of lost.entries()) {
      world.after((this.#lossPlan.machineChoice >> i) % 7, () => machine.killPermanently());
    }
    await sleep(world, 7);
    cluster.endClients();
    net.tap = null;
    net.healAll();
    net.settings = calmSettings;
  }

  /**
   * Returns the highest index that copiers reported as stored long enough ago to appear in
   * listings.
   */
  #backedUpIndex(): number {
    const sinceMs = this.#cluster.world.nowMs - listingDelayMs;
    const listed = this.#backupProgress.filter(({ atMs }) => atMs <= sinceMs);
    return Math.max(0, ...listed.map(({ index }) => index));
  }

  // Restoring the cluster

  async #replaceMachines(lost: readonly Machine[], net: SimNet, mayBeOld: boolean): Promise<void> {
    const { world } = this.#cluster;
    const { startSpreadMs, restorePointPercent, machineChoice } = this.#lossPlan;
    const stored = this.#backupProgress;
    const heirs = lost.map((machine) =>
      this.#cluster.createReplacement(machine, {
        net,
        observer: this.#restoreChecker,
        onCopyReport: ({ index }) => {
          stored.push({ atMs: world.nowMs, index });
        },
      }),
    );
    const [first] = heirs;
    if (mayBeOld && restorePointPercent !== null && first !== undefined) {
      // If the store's last response to the manual restore is lost, the cluster restores itself
      // automatically, but to the older state that the operator chose.
      this.#isOlderRestore = true;
      await restoreManually(this.#cluster, this.#store, first, restorePointPercent);
    }
    for (const [i, replacement] of heirs.entries()) {
      world.after((machineChoice >> i) % startSpreadMs, () => replacement.start([]));
    }
  }

  #scheduleReplacementCrashes(): void {
    const { replacementMachines, world } = this.#cluster;
    for (const { atMs, machineChoice } of this.#lossPlan.crashes) {
      world.after(atMs, () => {
        const replacement = replacementMachines[machineChoice % replacementMachines.length];
        if (replacement === undefined || replacement.state === 'down') return;
        replacement.kill();
        world.after(atMs % 300, () => replacement.start([]));
      });
    }
  }

  /**
   * Checks that no new cluster takes over while a survivor holds the data, or else that the
   * survivor yields. Then loses the survivors too.
   */
  async #checkTakeoverThenKillSurvivors(
    survivors: readonly Machine[],
    isAlive: boolean,
  ): Promise<void> {
    const { checkers, world } = this.#cluster;
    const { storeFaultsAfter, startSpreadMs, mode } = this.#lossPlan;
    const { voters } = checkers.membership;
    const votes = survivors.some(({ everHostedNodeIds: nodeIds }) =>
      voters.some((id) => nodeIds.has(id)),
    );
    // A survivor eventually joins the new machines.
    const untilMs = world.nowMs + startSpreadMs + survivorUptimeMs;
    while (world.nowMs < untilMs && this.#restoreChecker.firstRestoredState === null)
      await sleep(world, 25);
    if (this.#restoreChecker.firstRestoredState !== null) {
      if (isAlive && votes && storeFaultsAfter.length === 0) {
        throw new Violation(
          'return',
          'the cluster was restored while a surviving voter still held its data',
        );
      }
      if (mode === 'inSight' && !this.#wasBootstrappedAfresh) await this.#checkSuperseded();
    } else if (mode === 'inSight' && (await wasObjectedTo(this.#cluster, this.#store, true))) {
      const isRestored = (): boolean => this.#restoreChecker.firstRestoredState !== null;
      await checkObjectionIsFinal(this.#cluster, this.#store, isRestored);
    }
    for (const machine of survivors) machine.killPermanently();
    // The requests of the survivors may still reach the store.
    await sleep(world, storeLatencyMsMax);
    if (await wasObjectedTo(this.#cluster, this.#store, false))
      replaceObjectedMachines(this.#cluster);
  }

  async #awaitRestore(net: SimNet): Promise<void> {
    const { replacementMachines, world } = this.#cluster;
    await sleep(
      world,
      Math.max(this.#lossPlan.startSpreadMs, this.#storeFaultsUntilMs - world.nowMs),
    );
    const { client, process } = createSessionlessClient(this.#cluster, net);
    let isBack = false;
    const done = (): void => {
      this.#checkEnoughVoters();
      isBack = true;
    };
    writeUntilAcknowledged(client, process, () => isBack)
      .then(done)
      .catch(this.#cluster.onViolation);
    await until(world, () => isBack, 'the restored cluster accepts a write', backWithinMs);
    world.trace(() => '-- back');
    const areEqual = (): boolean => {
      const views = replacementMachines.map((replacement) =>
        replacement.isUp ? replacement.node?.view() : undefined,
      );
      const [one] = views;
      return views.every(
        (view) =>
          view !== undefined &&
          view.appliedIndex === one?.appliedIndex &&
          view.membership.addresses.size === replacementMachines.length,
      );
    };
    await until(
      world,
      areEqual,
      'all machines are members and have the same applied index',
      equalWithinMs,
    );
    const index = must(replacementMachines[0]?.node, 'the first restored node must be up').view()
      .appliedIndex;
    const isStored = (): boolean => this.#backupProgress.some((one) => one.index >= index);
    await until(world, isStored, 'the new epoch is in the backup', copiedWithinMs);
    const first = must(this.#restoreChecker.firstRestoredState, 'a node must have been restored');
    await checkIssuesKeys(this.#cluster, net, first, this.#wasBootstrappedAfresh);
  }

  /** Checks that the restored cluster had all its seeds as voters at its first write. */
  #checkEnoughVoters(): void {
    const { plan } = this.#cluster;
    const slots = this.#restoreChecker.firstRestoredState?.directories.get(slotsDirectory) ?? 0;
    const required = Math.min(plan.shape.voters, slots);
    const voters = this.#restoreChecker.peakVoterCount;
    if (voters >= required) return;
    throw new Violation('return', `a restored cluster acknowledged a write with ${voters} voters`);
  }

  /** True if the backup held nothing of the lost cluster, so a new cluster was bootstrapped. */
  get #wasBootstrappedAfresh(): boolean {
    return (
      this.#restoreChecker.firstRestoredState?.lineage?.clusterId !==
      this.#lostClusterLineage?.clusterId
    );
  }

  /** Checks that the old cluster finds its successor in the store and rejects requests. */
  async #checkSuperseded(): Promise<void> {
    const { machines, world } = this.#cluster;
    this.#store.cutOffMachines.clear();
    const refused = new Set<Machine>();
    const isRefused = (): boolean => {
      for (const machine of machines) {
        machine.callNode((node) => {
          if (node.view().lineage === null) return;
          node.read({
            onReady: () => {},
            onFailed: ({ code }) => {
              if (code === 'ERR_SUPERSEDED') refused.add(machine);
            },
          });
        });
      }
      return machines.every(
        (machine) => refused.has(machine) || (machine.node?.view().lineage ?? null) === null,
      );
    };
    await until(
      world,
      isRefused,
      'the old cluster rejects requests as superseded',
      refusedWithinMs,
    );
    await this.#checkSupersededAfterRestart();
  }

  /** Checks that the old cluster still rejects writes after its machines restart. */
  async #checkSupersededAfterRestart(): Promise<void> {
    const { machines, net, world } = this.#cluster;
    for (const machine of machines) this.#cluster.crashAndRestart(machine, 'kill', 10);
    // The nodes check the store at startup, which takes seconds on slow machines.
    await sleep(world, startedWithinMs);
    this.#acknowledgedWrites = [];
    this.#startSteadyWrites(net);
    await sleep(world, restartedMs);
    const { length } = this.#acknowledgedWrites;
    if (length === 0) return;
    throw new Violation('return', `a superseded cluster accepted ${length} writes`);
  }

  // Checks

  /**
   * Checks the restored state. `isOnlyRecentLossAllowed` is true if only the most recent writes may
   * be missing.
   */
  #checkRestoredState(
    past: LostCluster,
    {
      lostAtMs,
      backedUpIndex,
      isOnlyRecentLossAllowed,
    }: { lostAtMs: number; backedUpIndex: number; isOnlyRecentLossAllowed: boolean },
  ): void {
    const { coverageCounts } = this.#cluster;
    coverageCounts.returns++;
    if (backedUpIndex === 0 && this.#wasBootstrappedAfresh) {
      this.#lostClusterLineage = this.#restoreChecker.firstRestoredState?.lineage ?? null;
      return;
    }
    const restored = this.#restoreChecker.firstRestoredState;
    this.#cluster.coverageCounts.quotasRestored += restored?.quotas.size ?? 0;
    const revision = this.#cluster.world.writtenValues.inspectStates(
      restored === null ? [] : [restored],
      () => this.#restoreChecker.check(past),
    );
    this.#restoredRevision = revision;
    const stored = past.revisionAt(backedUpIndex);
    if (this.#isOlderRestore) return;
    if (revision < stored) {
      throw new Violation(
        'return',
        `revision ${revision} was restored, but ${stored} was reported as stored`,
      );
    }
    const missing = this.#acknowledgedWrites.filter((write) => write.revision > revision);
    coverageCounts.writesLost += missing.length;
    const oldest = lostAtMs - Math.min(lostAtMs, ...missing.map(({ atMs }) => atMs));
    const isStopped = this.#lossPlan.mode === 'stopped' && !this.#isSecondLoss;
    if (!isOnlyRecentLossAllowed || (isStopped ? missing.length === 0 : oldest <= lossMsMax))
      return;
    throw new Violation(
      'return',
      `${missing.length} acknowledged writes are missing, the oldest was ${oldest.toFixed(0)} ms old`,
    );
  }
}

/**
 * Picks a surviving voter that is not a majority by itself. Returns an empty list if there is none.
 */
function pickSurvivor({ checkers, machines }: SimCluster, choice: number): readonly Machine[] {
  const inForce = checkers.clusterModel.possibleVoterSets();
  const candidates = machines.filter(({ everHostedNodeIds: nodeIds }) =>
    inForce.every((voters) => {
      const own = voters.filter((id) => nodeIds.has(id)).length;
      return own > 0 && own * 2 <= voters.length;
    }),
  );
  const survivor = candidates[choice % candidates.length];
  return survivor === undefined ? [] : [survivor];
}
