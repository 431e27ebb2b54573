// The scenario in which all machines are lost at once and the cluster is restored from backup on
// new ones.

import { ClusterError, keyForms, type Lineage, majority, must, utf8 } from '../../base/index.ts';
import type { Lock } from '../../client/index.ts';
import { slotsDirectory } from '../../core/paths/index.ts';
import { initStore } from '../../server/backup/index.ts';
import { type LostCluster, RestoreChecker, toLostCluster } from '../checkers/restore.ts';
import type { BackupProgress, SimCluster } from '../cluster.ts';
import { checkIssuesKeys, takeKeys } from '../key-taker.ts';
import type { Machine } from '../machine.ts';
import { SimNet } from '../net/net.ts';
import { calmSettings } from '../net/network.ts';
import { restoreWaitMs } from '../options.ts';
import { listedAfterMs, type ScheduledStoreFault, type SimStore, slowMs } from '../store.ts';
import { sleep, until } from '../until.ts';
import { createVisitor } from '../visitor.ts';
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

type Acknowledged = { readonly revision: number; readonly atMs: number };

const getEndMs = (faults: readonly ScheduledStoreFault[]): number =>
  Math.max(0, ...faults.map(({ atMs, forMs }) => atMs + forMs));

export class TotalLoss {
  readonly #cluster: SimCluster;
  readonly #loss: LossPlan;
  readonly #store: SimStore;
  #restoreChecker = new RestoreChecker();
  #acknowledged: Acknowledged[] = [];
  #lineage: Lineage | null = null;
  /** A lock that a surviving client holds while the cluster is lost. */
  #lock: Lock | null = null;
  /** True while the restored cluster is being lost in turn, which always happens by SIGKILL. */
  #isSecondLoss = false;
  /** The revision that was restored. */
  #revision = 0;
  /** True if an operator chose to restore an older state. */
  #isOlderRestore = false;
  #storeFaultsUntilMs = 0;
  /** The backup progress reports of the cluster that will be lost next. */
  #stored: BackupProgress[];

  constructor(cluster: SimCluster, loss: LossPlan, store: SimStore) {
    this.#cluster = cluster;
    this.#loss = loss;
    this.#store = store;
    this.#stored = cluster.stored;
  }

