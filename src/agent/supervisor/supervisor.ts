import { setTimeout as sleep } from 'node:timers/promises';
import { backoffMs, limits } from '../../base/index.ts';
import { waitForAbort } from '../../io/async/index.ts';
import { aliveFile, createAliveFile, removeAliveFile } from './alive-file.ts';
import { acquireName, type NameClaim, programClaimName } from './claim.ts';
import { type RunCluster, type Tenure, untilTenureEnds } from './cluster.ts';
import { originalEnvironment } from './environment.ts';
import { detectHangs, type HangOptions } from './hang.ts';
import { type HealthPlan, ProgramHealth } from './health.ts';
import type { DataSync } from './keep/data-sync.ts';
import { linesSinceStart, startMessage } from './output/last-lines.ts';
import { type OutputFds, ProgramOutput } from './output/output.ts';
import type { Print } from './output/printer.ts';
import {
  findProgramProcesses,
  type ProcessInfo,
  processAgeMs,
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
  readonly runDirectory: RunDirectory;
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
  readonly stopGraceMs: number;
  /** The command that restarts this supervisor, or `null` to run without a watchdog. */
  readonly restartCommand: readonly string[] | null;
  readonly print: Print;
  readonly hangOptions: HangOptions;
  /** Connects to the cluster, logging changes through `note`. `null` for a local run. */
  readonly connectToCluster: ((note: (line: string) => void) => RunCluster) | null;
  /**
   * A program that stays unhealthy this long is handed over to a waiting machine, if there is one.
   */
  readonly unhealthyHandoverMs: number;
  /** The data that moves with the program, or `null`. */
  readonly dataSync: DataSync | null;
};

/**
 * The operator's latest request. It is stored in the run directory, so that a successor supervisor
 * sees it.
 */
export type RunOrder = 'run' | 'stop' | 'restart';

