import { spawn } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import type { Child } from './child.ts';

/** Ends a program under a lock if this process is killed. */
export type Guard = {
  /** From now on it would leave the program no time to end by itself. */
  readonly hurry: () => void;
  /** The program has ended. */
  readonly end: () => void;
};

/** Of the grace; the rest is for a machine that is busy. */
const used = 0.7;

/**
 * Reads until this process is gone; any line before means that no time is left. `$1` is the program's group, `$2` its time in
 * tenths of a second, and the rest is the command that ends all descendants. In case Node starts too slowly or not at all, the
 * shell suspends the group at the deadline. It kills it only afterwards, because Node finds some descendants by their parents.
 */
const script = `trap '' HUP INT QUIT TERM USR1 USR2
group=$1 left=$2
shift 2
while read -r line; do left=0; done
{ "$@" "$left" || { kill -TERM "-$group"; kill -CONT "-$group"; }; } &
while [ "$left" -gt 0 ] && kill -0 "-$group" 2>/dev/null; do
  sleep 0.1 2>/dev/null || { sleep 1; left=$((left - 9)); }
  left=$((left - 1))
done
kill -STOP "-$group" 2>/dev/null && { wait; kill -KILL "-$group"; }`;

/** Starts the guard: a shell in its own session, which needs far less memory than a second Node. */
export function startGuard({ group, id }: NonNullable<Child['identity']>, graceMs: number): Guard {
  const tenths = String(Math.floor((graceMs * used) / 100));
  const main = fileURLToPath(new URL('./guard-main.js', import.meta.url));
  const args = [String(group), tenths, process.execPath, main, String(group), id];
  const shell = spawn('/bin/sh', ['-c', script, 'doozer: guard', ...args], {
    detached: true,
    stdio: ['pipe', 'ignore', 'ignore'],
  });
  // Without a shell there is no guard, as on systems that have none.
  shell.on('error', () => undefined);
  shell.stdin.on('error', () => undefined);
  shell.unref();
  return {
    hurry: () => void shell.stdin.write('\n'),
    // Before its input ends, which would tell it to act.
    end: () => void shell.kill('SIGKILL'),
  };
}