  /** Initialises the store. Call it before the first machine starts. */
  async prepare(): Promise<void> {
    const marked = initStore({ store: this.#store.memory, key: null }, true);
    await Promise.all([marked, sleep(this.#cluster.world, 1)]);
  }

  /** Starts the store faults. Call it after the bootstrap. */
  begin(): void {
    const { before } = this.#loss;
    const [first] = this.#cluster.machines;
    this.#lineage = first?.node?.view().lineage ?? null;
    this.#scheduleStoreFaults(before);
  }

  #scheduleStoreFaults(faults: readonly ScheduledStoreFault[]): void {
    this.#store.scheduleFaults(faults);
    this.#storeFaultsUntilMs = this.#cluster.world.nowMs + getEndMs(faults);
  }

  /** @param isAlive  true if the cluster was healed and accepts writes. */
  async run(isAlive: boolean): Promise<void> {
    const { world, machines } = this.#cluster;
    const { how, awayMs, writesMs } = this.#loss;
    takeKeys(this.#cluster, this.#cluster.net, keyForms);
    if (isAlive) {
      await this.#awaitBackup();
      this.#write(this.#cluster.net);
      this.#watch(this.#cluster.net).catch(this.#cluster.failed);
      await this.#acquireLock(this.#cluster.net);
      await sleep(world, writesMs);
    }
    world.say(() => `-- total loss: ${how}`);
    const lostMs = world.nowMs;
    const keepsRunning = how === 'cutOff' || how === 'inSight';
    const survivors = how === 'oneLeft' ? pickSurvivor(this.#cluster, this.#loss.who) : [];
    const lost = machines.filter((machine) => !survivors.includes(machine));
    if (keepsRunning) this.#isolate(how);
    else await this.#lose(lost);
    const net = keepsRunning ? new SimNet(world) : this.#cluster.net;
    await sleep(world, awayMs);
    const storedIndex = this.#storedIndex();
    this.#stored = [];
    this.#scheduleStoreFaults(this.#loss.after);
    if (how === 'inSight' && this.#loss.isRestarting) {
      for (const machine of machines) this.#cluster.restart(machine, 'kill', restartingMs);
    }
    await this.#replace(lost, net, how !== 'inSight' && how !== 'oneLeft');
    this.#crash();
    if (how === 'inSight') await this.#loseSurvivors(machines, isAlive);
    if (survivors.length > 0) {
      await this.#loseSurvivors(survivors, isAlive);
      await this.#replace(survivors, net, false);
    }
    await this.#awaitRestore(net);
    if (how === 'cutOff' && !this.#isNewCluster) await this.#checkSuperseded();
    this.#cluster.observe();
    const past = toLostCluster(
      this.#cluster.checkers.finish(false),
      must(this.#lineage, 'the cluster must have been bootstrapped'),
    );
    this.#check(past, { lostMs, storedIndex, isSure: isAlive && !keepsRunning });
    if (!keepsRunning) await this.#checkLockPassesOn(net);
    if (this.#loss.isTwice) await this.#runAgain(net);
    this.#cluster.history.keys.check();
  }

  /**
   * Checks that a client learns that it has lost its lock before another client acquires the lock.
   */
  async #checkLockPassesOn(net: SimNet): Promise<void> {
    const before = this.#lock;
    // A lock acquired too late to be in the backup is protected only by its fencing token.
    if (before === null || before.token > this.#revision) return;
    const { client, process } = createVisitor(this.#cluster, net);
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
      this.#cluster.happened.locksPassed++;
    };
    take().catch(this.#cluster.failed);
    await until(this.#cluster.world, () => isTaken, 'the lock is free', lockedWithinMs);
  }

  /** Loses the restored cluster too, and restores it again. */
  async #runAgain(net: SimNet): Promise<void> {
    const { heirs, world } = this.#cluster;
    const before = this.#restoreChecker;
    const lost = [...heirs];
    this.#isSecondLoss = true;
    this.#acknowledged = [];
    this.#write(net);
    await sleep(world, this.#loss.writesMs);
    world.say(() => '-- second total loss');
    const lostMs = world.nowMs;
    for (const machine of lost) machine.retire();
    heirs.length = 0;
    this.#cluster.endClients();
    await sleep(world, listedAfterMs);
    const storedIndex = this.#storedIndex();
    this.#stored = [];
    this.#restoreChecker = new RestoreChecker();
    await this.#replace(lost, net, true);
    this.#crash();
    await this.#awaitRestore(net);
    this.#cluster.observe();
    // A state that an operator chose to restore may date from the original cluster, so it cannot be
    // checked here.
    if (!this.#isOlderRestore) this.#check(before.past, { lostMs, storedIndex, isSure: true });
  }

  // Losing the cluster

  async #awaitBackup(): Promise<void> {
    const { checkers, stored, world } = this.#cluster;
    // A copier may still be waiting for a lost response.
    await sleep(world, this.#storeFaultsUntilMs + 2 * slowMs - world.nowMs);
    const { index } = checkers.cluster.tip;
    const isStored = (): boolean => stored.some((one) => one.index >= index);
    await until(world, isStored, `the backup is complete through index ${index}`, copiedWithinMs);
  }

  /** Writes at a steady rate and records the acknowledged writes. */
  #write(net: SimNet): void {
    const { world } = this.#cluster;
    const { client, process } = createVisitor(this.#cluster, net);
    this.#cluster.clients.add(process);
    const acknowledged = this.#acknowledged;
    const next = (n: number): void => {
      client.set('/alive', utf8(`steady ${n}`), -1).then(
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
  async #watch(net: SimNet): Promise<void> {
    const { client, process } = createVisitor(this.#cluster, net);
    for (;;) {
      let before = Number.POSITIVE_INFINITY;
      try {
        for await (const { revision } of client.watch('/alive')) {
          const begins = this.#restoreChecker.first?.revision ?? 0;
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
        if (error.code === 'ERR_COMPACTED') this.#cluster.happened.gapsTold++;
        await process.sleep(50);
      }
    }
  }

  async #acquireLock(net: SimNet): Promise<void> {
    const { client } = createVisitor(this.#cluster, net);
    this.#lock = await client.lock(lockDirectory, { lengthMs: lockMs }).catch((error: unknown) => {
      // The leader can change even without faults.
      if (error instanceof ClusterError) return null;
      throw error;
    });
  }

  /** Keeps the old machines running, isolated from the new ones. */
  #isolate(how: LossPlan['how']): void {
    const { machines } = this.#cluster;
    this.#cluster.calm = true;
    if (how === 'cutOff') for (const { name } of machines) this.#store.cutOff.add(name);
  }

  async #lose(lost: readonly Machine[]): Promise<void> {
    const cluster = this.#cluster;
    const { world, net } = cluster;
    const { how } = this.#loss;
    cluster.calm = true;
    for (const machine of lost) machine.preventRestart();
    if (how === 'stopped') {
      for (const machine of lost) machine.terminate();
      const areDown = (): boolean => lost.every(({ state }) => state !== 'runs');
      // A node that was just removed returns under a new id and needs another signal.
      world.after(stoppedWithinMs / 2, () => {
        for (const machine of lost) if (machine.state === 'runs') machine.terminate();
      });
      await until(world, areDown, 'all nodes have stopped', stoppedWithinMs);
    }
    for (const [i, machine] of lost.entries()) {
      world.after((this.#loss.who >> i) % 7, () => machine.retire());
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
  #storedIndex(): number {
    const sinceMs = this.#cluster.world.nowMs - listedAfterMs;
    const listed = this.#stored.filter(({ atMs }) => atMs <= sinceMs);
    return Math.max(0, ...listed.map(({ index }) => index));
  }

  // Restoring the cluster

  async #replace(lost: readonly Machine[], net: SimNet, mayBeOld: boolean): Promise<void> {
    const { world } = this.#cluster;
    const { apartMs, oldPercent, who } = this.#loss;
    const stored = this.#stored;
    const heirs = lost.map((machine) =>
      this.#cluster.replace(machine, {
        net,
        witness: this.#restoreChecker,
        copied: ({ index }) => {
          stored.push({ atMs: world.nowMs, index });
        },
      }),
    );
    const [first] = heirs;
    if (mayBeOld && oldPercent !== null && first !== undefined) {
      // If the store's last response to the manual restore is lost, the cluster restores itself
      // automatically, but to the older state that the operator chose.
      this.#isOlderRestore = true;
      await restoreManually(this.#cluster, this.#store, first, oldPercent);
    }
    for (const [i, replacement] of heirs.entries()) {
      world.after((who >> i) % apartMs, () => replacement.start([]));
    }
  }

  #crash(): void {
    const { heirs, world } = this.#cluster;
    for (const { atMs, who } of this.#loss.crashes) {
      world.after(atMs, () => {
        const replacement = heirs[who % heirs.length];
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
  async #loseSurvivors(survivors: readonly Machine[], isAlive: boolean): Promise<void> {
    const { checkers, world } = this.#cluster;
    const { after, apartMs, how } = this.#loss;
    const { voters } = checkers.membership;
    const votes = survivors.some(({ ids }) => voters.some((id) => ids.has(id)));
    // A survivor eventually joins the new machines.
    const untilMs = world.nowMs + apartMs + survivorUptimeMs;
    while (world.nowMs < untilMs && this.#restoreChecker.first === null) await sleep(world, 25);
    if (this.#restoreChecker.first !== null) {
      if (isAlive && votes && after.length === 0) {
        throw new Violation(
          'return',
          'the cluster was restored while a surviving voter still held its data',
        );
      }
      if (how === 'inSight' && !this.#isNewCluster) await this.#checkSuperseded();
    } else if (how === 'inSight' && (await wasObjectedTo(this.#cluster, this.#store))) {
      const isRestored = (): boolean => this.#restoreChecker.first !== null;
      await checkObjectionIsFinal(this.#cluster, this.#store, isRestored);
    }
    for (const machine of survivors) machine.retire();
    // The requests of the survivors may still reach the store.
    await sleep(world, slowMs);
    if (await wasObjectedTo(this.#cluster, this.#store)) replaceObjectedMachines(this.#cluster);
  }

  async #awaitRestore(net: SimNet): Promise<void> {
    const { heirs, world } = this.#cluster;
    await sleep(world, Math.max(this.#loss.apartMs, this.#storeFaultsUntilMs - world.nowMs));
    const { client, process } = createVisitor(this.#cluster, net);
    let isBack = false;
    const done = (): void => {
      this.#checkEnoughVoters();
      isBack = true;
    };
    writeUntilAcknowledged(client, process, () => isBack)
      .then(done)
      .catch(this.#cluster.failed);
    await until(world, () => isBack, 'the restored cluster accepts a write', backWithinMs);
    world.say(() => '-- back');
    const areEqual = (): boolean => {
      const views = heirs.map((replacement) =>
        replacement.isUp ? replacement.node?.view() : undefined,
      );
      const [one] = views;
      return views.every(
        (view) =>
          view !== undefined &&
          view.appliedIndex === one?.appliedIndex &&
          view.membership.addresses.size === heirs.length,
      );
    };
    await until(
      world,
      areEqual,
      'all machines are members and have the same applied index',
      equalWithinMs,
    );
    const index = must(heirs[0]?.node, 'the first restored node must be up').view().appliedIndex;
    const isStored = (): boolean => this.#stored.some((one) => one.index >= index);
    await until(world, isStored, 'the new epoch is in the backup', copiedWithinMs);
    const first = must(this.#restoreChecker.first, 'a node must have been restored');
    await checkIssuesKeys(this.#cluster, net, first, this.#isNewCluster);
  }

  /** Checks that the restored cluster had a majority of its seeds as voters at its first write. */
  #checkEnoughVoters(): void {
    const { plan } = this.#cluster;
    const slots = this.#restoreChecker.first?.directories.get(slotsDirectory) ?? 0;
    const required = Math.min(majority(plan.shape.voters), slots);
    const voters = this.#restoreChecker.votersMax;
    if (voters >= required) return;
    throw new Violation('return', `a restored cluster acknowledged a write with ${voters} voters`);
  }

  /** True if the backup held nothing of the lost cluster, so a new cluster was bootstrapped. */
  get #isNewCluster(): boolean {
    return this.#restoreChecker.first?.lineage?.clusterId !== this.#lineage?.clusterId;
  }

  /** Checks that the old cluster finds its successor in the store and rejects requests. */
  async #checkSuperseded(): Promise<void> {
    const { machines, world } = this.#cluster;
    this.#store.cutOff.clear();
    const refused = new Set<Machine>();
    const isRefused = (): boolean => {
      for (const machine of machines) {
        machine.ask((node) => {
          if (node.view().lineage === null) return;
          node.read({
            ready: () => {},
            failed: ({ code }) => {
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
    for (const machine of machines) this.#cluster.restart(machine, 'kill', 10);
    // The nodes check the store at startup, which takes seconds on slow machines.
    await sleep(world, startedWithinMs);
    this.#acknowledged = [];
    this.#write(net);
    await sleep(world, restartedMs);
    const { length } = this.#acknowledged;
    if (length === 0) return;
    throw new Violation('return', `a superseded cluster accepted ${length} writes`);
  }

  // Checks

  /** Checks the restored state. `isSure` is true if only the most recent writes may be missing. */
  #check(
    past: LostCluster,
    { lostMs, storedIndex, isSure }: { lostMs: number; storedIndex: number; isSure: boolean },
  ): void {
    const { happened } = this.#cluster;
    happened.returns++;
    if (storedIndex === 0 && this.#isNewCluster) {
      this.#lineage = this.#restoreChecker.first?.lineage ?? null;
      return;
    }
    const revision = this.#restoreChecker.check(past);
    this.#revision = revision;
    const stored = past.revisionAt(storedIndex);
    if (this.#isOlderRestore) return;
    if (revision < stored) {
      throw new Violation(
        'return',
        `revision ${revision} was restored, but ${stored} was reported as stored`,
      );
    }
    const missing = this.#acknowledged.filter((write) => write.revision > revision);
    happened.writesLost += missing.length;
    const oldest = lostMs - Math.min(lostMs, ...missing.map(({ atMs }) => atMs));
    const isStopped = this.#loss.how === 'stopped' && !this.#isSecondLoss;
    if (!isSure || (isStopped ? missing.length === 0 : oldest <= lossMsMax)) return;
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
  const inForce = checkers.cluster.effectiveVoterSets();
  const candidates = machines.filter(({ ids }) =>
    inForce.every((voters) => {
      const own = voters.filter((id) => ids.has(id)).length;
      return own > 0 && own * 2 <= voters.length;
    }),
  );
  const survivor = candidates[choice % candidates.length];
  return survivor === undefined ? [] : [survivor];
}
