import { rmSync, statfsSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import type { KeptView, RunOrder, StopOptions } from '../run-state/index.ts';
import { removeAliveFile } from './alive-file.ts';
import { forwardSignals } from './forward.ts';
import { isStopPending } from './init-shell.ts';
import { readKeptViews } from './keep/views.ts';
import { LeaseWatchdog } from './lease-watchdog.ts';
import {
  acquireName,
  lockByFile,
  type MachineLock,
  programLockName,
  supervisorLockName,
} from './machine-lock.ts';
import { defaultStopOptions, readOrder, writeOrder } from './orders.ts';
import {
  findProgramProcesses,
  findShellChild,
  findSocketHolders,
  hasProcFileSystem,
  isAlive,
  type ProcessInfo,
  processAgeMs,
  readProcess,
  sendSignal,
  signalIfAlive,
  terminateRun,
} from './processes.ts';
import { findWrapperShell } from './program.ts';
import { type RunRecord, readRecord, writeRecord } from './record.ts';
import type { RunDirectory } from './run-directory.ts';
import { type RunPlan, Supervisor } from './supervisor.ts';

/** The current status of a run (a named program supervised by `doozer run`). */
export type RunView = {
  readonly name: string;
  /** The state that the supervisor last wrote to disk, or `null` if it cannot be read. */
  readonly record: RunRecord | null;
  /** The program's main process and its age, or `null` if it is not running. */
  readonly program: { readonly pid: number; readonly ageMs: number } | null;
  /** The pids of the supervisor and the watchdog. */
  readonly keepers: readonly number[];
  /** The pids of any of these processes that a signal has suspended. */
  readonly stopped: readonly number[];
  /** If true, state and output can no longer be recorded. */
  readonly isDiskFull: boolean;
  /** The state of the program's `--keep` directories. */
  readonly kept: readonly KeptView[];
};

/** Returns the status of a run, or `null` if it was never started. */
export function readRunView(runDirectory: RunDirectory): RunView | null {
  const record = readRecord(runDirectory);
  if (record === null && !runDirectory.readFirstLine('keeper')) return null;
  const supervisors = findSupervisors(runDirectory);
  const main = findMainProcess(runDirectory.processMarker(), supervisors);
  const all = main === null ? supervisors : [main, ...supervisors];
  return {
    name: runDirectory.name,
    record,
    program: main && { pid: main.pid, ageMs: processAgeMs(main) },
    keepers: supervisors.map(({ pid }) => pid),
    stopped: all.flatMap(({ isStopped, pid }) => (isStopped ? [pid] : [])),
    isDiskFull: statfsSync(runDirectory.path).bavail === 0,
    kept: readKeptViews(runDirectory),
  };
}

/**
 * Returns the child of the wrapper shell, or a remaining process of the program if the shell is
 * gone.
 */
function findMainProcess(mark: string, supervisors: readonly ProcessInfo[]): ProcessInfo | null {
  const shell = findWrapperShell(mark);
  if (shell !== null) return findShellChild(shell) ?? shell;
  const remaining = hasProcFileSystem
    ? findSocketHolders(programLockName(mark))
    : findProgramProcesses(mark, null);
  // During a start, the supervisor holds the program's socket.
  return remaining.find(({ pid }) => !supervisors.some((one) => one.pid === pid)) ?? null;
}

/**
 * Returns the live supervisor (`keeper`) or watchdog (`second`). A supervisor that has finished does
 * not count, because it may only be blocked on a paused terminal.
 */
function findKeeper(runDirectory: RunDirectory, file: 'keeper' | 'second'): ProcessInfo | null {
  const [pid, start, heartbeat] = runDirectory.readFirstLine(file)?.split(' ') ?? [];
  const found = heartbeat === 'end' ? null : readProcess(Number(pid));
  return found?.start === start ? found : null;
}

const findSupervisors = (runDirectory: RunDirectory): readonly ProcessInfo[] =>
  (['keeper', 'second'] as const).flatMap((file) => findKeeper(runDirectory, file) ?? []);

/** A supervisor that has died is normally replaced well within this time. */
const successorWaitMs = 5000;

/** Returns true if the watchdog is running, but the supervisors that it starts fail. */
export const isSuccessorOverdue = (runDirectory: RunDirectory): boolean =>
  findKeeper(runDirectory, 'keeper') === null &&
  findKeeper(runDirectory, 'second') !== null &&
  Date.now() - runDirectory.writtenAtMs('keeper') > successorWaitMs;

/**
 * Supervises a run whose directory exists, and resolves with the exit status. Returns `null` if the
 * run already has a supervisor. `takeSignals` receives the function that stops the run.
 */
export async function supervise(
  plan: RunPlan,
  takeSignals: (stop: () => void) => void,
): Promise<number | null> {
  const name = await lockSupervisor(plan.runDirectory);
  if (name === null) return null;
  const mark = plan.runDirectory.processMarker();
  const endForwarding = forwardSignals((signal) => {
    const shell = findWrapperShell(mark);
    const main = shell && findShellChild(shell);
    if (main !== null) signalIfAlive(main, signal);
  });
  try {
    const supervisor = new Supervisor(plan);
    takeSignals(() => supervisor.stop());
    if (isStopPending()) supervisor.stop();
    return await supervisor.run();
  } finally {
    endForwarding();
    name.release();
  }
}

/**
 * Acquires the exclusive right to supervise this program. Returns `null` if another supervisor has
 * it. Retries first, because a supervisor that was just killed may still be exiting.
 */
async function lockSupervisor(runDirectory: RunDirectory): Promise<MachineLock | null> {
  for (let attempt = 0; attempt < 20; attempt++) {
    const [other] = runDirectory.readFirstLine('keeper')?.split(' ') ?? [];
    const isRunning = findSupervisors(runDirectory).some(({ pid }) => pid === Number(other));
    if (isRunning) return null;
    const socket = await acquireName(supervisorLockName(runDirectory.processMarker()));
    const name = socket?.fd === null ? lockByFile(runDirectory.path) : socket;
    if (name !== null) return name;
    // Random, so that two candidates do not keep colliding.
    await sleep(25 + Math.random() * 50);
  }
  return null;
}

/** Deletes the state and output of a stopped run. Resolves with false if a supervisor has started. */
export async function removeRun(runDirectory: RunDirectory): Promise<boolean> {
  const name = await lockSupervisor(runDirectory);
  if (name === null) return false;
  try {
    removeAliveFile(runDirectory);
    rmSync(runDirectory.path, { recursive: true, force: true });
    return true;
  } finally {
    name.release();
  }
}

/** Returns true if a supervisor or a watchdog is running. */
export const isSupervised = (runDirectory: RunDirectory): boolean =>
  findSupervisors(runDirectory).length > 0;

/** A program without a health check counts as started after running this long. */
const startedMs = 1000;

/** Returns why a restarted program is not healthy yet, or `null` if it is. */
function unhealthyReason(record: RunRecord | null, shell: ProcessInfo): string | null {
  if (record?.state !== 'running') return 'it has not started yet';
  const { health } = record;
  if (health !== null)
    return health.state === 'passing' ? null : health.reason || 'no health check has passed';
  return processAgeMs(shell) < startedMs ? 'it has only just started' : null;
}

/**
 * Stops a run or restarts its program. Resolves with `null` when it has stopped or is healthy
 * again, or with a reason if the program died or `stopMs` elapsed. If the supervisor is gone and no
 * successor appears, this process stops the program itself, and a restart fails.
 */
export async function sendOrder(
  runDirectory: RunDirectory,
  requested: Exclude<RunOrder, 'run'>,
  { graceMs, stopMs }: { readonly graceMs: number; readonly stopMs: number },
  options: StopOptions = defaultStopOptions,
): Promise<string | null> {
  const processMarker = runDirectory.processMarker();
  const before = findWrapperShell(processMarker);
  const wasSupervised = isSupervised(runDirectory);
  if (requested === 'restart' && readOrder(runDirectory) === 'stop') return 'it is being stopped';
  if (!writeOrder(runDirectory, requested, options) && wasSupervised) {
    return `the request cannot be written to ${runDirectory.path}`;
  }
  // Resume the supervisor in case it is suspended, or it would never read the stop or restart
  // command.
  for (const one of findSupervisors(runDirectory)) signalIfAlive(one, 'SIGCONT');
  const endMs = performance.now() + stopMs;
  let reason = 'it has not exited yet';
  let supervisedAtMs = wasSupervised ? performance.now() : Number.NEGATIVE_INFINITY;
  while (performance.now() < endMs) {
    if (requested === 'restart') {
      const now = findWrapperShell(processMarker);
      const death = deathSinceOrder(runDirectory);
      if (death !== null) return `it ${death}`;
      if (!isSupervised(runDirectory)) return 'it is no longer supervised';
      const unhealthy =
        now !== null && now.pid !== before?.pid
          ? unhealthyReason(readRecord(runDirectory), now)
          : reason;
      if (unhealthy === null) return null;
      reason = unhealthy;
    } else if (findKeeper(runDirectory, 'keeper') !== null) {
      supervisedAtMs = performance.now();
    } else if (performance.now() - supervisedAtMs >= successorPatienceMs(runDirectory, stopMs)) {
      const survivors = await stopUnsupervised(runDirectory, graceMs);
      if (survivors !== null)
        return survivors.length === 0 ? null : `process ${survivors[0]?.pid} does not exit`;
    }
    await sleep(100);
  }
  return reason;
}

/** Returns how long a stop waits for the next supervisor, which could make the final save. */
function successorPatienceMs(runDirectory: RunDirectory, stopMs: number): number {
  if (findKeeper(runDirectory, 'second') !== null) return stopMs / 2;
  const hasFinished = runDirectory.readFirstLine('keeper')?.split(' ')[2] === 'end';
  // In a unit or a container, the init shell starts the successor.
  return hasFinished ? 0 : Math.min(successorWaitMs, stopMs / 2);
}

/** Resolves with the processes that survive, or with `null` if a supervisor has started meanwhile. */
async function stopUnsupervised(
  runDirectory: RunDirectory,
  graceMs: number,
): Promise<readonly ProcessInfo[] | null> {
  const processMarker = runDirectory.processMarker();
  const shell = findWrapperShell(processMarker);
  const watchdog = findKeeper(runDirectory, 'second');
  const isActive = shell !== null || watchdog !== null;
  const name = isActive ? await lockSupervisor(runDirectory) : null;
  if (isActive && name === null) return null;
  try {
    // Its process group includes a supervisor that is stuck while starting.
    if (watchdog !== null && isAlive(watchdog)) sendSignal(-watchdog.pid, 'SIGKILL');
    const record = readRecord(runDirectory);
    const survivors = await terminateRun(
      {
        sessionLeader: shell,
        mainProcessStop: shell && { shell, signal: record?.stopSignal ?? 'SIGTERM' },
        processMarker,
        lockSocketName: programLockName(processMarker),
      },
      graceMs,
    );
    // A --save command may finish, but not after the lease.
    const commands = findProgramProcesses(processMarker.replace('run', 'command'), null);
    if (survivors.length + commands.length === 0) new LeaseWatchdog(runDirectory).kill();
    if (isActive && record !== null && record.state !== 'misconfigured') {
      writeRecord(runDirectory, { ...record, state: 'ended', since: new Date().toISOString() });
    }
    return survivors;
  } finally {
    name?.release();
  }
}

/**
 * Returns why the program died after the supervisor restarted it on request, or `null` if it did
 * not die.
 */
function deathSinceOrder(runDirectory: RunDirectory): string | null {
  const death = readRecord(runDirectory)?.lastDeath ?? null;
  const isDone = runDirectory.readFirstLine('order') === 'run';
  const isNew = death !== null && Date.parse(death.at) >= runDirectory.writtenAtMs('order');
  return isDone && isNew ? death.why : null;
}
