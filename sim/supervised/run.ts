import { limits, type Prng } from '../../src/base/index.ts';
import type { CoverageCounts } from '../coverage.ts';
import { Simulation, type SimulationOptions } from '../simulation.ts';
import { sleep } from '../until.ts';
import { Violation } from '../witness.ts';
import { changeOptions } from './change-options.ts';
import { RunCheckers } from './checkers.ts';
import { ClusterModel } from './cluster-model.ts';
import { contains, noContents } from './contents.ts';
import { emptyDisk } from './disk.ts';
import { Faults } from './faults.ts';
import { Host } from './host.ts';
import { ReportCheckers } from './report-checkers.ts';
import { type Site, tickMs } from './site.ts';
import { StoreModel } from './store-model.ts';

/** Once faults end, a healthy program runs within this time, or the operator is asked. */
const recoveryMs = 180_000;

/** Combinations that uniform draws would rarely make overlap. Each fault begins during the previous one. */
const combinations: readonly (readonly string[])[] = [
  ['storeAway', 'stop'],
  ['stopWithoutStore'],
  ['storeUnmounted', 'unhealthy'],
  ['storeAway', 'clusterReplaced'],
  ['storeAway', 'powerLoss'],
  ['storeAway', 'diskLost', 'stop'],
  ['interruptTakeover'],
  ['interruptTakeover', 'storeAway'],
  ['stop', 'killAtEffect'],
  ['copyOfMachine', 'partition'],
  ['powerLoss', 'clusterReplaced'],
  ['stop', 'diskFull'],
  ['partition', 'clusterReplacedAtOnce'],
  ['directoryReplaced', 'killSupervisor'],
  ['otherOptionsOnStandby', 'stop'],
  ['otherOptionsOnStandby', 'powerLoss'],
  ['idleStopWithoutStore'],
  ['diskFrozen', 'stop'],
  ['diskUnmounted', 'stop'],
];

/**
 * A run of `doozer run --one` on three machines. Each of its rounds has two or three faults at once,
 * after which the program must recover.
 */
export class SupervisedRun extends Simulation {
  protected override readonly runMsMax = 3 * 3_600_000;
  readonly #prng: Prng = this.world.createPrng('supervised');
  readonly #hosts: Host[] = [];
  readonly #site: Site;
  readonly #checkers: RunCheckers = new RunCheckers(() => this.#site, this.#hosts);
  readonly #faults: Faults;
  readonly #reportCheckers: ReportCheckers;

