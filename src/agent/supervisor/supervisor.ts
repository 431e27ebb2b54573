import { setTimeout as sleep } from 'node:timers/promises';
import { backoffMs, limits } from '../../base/index.ts';
import { aborted } from '../../io/async/index.ts';
import { aliveFile, createAliveFile, removeAliveFile } from './alive-file.ts';
import { claim, type NameClaim, programClaimName } from './claim.ts';
import { type RunCluster, type Tenure, untilEnding } from './cluster.ts';
import { originalEnvironment } from './environment.ts';
import { detectHangs, type HangOptions } from './hang.ts';
import { Health, type HealthPlan } from './health.ts';
import type { DataSync } from './keep/data-sync.ts';
import { linesSinceStart, startNote } from './output/last-lines.ts';
import { Output, type OutputFds } from './output/output.ts';
import type { Print } from './output/printer.ts';
import {
  ageMs,
  findProgramProcesses,
  type ProcessInfo,
  readProcess,
  terminateRun,
} from './processes.ts';
import {
  adoptProgram,
  configErrorStatus,
  findWrapperShell,
  markExitRecorded,
  type ProgramExit,
  readUnrecordedExit,
  type SupervisedProgram,
  startProgram,
} from './program.ts';
import { type RunRecord, readRecord, writeRecord } from './record.ts';
import type { RunDirectory } from './run-directory.ts';
import { StallDetector } from './stall-detector.ts';
import { clearVariablesDigest, ProgramVariables, type VariableSource } from './variables.ts';
import { crashSupervisor, supervisorVariables, Watchdog } from './watchdog.ts';

export type RunPlan = HealthPlan & {
  readonly folder: RunDirectory;
  readonly program: readonly string[];
  /**
   * The command line and the systemd unit that started the run, so that the status can show how to
   * start it again.
   */
  readonly launchedBy: Pick<RunRecord, 'line' | 'unit'>;
  readonly cwd: string;
  /** Added to this process's environment for the program. */
  readonly env: Readonly<Record<string, string>>;
  /** Further variables, whose change restarts the program. */
  readonly variables: VariableSource | null;
  /** Asks the main process to exit. */
  readonly stopSignal: NodeJS.Signals;
  /** The time between the stop signal and SIGKILL. */
  readonly graceMs: number;
  /** The command that restarts this supervisor, or `null` to run without a watchdog. */
  readonly again: readonly string[] | null;
  readonly print: Print;
  readonly hangSigns: HangOptions;
  /** Connects to the cluster, logging changes through `note`. `null` for a local run. */
  readonly join: ((note: (line: string) => void) => RunCluster) | null;
  /**
   * A program that stays unhealthy this long is handed over to a waiting machine, if there is one.
   */
  readonly unhealthyHandoverMs: number;
  /** The data that moves with the program, or `null`. */
  readonly kept: DataSync | null;
};

/**
 * The operator's latest request. It is stored in the run directory, so that a successor supervisor
 * sees it.
 */
export type RunOrder = 'run' | 'stop' | 'restart';

/** Why the current start of the program is over. */
type RunOutcome =
  | { readonly kind: 'ended'; readonly ending: ProgramExit }
  | { readonly kind: 'hangs'; readonly ending: ProgramExit }
  | { readonly kind: 'order' }
  | { readonly kind: 'variables' }
  | { readonly kind: 'turn'; readonly why: string };

/**
 * The interval for polling output and stop or restart requests, and the interval between heartbeats
 * for the watchdog.
 */
const pollIntervalMs = 100;
const heartbeatIntervalMs = 500;
/** The delay between reporting `draining` and sending the stop signal. */
const drainMs = 1000;
/** The run is reported as standby only after waiting this long for the lock. */
const standbyMs = 1000;
/** A second stop request is a duplicate unless it arrives at least this long after the first. */
const duplicateStopMs = 500;

/** Returns true if this process was started to replace a supervisor that died. */
export const isSuccessor = (): boolean => process.env['DOOZER_RUN_SECOND'] !== undefined;

/**
 * Keeps a program running until a stop is requested, or the program exits with the status for a
 * configuration error.
 */
