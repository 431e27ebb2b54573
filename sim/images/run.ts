import { type ClusterId, type KeyForm, limits, must, type Prng } from '../../src/base/index.ts';
import { listKeySpacesOnHold, type TreeState } from '../../src/core/tree/index.ts';
import { initStore } from '../../src/server/backup/index.ts';
import type { CoverageCounts } from '../coverage.ts';
import { restoreManually } from '../faults/manual-restore.ts';
import { IssuedKeys } from '../issued-keys.ts';
import type { Machine } from '../machine.ts';
import { drawPartition } from '../net/shapes.ts';
import { firstAddresses, smallSegments } from '../options.ts';
import { Simulation, type SimulationOptions } from '../simulation.ts';
import { SimStore, storeLatencyMsMax } from '../store.ts';
import { createTally } from '../tally.ts';
import { sleep, until } from '../until.ts';
import { Violation } from '../witness.ts';
import {
  findFalseStatus,
  findRememberedStatus,
  HistoryChecker,
  type Status,
  storedWithinMs,
} from './checker.ts';
import { runNewEpoch, writeNote } from './commands.ts';
import { countedForms, type Images, Site, type SiteDeps } from './site.ts';

/** The manual promises a true status within this time. */
const statusWithinMs = 60_000;
/** The manual excludes a copy that runs within about 3 s of its image. */
const imageAgeMsMin = 3500;
/** The manual lets an idle original issue keys for this long after its copy has taken the store. */
const keysWindowMs = 2000;
const keysUploadMs = 700;
const faultsMs = 12_000;
const restoreWaitMs = 3000;
const weekMs = 7 * 86_400_000;

type Statuses = ReadonlyMap<Site, Status>;
type Period = { readonly fromMs: number; readonly toMs: number };
const contains = ({ fromMs, toMs }: Period, ms: number): boolean => fromMs <= ms && ms <= toMs;

/**
 * A run in which machines start from disk images of a cluster, or with the options of its former
 * store, amid one or two faults of clocks, stores and machines. An operator then follows the advice.
 */
