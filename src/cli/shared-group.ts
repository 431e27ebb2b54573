// Supports a program that runs in doozer's own process group, which it must do to use the terminal.
// The terminal then signals both of them, and doozer must neither repeat such a signal nor be
// suspended by it.
import { spawn } from 'node:child_process';

export type SharedGroup = {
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
export function observeSharedGroup(marks: string, resume: () => void): SharedGroup {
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
