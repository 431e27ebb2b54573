import {
  findRunProblem,
  findUnsaved,
  leaseFractions,
  type RunConfig,
  type StopOptions,
} from '../../src/agent/run-state/index.ts';
import { addOrder } from './contents.ts';
import { type Directory, type Disk, emptyDisk, type RunFiles } from './disk.ts';
import {
  type Condition,
  type Machine,
  type Mistake,
  type Program,
  type Site,
  tickMs,
} from './site.ts';
import { SupervisorModel } from './supervisor-model.ts';

/** The watchdog replaces a supervisor that has been unresponsive for this long. */
const unresponsiveMs = 5000;
/** Files that were not synced reach the disk within this time. */
const writebackMs = 30_000;

/** A machine: its disk, its program, and models of the two watchdogs, which are shell scripts. */
export class Host implements Machine {
  readonly name: string;
  readonly #site: Site;
  readonly #conditions = new Map<Condition, number>();
  disk: Disk = emptyDisk;
  config: RunConfig;
  mistake: Mistake | null = null;
  /** The mistake in the command with which the operator starts the run from now on. */
  nextMistake: Mistake | null = null;
  boot: { readonly id: string; readonly atMs: number } | null = null;
  supervisor: SupervisorModel | null = null;
  hasWatchdog = false;
  hasKnownOldCluster = false;
  program: Program | null = null;
  command: object | null = null;
  /** The lease watchdog's deadline, in ms since boot. */
  #killAtMs: number | null = null;
  #flushed = { run: emptyDisk.run, atMs: 0 };
  #bootCount = 0;
  /** Set while `doozer run --stop` waits. */
  #stopRequestedAtMs: number | null = null;

  constructor(site: Site, name: string) {
    this.#site = site;
    this.name = name;
    const unsavedWaitMs = [null, null, null, null, 30_000, 120_000][site.prng.below(6)] ?? null;
    this.config = { ...site.config, unsavedWaitMs };
  }

  get uptimeMs(): number {
    return this.#site.world.nowMs - (this.boot?.atMs ?? 0);
  }

  get isSupervised(): boolean {
    return this.supervisor !== null || this.hasWatchdog;
  }

  get isConnected(): boolean {
    return this.#site.cluster.isUp && !this.has('partitioned');
  }

