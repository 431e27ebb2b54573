import { type DataSync, RunLoop } from '../run-loop/index.ts';
import {
  configErrorStatus,
  type Inheritance,
  type RunConfig,
  type RunOrder,
  type RunState,
  toHolderProblem,
  toShownState,
  toStoredPhase,
  wantsLock,
} from '../run-state/index.ts';
import { removeAliveFile } from './alive-file.ts';
import { identifyBoot, sinceBootMs } from './boot.ts';
import type { ClusterListener, RunCluster } from './cluster.ts';
import { originalEnvironment } from './environment.ts';
import { isSuccessor, toInheritedPhase } from './inheritance.ts';
import { createDataSync, type DataOptions, noData } from './keep/create-data-sync.ts';
import { recordRunWithoutData } from './keep/stored-options.ts';
import { LeaseWatchdog } from './lease-watchdog.ts';
import { defaultStopOptions, readOrder, readStopOptions, writeOrder } from './orders.ts';
import { ProgramOutput } from './output/output.ts';
import type { Print } from './output/printer.ts';
import { type ProcessInfo, readProcess } from './processes.ts';
import { findWrapperShell, readUnrecordedExit } from './program.ts';
import { type ProgramOptions, ProgramProcesses } from './program-control.ts';
import { RecordFile, type RunRecord, readRecord } from './record.ts';
import { StallDetector } from './stall-detector.ts';
import { ProgramVariables, type VariableSource } from './variables.ts';
import { crashSupervisor, Watchdog } from './watchdog.ts';

export type RunPlan = ProgramOptions &
  Pick<
    RunConfig,
    'drainMs' | 'stopGraceMs' | 'stopMs' | 'unhealthyHandoverMs' | 'unsavedWaitMs'
  > & {
    /**
     * The command line and the systemd unit that started the run, so that the status can show how to
     * start it again.
     */
    readonly launchedBy: Pick<RunRecord, 'line' | 'unit'>;
    /** Further variables, whose change restarts the program. */
    readonly variables: VariableSource | null;
    /** The command that restarts this supervisor, or `null` to run without a watchdog. */
    readonly restartCommand: readonly string[] | null;
    readonly print: Print;
    /** `null` for a local run. */
    readonly connectToCluster: ((listener: ClusterListener) => RunCluster) | null;
    /** The variables that locate the cluster, for the commands that save and load. */
    readonly clusterEnv: Readonly<Record<string, string>>;
    /** The data that moves with the program, or `null`. */
    readonly data: DataOptions | null;
  };

/**
 * The interval for polling output, orders and deadlines, and the interval between heartbeats for the
 * watchdog.
 */
const pollIntervalMs = 100;
const heartbeatIntervalMs = 500;
/** A second stop request is a duplicate unless it arrives at least this long after the first. */
const duplicateStopMs = 500;
/** How long a stopped run waits for the reader of its output, and how long after a signal during that wait. */
const stoppedDrainMs = 10_000;
const interruptedDrainMs = 500;

