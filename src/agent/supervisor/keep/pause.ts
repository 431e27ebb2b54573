import { type ChildProcess, spawn } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { limits } from '../../../base/index.ts';
import { hasProc, type ProcessInfo, signalIfAlive } from '../processes.ts';

/**
 * A helper script that resumes the paused processes even if this process dies. Its delay is longer
 * than the pause limit, `runPauseMsMax`.
 */
const resumeScript = 'sleep 0.4 2>/dev/null || sleep 1; kill -CONT "$@"';

/**
 * Runs `work` while all processes that `find` returns are paused, so that their files are from one
 * point in time. `work` must finish by `endMs` (a `performance.now()` time) or return `null`.
 * Returns `null` if the pause would exceed its limit.
 */
export function whilePaused<T>(
  find: () => readonly ProcessInfo[],
  work: (endMs: number) => T | null,
): T | null {
  const stopped = new Map<number, ProcessInfo>();
  const resumers: ChildProcess[] = [];
  // Repeat the search below, to catch children that are forked before the pause takes effect.
  let found = find();
  const endMs = performance.now() + limits.runPauseMsMax;
  try {
    while (found.length > 0) {
      const pids = found.map(({ pid }) => String(pid));
      const child = spawn('/bin/sh', ['-c', resumeScript, 'sh', ...pids], {
        detached: true,
        stdio: 'ignore',
      });
      child.once('error', () => undefined);
      child.unref();
      resumers.push(child);
      // Without the helper, the processes might never be resumed.
      if (child.pid === undefined) return null;
      for (const one of found) {
        stopped.set(one.pid, one);
        signalIfAlive(one, 'SIGSTOP');
      }
      while (!found.every(({ pid }) => isPaused(pid))) {
        if (performance.now() >= endMs) return null;
        Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1);
      }
      found = find().filter(({ pid }) => !stopped.has(pid));
    }
    const done = work(endMs);
    return performance.now() < endMs ? done : null;
  } finally {
    for (const one of stopped.values()) signalIfAlive(one, 'SIGCONT');
    // Kill the helper scripts, or they would resume the processes during the next pause.
    for (const one of resumers) one.kill('SIGKILL');
  }
}

/** Returns true once all threads have stopped. A thread first finishes its current system call. */
function isPaused(pid: number): boolean {
  if (!hasProc) return true;
  try {
    return readdirSync(`/proc/${pid}/task`).every((task) => {
      const stat = readFileSync(`/proc/${pid}/task/${task}/stat`, 'utf8');
      return /^[TtZX]/.test(stat.slice(stat.lastIndexOf(')') + 2));
    });
  } catch {
    return true;
  }
}
