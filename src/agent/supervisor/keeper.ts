import { setTimeout as sleep } from 'node:timers/promises';
import { backoffMs, limits } from '../../base/index.ts';
import { aborted } from '../../io/async/index.ts';
import { aliveFile, createAliveFile, removeAliveFile } from './alive-file.ts';
import { type Claim, claim, programName } from './claim.ts';
import { type Cluster, type Turn, untilEnding } from './cluster.ts';
import { originalEnvironment } from './environment.ts';
import type { RunFolder } from './folder.ts';
import { type HangSigns, hanging } from './hang.ts';
import { Health, type HealthPlan } from './health.ts';
import type { Keeping } from './keep/keeping.ts';
import { linesSinceStart, startNote } from './output/last-lines.ts';
import { Output, type OutputFds } from './output/output.ts';
import type { Print } from './output/printer.ts';
import { Pace } from './pace.ts';
import { ageMs, endRun, type Process, processAt, processesOf } from './processes.ts';
import {
  type Ending,
  endingSeen,
  type Program,
  programIn,
  shellOf,
  startProgram,
  unseenEnding,
  wrongConfiguration,
} from './program.ts';
import { type RunRecord, readRecord, writeRecord } from './record.ts';
import { endAlone, keeperVariables, SecondKeeper } from './second.ts';

export type RunPlan = HealthPlan & {
  readonly folder: RunFolder;
  readonly program: readonly string[];
  /**
   * The command line and the systemd unit that started the run, so that the status can show how to
   * start it again.
   */
  readonly begunBy: Pick<RunRecord, 'line' | 'unit'>;
  readonly cwd: string;
  /** Added to this process's environment for the program. */
  readonly env: Readonly<Record<string, string>>;
  /** Asks the main process to exit. */
  readonly stopSignal: NodeJS.Signals;
  /** The time between the stop signal and SIGKILL. */
  readonly graceMs: number;
  /** The command that restarts this supervisor, or `null` to run without a watchdog. */
  readonly again: readonly string[] | null;
  readonly print: Print;
  readonly hangSigns: HangSigns;
  /** Connects to the cluster, logging changes through `note`. `null` for a local run. */
  readonly join: ((note: (line: string) => void) => Cluster) | null;
  /**
   * A program that stays unhealthy this long is handed over to a waiting machine, if there is one.
   */
  readonly unwellMs: number;
  /** The data that moves with the program, or `null`. */
  readonly kept: Keeping | null;
};

/**
 * The operator's latest request. It is stored in the run directory, so that a successor supervisor
 * sees it.
 */
export type Order = 'run' | 'stop' | 'restart';

/** Why the current start of the program is over. */
type Over =
  | { readonly kind: 'ended'; readonly ending: Ending }
  | { readonly kind: 'hangs'; readonly ending: Ending }
  | { readonly kind: 'order' }
  | { readonly kind: 'turn'; readonly why: string };

/**
 * The interval for polling output and orders, and the interval between heartbeats for the watchdog.
 */
const lookMs = 100;
const beatMs = 500;
/** The delay between reporting `draining` and sending the stop signal. */
const drainMs = 1000;
/** The run is reported as standby only after waiting this long for the lock. */
const standbyMs = 1000;
/** A second stop request is a duplicate unless it arrives at least this long after the first. */
const againMs = 500;

/** Returns true if this process was started to replace a supervisor that died. */
export const isSuccessor = (): boolean => process.env['DOOZER_RUN_SECOND'] !== undefined;

/**
 * Keeps a program running until it is ordered to stop, or the program exits with the status for a
 * configuration error.
 */
export class Keeper {
  readonly #plan: RunPlan;
  readonly #mark: string;
  readonly #output: Output;
  readonly #note = (line: string): void => this.#output.note(line);
  readonly #health: Health;
  readonly #environment = originalEnvironment();
  readonly #second: SecondKeeper | null;
  readonly #pace = new Pace();
  readonly #self = processAt(process.pid);
  /** Aborted to skip the grace period of a stop. */
  readonly #hurry = new AbortController();
  #record: RunRecord;
  /** Aborted when an order arrives. */
  #ordered = new AbortController();
  #stoppedAtMs: number | null = null;
  #looks = 0;
  #beatAtMs = Number.NEGATIVE_INFINITY;
  #isOver = false;
  #leftBefore = '';
  /** Consecutive deaths without a healthy period between them. */
  #failures = 0;
  #wellSinceMs: number | null = null;
  /** The time of the previous supervisor's last heartbeat. */
  readonly #keptUntilMs: number;
  readonly #cluster: Cluster | null;
  /** `null` if the run needs no lock, or this machine does not hold it. */
  #turn: Turn | null = null;
  /** When the program was last healthy for long enough, or when its tenure began. */
  #soundAtMs = performance.now();