  has(condition: Condition): boolean {
    return (this.#conditions.get(condition) ?? 0) > 0;
  }

  count(condition: Condition, change: number): void {
    this.#conditions.set(condition, (this.#conditions.get(condition) ?? 0) + change);
  }

  trace(text: string): void {
    this.#site.world.trace(() => `${this.name} ${text}`);
  }

  writeRun(changes: Partial<RunFiles>): void {
    this.disk = { ...this.disk, run: { ...this.disk.run, ...changes } };
  }

  writeDirectory(changes: Partial<Directory>): void {
    this.disk = { ...this.disk, directory: { ...this.disk.directory, ...changes } };
  }

  /** Boots if necessary, and runs the user's command unless the run has a supervisor. */
  startRun(): void {
    this.boot ??= { id: `${this.name}${++this.#bootCount}`, atMs: this.#site.world.nowMs };
    if (this.supervisor !== null) return;
    if (this.program === null && !this.hasWatchdog) this.mistake = this.nextMistake;
    this.config = {
      ...this.config,
      data: this.mistake === 'noData' ? 'none' : this.#site.config.data,
    };
    this.#stopRequestedAtMs = null;
    this.writeRun({ order: 'run', stopOptions: emptyDisk.run.stopOptions });
    this.#startSupervisor(false);
  }

  /** Acts as `doozer run --stop` does. */
  stopRun(stopOptions: StopOptions): void {
    if (this.boot === null || this.disk.run.order === 'stop') return;
    this.writeRun({ order: 'stop', stopOptions });
    this.#stopRequestedAtMs ??= this.#site.world.nowMs;
  }

  /** Returns the problem that `doozer run NAME` would report. */
  readProblem(): string | null {
    const { phase, refusal, state, views } = this.disk.run;
    return findRunProblem({
      state,
      isRunning: this.program !== null,
      isSupervised: this.isSupervised,
      isSuspended: this.supervisor?.isSuspended === true,
      isFailing: this.has('unhealthy'),
      isQueued: this.#site.cluster.queue.some(({ host }) => host === this.name),
      isSaveFailing: phase?.isSaveFailing,
      refusal,
      kept: views,
      others: this.isConnected ? this.#site.cluster.status : 'does not respond',
    });
  }

  powerOff(): void {
    this.supervisor?.kill();
    this.killProgram();
    this.command = null;
    this.hasWatchdog = false;
    this.#killAtMs = null;
    this.#stopRequestedAtMs = null;
    if (this.boot !== null && this.#site.prng.below(2) === 0) this.writeRun(this.#flushed.run);
    this.boot = null;
    this.hasKnownOldCluster = false;
  }

  replaceDisk(disk: Disk): void {
    this.disk = disk;
    this.#flushed = { run: disk.run, atMs: this.#site.world.nowMs };
  }

  flush(file: 'known' | 'options'): void {
    this.#flushed.run = { ...this.#flushed.run, [file]: this.disk.run[file] };
  }

  startProgram(token: number): void {
    const { checkers, world } = this.#site;
    checkers.onProgramStarted(this, token);
    this.program = { startedAtMs: world.nowMs, exitsAtMs: Number.POSITIVE_INFINITY };
  }

  killProgram(): void {
    if (this.program !== null) this.trace('the program has exited');
    this.program = null;
  }

  /** Follows a renewal as the lease watchdog does. */
  watchLease(endMs: number): void {
    const killAtMs = endMs - this.#site.leaseMs * leaseFractions.kill * 0.8;
    if (killAtMs > this.uptimeMs) this.#killAtMs = killAtMs;
  }

  onRunEnded(): void {
    this.hasKnownOldCluster = false;
    this.hasWatchdog = false;
    this.#killAtMs = null;
  }

  tick(): void {
    if (this.boot === null) return;
    const { nowMs } = this.#site.world;
    if (nowMs - this.#flushed.atMs >= writebackMs)
      this.#flushed = { run: this.disk.run, atMs: nowMs };
    if (this.#killAtMs !== null && this.uptimeMs >= this.#killAtMs) {
      this.#killAtMs = null;
      this.command = null;
      this.killProgram();
    }
    this.#tickProgram(nowMs);
    if (this.hasWatchdog && (this.supervisor?.suspendedMs ?? 0) > unresponsiveMs)
      this.supervisor?.kill();
    if (this.supervisor === null && this.hasWatchdog && !this.has('noSuccessor'))
      this.#startSupervisor(true);
    else this.supervisor?.tick();
    if (this.#stopRequestedAtMs !== null && !this.isSupervised) this.#finishStop();
  }

  #tickProgram(nowMs: number): void {
    const { program } = this;
    if (program === null) return;
    const hasCrashed = this.has('crashing') && nowMs - program.startedAtMs > 2000;
    if (hasCrashed || nowMs >= program.exitsAtMs) return this.killProgram();
    if (this.has('idle') || this.has('diskFrozen')) return;
    this.writeDirectory({ contents: addOrder(this.disk.directory.contents, tickMs) });
    this.#site.checkers.onOrderTaken(this);
  }

  #startSupervisor(isSuccessor: boolean): void {
    this.trace(isSuccessor ? 'a successor starts' : 'the run starts');
    this.hasWatchdog = true;
    this.supervisor = new SupervisorModel(this.#site, this);
    this.supervisor.begin(isSuccessor);
  }

  #finishStop(): void {
    const { checkers, config, world } = this.#site;
    const { phase, stopOptions, views } = this.disk.run;
    const usedMs = world.nowMs - (this.#stopRequestedAtMs ?? 0);
    this.#stopRequestedAtMs = null;
    this.killProgram();
    const isSaved = phase === null || findUnsaved(phase, views).length === 0;
    checkers.onStopReported(this, isSaved, usedMs / (stopOptions.stopMs ?? config.stopMs));
  }
}