export class ImageRun extends Simulation {
  protected override readonly runMsMax = 900_000;
  readonly #prng: Prng = this.world.createPrng('images');
  readonly #event = this.#pick([
    ...(['clone', 'clone', 'clone', 'clone', 'snapshots', 'snapshots'] as const),
    ...(['survivor', 'survivor', 'move', 'none'] as const),
  ]);
  readonly #hasSmallLogs = this.#prng.below(4) === 0;
  readonly #sites: Site[] = [];
  readonly #siteDeps: SiteDeps;
  readonly #checker = new HistoryChecker(this.world, this.#sites);
  readonly #issuedKeys = new IssuedKeys();
  #retiredStore: SimStore | null = null;
  /** False while there is only one history and one store, so that any conflict is false. */
  #mayConflict = false;
  /** Set from the discovery of a second history until the operator has chosen one. */
  #forkedClusterId: ClusterId | null = null;
  /** True if a fault may have kept the original from objecting to a new epoch. */
  #wasOriginalSilenced = false;
  /** After `new-epoch` without `--backup`, later sites may hold their key spaces. */
  #hasOfflineEpoch = false;
  /** When the store could not tell a machine with this prefix that another cluster has its keys. */
  readonly #storeOutages: (Period & { readonly prefix: string })[] = [];
  /** When the running original first issued keys after the start of its images. */
  #firstRivalKeysAtMs: number | null = null;
  #deferredKeyChecks: (() => void)[] | null = null;
  #rolledBackAtMs = 0;
  readonly #wrongClockPeriods: Period[] = [];
  readonly #counts = createTally([
    'runs',
    'clone',
    'snapshots',
    'survivor',
    'move',
    'none',
    'quietOriginals',
    'moves',
    'storeFaults',
    'storeRollbacks',
    'clockFaults',
    'machineFaults',
    'confirms',
    'epochsRefused',
    'epochsForced',
    'epochsCopied',
    'supersessionsExcused',
    'conflictsExcused',
    'restoresWithheld',
    'automaticRestores',
    'oldRestores',
    'keySets',
    'keySetsExcused',
    'times',
    'timesRefused',
  ]);

  constructor(seed: number, options: SimulationOptions = {}) {
    super(seed, options);
    this.#counts.runs++;
    this.#siteDeps = {
      world: this.world,
      options: {
        clusterName: 'sim',
        seeds: firstAddresses.slice(0, this.#pick([1, 3])),
        attach: [],
        bootUri: null,
        pulseMs: 600_000,
        silenceMs: 0,
        minVoters: 1,
        historyRevisions: 100,
        dataDirectory: 'data',
        secrets: { rw: '', ro: '' },
        version: 'sim',
        // Fewer heartbeats make a run much cheaper.
        timing: { tickMs: 200, heartbeatTicks: 2, electionTimeoutTicks: 8 },
        promoteAfterMs: 200,
        restoreWaitMs,
        wal: smallSegments,
        ...(this.#hasSmallLogs && { snapshotEveryBytes: 4000, catchUpLogBytes: 2000 }),
      },
      onState: (state) => this.#checker.onState(state),
      onKeys: (form, keys, site) => this.#onKeys(form, keys, site),
      onCopyReport: ({ conflict }, { name }) => {
        if (conflict === null || this.#mayConflict) return;
        this.fail(new Violation('status', `${name} reports a false conflict: ${conflict.cause}`));
      },
      onViolation: (error) => this.fail(error),
    };
    this.#runScenario().then(
      () => {
        this.isOver = true;
      },
      (error: unknown) => this.fail(error),
    );
  }

  protected reportStateChanges(): void {
    for (const site of this.#sites) if (!site.isStopped) site.reportStateChanges();
  }

  protected countEvents(): CoverageCounts {
    return Object.fromEntries(Object.entries(this.#counts).map(([k, n]) => [`images.${k}`, n]));
  }

  async #runScenario(): Promise<void> {
    const { below } = this.#prng;
    this.#trace(`${this.#event}${this.#hasSmallLogs ? ', small logs' : ''}`);
    this.#counts[this.#event]++;
    const original = this.#addSite(await this.#createStore());
    original.start();
    await this.#awaitService(original);
    const startMs = this.world.nowMs;
    original.isBusy = below(3) > 0;
    await sleep(this.world, below(4000));
    const images = original.takeImages();
    original.isBusy = below(2) === 0;
    await sleep(this.world, imageAgeMsMin);
    const hasImages = this.#event !== 'move' && this.#event !== 'none';
    if (this.#event === 'move' || (hasImages && below(8) === 0)) await this.#move(original);
    const faults = this.#injectFaults();
    await sleep(this.world, below(faultsMs / 2));
    const copy = hasImages ? await this.#bootImages(original, images) : null;
    await faults;
    const statuses = await this.#checkStatus(copy !== null && this.#counts.storeRollbacks > 0);
    await this.#checkRestoresByTime(original, startMs);
    let real = copy === null ? original : await this.#chooseHistory(original, copy, statuses);
    await this.#checkStatus();
    await this.#awaitService(real);
    if (this.#retiredStore !== null) await this.#checkRestoreWaits(this.#retiredStore);
    // With a copy in the store, the name alone does not identify the cluster to restore.
    if (this.#counts.epochsCopied === 0 && below(3) === 0) real = await this.#loseAndRestore(real);
    await this.#checkRestoresByTime(real, startMs);
  }

  /** Returns `null` if no machine starts, because `new-epoch` rejects the image. */
  async #bootImages(original: Site, images: Images): Promise<Site | null> {
    const { below } = this.#prng;
    this.#trace('machines start from the images');
    if (this.#event === 'snapshots') {
      // Without later writes, the snapshots would not be another history.
      await this.#serveAndCrash(original, images);
    } else if (!original.isBusy) this.#counts.quietOriginals++;
    this.#mayConflict = true;
    const copy = this.#addSite(images.store);
    copy.imageIndex = images.index;
    const survivor = this.#event === 'survivor' ? this.#pick(copy.machines) : null;
    copy.loadImages(images, survivor);
    const mode = this.#pick(['plain', 'offline', 'offline'] as const);
    this.#hasOfflineEpoch = survivor !== null && mode === 'offline';
    const claimedAtMs = this.world.nowMs;
    if (survivor !== null && (await runNewEpoch(this.world, copy.store, survivor, mode)) !== null) {
      this.#counts.epochsRefused++;
      copy.stop();
      return null;
    }
    // The rollback may have erased the original's objection before the command read it.
    const excuseRollback = (): void => {
      this.#wasOriginalSilenced ||= this.#rolledBackAtMs > claimedAtMs;
    };
    excuseRollback();
    // After an offline `new-epoch`, the node claims the epoch and waits once it has started.
    if (this.#hasOfflineEpoch)
      this.world.after(limits.backupObjectionWaitMs + 1000, excuseRollback);
    copy.isBusy = true;
    const spreadMs = survivor === null ? this.#pick([1, 1000, 8000]) : 1;
    for (const machine of copy.machines) this.world.after(below(spreadMs), () => machine.start([]));
    await this.#retry(() => copy.write(), `${copy.name} accepts a write`);
    copy.isBusy = below(3) > 0;
    if (below(4) === 0) original.isBusy = true;
    return copy;
  }

  /** The site's last keys count only if the store shows that it has run since the images. */
  async #serveAndCrash(site: Site, images: Images): Promise<void> {
    const lastKeys: (() => void)[] = [];
    this.#deferredKeyChecks = lastKeys;
    await this.#awaitService(site);
    await sleep(this.world, this.#prng.below(1500));
    site.stop();
    this.#deferredKeyChecks = null;
    // The images repeat the empty entry that starts the next term.
    const sharedIndex = images.index + Number(site.state.appliedTerm > images.term);
    const isStored = [...site.reports.values()].some(({ index }) => index > sharedIndex);
    if (isStored) for (const check of lastKeys) check();
    else this.#counts.keySetsExcused += lastKeys.length;
  }

  /** Follows the manual's procedure for moving to another store. */
  async #move(site: Site): Promise<void> {
    this.#counts.moves++;
    this.#trace('the backup moves');
    const oldStore = site.store;
    site.store = await this.#createStore();
    for (const machine of site.machines) {
      machine.terminate();
      await until(this.world, () => machine.state === 'down', 'a node stops', statusWithinMs);
      machine.start([]);
      await sleep(this.world, this.#prng.below(3000));
    }
    await this.#awaitService(site);
    await this.#checkStatus();
    await writeNote(this.world, oldStore, site, 'retired');
    this.#retiredStore = oldStore;
  }

  // The operator

  /** Declares one of the two sites real, follows the advice of both, and returns the real cluster. */
  async #chooseHistory(original: Site, copy: Site, statuses: Statuses): Promise<Site> {
    const { below } = this.#prng;
    const isRetired = copy.store === this.#retiredStore;
    const real = !original.isStopped && (isRetired || below(3) > 0) ? original : copy;
    const other = real === original ? copy : original;
    const status = statuses.get(real);
    this.#trace(`${real.name} is the real cluster, and ${status}`);
    if (statuses.get(original) === 'superseded') this.#checkCouldNotObject(original);
    if (status === 'retired' || (status !== 'healthy' && below(4) === 0)) {
      other.stop();
      return this.#replaceFromBackup(real, original.store);
    }
    if (status === 'diverged' || status === 'superseded') {
      // Only the advice of a superseded cluster says to stop the other one.
      if (status === 'superseded') other.stop();
      const next = await this.#startNewEpoch(real, 'force');
      this.#forkedClusterId = null;
      await this.#awaitService(next);
      return next;
    }
    if (other.isStopped || below(2) === 0) other.stop();
    else await this.#startNewEpoch(other, 'copy');
    if (status === 'stored') {
      // The last requests of the copy may still reach the store.
      await sleep(this.world, 100);
      this.#counts.confirms++;
      await writeNote(this.world, real.store, real, 'confirmed');
      this.#forkedClusterId = null;
    }
    return real;
  }

  /** Stops `site`, runs `doozerd new-epoch` on one machine, and starts the others empty. */
  async #startNewEpoch(site: Site, mode: 'force' | 'copy'): Promise<Site> {
    this.#counts[mode === 'force' ? 'epochsForced' : 'epochsCopied']++;
    site.stop();
    const next = this.#addSite(site.store);
    const survivor = this.#pick(next.machines);
    next.loadImages(site.takeImages(), survivor);
    const error = await runNewEpoch(this.world, site.store, survivor, mode);
    if (error !== null) throw new Violation('progress', `the advised command failed: ${error}`);
    next.start();
    next.isBusy = site.isBusy;
    await this.#retry(() => next.write(), `${next.name} accepts a write`);
    const isStored = (): boolean => [...next.reports.values()].some(({ index }) => index > 0);
    await until(this.world, isStored, `${next.name} has a backup`, statusWithinMs, 'status');
    return next;
  }

  /** Stops `site`, and runs `doozerd restore --replace`, since no automatic restore may choose a history. */
  async #replaceFromBackup(site: Site, store: SimStore): Promise<Site> {
    site.stop();
    if (this.#forkedClusterId !== null) await this.#checkRestoreWaits(store);
    const next = this.#addSite(store);
    const cluster = { world: this.world, coverageCounts: this.#counts };
    await restoreManually(cluster, store, must(next.machines[0], 'a site has a machine'), 100);
    const hadFork = this.#forkedClusterId !== null;
    this.#forkedClusterId = null;
    next.start();
    await this.#awaitService(next, hadFork);
    return next;
  }

  /** Checks that empty machines do not restore a store with an open note. */
  async #checkRestoreWaits(store: SimStore): Promise<void> {
    const empty = this.#addSite(store);
    empty.start();
    await sleep(this.world, 4 * restoreWaitMs);
    if (empty.latestState !== null)
      throw new Violation('history', `${empty.name} restored a backup that may be outdated`);
    empty.stop();
    this.#counts.restoresWithheld++;
  }

  async #loseAndRestore(site: Site): Promise<Site> {
    this.#trace('total loss');
    for (const each of this.#sites) each.stop();
    const { state } = await this.#checker.restore(site.store, site, { kind: 'newest' });
    if (this.#checker.judge(site, state) !== 'healthy')
      throw new Violation('history', `the backup lacks the writes of ${site.name}`);
    const next = this.#addSite(site.store);
    next.start();
    await this.#awaitService(next);
    this.#counts.automaticRestores++;
    return next;
  }

  // Faults

  /** Injects one or two faults, and resolves when they have ended. */
  async #injectFaults(): Promise<void> {
    const { below } = this.#prng;
    const { world } = this;
    for (let i = this.#pick([1, 2, 2]); i > 0; i--) {
      const atMs = below(faultsMs / 2);
      world.after(atMs, () => this.#startFault(1 + below(faultsMs - atMs)));
    }
    await sleep(world, faultsMs + storeLatencyMsMax);
    this.#trace('the faults have ended');
  }

  #startFault(forMs: number): void {
    const { below } = this.#prng;
    const kind = this.#pick(['store', 'store', 'rollback', 'clock', 'machine'] as const);
    const site = this.#pick(this.#runningSites);
    const machine = this.#pick(site.machines);
    if (kind === 'rollback') return this.#rollBackStore(site.store, forMs);
    if (kind === 'machine') return this.#disturbMachine(site, machine, forMs);
    if (kind === 'clock')
      return this.#setClocksWrong(site, below(2) === 0 ? site.machines : [machine], forMs);
    this.#counts.storeFaults++;
    // The next site may not have started yet.
    const prefix = this.#pick(['', site.name, machine.name, 'B']);
    const fault = this.#pick(['away', 'refuses', 'full', 'slow', 'forgets', 'late'] as const);
    site.store.scheduleFaults([{ kind: fault, atMs: 0, forMs, machineLetter: prefix || null }]);
    if (fault === 'late') return;
    this.#wasOriginalSilenced ||= !prefix.startsWith('B');
    // The outage ends for a copier when its last call has timed out and its backoff is over.
    const fromMs = this.world.nowMs;
    this.#storeOutages.push({ prefix, fromMs, toMs: fromMs + 2 * forMs + limits.storeTryMs });
  }

  /** After `afterMs`, returns the store to the time at which it had the keys issued so far. */
  #rollBackStore({ memoryStore: { objects } }: SimStore, afterMs: number): void {
    this.#counts.storeRollbacks++;
    const fromMs = this.world.nowMs;
    const delayMs = Math.min(keysUploadMs, afterMs - 1);
    let earlier = [...objects];
    this.world.after(delayMs, () => {
      earlier = [...objects];
    });
    this.#storeOutages.push({ prefix: '', fromMs, toMs: fromMs + afterMs });
    this.world.after(afterMs, () => {
      this.#trace(`the store returns to ${(fromMs + delayMs).toFixed(0)} ms`);
      this.#rolledBackAtMs = this.world.nowMs;
      objects.clear();
      for (const [name, object] of earlier) objects.set(name, object);
    });
  }

  #setClocksWrong(site: Site, machines: readonly Machine[], forMs: number): void {
    this.#counts.clockFaults++;
    const errorMs = this.#pick([-3, 2]) * weekMs;
    const fromMs = this.world.nowMs;
    this.#trace(`clocks of ${machines.map(({ name }) => name)}: ${errorMs} ms for ${forMs} ms`);
    this.#wrongClockPeriods.push({ fromMs, toMs: fromMs + forMs });
    for (const machine of machines) site.wallClockErrorsMs.set(machine, errorMs);
    this.world.after(forMs, () => site.wallClockErrorsMs.clear());
  }

  #disturbMachine({ machines, net }: Site, machine: Machine, forMs: number): void {
    // It has not started yet, and `new-epoch` may be using its disk.
    if (machine.state === 'down') return;
    this.#counts.machineFaults++;
    this.#wasOriginalSilenced ||= machines.length === 1 && machine.name.startsWith('A');
    const kind = this.#pick(['kill', 'cutPower', 'pause', 'partition'] as const);
    if (kind === 'partition') {
      const addresses = machines.map(({ address }) => address);
      const shape = drawPartition(addresses, this.#prng.below(2 ** 30), machine.address);
      this.#trace(`partition at ${machine.name}: ${shape.map((it) => it.join('>')).join(' ')}`);
      return void this.world.after(forMs, net.partition(shape));
    }
    if (kind === 'pause') machine.pause(false);
    else machine[kind]();
    this.world.after(forMs, () => (kind === 'pause' ? machine.resume() : machine.start([])));
  }

  // Checks

  /** Checks that an epoch without `--force` has superseded only a cluster that a fault had silenced. */
  #checkCouldNotObject({ name }: Site): void {
    if (!this.#wasOriginalSilenced)
      throw new Violation('history', `${name} was superseded although it was running`);
    this.#counts.supersessionsExcused++;
  }

  #onKeys(form: KeyForm, keys: readonly (string | number)[], site: Site): void {
    this.world.trace(() => `client of ${site.name}: keys ${keys.join(' ')}`);
    this.#counts.keySets++;
    const isExcused =
      this.#event !== 'none' &&
      this.#event !== 'move' &&
      this.#storeOutages.some(
        (outage) =>
          contains(outage, this.world.nowMs) &&
          site.machines.some(({ name }) => name.startsWith(outage.prefix)),
      );
    if (isExcused || this.#isInKeysWindow(site)) return void this.#counts.keySetsExcused++;
    const check = (): void => {
      this.#issuedKeys.record(form, keys, `a client of ${site.name}`);
      this.#issuedKeys.check();
    };
    if (this.#deferredKeyChecks === null) check();
    else this.#deferredKeyChecks.push(check);
  }

  #isInKeysWindow(site: Site): boolean {
    if (site !== this.#sites[0] || this.#counts.quietOriginals === 0) return false;
    this.#firstRivalKeysAtMs ??= this.world.nowMs;
    return this.world.nowMs - this.#firstRivalKeysAtMs <= keysWindowMs;
  }

  /** Checks the rule `status`: within a minute, every copier reports the truth twice in a row. */
  async #checkStatus(mayHaveErasedFork = false): Promise<Statuses> {
    const endMs = this.world.nowMs + statusWithinMs;
    for (let trueCount = 0; ;) {
      await sleep(this.world, storedWithinMs);
      if (mayHaveErasedFork) this.#acceptErasedFork();
      const statuses = await this.#findTrueStatuses(mayHaveErasedFork);
      const error = findFalseStatus(statuses);
      trueCount = error === null ? trueCount + 1 : 0;
      if (trueCount === 2) return statuses;
      if (error !== null && this.world.nowMs > endMs) throw new Violation('status', error);
    }
  }

  /** A copier may have seen the stopped original's entries just before a rollback erased them. */
  #acceptErasedFork(): void {
    const [site, ...others] = this.#runningSites;
    if (site === undefined || others.length > 0) return;
    const hasNote = [...site.reports.values()].some(({ conflict }) => conflict?.kind === 'stored');
    this.#forkedClusterId = hasNote ? site.clusterId : null;
    this.#counts.conflictsExcused = Number(hasNote);
  }

  async #findTrueStatuses(mayHaveErasedFork: boolean): Promise<Statuses> {
    const statuses = new Map<Site, Status>();
    const storedByCluster = new Map<ClusterId, TreeState>();
    for (const site of this.#runningSites) {
      statuses.set(site, 'retired');
      // A note concerns only one cluster id, which `new-epoch --copy` leaves.
      if (site.store === this.#retiredStore && site.clusterId === this.#sites[0]?.clusterId)
        continue;
      const stored =
        storedByCluster.get(site.clusterId) ??
        (await this.#checker.restore(site.store, site, { kind: 'newest' })).state;
      storedByCluster.set(site.clusterId, stored);
      const status = this.#checker.judge(site, stored);
      const mayRemember = mayHaveErasedFork && status !== 'superseded';
      statuses.set(site, (mayRemember ? findRememberedStatus(site) : null) ?? status);
    }
    for (const [site, status] of statuses)
      if (status === 'diverged') this.#forkedClusterId = site.clusterId;
    for (const [site, status] of statuses)
      if (status === 'healthy' && site.clusterId === this.#forkedClusterId)
        statuses.set(site, 'stored');
    return statuses;
  }

  async #checkRestoresByTime(site: Site, fromMs: number): Promise<void> {
    for (let i = 0; i < 3; i++) {
      const { nowMs } = this.world;
      const atMs = fromMs + this.#prng.below(Math.ceil(nowMs - fromMs));
      const wallMs = Math.round(site.store.wallMs() - nowMs + atMs);
      const store = this.#retiredStore ?? site.store;
      const target = { kind: 'time', wallMs } as const;
      const restored = await this.#checker.restoreUnlessRefused(store, site, target, (message) => {
        // A refusal needs a wrong clock, or an epoch whose end the store has missed.
        if (message.includes('does not show where that epoch ended')) return true;
        return message.includes('is ambiguous') && this.#wrongClockPeriods.length > 0;
      });
      this.#counts[restored === null ? 'timesRefused' : 'times']++;
      const error = restored && this.#checker.findTimeError(restored, atMs);
      if (error !== null) throw new Violation('history', error);
    }
  }

  async #awaitService(site: Site, isRestoredFromFork = false): Promise<void> {
    const isComplete = (): boolean =>
      site.latestState?.membership.voters.length === site.machines.length;
    await until(this.world, isComplete, `${site.name} has all its voters`, statusWithinMs);
    await this.#retry(() => site.write(), `${site.name} accepts a write`);
    if (this.#hasOfflineEpoch && site !== this.#sites[0]) return;
    // A rollback can erase the other history, and a restore cannot tell whether one has.
    const mayHold = isRestoredFromFork || this.#counts.storeRollbacks > 0;
    const held = mayHold ? listKeySpacesOnHold(site.state) : [];
    for (const form of countedForms) {
      if (held.includes(form))
        await this.#retry(() => site.resumeKeys(form), `${site.name} resumes ${form} keys`);
      await this.#retry(() => site.takeKeys(form), `${site.name} issues ${form} keys`);
    }
  }

  async #retry(request: () => Promise<boolean>, description: string): Promise<void> {
    const endMs = this.world.nowMs + statusWithinMs;
    while (!(await request())) {
      if (this.world.nowMs > endMs)
        throw new Violation('progress', `timed out waiting until ${description}`);
      await sleep(this.world, 500);
    }
  }

  get #runningSites(): Site[] {
    return this.#sites.filter(({ isStopped }) => !isStopped);
  }

  #addSite(store: SimStore): Site {
    const site = new Site(String.fromCharCode(65 + this.#sites.length), store, this.#siteDeps);
    this.#sites.push(site);
    return site;
  }

  async #createStore(): Promise<SimStore> {
    const store = new SimStore(this.world);
    await Promise.all([
      initStore({ store: store.memoryStore, key: null }, true),
      sleep(this.world, 1),
    ]);
    return store;
  }

  #pick<T>(items: readonly T[]): T {
    return must(items[this.#prng.below(items.length)], 'there is an item to pick');
  }

  #trace(text: string): void {
    this.world.trace(() => `-- ${text}`);
  }
}