  /** The caller must hold the claim on `supervisorClaimName`. */
  constructor(plan: RunPlan) {
    const { begunBy, cwd, folder, program } = plan;
    this.#plan = plan;
    this.#keptUntilMs = folder.writtenAtMs('keeper');
    this.#mark = folder.mark();
    this.#output = new Output(folder, plan.print, () => this.#beat());
    this.#beat();
    this.#health = new Health(plan);
    const before = readRecord(folder);
    this.#record = {
      format: 1,
      program,
      ...begunBy,
      cwd,
      stopSignal: plan.stopSignal,
      state: 'waiting',
      since: new Date().toISOString(),
      health: null,
      nextStart: null,
      deaths: isSuccessor() ? (before?.deaths ?? 0) : 0,
      lastDeath: before?.lastDeath ?? null,
    };
    if (!isSuccessor()) folder.write('order', 'run');
    this.#second = plan.again && new SecondKeeper(folder, plan.again, cwd);
    this.#cluster = plan.join?.(this.#note) ?? null;
    if (this.#cluster !== null) {
      this.#record = { ...this.#record, among: this.#cluster.turns === null ? 'many' : 'one' };
    }
  }

  /** Stops the run gracefully. A second call stops it immediately. */
  stop(): void {
    // The terminal and an intermediate shell may both deliver the same Ctrl-C.
    this.#stoppedAtMs ??= performance.now();
    if (performance.now() - this.#stoppedAtMs > againMs) this.#hurry.abort();
    this.#plan.folder.write('order', 'stop');
    this.#ordered.abort();
  }

  /** Resolves with the exit status. */
  async run(): Promise<number> {
    this.#look();
    const timer = setInterval(() => this.#look(), lookMs);
    let status = 0;
    try {
      status = await this.#keepAlive().catch(endAlone);
      await this.#plan.kept?.leave(this.#note, this.#hurry.signal);
      return status;
    } finally {
      await this.#cluster?.close();
      await this.#output.close();
      clearInterval(timer);
      removeAliveFile(this.#plan.folder);
      const isWrong = status === wrongConfiguration;
      this.#tell({ state: isWrong ? 'misconfigured' : 'ended', health: null });
      this.#isOver = true;
      this.#beat();
      this.#second?.end();
    }
  }

  async #keepAlive(): Promise<number> {
    const { folder, graceMs } = this.#plan;
    let program = await this.#takeOver();
    for (;;) {
      const order = this.#order();
      if (order !== 'run') {
        this.#tell({ state: 'stopping' });
        if (program !== null) {
          await this.#drain();
          await this.#end(program.shell, graceMs);
        }
        program = null;
        this.#output.note(`${folder.name} was stopped on request (${order})`);
        if (order === 'stop') return 0;
        // A different order may have arrived meanwhile.
        if (this.#order() !== order) continue;
        folder.write('order', 'run');
        this.#failures = 0;
      }
      this.#ordered = new AbortController();
      program ??= (await this.#takeTurn()) ? await this.#start() : null;
      if (program === null) continue;
      const over = await this.#untilOver(program);
      if (over.kind === 'order') continue;
      const { shell } = program;
      program = null;
      if (over.kind === 'turn') {
        this.#output.note(`${folder.name} must stop on this machine: ${over.why}`);
        await this.#end(shell, graceMs);
        await this.#plan.kept?.leave(this.#note, this.#hurry.signal);
        continue;
      }
      await this.#noteDeath(over.ending, shell);
      const isThere = over.kind === 'hangs';
      await this.#end(shell, isThere ? graceMs : Math.min(graceMs, limits.runRestMs));
      if (over.ending.status === wrongConfiguration) return wrongConfiguration;
      await this.#pause();
    }
  }

  /**
   * Adopts a program that is already running, if it is the configured one. Otherwise cleans up and
   * returns `null`.
   */
  async #takeOver(): Promise<Program | null> {
    const { cwd, folder, graceMs, program } = this.#plan;
    const shell = shellOf(this.#mark);
    const before = readRecord(folder);
    const turns = this.#cluster?.turns ?? null;
    this.#turn = shell && turns && (await turns.resumed());
    if (shell !== null && turns !== null && this.#turn === null) {
      this.#output.note(
        `${folder.name} must stop on this machine: its lock was lost while it was unsupervised`,
      );
      await this.#end(shell, 0);
      return null;
    }
    const isSame =
      JSON.stringify([before?.program, before?.cwd]) === JSON.stringify([program, cwd]);
    if (shell !== null && (isSame || isSuccessor())) {
      this.#output.note(`process ${process.pid} now supervises ${folder.name}`);
      this.#plan.kept?.resume(this.#turn, this.#note);
      return programIn(shell, folder);
    }
    const ranBefore = shell === null && (isSuccessor() || before?.state === 'running');
    const ending = ranBefore ? unseenEnding(folder) : null;
    if (ending !== null) {
      await this.#noteDeath(
        ending,
        null,
        Math.max(this.#keptUntilMs, folder.writtenAtMs('status')),
      );
    }
    await this.#end(shell, shell === null ? limits.runRestMs : graceMs);
    return null;
  }

  /** Waits until the program may run here. Returns false if an order arrives first. */
  async #takeTurn(): Promise<boolean> {
    const turns = this.#cluster?.turns ?? null;
    if (turns === null) return true;
    const standing = setTimeout(() => this.#standBy(), standbyMs);
    const before = this.#turn?.token;
    this.#turn = await turns.next(this.#ordered.signal).finally(() => clearTimeout(standing));
    if (this.#turn?.token !== before) this.#soundAtMs = performance.now();
    return this.#turn !== null;
  }

  #standBy(): void {
    this.#tell({ state: 'standby', health: null });
    this.#output.note(`${this.#plan.folder.name} is on standby: another machine may be running it`);
  }

  /** Returns `null` if an order arrives or the tenure ends first. */
  async #start(): Promise<Program | null> {
    const { kept } = this.#plan;
    this.#tell({ state: 'waiting' });
    const ends = this.#ends;
    if (kept !== null && !(await kept.prepare(this.#turn, this.#note, ends))) return null;
    await this.#health.beforeStart();
    // Start the relays first: while this process holds the claim, the status would mistake it for
    // the program.
    return this.#output.connect((fds) => this.#claimAndStart(fds, ends));
  }

  async #claimAndStart(fds: OutputFds, ends: AbortSignal): Promise<Program | null> {
    const { cwd, folder, program } = this.#plan;
    const name = await this.#claimProgram(ends);
    if (name === null) return null;
    const env: Record<string, string | undefined> = {
      ...this.#environment,
      ...this.#plan.env,
      ...this.#turn?.env,
    };
    for (const variable of keeperVariables) delete env[variable];
    // A nested run belongs to both runs.
    env['DOOZER_RUN_ID'] = [env['DOOZER_RUN_ID'], this.#mark].filter(Boolean).join(' ');
    if (this.#plan.hangSigns.watchdogMs !== null) env['DOOZER_ALIVE'] = createAliveFile(folder);
    const plan = { folder, mark: this.#mark, words: program, cwd, env };
    this.#output.note(startNote(folder.name));
    const started = startProgram(plan, name, fds);
    name.release();
    return started;
  }

  /** Waits until no process holds the claim of the previous start, terminating any that does. */
  async #claimProgram(signal: AbortSignal): Promise<Claim | null> {
    while (!signal.aborted) {
      const got = await claim(programName(this.#mark));
      if (got !== null) return got;
      await this.#end(null, limits.runRestMs);
      await sleep(100, null, { signal }).catch(() => null);
    }
    return null;
  }

  async #untilOver(program: Program): Promise<Over> {
    const over = new AbortController();
    const ordered = aborted(this.#ordered.signal).then((): Over => ({ kind: 'order' }));
    const ended = program.ended.then((ending): Over => ({ kind: 'ended', ending }));
    const turn = untilEnding(this.#turn).then((why): Over => ({ kind: 'turn', why }));
    this.#beginHealth(program, over.signal);
    try {
      return await Promise.race([ended, ordered, turn, ...this.#hanging(program, over.signal)]);
    } finally {
      over.abort();
    }
  }

  #beginHealth({ shell }: Program, signal: AbortSignal): void {
    const findOwn = () => processesOf(this.#mark, shell);
    this.#health.watch(findOwn, signal, (health, result) => {
      this.#tell({ state: 'running', health });
      if (result === null) return;
      this.#wellSinceMs = result === 'passing' ? performance.now() : null;
      this.#cluster?.tell(result, health?.reason);
    });
  }

  #hanging({ shell }: Program, signal: AbortSignal): readonly Promise<Over>[] {
    const judged = { ageMs: shell === null ? 0 : ageMs(shell), pace: this.#pace, signal };
    return hanging(this.#plan.hangSigns, aliveFile(this.#plan.folder), judged).map(
      async (sign): Promise<Over> => {
        const ending = { status: null, why: `hung: ${await sign}` };
        return { kind: 'hangs', ending };
      },
    );
  }

  /** Tells the cluster to stop sending requests, and gives those in flight time to finish. */
  async #drain(): Promise<void> {
    if (this.#cluster === null) return;
    this.#cluster.tell('draining');
    await sleep(drainMs, null, { signal: this.#hurry.signal }).catch(() => null);
  }

  /** Terminates all processes of the run. */
  async #end(shell: Process | null, graceMs: number): Promise<void> {
    this.#wellSinceMs = null;
    // After a stall, the shell's pid may have been reused by another session.
    const leader = this.#pace.isOnTimeSince(performance.now() - 2000) ? shell : null;
    const first = shell && { shell, signal: this.#plan.stopSignal };
    const run = { leader, first, mark: this.#mark, name: programName(this.#mark) };
    const hurry = [this.#hurry.signal, ...(this.#turn === null ? [] : [this.#turn.over])];
    const left = await endRun(run, graceMs, AbortSignal.any(hurry));
    endingSeen(this.#plan.folder);
    await this.#output.settle();
    if (left.length > 0) this.#noteLeft(left);
  }

  async #pause(): Promise<void> {
    this.#failures += 1;
    const { respawnMsMax, respawnMsMin } = limits;
    const longest = backoffMs(this.#failures - 2, respawnMsMin, respawnMsMax);
    const pauseMs = this.#failures === 1 ? 0 : longest * (0.5 + Math.random() / 2);
    if (pauseMs === 0) return;
    this.#tell({ nextStart: new Date(Date.now() + pauseMs).toISOString() });
    this.#output.note(`restarting in ${(pauseMs / 1000).toFixed(1)} s`);
    await sleep(pauseMs, null, { signal: this.#ends }).catch(() => null);
    this.#tell({ nextStart: null });
  }

  /** Aborted when an order arrives or the tenure is ending. */
  get #ends(): AbortSignal {
    const ends = [this.#ordered.signal, ...(this.#turn === null ? [] : [this.#turn.ending])];
    return AbortSignal.any(ends);
  }

  #look(): void {
    this.#pace.beat();
    this.#output.poll();
    if (this.#order() !== 'run') this.#ordered.abort();
    const now = performance.now();
    if (this.#wellSinceMs !== null && now - this.#wellSinceMs >= limits.respawnWellMs) {
      this.#failures = 0;
      this.#soundAtMs = now;
    }
    const isUnwell = this.#wellSinceMs === null && now - this.#soundAtMs > this.#plan.unwellMs;
    if (isUnwell || this.#plan.kept?.isStuck === true) {
      this.#cluster?.turns?.offer();
    }
    this.#looks += 1;
    // Go by time, not by count: on a busy machine, five polls can take as long as the watchdog's
    // timeout.
    if (now - this.#beatAtMs < beatMs - lookMs / 2) return;
    this.#beatAtMs = now;
    const isWritten = this.#beat();
    this.#second?.look(isWritten && this.#pace.isOnTimeSince(now - 1000));
  }

  #beat(): boolean {
    const beat = this.#isOver ? 'end' : this.#looks;
    const line = `${process.pid} ${this.#self?.start} ${beat} ${this.#output.checkpoint}`;
    return this.#plan.folder.write('keeper', line);
  }

  #order(): Order {
    // The order may not have been written if the disk is full.
    if (this.#stoppedAtMs !== null) return 'stop';
    const order = this.#plan.folder.read('order');
    return order === 'stop' || order === 'restart' ? order : 'run';
  }

  async #noteDeath({ why }: Ending, shell: Process | null, atMs = Date.now()): Promise<void> {
    const { folder } = this.#plan;
    const ranMs = shell && Math.round(ageMs(shell));
    this.#cluster?.tell('failing', `it ${why}`);
    await this.#output.settle();
    const lines = linesSinceStart(folder);
    const lastDeath = { at: new Date(atMs).toISOString(), why, ranMs, lines };
    this.#tell({ state: 'waiting', deaths: this.#record.deaths + 1, lastDeath });
    endingSeen(folder);
    this.#output.note(`${folder.name} ${why}`);
  }

  /** Logs the processes that survived SIGKILL, once per distinct set. */
  #noteLeft(left: readonly Process[]): void {
    const which = left.map(({ pid }) => pid).join(', ');
    if (which === this.#leftBefore) return;
    this.#leftBefore = which;
    this.#output.note(
      `process ${which} survived SIGKILL; it is stuck in the kernel or belongs to another user`,
    );
  }

  #tell(news: Partial<RunRecord>): void {
    const isChange = news.state !== undefined && news.state !== this.#record.state;
    this.#record = {
      ...this.#record,
      ...(isChange && { since: new Date().toISOString() }),
      ...news,
    };
    writeRecord(this.#plan.folder, this.#record);
  }
}
