import type { SpawnOptions } from 'node:child_process';
import { closeSync, openSync, statSync } from 'node:fs';
import { constants } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { configErrorStatus, type ProgramExit } from '../run-state/index.ts';
import { prepareShellExec } from './environment.ts';
import type { MachineLock } from './machine-lock.ts';
import type { OutputFds } from './output/output.ts';
import {
  findProcessByArgument,
  hasProcFileSystem,
  isAlive,
  type ProcessInfo,
  readProcess,
} from './processes.ts';
import type { RunDirectory } from './run-directory.ts';
import { trySpawn } from './try-spawn.ts';

/** A program started by this supervisor or by a previous one. */
export type SupervisedProgram = {
  /** The wrapper shell, which leads the program's session, or `null` if it is gone. */
  readonly wrapperShell: ProcessInfo | null;
  readonly exited: Promise<ProgramExit>;
};

/**
 * The wrapper shell records the exit status, because a replacement supervisor is not the program's
 * parent and cannot wait for it. The shell survives signals meant for the program, and like the
 * program it inherits the single-instance lock socket.
 */
const shellScript = (launcher: string): string =>
  [
    'trap : HUP INT QUIT TERM USR1 USR2',
    // In POSIX mode bash does not report a child that was killed.
    '[ -z "$BASH_VERSION" ] || set +o posix',
    // The script uses no shell variables, because they could overwrite the program's environment
    // variables.
    `(shift 2; exec ${launcher} "$@" 2>&4 4>&-)`,
    'set -- "$?" "$1"',
    'echo "$1" 1<>"$2"',
    'exit "$1"',
  ].join('; ');

/** How often to poll a program that another supervisor started. */
const pollIntervalMs = hasProcFileSystem ? 50 : 1000;

/** The content of the file `status` once the exit has been recorded. */
const statusRecorded = 'seen';
/** The content of the file `status` while the program runs. */
const statusRunning = 'begun';
/** The content of the file `signal` until the shell overwrites it with a message such as "Killed". */
const noSignal = 'none';

/** The argument that identifies a run's wrapper shell in the process list. */
const shellArgument = (mark: string): string => `program-of-${mark}`;

export type ProgramPlan = {
  readonly runDirectory: RunDirectory;
  readonly processMarker: string;
  readonly argv: readonly string[];
  readonly cwd: string;
  readonly env: Readonly<Record<string, string | undefined>>;
};

/** Returns `null` if `mayStart` refuses at the last moment. */
export function startProgram(
  plan: ProgramPlan,
  lock: MachineLock,
  output: OutputFds,
  mayStart: () => boolean,
): SupervisedProgram | null {
  const { cwd, runDirectory, processMarker, argv } = plan;
  const { env, launcher } = prepareShellExec(plan.env, argv);
  const signalFd = openSignalFile(runDirectory);
  runDirectory.writeFirstLine('status', statusRunning);
  // A frozen volume may have blocked those writes until the lock expired.
  if (!mayStart()) {
    if (signalFd !== 'ignore') closeSync(signalFd);
    return null;
  }
  const args = [`${runDirectory.path}/status`, shellArgument(processMarker), ...argv];
  const options: SpawnOptions = {
    cwd,
    env,
    // Use a new session, so that a terminal's Ctrl-C reaches only the supervisor.
    detached: true,
    stdio: ['ignore', output.stdout, signalFd, lock.fd ?? 'ignore', output.stderr],
  };
  let wrapperShell: ProcessInfo | null = null;
  const exited = new Promise<ProgramExit>((resolve) => {
    const onSpawnError = ({ message }: Error): void => {
      const reason = isDirectory(cwd) ? message : `its directory ${cwd} does not exist`;
      resolve({ status: null, reason: `cannot start: ${reason}` });
    };
    const title = `doozer run ${runDirectory.name}`;
    const child = trySpawn(
      ['/bin/sh', '-c', shellScript(launcher), title, ...args],
      options,
      onSpawnError,
    );
    child?.once('exit', (status) => resolve(toProgramExit(status, runDirectory)));
    wrapperShell = child?.pid === undefined ? null : readProcess(child.pid);
  });
  if (signalFd !== 'ignore') closeSync(signalFd);
  return { wrapperShell, exited };
}

function openSignalFile(folder: RunDirectory): number | 'ignore' {
  try {
    return folder.writeFirstLine('signal', noSignal)
      ? openSync(`${folder.path}/signal`, 'r+')
      : 'ignore';
  } catch {
    return 'ignore';
  }
}

const isDirectory = (path: string): boolean =>
  statSync(path, { throwIfNoEntry: false })?.isDirectory() === true;

/** Returns a run's wrapper shell, or `null` if it is not running. */
export const findWrapperShell = (mark: string): ProcessInfo | null =>
  findProcessByArgument(shellArgument(mark));

/** Adopts a program that a previous supervisor started. */
export const adoptProgram = (
  wrapperShell: ProcessInfo,
  folder: RunDirectory,
): SupervisedProgram => ({
  wrapperShell,
  exited: waitForExit(wrapperShell, folder),
});

/** Returns how the last program exited, unless a supervisor has already recorded that. */
export function readUnrecordedExit(folder: RunDirectory): ProgramExit | null {
  const status = folder.readFirstLine('status');
  if (status === null || status === '' || status === statusRecorded) return null;
  return toProgramExit(status === statusRunning ? null : Number(status), folder);
}

export const markExitRecorded = (folder: RunDirectory): boolean =>
  folder.writeFirstLine('status', statusRecorded);

async function waitForExit(shell: ProcessInfo, folder: RunDirectory): Promise<ProgramExit> {
  while (isAlive(shell)) await sleep(pollIntervalMs);
  return readUnrecordedExit(folder) ?? toProgramExit(null, folder);
}

const toProgramExit = (status: number | null, folder: RunDirectory): ProgramExit => ({
  status,
  reason: describeExit(status, folder.readFirstLine('signal') ?? ''),
});

/** A shell gives the same status for `exit 137` and for SIGKILL, but prints a `report` only for the signal. */
function describeExit(status: number | null, report: string): string {
  if (status === null)
    return 'was killed together with its wrapper shell, or its machine went down';
  const signal = Object.entries(constants.signals).find(([, number]) => number === status - 128);
  if (signal !== undefined) {
    const [name] = signal;
    // Shells never report these two, and a report that could not be stored is empty.
    if (name === 'SIGINT' || name === 'SIGPIPE' || report === '') {
      return `exited with status ${status}, or was killed by ${name}`;
    }
    const hint = name === 'SIGKILL' ? ', either manually or for lack of memory' : '';
    if (report !== noSignal) return `was killed by ${name}${hint}`;
  }
  const reasons: Readonly<Record<number, string>> = {
    0: 'exited with status 0; a supervised program must stay in the foreground',
    126: 'cannot be run (status 126)',
    127: 'was not found, or its interpreter was not (status 127)',
    [configErrorStatus]: `exited with status ${configErrorStatus}: its configuration is invalid`,
  };
  return reasons[status] ?? `exited with status ${status}`;
}