/** Why the current start of the program is over. */
type RunOutcome =
  | { readonly kind: 'ended'; readonly exit: ProgramExit }
  | { readonly kind: 'hangs'; readonly exit: ProgramExit }
  | { readonly kind: 'order' }
  | { readonly kind: 'variables' }
  | { readonly kind: 'tenureEnding'; readonly reason: string };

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
  readonly #processMarker: string;
  readonly #output: ProgramOutput;
  readonly #log = (line: string): void => this.#output.addSupervisorMessage(line);
  readonly #health: ProgramHealth;
  readonly #inheritedEnv = originalEnvironment();
  readonly #watchdog: Watchdog | null;
  readonly #stallDetector = new StallDetector();
  readonly #ownProcess = readProcess(process.pid);
  /** Aborted to skip the grace period of a stop. */
  readonly #skipGrace = new AbortController();
  #record: RunRecord;
  /** Aborted when a stop or restart is requested. */
  #stopOrRestartRequested = new AbortController();
  #stopRequestedAtMs: number | null = null;
  #pollCount = 0;
  #heartbeatAtMs = Number.NEGATIVE_INFINITY;
  #isFinished = false;
  #loggedSurvivors = '';
  /** Consecutive deaths without a healthy period between them. */
  #consecutiveDeaths = 0;
  #healthySinceMs: number | null = null;
  /** The time of the previous supervisor's last heartbeat. */
  readonly #predecessorHeartbeatAtMs: number;
  readonly #cluster: RunCluster | null;
  readonly #variables: ProgramVariables | null;
  /** `null` if the run needs no lock, or this machine does not hold it. */
  #tenure: Tenure | null = null;
  /** When the program was last healthy for long enough, or this machine got the lock and the data. */
  #lastStableAtMs = performance.now();
  #isWaitingToStart = false;

  /**
   * The caller must hold the machine-wide lock `supervisorClaimName`, which excludes other
   * supervisors.
   */
  constructor(plan: RunPlan) {
    const { launchedBy, cwd, runDirectory, program } = plan;
    this.#plan = plan;
    this.#predecessorHeartbeatAtMs = runDirectory.writtenAtMs('keeper');
    this.#processMarker = runDirectory.processMarker();
    this.#output = new ProgramOutput(runDirectory, plan.print, () => this.#writeHeartbeat());
    this.#writeHeartbeat();
    this.#health = new ProgramHealth(plan);
    const before = readRecord(runDirectory);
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
    if (!isSuccessor()) runDirectory.writeFirstLine('order', 'run');
    this.#watchdog = plan.restartCommand && new Watchdog(runDirectory, plan.restartCommand, cwd);
    this.#cluster = plan.connectToCluster?.(this.#log) ?? null;
    if (this.#cluster !== null) {
      this.#record = {
        ...this.#record,
        among: this.#cluster.tenureSource === null ? 'many' : 'one',
      };
    }
    this.#variables =
      plan.variables &&
      new ProgramVariables(plan.variables, {
        runDirectory,
        inheritedEnv: this.#inheritedEnv,
        log: this.#log,
        onProblem: (envProblem) => this.#updateRecord({ envProblem }),
      });
  }

  /** Stops the run gracefully. A second call stops it immediately. */
  stop(): void {
    // The terminal and an intermediate shell may both deliver the same Ctrl-C.
    this.#stopRequestedAtMs ??= performance.now();
    if (performance.now() - this.#stopRequestedAtMs > duplicateStopMs) this.#skipGrace.abort();
    this.#plan.runDirectory.writeFirstLine('order', 'stop');
    this.#stopOrRestartRequested.abort();
  }

  /** Resolves with the exit status. */
  async run(): Promise<number> {
    this.#poll();
    const timer = setInterval(() => this.#poll(), pollIntervalMs);
    let status = 0;
    try {
      status = await this.#keepProgramRunning().catch(crashSupervisor);
      await this.#plan.dataSync?.saveFinal(this.#log, this.#skipGrace.signal);
      return status;
    } finally {
      await Promise.all([this.#cluster?.close(), this.#variables?.close()]);
      await this.#output.close();
      clearInterval(timer);
      removeAliveFile(this.#plan.runDirectory);
      const isMisconfigured = status === configErrorStatus;
      this.#updateRecord({ state: isMisconfigured ? 'misconfigured' : 'ended', health: null });
      this.#isFinished = true;
      this.#writeHeartbeat();
      this.#watchdog?.kill();
    }
  }

  async #keepProgramRunning(): Promise<number> {
    const { runDirectory, stopGraceMs } = this.#plan;
    let program = await this.#adoptRunningProgram();
    for (;;) {
      const order = this.#readOperatorRequest();
      if (order !== 'run') {
        await this.#stopGracefully(program);
        program = null;
        this.#output.addSupervisorMessage(`${runDirectory.name} was stopped on request (${order})`);
        if (order === 'stop') return 0;
        // The operator may have made a different request meanwhile.
        if (this.#readOperatorRequest() !== order) continue;
        runDirectory.writeFirstLine('order', 'run');
        this.#consecutiveDeaths = 0;
      }
      this.#stopOrRestartRequested = new AbortController();
      if (
        program === null &&
        (await this.#untilVariablesKnown()) &&
        (await this.#acquireTenure())
      ) {
        program = await this.#startProgram();
        if (program === null) this.#logInterruptedStart();
      }
      if (program === null) continue;
      const over = await this.#waitForOutcome(program);
      if (over.kind === 'order') continue;
      const { wrapperShell } = program;
      if (over.kind === 'variables') {
        this.#output.addSupervisorMessage(
          `restarting ${runDirectory.name}, because its variables have changed`,
        );
        await this.#stopGracefully(program);
        this.#consecutiveDeaths = 0;
        program = null;
        continue;
      }
      program = null;
      this.#variables?.unlockRestart();
      if (over.kind === 'tenureEnding') {
        this.#output.addSupervisorMessage(
          `${runDirectory.name} must stop on this machine: ${over.reason}`,
        );
        await this.#terminate(wrapperShell, stopGraceMs);
        await this.#plan.dataSync?.saveFinal(this.#log, this.#skipGrace.signal);
        continue;
      }
      await this.#recordDeath(over.exit, wrapperShell);
      const isStillRunning = over.kind === 'hangs';
      await this.#terminate(
        wrapperShell,
        isStillRunning ? stopGraceMs : Math.min(stopGraceMs, limits.runLeftoverGraceMs),
      );
      if (over.exit.status !== configErrorStatus) await this.#backOff();
      else if (this.#variables === null) return configErrorStatus;
      else await this.#untilVariablesCorrected(this.#variables);
    }
  }

  async #stopGracefully(program: SupervisedProgram | null): Promise<void> {
    this.#updateRecord({ state: 'stopping' });
    if (program === null) return;
    await this.#drainRequests();
    await this.#terminate(program.wrapperShell, this.#plan.stopGraceMs);
  }

  /** Returns false if a stop or restart is requested first. */
  async #untilVariablesKnown(): Promise<boolean> {
    if (this.#variables === null) return true;
    if (this.#record.state !== 'standby') this.#updateRecord({ state: 'waiting' });
    return this.#variables.untilKnown(this.#stopOrRestartRequested.signal);
  }

  /** Ending the run instead would make one wrong value stop it on every machine for good. */
  async #untilVariablesCorrected(variables: ProgramVariables): Promise<void> {
    const envProblem = 'the program rejects its configuration';
    this.#updateRecord({ envProblem });
    this.#output.addSupervisorMessage(`waiting for the variables to change: ${envProblem}`);
    await variables.untilChanged(this.#interruptSignal);
    if (this.#record.envProblem === envProblem) this.#updateRecord({ envProblem: null });
  }

  /**
   * Adopts a program that is already running, if it is the configured one. Otherwise cleans up and
   * returns `null`.
   */
  async #adoptRunningProgram(): Promise<SupervisedProgram | null> {
    const { cwd, runDirectory, stopGraceMs, program } = this.#plan;
    const shell = findWrapperShell(this.#processMarker);
    const before = readRecord(runDirectory);
    const turns = this.#cluster?.tenureSource ?? null;
    this.#tenure = shell && turns && (await turns.resumeTenure());
    if (shell !== null && turns !== null && this.#tenure === null) {
      this.#output.addSupervisorMessage(
        `${runDirectory.name} must stop on this machine: its lock was lost while it was unsupervised`,
      );
      await this.#terminate(shell, 0);
      return null;
    }
    const isSame =
      JSON.stringify([before?.program, before?.cwd]) === JSON.stringify([program, cwd]);
    if (shell !== null && (isSame || isSuccessor())) {
      this.#output.addSupervisorMessage(
        `process ${process.pid} now supervises ${runDirectory.name}`,
      );
      this.#plan.dataSync?.resume(this.#tenure, this.#log);
      return adoptProgram(shell, runDirectory);
    }
    const ranBefore = shell === null && (isSuccessor() || before?.state === 'running');
    const ending = ranBefore ? readUnrecordedExit(runDirectory) : null;
    if (ending !== null) {
      await this.#recordDeath(
        ending,
        null,
        Math.max(this.#predecessorHeartbeatAtMs, runDirectory.writtenAtMs('status')),
      );
    }
    await this.#terminate(shell, shell === null ? limits.runLeftoverGraceMs : stopGraceMs);
    return null;
  }

  /**
   * Waits until the program may run on this machine. Returns false if a stop or restart is
   * requested first.
   */
  async #acquireTenure(): Promise<boolean> {
    const turns = this.#cluster?.tenureSource ?? null;
    if (turns === null) return true;
    // The tenure may also end between two starts.
    if (this.#tenure?.stopSignal.aborted)
      await this.#plan.dataSync?.saveFinal(this.#log, this.#skipGrace.signal);
    const standbyTimer = setTimeout(() => this.#reportStandby(), standbyMs);
    const before = this.#tenure?.fencingToken;
    this.#tenure = await this.#waitToStart(
      turns.waitForTenure(this.#stopOrRestartRequested.signal),
    ).finally(() => clearTimeout(standbyTimer));
    if (this.#tenure?.fencingToken !== before) this.#lastStableAtMs = performance.now();
    return this.#tenure !== null;
  }

  /** Time spent waiting for the lock or the data does not count as unhealthy. */
  async #waitToStart<T>(wait: Promise<T>): Promise<T> {
    this.#isWaitingToStart = true;
    try {
      return await wait;
    } finally {
      this.#isWaitingToStart = false;
    }
  }

  #logInterruptedStart(): void {
    const signal = this.#tenure?.stopSignal;
    if (signal?.aborted)
      this.#log(`${this.#plan.runDirectory.name} does not start on this machine: ${signal.reason}`);
  }

  #reportStandby(): void {
    this.#updateRecord({ state: 'standby', health: null });
    this.#output.addSupervisorMessage(
      `${this.#plan.runDirectory.name} is on standby: another machine may be running it`,
    );
  }

  /**
   * Starts the program. Returns `null` if a stop or restart is requested first, or the cluster lock
   * is about to be lost.
   */
  async #startProgram(): Promise<SupervisedProgram | null> {
    const { dataSync } = this.#plan;
    this.#updateRecord({ state: 'waiting' });
    const interrupted = this.#interruptSignal;
    const loading = dataSync?.prepare(this.#tenure, this.#log, interrupted);
    if (loading !== undefined && !(await this.#waitToStart(loading))) return null;
    await this.#health.probePortBeforeStart();
    return this.#output.startWithRelays((fds) => this.#claimAndStart(fds, interrupted));
  }

  async #claimAndStart(
    fds: OutputFds,
    interrupted: AbortSignal,
  ): Promise<SupervisedProgram | null> {
    const { cwd, runDirectory, program } = this.#plan;
    const name = await this.#acquireProgramLock(interrupted);
    if (name === null) return null;
    if (this.#variables === null) clearVariablesDigest(runDirectory);
    const env: Record<string, string | undefined> = {
      ...this.#inheritedEnv,
      ...this.#variables?.takeForStart(),
      ...this.#plan.env,
      ...this.#tenure?.env,
    };
    for (const variable of supervisorVariables) delete env[variable];
    // Append to the inherited id, so that the processes of a nested `doozer run` are also
    // recognised by the outer supervisor.
    env['DOOZER_RUN_ID'] = [env['DOOZER_RUN_ID'], this.#processMarker].filter(Boolean).join(' ');
    if (this.#plan.hangOptions.watchdogMs !== null)
      env['DOOZER_ALIVE'] = createAliveFile(runDirectory);
    const plan = { runDirectory, processMarker: this.#processMarker, argv: program, cwd, env };
    this.#output.addSupervisorMessage(startMessage(runDirectory.name));
    const started = startProgram(plan, name, fds);
    name.release();
    return started;
  }

  /**
   * Acquires the program's single-instance lock, terminating any process from the previous start
   * that still holds it.
   */
  async #acquireProgramLock(signal: AbortSignal): Promise<NameClaim | null> {
    while (!signal.aborted) {
      const claimed = await acquireName(programClaimName(this.#processMarker));
      if (claimed !== null) return claimed;
      await this.#terminate(null, limits.runLeftoverGraceMs);
      await sleep(100, null, { signal }).catch(() => null);
    }
    return null;
  }

  async #waitForOutcome(program: SupervisedProgram): Promise<RunOutcome> {
    const over = new AbortController();
    const ordered = waitForAbort(this.#stopOrRestartRequested.signal).then(
      (): RunOutcome => ({ kind: 'order' }),
    );
    const ended = program.exited.then((exit): RunOutcome => ({ kind: 'ended', exit }));
    const turn = untilTenureEnds(this.#tenure).then(
      (reason): RunOutcome => ({ kind: 'tenureEnding', reason }),
    );
    const changed = this.#variables
      ?.untilChangedAndRestartLocked(over.signal)
      .then((): RunOutcome => ({ kind: 'variables' }));
    this.#watchHealth(program, over.signal);
    try {
      const hangs = this.#detectHangs(program, over.signal);
      return await Promise.race([ended, ordered, turn, ...hangs, ...(changed ? [changed] : [])]);
    } finally {
      over.abort();
    }
  }

  #watchHealth({ wrapperShell }: SupervisedProgram, signal: AbortSignal): void {
    const findOwn = () => findProgramProcesses(this.#processMarker, wrapperShell);
    this.#health.watch(findOwn, signal, (health, result) => {
      this.#updateRecord({ state: 'running', health });
      if (result === null) return;
      this.#healthySinceMs = result === 'passing' ? performance.now() : null;
      this.#cluster?.reportHealth(result, health?.reason);
      if (result === 'passing') this.#variables?.unlockRestart();
    });
  }

  #detectHangs(
    { wrapperShell }: SupervisedProgram,
    signal: AbortSignal,
  ): readonly Promise<RunOutcome>[] {
    const hangContext = {
      programAgeMs: wrapperShell === null ? 0 : processAgeMs(wrapperShell),
      stallDetector: this.#stallDetector,
      signal,
    };
    return detectHangs(this.#plan.hangOptions, aliveFile(this.#plan.runDirectory), hangContext).map(
      async (sign): Promise<RunOutcome> => {
        const exit = { status: null, reason: `hung: ${await sign}` };
        return { kind: 'hangs', exit };
      },
    );
  }

  /** Tells the cluster to stop sending requests, and gives those in flight time to finish. */
  async #drainRequests(): Promise<void> {
    if (this.#cluster === null) return;
    this.#cluster.reportHealth('draining');
    await sleep(drainMs, null, { signal: this.#skipGrace.signal }).catch(() => null);
  }

  /** Terminates all processes of the run. */
  async #terminate(shell: ProcessInfo | null, graceMs: number): Promise<void> {
    this.#healthySinceMs = null;
    // After a stall, the shell's pid may have been reused by another session.
    const sessionLeader = this.#stallDetector.hasNoStallSince(performance.now() - 2000)
      ? shell
      : null;
    const mainProcessStop = shell && { shell, signal: this.#plan.stopSignal };
    const run = {
      sessionLeader,
      mainProcessStop,
      processMarker: this.#processMarker,
      lockSocketName: programClaimName(this.#processMarker),
    };
    const expediteSignals = [
      this.#skipGrace.signal,
      ...(this.#tenure === null ? [] : [this.#tenure.killSignal]),
    ];
    const survivors = await terminateRun(run, graceMs, AbortSignal.any(expediteSignals));
    markExitRecorded(this.#plan.runDirectory);
    await this.#output.waitForLastOutput();
    if (survivors.length > 0) this.#logSurvivors(survivors);
  }

  async #backOff(): Promise<void> {
    this.#consecutiveDeaths += 1;
    const { respawnMsMax, respawnMsMin } = limits;
    const longest = backoffMs(this.#consecutiveDeaths - 2, respawnMsMin, respawnMsMax);
    const pauseMs = this.#consecutiveDeaths === 1 ? 0 : longest * (0.5 + Math.random() / 2);
    if (pauseMs === 0) return;
    this.#updateRecord({ nextStart: new Date(Date.now() + pauseMs).toISOString() });
    this.#output.addSupervisorMessage(`restarting in ${(pauseMs / 1000).toFixed(1)} s`);
    const over = new AbortController();
    const signal = AbortSignal.any([this.#interruptSignal, over.signal]);
    const paused = sleep(pauseMs, null, { signal }).catch(() => null);
    // New variables may be the fix.
    await Promise.race([paused, this.#variables?.untilChanged(signal) ?? paused]);
    over.abort();
    this.#updateRecord({ nextStart: null });
  }

  /**
   * Aborted when a stop or restart is requested, or this machine has to give up the cluster lock.
   */
  get #interruptSignal(): AbortSignal {
    const interrupted = [
      this.#stopOrRestartRequested.signal,
      ...(this.#tenure === null ? [] : [this.#tenure.stopSignal]),
    ];
    return AbortSignal.any(interrupted);
  }

  #poll(): void {
    this.#stallDetector.tick();
    this.#output.poll();
    if (this.#readOperatorRequest() !== 'run') this.#stopOrRestartRequested.abort();
    const now = performance.now();
    if (this.#healthySinceMs !== null && now - this.#healthySinceMs >= limits.respawnResetMs) {
      this.#consecutiveDeaths = 0;
      this.#lastStableAtMs = now;
    }
    if (this.#isWaitingToStart) this.#lastStableAtMs = now;
    const isUnhealthy =
      this.#healthySinceMs === null && now - this.#lastStableAtMs > this.#plan.unhealthyHandoverMs;
    const isStuck = this.#plan.dataSync?.isStuck === true;
    this.#cluster?.tenureSource?.setHandoverOffer(isUnhealthy || isStuck);
    this.#pollCount += 1;
    // Go by time, not by count: on a busy machine, five polls can take as long as the watchdog's
    // timeout.
    if (now - this.#heartbeatAtMs < heartbeatIntervalMs - pollIntervalMs / 2) return;
    this.#heartbeatAtMs = now;
    const isWritten = this.#writeHeartbeat();
    this.#watchdog?.ensureRunning(isWritten && this.#stallDetector.hasNoStallSince(now - 1000));
  }

  #writeHeartbeat(): boolean {
    const beat = this.#isFinished ? 'end' : this.#pollCount;
    const line = `${process.pid} ${this.#ownProcess?.start} ${beat} ${this.#output.checkpoint}`;
    return this.#plan.runDirectory.writeFirstLine('keeper', line);
  }

  #readOperatorRequest(): RunOrder {
    // Check the in-memory flag first, because a full disk may have prevented writing the stop
    // request to its file.
    if (this.#stopRequestedAtMs !== null) return 'stop';
    const order = this.#plan.runDirectory.readFirstLine('order');
    return order === 'stop' || order === 'restart' ? order : 'run';
  }

  async #recordDeath(
    { reason }: ProgramExit,
    shell: ProcessInfo | null,
    atMs = Date.now(),
  ): Promise<void> {
    const { runDirectory } = this.#plan;
    const ranMs = shell && Math.round(processAgeMs(shell));
    this.#cluster?.reportHealth('failing', `it ${reason}`);
    await this.#output.waitForLastOutput();
    const lines = linesSinceStart(runDirectory);
    const lastDeath = { at: new Date(atMs).toISOString(), why: reason, ranMs, lines };
    this.#updateRecord({ state: 'waiting', deaths: this.#record.deaths + 1, lastDeath });
    markExitRecorded(runDirectory);
    this.#output.addSupervisorMessage(`${runDirectory.name} ${reason}`);
  }

  /** Logs the processes that survived SIGKILL, once per distinct set. */
  #logSurvivors(survivors: readonly ProcessInfo[]): void {
    const pids = survivors.map(({ pid }) => pid).join(', ');
    if (pids === this.#loggedSurvivors) return;
    this.#loggedSurvivors = pids;
    this.#output.addSupervisorMessage(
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
    writeRecord(this.#plan.runDirectory, this.#record);
  }
}
