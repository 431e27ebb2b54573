import { type ChildProcess, spawn } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { limits } from '../../../base/index.ts';
import { hasProc, type Process, signalTo } from '../processes.ts';

/** Wakes them whatever becomes of this process; not before `runStillMs` are over. */
const waker = 'sleep 0.4 2>/dev/null || sleep 1; kill -CONT "$@"';

/**
 * Runs `work` while the processes that `find` gives stand still: all at once, so that what they write is of one moment.
 * `work` ends by `endMs` (by performance.now), or gives `null`. `null`: it did not fit into the time that they may stand.
 */
export function whileStill<T>(
  find: () => readonly Process[],
  work: (endMs: number) => T | null,
): T | null {
  const stopped = new Map<number, Process>();
  const wakers: ChildProcess[] = [];
  // What they start before they stand has to be found, too.
  let found = find();
  const endMs = performance.now() + limits.runStillMs;
  try {
    while (found.length > 0) {
      const pids = found.map(({ pid }) => String(pid));
      const child = spawn('/bin/sh', ['-c', waker, 'sh', ...pids], {
        detached: true,
        stdio: 'ignore',
      });
      child.once('error', () => undefined);
      child.unref();
      wakers.push(child);
      // Without it nobody might wake them.
      if (child.pid === undefined) return null;
      for (const one of found) {
        stopped.set(one.pid, one);
        signalTo(one, 'SIGSTOP');
      }
      while (!found.every(({ pid }) => isStill(pid))) {
        if (performance.now() >= endMs) return null;
        Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1);
      }
      found = find().filter(({ pid }) => !stopped.has(pid));
    }
    const done = work(endMs);
    return performance.now() < endMs ? done : null;
  } finally {
    for (const one of stopped.values()) signalTo(one, 'SIGCONT');
    // Else they would wake them while they stand still the next time.
    for (const one of wakers) one.kill('SIGKILL');
  }
}

/** A thread finishes the call in which it is before it stands. */
function isStill(pid: number): boolean {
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