  constructor(seed: number, options: SimulationOptions = {}) {
    super(seed, options);
    const leaseMs = this.#pick([10_000, 15_000, 15_000, 30_000]);
    const site: Site = {
      world: this.world,
      prng: this.#prng,
      config: {
        name: 'shop',
        needsLock: true,
        leaseMs,
        isRegistered: true,
        data: this.#pick(['fenced', 'fenced', 'fenced', 'unfenced', 'unfenced', 'none'] as const),
        hasVariables: this.#prng.below(2) === 0,
        drainMs: limits.runDrainMs,
        stopGraceMs: 10_000,
        stopMs: 90_000,
        unhealthyHandoverMs: limits.runUnhealthyMs,
        unsavedWaitMs: null,
      },
      leaseMs,
      transferMsMax: this.#pick([200, 2000, 8000]),
      cluster: new ClusterModel(),
      store: new StoreModel(),
      checkers: this.#checkers,
      fail: (error) => this.fail(error),
    };
    this.#site = site;
    this.world.trace(() => `-- ${JSON.stringify(site.config)}`);
    this.#hosts.push(...['A', 'B', 'C'].map((name) => new Host(site, name)));
    this.#reportCheckers = new ReportCheckers(site, this.#hosts);
    this.#faults = new Faults(site, this.#hosts);
    // The user makes the first save of `--save` by hand.
    if (site.config.data === 'unfenced')
      site.store.add({ holder: 0, count: 0, contents: noContents, isFinal: true, atMs: 0 });
    this.#tick();
    this.#runScenario().then(() => {
      this.isOver = true;
    }, site.fail);
  }

  /** The checkers are called as things happen. */
  protected reportStateChanges(): void {}

  protected countEvents(): CoverageCounts {
    return this.#checkers.counts;
  }

  #tick(): void {
    const { cluster } = this.#site;
    cluster.tick(this.world.nowMs, tickMs);
    for (const host of this.#hosts) host.tick();
    this.#reportCheckers.tick();
    this.world.mixIntoFingerprint(cluster.revision + this.#checkers.counts.starts);
    this.world.after(tickMs, () => this.#tick());
  }

  async #runScenario(): Promise<void> {
    const { below } = this.#prng;
    // A run uses few kinds of fault, so that each combination gets many attempts.
    const names = Array.from({ length: 3 + below(4) }, () => this.#pick(this.#faults.names));
    await this.#recover();
    if (below(3) === 0) {
      await changeOptions(this.#site, this.#hosts, this.#checkers, this.#faults);
      await this.#recover();
    }
    for (let round = 2 + below(2); round > 0; round--) {
      this.#faults.takeSnapshot();
      await sleep(this.world, below(90_000));
      await (below(2) === 0
        ? this.#injectCombination(
            [...this.#pick(combinations), this.#pick(names)].slice(0, 2 + below(2)),
          )
        : Promise.all(Array.from({ length: 2 + below(2) }, () => this.#inject(this.#pick(names)))));
      await this.#recover();
    }
  }

  async #injectCombination(names: readonly string[]): Promise<void> {
    const { below } = this.#prng;
    const ends: (() => void)[] = [];
    for (const name of names) {
      ends.push(this.#faults.inject(name));
      await sleep(this.world, below(this.#pick([500, 5000, 30_000])));
    }
    while (ends.length > 0) {
      await sleep(this.world, below(this.#pick([4000, 30_000, 200_000])));
      ends.splice(below(ends.length), 1)[0]?.();
    }
  }

  async #inject(name: string): Promise<void> {
    const { below } = this.#prng;
    await sleep(this.world, below(this.#pick([100, 3000, 20_000, 70_000])));
    const end = this.#faults.inject(name);
    const ms = below(this.#pick([4000, 4000, 30_000, 30_000, 150_000, 500_000]));
    await sleep(this.world, ms);
    end();
  }

  /** Starts the run wherever it has ended, and answers questions only once nothing else helps. */
  async #recover(): Promise<void> {
    const { config } = this.#site;
    this.world.trace(() => '-- all faults have ended');
    const isWell = (): boolean =>
      !this.#checkers.hasSaveFailed &&
      this.#hosts.some(({ program }) => program !== null) &&
      this.#hosts.every(
        (host) =>
          host.mistake === null && host.readProblem() === null && host.disk.run.order === 'run',
      ) &&
      (config.data === 'none' ||
        this.#hosts.some(({ disk, program }) => program && disk.run.views[0]?.savedAt));
    for (let answerCount = 0; answerCount < 4; answerCount++) {
      for (let endMs = this.world.nowMs + recoveryMs; this.world.nowMs < endMs;) {
        for (const host of this.#hosts) {
          if (!host.isSupervised) host.startRun();
          else if (host.mistake !== null) host.stopRun(emptyDisk.run.stopOptions);
        }
        await sleep(this.world, 2000);
        if (isWell()) return;
        // An armed fault can still stop a run.
        if (this.#hosts.some(({ disk }) => disk.run.order === 'stop')) endMs += 2000;
      }
      const problems = this.#hosts.map((host) => `${host.name}: ${host.readProblem()}`).join('; ');
      // `--unsaved-wait` may just have ended the wait.
      const isStarting = this.#hosts.some(
        ({ program }) => program !== null && this.world.nowMs - program.startedAtMs < 30_000,
      );
      if (this.#checkers.isDataSafe || !(this.#answer() || isStarting))
        throw new Violation('progress', `the program has not recovered (${problems})`);
    }
    throw new Violation('progress', "the program has not recovered after the operator's choices");
  }

  /** Answers the question of the machine with the most orders. Returns false if none has one. */
  #answer(): boolean {
    const { store } = this.#site;
    const [host] = this.#hosts
      .filter(({ disk }) => disk.run.views[0]?.question)
      .sort((a, b) => b.disk.directory.contents.count - a.disk.directory.contents.count);
    const question = host?.disk.run.views[0]?.question;
    if (host === undefined || !question) return this.#restartIfTold();
    const silent = this.#hosts.find(
      ({ disk }) => !disk.run.views[0]?.problem && disk.run.state === 'standby',
    );
    if (question.id.startsWith('unsaved') && silent !== undefined) {
      throw new Violation(
        'status',
        `${silent.name} does not show the question that ${host.name} shows`,
      );
    }
    const { contents } = host.disk.directory;
    const isLocalBetter =
      contents.isWhole && contains(contents, store.latest?.contents ?? noContents);
    const option = question.options.find(
      ({ choice }) => choice === 'newest' || (choice === 'local') === isLocalBetter,
    );
    this.world.trace(
      () => `-- the operator chooses ${option?.choice ?? 'a restart'} on ${host.name}`,
    );
    if (option?.choice === 'newest' && this.#prng.below(2) === 0 && this.#giveUpInCluster())
      return true;
    if (option === undefined) host.writeRun({ order: 'restart' });
    else host.writeRun({ answers: { ...host.disk.run.answers, [question.id]: option.choice } });
    if (option !== undefined) this.#checkers.onChoice(host);
    return true;
  }

  /** Acts as `--choose newest` does on a machine that has no question. */
  #giveUpInCluster(): boolean {
    const { cluster } = this.#site;
    const { last } = cluster;
    if (last?.end !== 'unsaved') return false;
    cluster.write({ ...last, version: last.version + 1, end: 'open' });
    this.#checkers.onUnsavedGivenUp();
    return true;
  }

  #restartIfTold(): boolean {
    const host = this.#hosts.find((one) =>
      /must be restarted|taken over/.test(one.readProblem() ?? ''),
    );
    host?.writeRun({ order: 'restart' });
    return host !== undefined;
  }

  #pick<T>(choices: readonly T[]): T {
    return choices[this.#prng.below(choices.length)] as T;
  }
}