export class Supervisor {
  readonly #plan: RunPlan;
  readonly #mark: string;
  readonly #output: Output;
  readonly #note = (line: string): void => this.#output.note(line);
  readonly #health: Health;
  readonly #environment = originalEnvironment();
  readonly #watchdog: Watchdog | null;
  readonly #stallDetector = new StallDetector();
  readonly #self = readProcess(process.pid);
  /** Aborted to skip the grace period of a stop. */
  readonly #expedite = new AbortController();
  #record: RunRecord;
  /** Aborted when a stop or restart is requested. */
  #ordered = new AbortController();
  #stoppedAtMs: number | null = null;
  #polls = 0;
  #heartbeatAtMs = Number.NEGATIVE_INFINITY;
  #isOver = false;
  #loggedSurvivors = '';
  /** Consecutive deaths without a healthy period between them. */
  #failures = 0;
  #healthySinceMs: number | null = null;
  /** The time of the previous supervisor's last heartbeat. */
  readonly #previousHeartbeatMs: number;
  readonly #cluster: RunCluster | null;
  readonly #variables: ProgramVariables | null;
  /** `null` if the run needs no lock, or this machine does not hold it. */
  #tenure: Tenure | null = null;
  /** When the program was last healthy for long enough, or when this machine acquired the lock. */
  #stableAtMs = performance.now();

  /**
   * The caller must hold the machine-wide lock `supervisorClaimName`, which excludes other
   * supervisors.
   */
  constructor(plan: RunPlan) {
    const { launchedBy, cwd, folder, program } = plan;
    this.#plan = plan;
    this.#previousHeartbeatMs = folder.writtenAtMs('keeper');
    this.#mark = folder.mark();
    this.#output = new Output(folder, plan.print, () => this.#writeHeartbeat());
    this.#writeHeartbeat();
    this.#health = new Health(plan);
    const before = readRecord(folder);
    this.#record = {
      format: 1,
      program,
      ...launchedBy,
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
    this.#watchdog = plan.again && new Watchdog(folder, plan.again, cwd);
    this.#cluster = plan.join?.(this.#note) ?? null;
    if (this.#cluster !== null) {
      this.#record = { ...this.#record, among: this.#cluster.turns === null ? 'many' : 'one' };
    }
    this.#variables =
      plan.variables &&
      new ProgramVariables(plan.variables, {
        runDirectory: folder,
        inherited: this.#environment,
        note: this.#note,
        onProblem: (envProblem) => this.#updateRecord({ envProblem }),
      });
  }