/** Connects the decisions of `RunLoop` to this machine's processes and files, and to the cluster. */
export class Supervisor {
  readonly #plan: RunPlan;
  readonly #boot: string;
  readonly #output: ProgramOutput;
  readonly #log = (line: string): void => this.#output.addSupervisorMessage(line);
  readonly #record: RecordFile;
  readonly #watchdog: Watchdog | null;
  readonly #leaseWatchdog: LeaseWatchdog;
  readonly #stallDetector = new StallDetector();
  readonly #ownProcess = readProcess(process.pid);
  readonly #cluster: RunCluster | null;
  readonly #variables: ProgramVariables | null;
  readonly #program: ProgramProcesses;
  readonly #predecessor: {
    readonly record: RunRecord | null;
    readonly shell: ProcessInfo | null;
    readonly heartbeatAtMs: number;
  };
  #loop: RunLoop | null = null;
  #data: DataSync | null = null;
  #stopRequestedAtMs: number | null = null;
  /** The wait for the reader of the output, once the program has ended. */
  #drain: { endMs: number; readonly giveUp: () => void } | null = null;
  #pollCount = 0;
  #heartbeatAtMs = Number.NEGATIVE_INFINITY;
  #isFinished = false;

  /**
   * The caller must hold the machine-wide lock `supervisorLockName`, which excludes other
   * supervisors.
   */
  constructor(plan: RunPlan) {
    const { launchedBy, cwd, runDirectory, program, stopMs, stopSignal } = plan;
    const before = readRecord(runDirectory);
    const shell = findWrapperShell(runDirectory.processMarker());
    this.#plan = plan;
    this.#boot = identifyBoot(runDirectory);
    this.#predecessor = {
      record: before,
      shell,
      heartbeatAtMs: runDirectory.writtenAtMs('keeper'),
    };
    this.#output = new ProgramOutput(runDirectory, plan.print, () => this.#writeHeartbeat());
    this.#writeHeartbeat();
    if (!isSuccessor()) writeOrder(runDirectory, 'run');
    this.#watchdog = plan.restartCommand && new Watchdog(runDirectory, plan.restartCommand, cwd);
    this.#leaseWatchdog = new LeaseWatchdog(runDirectory);
    this.#cluster =
      plan.connectToCluster?.({
        boot: this.#boot,
        hasSurvivor: isSuccessor() || shell !== null,
        log: this.#log,
        onLeaseChanged: () => this.#readInputs(),
        onRecordChanged: () => void this.#loop?.observeRecord(),
        onFatal: (error) => this.#loop?.fail(error),
      }) ?? null;
    this.#record = new RecordFile(runDirectory, {
      format: 1,
      program,
      ...launchedBy,
      cwd,
      stopSignal,
      stopMs,
      ...(this.#cluster && { among: this.#cluster.lock === null ? 'many' : 'one' }),
      state: 'waiting',
      since: new Date().toISOString(),
      health: null,
      nextStart: null,
      deaths: isSuccessor() ? (before?.deaths ?? 0) : 0,
      lastDeath: before?.lastDeath ?? null,
    });
    this.#variables =
      plan.variables &&
      new ProgramVariables(plan.variables, {
        runDirectory,
        inheritedEnv: originalEnvironment(),
        stopMs,
        log: this.#log,
        onProblem: (envProblem) => this.#record.update({ envProblem }),
      });
    this.#program = new ProgramProcesses(plan, {
      output: this.#output,
      record: this.#record,
      stallDetector: this.#stallDetector,
      variables: this.#variables,
      createLockEnv: (token) => this.#cluster?.lock?.createEnv(token) ?? {},
      inheritedShell: shell,
    });
  }

  /** Stops the run gracefully. A second call stops it immediately. */
  stop(): void {
    // The terminal and an intermediate shell may both deliver the same Ctrl-C.
    const isFirst = this.#stopRequestedAtMs === null;
    this.#stopRequestedAtMs ??= performance.now();
    const isRepeated = performance.now() - this.#stopRequestedAtMs > duplicateStopMs;
    if (isRepeated) this.#loop?.dispatch({ kind: 'expedite' });
    if (isFirst || isRepeated) this.#limitDrain(interruptedDrainMs);
    this.#plan.runDirectory.writeFirstLine('order', 'stop');
    this.#readInputs();
  }

  /** Resolves with the exit status. @throws ClusterError if the run is rejected for good. */
  async run(): Promise<number> {
    const timer = setInterval(() => this.#poll(), pollIntervalMs);
    const { error, status } = await new Promise<{ status: number; error: unknown }>((resolve) => {
      this.#begin((status, error) => resolve({ status, error }));
    }).catch(crashSupervisor);
    await Promise.all([this.#cluster?.close(), this.#variables?.close()]);
    this.#leaseWatchdog.kill();
    const givenUp = Promise.withResolvers<void>();
    this.#drain = { endMs: Number.POSITIVE_INFINITY, giveUp: givenUp.resolve };
    await this.#output.close(givenUp.promise);
    clearInterval(timer);
    removeAliveFile(this.#plan.runDirectory);
    const state = status === configErrorStatus ? 'misconfigured' : 'ended';
    this.#record.update({ state, health: null });
    this.#isFinished = true;
    this.#writeHeartbeat();
    this.#watchdog?.kill();
    if (error !== null) throw error;
    return status;
  }

  #begin(onEnded: (status: number, error: unknown) => void): void {
    const { clusterEnv, data, runDirectory, stopGraceMs, stopMs, unhealthyHandoverMs } = this.#plan;
    const lock = this.#cluster?.lock ?? null;
    const config: RunConfig = {
      name: runDirectory.name,
      needsLock: lock !== null,
      leaseMs: lock?.lengthMs ?? 0,
      isRegistered: this.#cluster !== null,
      data: data === null ? 'none' : data.commands === null ? 'fenced' : 'unfenced',
      hasVariables: this.#variables !== null,
      drainMs: this.#plan.drainMs,
      stopGraceMs,
      stopMs,
      unhealthyHandoverMs,
      unsavedWaitMs: this.#plan.unsavedWaitMs,
    };
    // A predecessor with --one may have left its watchdog, whose lease no process renews any more.
    if (lock === null) this.#leaseWatchdog.kill();
    const found = this.#inherit();
    this.#recordPredecessorsDeath();
    // A run with a lock but no data reads the record too, in case the other machines have data.
    if (data !== null || lock !== null) {
      this.#data = createDataSync(data ?? noData, {
        runDirectory,
        boot: this.#boot,
        log: this.#log,
        createEnv: (token) => ({ ...clusterEnv, ...lock?.createEnv(token) }),
        readCluster: lock?.readCluster ?? null,
      });
    } else recordRunWithoutData(runDirectory);
    const loop = new RunLoop(config, found, {
      nowMs: sinceBootMs,
      random: Math.random,
      show: (state) => this.#show(state),
      log: this.#log,
      acknowledgeRestart: () => {
        // The next poll must not read the same order again.
        runDirectory.writer.allowDeferral(false);
        // The operator may have made a different request meanwhile.
        if (readOrder(runDirectory) === 'restart') runDirectory.writeFirstLine('order', 'run');
      },
      releaseLock: () => lock?.release(),
      program: this.#program,
      data: this.#data,
      onEnded,
      onCrash: (error) => void crashSupervisor(error),
    });
    this.#loop = loop;
    void this.#variables
      ?.untilKnown()
      .then((isKnown) => isKnown && loop.dispatch({ kind: 'variablesKnown' }));
    this.#poll();
  }

  #inherit(): Inheritance {
    const { cwd, program, runDirectory } = this.#plan;
    const { record, shell } = this.#predecessor;
    const lock = this.#cluster?.lock ?? null;
    const isSame =
      JSON.stringify([record?.program, record?.cwd]) === JSON.stringify([program, cwd]);
    return {
      boot: this.#boot,
      isSuccessor: isSuccessor(),
      stored: toInheritedPhase(record, this.#boot),
      lease: lock?.lease ?? null,
      program: shell === null ? 'none' : isSame || isSuccessor() ? 'same' : 'other',
      order: this.#readOrder(),
      stopOptions: readStopOptions(runDirectory),
    };
  }

  /** Records an exit that happened while no supervisor was running. */
  #recordPredecessorsDeath(): void {
    const { runDirectory } = this.#plan;
    const { heartbeatAtMs, record, shell } = this.#predecessor;
    const ranBefore = shell === null && (isSuccessor() || record?.state === 'running');
    const exit = ranBefore ? readUnrecordedExit(runDirectory) : null;
    if (exit === null) return;
    this.#program.inheritDeath(exit, Math.max(heartbeatAtMs, runDirectory.writtenAtMs('status')));
  }

  #show(state: RunState): void {
    const { phase, saves, tenure } = state;
    const shown = toShownState(state);
    // A blocked write would let the lock expire, and a standby start without the unsaved changes.
    // `ProgramProcesses` delays a start or stop until its phase is stored, for a successor.
    const isUnsaved = saves.isOwed && saves.token === tenure?.token && phase.kind !== 'ended';
    this.#plan.runDirectory.writer.allowDeferral(
      state.config.needsLock && (phase.kind === 'running' || isUnsaved),
    );
    this.#record.update({
      state: shown,
      phase: toStoredPhase(state, this.#boot),
      refusal: state.refusal?.reason ?? null,
      ...(shown === 'standby' && { health: null }),
      ...(phase.kind !== 'backingOff' && { nextStart: null }),
    });
    this.#reportHealth(state);
    const problem = toHolderProblem(state, this.#data?.hasQuestion === true);
    this.#cluster?.lock?.update(wantsLock(state), problem);
    if (phase.kind === 'starting') this.#watchLease();
  }

  #reportHealth({ instance }: RunState): void {
    const portTaken = instance?.state === 'failing' && this.#program.isPortTaken;
    this.#cluster?.reportHealth(instance && { ...instance, portTaken });
  }

  #watchLease(): void {
    const lock = this.#cluster?.lock;
    if (lock?.lease) this.#leaseWatchdog.watch(lock.lease, lock.isStored, sinceBootMs());
  }

  #readInputs(): void {
    const loop = this.#loop;
    if (loop === null || loop.state.phase.kind === 'ended') return;
    const order = this.#readOrder();
    const options =
      order === 'stop' ? readStopOptions(this.#plan.runDirectory) : defaultStopOptions;
    const lock = this.#cluster?.lock;
    if (lock) {
      const { cluster, lease, longestLeaseMs } = lock;
      loop.dispatch({ kind: 'lease', lease, cluster, longestLeaseMs });
    }
    if (order !== 'run') loop.dispatch({ kind: 'order', order, options });
    loop.tick();
    this.#reportHealth(loop.state);
    this.#watchLease();
  }

  #readOrder(): RunOrder {
    // A full disk may have prevented writing the request to its file.
    return this.#stopRequestedAtMs === null ? readOrder(this.#plan.runDirectory) : 'stop';
  }

  /** Gives the reader at most `ms` more, if the run waits for it. */
  #limitDrain(ms: number): void {
    const drain = this.#drain;
    if (drain === null) return;
    drain.endMs = Math.min(drain.endMs, performance.now() + ms);
    if (performance.now() >= drain.endMs) drain.giveUp();
  }

  #poll(): void {
    this.#stallDetector.tick();
    this.#readInputs();
    if (this.#drain !== null && this.#readOrder() === 'stop') this.#limitDrain(stoppedDrainMs);
    this.#output.poll();
    this.#pollCount += 1;
    // Go by time, not by count: on a busy machine, five polls can take as long as the watchdog's
    // timeout.
    const now = performance.now();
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
}
