import { spawn } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import type { ChildProgram } from './child.ts';

/** A helper process that terminates the program under a lock if this process is killed. */
export type GuardProcess = {
  /** Tells the guard to skip the grace period from now on. */
  readonly skipGracePeriod: () => void;
  /** Stops the guard once the program has exited. */
  readonly stop: () => void;
};

/**
 * The fraction of the grace period that the program gets. The rest is a margin for a busy machine.
 */
const graceFraction = 0.7;

/**
 * The guard script. It blocks on its input until this process dies; any line that it reads cancels
 * the grace period. `$1` is the program's process group or, if it has none, its process. `$2` is the
 * grace period in tenths of a second, and the rest is the command that terminates all descendants. In case Node starts too
 * slowly or not at all, the shell suspends the group at the deadline. It kills the group only after
 * Node has finished, because Node finds some descendants through their parents.
 */
const script = `trap '' HUP INT QUIT TERM USR1 USR2
target=$1 left=$2
shift 2
while read -r line; do left=0; done
{ "$@" "$left" || { kill -TERM "$target"; kill -CONT "$target"; }; } &
while [ "$left" -gt 0 ] && kill -0 "$target" 2>/dev/null; do
  sleep 0.1 2>/dev/null || { sleep 1; left=$((left - 9)); }
  left=$((left - 1))
done
kill -STOP "$target" 2>/dev/null && { wait; kill -KILL "$target"; }`;

/** Starts the guard: a shell in its own session, which needs far less memory than a second Node. */
export function startGuardProcess(
  { hasOwnSession, holdId, markFd, pid }: NonNullable<ChildProgram['identity']>,
  graceMs: number,
): GuardProcess {
  const tenths = String(Math.floor((graceMs * graceFraction) / 100));
  const main = fileURLToPath(new URL('./guard-main.ts', import.meta.url));
  const target = String(hasOwnSession ? -pid : pid);
  const args = [target, tenths, process.execPath, main, target, holdId, String(markFd ?? '')];
  const shell = spawn('/bin/sh', ['-c', script, 'doozer: guard', ...args], {
    detached: true,
    stdio: ['pipe', 'ignore', 'ignore'],
  });
  // On a system without /bin/sh, the program runs unguarded.
  shell.on('error', () => undefined);
  shell.stdin.on('error', () => undefined);
  shell.unref();
  return {
    skipGracePeriod: () => void shell.stdin.write('\n'),
    // Kill the guard before its input closes, because it would then terminate the program's
    // processes.
    stop: () => void shell.kill('SIGKILL'),
  };
}