  /** Stops the run gracefully. A second call stops it immediately. */
  stop(): void {
    // The terminal and an intermediate shell may both deliver the same Ctrl-C.
    this.#stoppedAtMs ??= performance.now();
    if (performance.now() - this.#stoppedAtMs > duplicateStopMs) this.#expedite.abort();
    this.#plan.folder.write('order', 'stop');
    this.#ordered.abort();
  }

  /** Resolves with the exit status. */
  async run(): Promise<number> {
    this.#poll();
    const timer = setInterval(() => this.#poll(), pollIntervalMs);
    let status = 0;
    try {
      status = await this.#keepAlive().catch(crashSupervisor);
      await this.#plan.kept?.saveFinal(this.#note, this.#expedite.signal);
      return status;
    } finally {
      await Promise.all([this.#cluster?.close(), this.#variables?.close()]);
      await this.#output.close();
      clearInterval(timer);
      removeAliveFile(this.#plan.folder);
      const isMisconfigured = status === configErrorStatus;
      this.#updateRecord({ state: isMisconfigured ? 'misconfigured' : 'ended', health: null });
      this.#isOver = true;
      this.#writeHeartbeat();
      this.#watchdog?.end();
    }
  }

  async #keepAlive(): Promise<number> {
    const { folder, graceMs } = this.#plan;
    let program = await this.#takeOver();
    for (;;) {
      const order = this.#readOrder();
      if (order !== 'run') {
        await this.#stopGracefully(program);
        program = null;
        this.#output.note(`${folder.name} was stopped on request (${order})`);
        if (order === 'stop') return 0;
        // The operator may have made a different request meanwhile.
        if (this.#readOrder() !== order) continue;
        folder.write('order', 'run');
        this.#failures = 0;
      }
      this.#ordered = new AbortController();
      if (
        program === null &&
        (await this.#untilVariablesKnown()) &&
        (await this.#acquireTenure())
      ) {
        program = await this.#start();
      }
      if (program === null) continue;
      const over = await this.#untilOver(program);
      if (over.kind === 'order') continue;
      const { shell } = program;
      if (over.kind === 'variables') {
        this.#output.note(`restarting ${folder.name}, because its variables have changed`);
        await this.#stopGracefully(program);
        this.#failures = 0;
        program = null;
        continue;
      }
      program = null;
      this.#variables?.endRestart();
      if (over.kind === 'turn') {
        this.#output.note(`${folder.name} must stop on this machine: ${over.why}`);
        await this.#terminate(shell, graceMs);
        await this.#plan.kept?.saveFinal(this.#note, this.#expedite.signal);
        continue;
      }
      await this.#recordDeath(over.ending, shell);
      const isStillRunning = over.kind === 'hangs';
      await this.#terminate(
        shell,
        isStillRunning ? graceMs : Math.min(graceMs, limits.runLeftoverGraceMs),
      );
      if (over.ending.status !== configErrorStatus) await this.#backOff();
      else if (this.#variables === null) return configErrorStatus;
      else await this.#untilVariablesCorrected(this.#variables);
    }
  }

  async #stopGracefully(program: SupervisedProgram | null): Promise<void> {
    this.#updateRecord({ state: 'stopping' });
    if (program === null) return;
    await this.#drain();
    await this.#terminate(program.shell, this.#plan.graceMs);
  }

  /** Returns false if a stop or restart is requested first. */
  async #untilVariablesKnown(): Promise<boolean> {
    if (this.#variables === null) return true;
    if (this.#record.state !== 'standby') this.#updateRecord({ state: 'waiting' });
    return this.#variables.untilKnown(this.#ordered.signal);
  }

  /** Ending the run instead would make one wrong value stop it on every machine for good. */
  async #untilVariablesCorrected(variables: ProgramVariables): Promise<void> {
    const envProblem = 'the program rejects its configuration';
    this.#updateRecord({ envProblem });
    this.#output.note(`waiting for the variables to change: ${envProblem}`);
    await variables.untilChanged(this.#interrupted);
    if (this.#record.envProblem === envProblem) this.#updateRecord({ envProblem: null });
  }

  /**
   * Adopts a program that is already running, if it is the configured one. Otherwise cleans up and
   * returns `null`.
   */
  async #takeOver(): Promise<SupervisedProgram | null> {
    const { cwd, folder, graceMs, program } = this.#plan;
    const shell = findWrapperShell(this.#mark);
    const before = readRecord(folder);
    const turns = this.#cluster?.turns ?? null;
    this.#tenure = shell && turns && (await turns.resumed());
    if (shell !== null && turns !== null && this.#tenure === null) {
      this.#output.note(
        `${folder.name} must stop on this machine: its lock was lost while it was unsupervised`,
      );
      await this.#terminate(shell, 0);
      return null;
    }
    const isSame =
      JSON.stringify([before?.program, before?.cwd]) === JSON.stringify([program, cwd]);
    if (shell !== null && (isSame || isSuccessor())) {
      this.#output.note(`process ${process.pid} now supervises ${folder.name}`);
      this.#plan.kept?.resume(this.#tenure, this.#note);
      return adoptProgram(shell, folder);
    }
    const ranBefore = shell === null && (isSuccessor() || before?.state === 'running');
    const ending = ranBefore ? readUnrecordedExit(folder) : null;
    if (ending !== null) {
      await this.#recordDeath(
        ending,
        null,
        Math.max(this.#previousHeartbeatMs, folder.writtenAtMs('status')),
      );
    }
    await this.#terminate(shell, shell === null ? limits.runLeftoverGraceMs : graceMs);
    return null;
  }

  /**
   * Waits until the program may run on this machine. Returns false if a stop or restart is
   * requested first.
   */
  async #acquireTenure(): Promise<boolean> {
    const turns = this.#cluster?.turns ?? null;
    if (turns === null) return true;
    const standbyTimer = setTimeout(() => this.#standBy(), standbyMs);
    const before = this.#tenure?.token;
    this.#tenure = await turns.next(this.#ordered.signal).finally(() => clearTimeout(standbyTimer));
    if (this.#tenure?.token !== before) this.#stableAtMs = performance.now();
    return this.#tenure !== null;
  }

  #standBy(): void {
    this.#updateRecord({ state: 'standby', health: null });
    this.#output.note(`${this.#plan.folder.name} is on standby: another machine may be running it`);
  }

  /**
   * Starts the program. Returns `null` if a stop or restart is requested first, or the cluster lock
   * is about to be lost.
   */
  async #start(): Promise<SupervisedProgram | null> {
    const { kept } = this.#plan;
    this.#updateRecord({ state: 'waiting' });
    const interrupted = this.#interrupted;
    if (kept !== null && !(await kept.prepare(this.#tenure, this.#note, interrupted))) return null;
    await this.#health.beforeStart();
    // Start the output relays before taking the program's single-instance lock: while this process
    // holds that lock, the status command would mistake it for the program.
    return this.#output.connect((fds) => this.#claimAndStart(fds, interrupted));
  }

  async #claimAndStart(
    fds: OutputFds,
    interrupted: AbortSignal,
  ): Promise<SupervisedProgram | null> {
    const { cwd, folder, program } = this.#plan;
    const name = await this.#claimProgram(interrupted);
    if (name === null) return null;
    if (this.#variables === null) clearVariablesDigest(folder);
    const env: Record<string, string | undefined> = {
      ...this.#environment,
      ...this.#variables?.take(),
      ...this.#plan.env,
      ...this.#tenure?.env,
    };
    for (const variable of supervisorVariables) delete env[variable];
    // Append to the inherited id, so that the processes of a nested `doozer run` are also
    // recognised by the outer supervisor.
    env['DOOZER_RUN_ID'] = [env['DOOZER_RUN_ID'], this.#mark].filter(Boolean).join(' ');
    if (this.#plan.hangSigns.watchdogMs !== null) env['DOOZER_ALIVE'] = createAliveFile(folder);
    const plan = { folder, mark: this.#mark, words: program, cwd, env };
    this.#output.note(startNote(folder.name));
    const started = startProgram(plan, name, fds);
    name.release();
    return started;
  }

  /**
   * Acquires the program's single-instance lock, terminating any process from the previous start
   * that still holds it.
   */
  async #claimProgram(signal: AbortSignal): Promise<NameClaim | null> {
    while (!signal.aborted) {
      const claimed = await claim(programClaimName(this.#mark));
      if (claimed !== null) return claimed;
      await this.#terminate(null, limits.runLeftoverGraceMs);
      await sleep(100, null, { signal }).catch(() => null);
    }
    return null;
  }

  async #untilOver(program: SupervisedProgram): Promise<RunOutcome> {
    const over = new AbortController();
    const ordered = aborted(this.#ordered.signal).then((): RunOutcome => ({ kind: 'order' }));
    const ended = program.ended.then((ending): RunOutcome => ({ kind: 'ended', ending }));
    const turn = untilEnding(this.#tenure).then(
      (reason): RunOutcome => ({ kind: 'turn', why: reason }),
    );
    const changed = this.#variables
      ?.untilRestart(over.signal)
      .then((): RunOutcome => ({ kind: 'variables' }));
    this.#watchHealth(program, over.signal);
    try {
      const hangs = this.#detectHangs(program, over.signal);
      return await Promise.race([ended, ordered, turn, ...hangs, ...(changed ? [changed] : [])]);
    } finally {
      over.abort();
    }
  }

  #watchHealth({ shell }: SupervisedProgram, signal: AbortSignal): void {
    const findOwn = () => findProgramProcesses(this.#mark, shell);
    this.#health.watch(findOwn, signal, (health, result) => {
      this.#updateRecord({ state: 'running', health });
      if (result === null) return;
      this.#healthySinceMs = result === 'passing' ? performance.now() : null;
      this.#cluster?.tell(result, health?.reason);
      if (result === 'passing') this.#variables?.endRestart();
    });
  }

  #detectHangs({ shell }: SupervisedProgram, signal: AbortSignal): readonly Promise<RunOutcome>[] {
    const hangContext = {
      ageMs: shell === null ? 0 : ageMs(shell),
      pace: this.#stallDetector,
      signal,
    };
    return detectHangs(this.#plan.hangSigns, aliveFile(this.#plan.folder), hangContext).map(
      async (sign): Promise<RunOutcome> => {
        const ending = { status: null, why: `hung: ${await sign}` };
        return { kind: 'hangs', ending };
      },
    );
  }

  /** Tells the cluster to stop sending requests, and gives those in flight time to finish. */
  async #drain(): Promise<void> {
    if (this.#cluster === null) return;
    this.#cluster.tell('draining');
    await sleep(drainMs, null, { signal: this.#expedite.signal }).catch(() => null);
  }

  /** Terminates all processes of the run. */
  async #terminate(shell: ProcessInfo | null, graceMs: number): Promise<void> {
    this.#healthySinceMs = null;
    // After a stall, the shell's pid may have been reused by another session.
    const leader = this.#stallDetector.isOnTimeSince(performance.now() - 2000) ? shell : null;
    const first = shell && { shell, signal: this.#plan.stopSignal };
    const run = { leader, first, mark: this.#mark, name: programClaimName(this.#mark) };
    const expediteSignals = [
      this.#expedite.signal,
      ...(this.#tenure === null ? [] : [this.#tenure.over]),
    ];
    const survivors = await terminateRun(run, graceMs, AbortSignal.any(expediteSignals));
    markExitRecorded(this.#plan.folder);
    await this.#output.settle();
    if (survivors.length > 0) this.#logSurvivors(survivors);
  }

  async #backOff(): Promise<void> {
    this.#failures += 1;
    const { respawnMsMax, respawnMsMin } = limits;
    const longest = backoffMs(this.#failures - 2, respawnMsMin, respawnMsMax);
    const pauseMs = this.#failures === 1 ? 0 : longest * (0.5 + Math.random() / 2);
    if (pauseMs === 0) return;
    this.#updateRecord({ nextStart: new Date(Date.now() + pauseMs).toISOString() });
    this.#output.note(`restarting in ${(pauseMs / 1000).toFixed(1)} s`);
    const over = new AbortController();
    const signal = AbortSignal.any([this.#interrupted, over.signal]);
    const paused = sleep(pauseMs, null, { signal }).catch(() => null);
    // New variables may be the fix.
    await Promise.race([paused, this.#variables?.untilChanged(signal) ?? paused]);
    over.abort();
    this.#updateRecord({ nextStart: null });
  }

  /**
   * Aborted when a stop or restart is requested, or this machine has to give up the cluster lock.
   */
  get #interrupted(): AbortSignal {
    const interrupted = [
      this.#ordered.signal,
      ...(this.#tenure === null ? [] : [this.#tenure.ending]),
    ];
    return AbortSignal.any(interrupted);
  }

  #poll(): void {
    this.#stallDetector.tick();
    this.#output.poll();
    if (this.#readOrder() !== 'run') this.#ordered.abort();
    const now = performance.now();
    if (this.#healthySinceMs !== null && now - this.#healthySinceMs >= limits.respawnResetMs) {
      this.#failures = 0;
      this.#stableAtMs = now;
    }
    const isUnhealthy =
      this.#healthySinceMs === null && now - this.#stableAtMs > this.#plan.unhealthyHandoverMs;
    if (isUnhealthy || this.#plan.kept?.isStuck === true) {
      this.#cluster?.turns?.offer();
    }
    this.#polls += 1;
    // Go by time, not by count: on a busy machine, five polls can take as long as the watchdog's
    // timeout.
    if (now - this.#heartbeatAtMs < heartbeatIntervalMs - pollIntervalMs / 2) return;
    this.#heartbeatAtMs = now;
    const isWritten = this.#writeHeartbeat();
    this.#watchdog?.check(isWritten && this.#stallDetector.isOnTimeSince(now - 1000));
  }

  #writeHeartbeat(): boolean {
    const beat = this.#isOver ? 'end' : this.#polls;
    const line = `${process.pid} ${this.#self?.start} ${beat} ${this.#output.checkpoint}`;
    return this.#plan.folder.write('keeper', line);
  }

  #readOrder(): RunOrder {
    // Check the in-memory flag first, because a full disk may have prevented writing the stop
    // request to its file.
    if (this.#stoppedAtMs !== null) return 'stop';
    const order = this.#plan.folder.read('order');
    return order === 'stop' || order === 'restart' ? order : 'run';
  }

  async #recordDeath(
    { why }: ProgramExit,
    shell: ProcessInfo | null,
    atMs = Date.now(),
  ): Promise<void> {
    const { folder } = this.#plan;
    const ranMs = shell && Math.round(ageMs(shell));
    this.#cluster?.tell('failing', `it ${why}`);
    await this.#output.settle();
    const lines = linesSinceStart(folder);
    const lastDeath = { at: new Date(atMs).toISOString(), why, ranMs, lines };
    this.#updateRecord({ state: 'waiting', deaths: this.#record.deaths + 1, lastDeath });
    markExitRecorded(folder);
    this.#output.note(`${folder.name} ${why}`);
  }

  /** Logs the processes that survived SIGKILL, once per distinct set. */
  #logSurvivors(survivors: readonly ProcessInfo[]): void {
    const pids = survivors.map(({ pid }) => pid).join(', ');
    if (pids === this.#loggedSurvivors) return;
    this.#loggedSurvivors = pids;
    this.#output.note(
      `process ${pids} survived SIGKILL; it is stuck in the kernel or belongs to another user`,
    );
  }

  #updateRecord(changes: Partial<RunRecord>): void {
    const isChange = changes.state !== undefined && changes.state !== this.#record.state;
    this.#record = {
      ...this.#record,
      ...(isChange && { since: new Date().toISOString() }),
      ...changes,
    };
    writeRecord(this.#plan.folder, this.#record);
  }
}
