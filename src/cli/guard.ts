import { spawn } from 'node:child_process';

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
 * Reads until this process is gone; any line before means that no time is left. `$1`: the program's group, `$2`: its time in
 * tenths of a second.
 */
const script = `trap '' HUP INT QUIT TERM USR1
left=$2
while read -r line; do left=0; done
kill -TERM "-$1" 2>/dev/null
kill -CONT "-$1" 2>/dev/null
while [ "$left" -gt 0 ] && kill -0 "-$1" 2>/dev/null; do
  sleep 0.1 2>/dev/null || { sleep 1; left=$((left - 9)); }
  left=$((left - 1))
done
kill -KILL "-$1" 2>/dev/null`;

/** Watches over the processes of `group` while this one lives. It is a shell, in a session of its own. */
export function guardGroup(group: number, graceMs: number): Guard {
  const tenths = String(Math.floor((graceMs * used) / 100));
  const shell = spawn('/bin/sh', ['-c', script, 'doozer: guard', String(group), tenths], {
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
