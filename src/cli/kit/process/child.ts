import { type ChildProcess, spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { closeSync } from 'node:fs';
import { constants } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { CliError, status } from '../output/cli-error.ts';
import { getInheritedFds } from './inherited.ts';

/** A child program and its descendants. */
export type ChildProgram = {
  /** How other processes can find it. `null` for a fake in tests. */
  readonly identity: {
    readonly pid: number;
    /** The id in its environment. */
    readonly holdId: string;
    readonly hasOwnSession: boolean;
    /** The descriptor of its mark file, if it has one. */
    readonly markFd: number | null;
  } | null;
  /**
   * Resolves with the exit status, which as in a shell is 128 plus the signal number if it was
   * killed.
   */
  readonly exitStatus: Promise<number>;
  /** Sends a signal to the program and all its descendants. */
  readonly sendSignal: (name: NodeJS.Signals) => void;
  /** Like `signal`, for a signal that this process received and that some of them may have too. */
  readonly forwardSignal: (name: NodeJS.Signals) => void;
  /** Stops the helpers that a program on the terminal needs. */
  readonly stopTerminalHelpers: () => void;
  /** The ids of its running processes, including descendants that outlived it. */
  readonly listRunningPids: () => readonly number[];
};

/** How long a signal that has been sent may take to reach its handler. */
const signalLagMs = 20;

/** The text in `DOOZER_HOLD_ID` that identifies the descendants of one program. */
export const holdMark = (id: string): string => `doozer-hold-${id}`;

export const statusOfSignal = (name: NodeJS.Signals): number => 128 + constants.signals[name];

/**
 * Starts a program in its own session, by which its descendants are found. It then has no
 * controlling terminal. If `needsTerminal` is set and this process has one, the program stays in
 * this process's group instead, and the caller must call `stopTerminalHelpers`. With `inherit`, the
 * program also gets the other descriptors that this process inherited.
 *
 * @throws CliError with status 127 if the program does not exist, or 126 if it cannot be run.
 */
export async function startChild(
  words: readonly string[],
  env: Readonly<Record<string, string | undefined>>,
  streams: 'inherit' | 'ignore',
  needsTerminal = false,
): Promise<ChildProgram> {
  const [program = '', ...args] = words;
  const { canOpenTerminal, Descendants, markFileFd, openMarkFile, reportRealTimeSignals } =
    await import('../../../agent/supervisor/index.ts');
  const holdId = randomUUID();
  // Append to the inherited value, so that a program under nested locks is found as a descendant of
  // each.
  const marks = (own: string) => [env['DOOZER_HOLD_ID'], holdMark(own)].filter(Boolean).join(' ');
  const hasOwnSession = !(needsTerminal && canOpenTerminal());
  const markFile = hasOwnSession ? null : openMarkFile(holdMark(holdId));
  const inheritedFds = getInheritedFds();
  const markFd = markFile === null ? null : markFileFd(markFile, inheritedFds);
  const sourceByFd = new Map(streams === 'inherit' ? inheritedFds.map((fd) => [fd, fd]) : []);
  if (markFile !== null && markFd !== null) sourceByFd.set(markFd, markFile);
  const stdio = Array.from({ length: Math.max(2, ...sourceByFd.keys()) + 1 }, (_, fd) =>
    fd <= 2 ? streams : (sourceByFd.get(fd) ?? 'ignore'),
  );
  return new Promise((started, failed) => {
    const options = {
      env: { ...env, DOOZER_HOLD_ID: marks(holdId) },
      stdio,
      detached: hasOwnSession,
    };
    let child: ChildProcess;
    try {
      child = spawn(program, args, options);
    } catch (error) {
      // Node emits only the most common errors, and throws the others.
      return failed(toStartError(program, error as NodeJS.ErrnoException));
    } finally {
      if (markFile !== null) closeSync(markFile);
    }
    reportRealTimeSignals(child);
    child.once('error', (error) => failed(toStartError(program, error)));
    const ended = new Promise<number>((resolveEnded) => {
      child.once('exit', (code, signal) => {
        resolveEnded(signal === null ? (code ?? status.failed) : statusOfSignal(signal));
      });
    });
    child.once('spawn', () => {
      const { pid = 0 } = child;
      const descendants = new Descendants(pid, holdMark(holdId), hasOwnSession, markFd);
      // With a mark of its own, the witness gets no signals from an outer `doozer lock`.
      const group = hasOwnSession
        ? null
        : observeSharedGroup(marks('witness'), () => descendants.signal('SIGCONT'));
      started({
        identity: { pid, holdId, hasOwnSession, markFd },
        // A signal to the group may end the program before this process has handled its own copy.
        exitStatus: group === null ? ended : ended.then((exit) => sleep(signalLagMs, exit)),
        sendSignal: (name) => descendants.signal(name),
        forwardSignal: (name) => {
          if (group === null) descendants.signal(name);
          else void group.wasSignalled().then((was) => descendants.signal(name, was));
        },
        stopTerminalHelpers: () => group?.close(),
        listRunningPids: () => descendants.runningPids(),
      });
    });
  });
}

function toStartError(program: string, error: NodeJS.ErrnoException): CliError {
  const isMissing = error.code === 'ENOENT' || program === '';
  const reason = isMissing ? 'no such program' : (error.code ?? error.message);
  const line = `doozer: cannot start "${program}": ${reason}`;
  return new CliError(line, isMissing ? status.notFound : status.cannotRun);
}

// Supports a program that runs in doozer's own process group, which it must do to use the terminal.
// The terminal then signals both of them, and doozer must neither repeat such a signal nor be
// suspended by it.

export type SharedProcessGroup = {
  /** Resolves with true if a terminating signal was sent to the whole group since the last call. */
  readonly wasSignalled: () => Promise<boolean>;
  readonly close: () => void;
};

const suspendingSignals = ['SIGTSTP', 'SIGTTIN', 'SIGTTOU'] as const;
/** Programs such as `less` restore the terminal first and suspend themselves a little later. */
const resumeDelaysMs = [100, 1000];

/**
 * Node does not report who sent a signal. This shell is in the same group, so it exits if the signal
 * was for the group, and otherwise answers each line.
 */
const witnessScript = `trap '' TSTP TTIN TTOU USR1 USR2
trap exit HUP INT QUIT TERM
while read -r line; do echo; done`;

function startWitness(marks: string) {
  const env = { DOOZER_HOLD_ID: marks };
  const shell = spawn('/bin/sh', ['-c', witnessScript, 'doozer: signal witness'], {
    env,
    stdio: ['pipe', 'pipe', 'ignore'],
  });
  shell.stdin.on('error', () => undefined);
  const exited = new Promise<boolean>((resolve) => {
    shell.once('exit', () => resolve(true));
    // Without a shell, every signal is forwarded.
    shell.on('error', () => resolve(false));
  });
  return {
    hasExited: (): Promise<boolean> => {
      shell.stdin.write('\n');
      const answered = new Promise<boolean>((resolve) => {
        shell.stdout.once('data', () => resolve(false));
      });
      return Promise.race([exited, answered]);
    },
    end: () => void shell.kill('SIGKILL'),
  };
}

/**
 * Starts observing the group. `resume` is called after the terminal has suspended it. `marks` is the
 * witness's `DOOZER_HOLD_ID`.
 */
function observeSharedGroup(marks: string, resume: () => void): SharedProcessGroup {
  let witness = startWitness(marks);
  let isClosed = false;
  let latest = Promise.resolve(false);
  let timers: readonly NodeJS.Timeout[] = [];
  const onSuspend = (): void => {
    for (const timer of timers) clearTimeout(timer);
    timers = resumeDelaysMs.map((ms) => setTimeout(resume, ms));
  };
  for (const name of suspendingSignals) process.on(name, onSuspend);
  return {
    wasSignalled: () => {
      latest = latest.then(async () => {
        if (isClosed || !(await witness.hasExited()) || isClosed) return false;
        witness = startWitness(marks);
        return true;
      });
      return latest;
    },
    close: () => {
      isClosed = true;
      for (const name of suspendingSignals) process.off(name, onSuspend);
      for (const timer of timers) clearTimeout(timer);
      witness.end();
    },
  };
}
