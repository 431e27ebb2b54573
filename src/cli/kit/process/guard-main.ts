// Terminates a program that ran under a lock, and its descendants. The guard shell (guard.ts)
// starts this script if doozer is killed. Arguments: the program's pid (negative if it has its own
// session), the id in its `DOOZER_HOLD_ID`, the descriptor of its mark file (empty if it has none),
// and the time until SIGKILL in tenths of a second.
import { setTimeout as sleep } from 'node:timers/promises';
import { Descendants } from '../../../agent/supervisor/index.ts';
import { holdMark } from './child.ts';
import { ignoreDebugSignal } from './debug-signal.ts';

const pollMs = 50;
/** A process that survives SIGKILL for this long is stuck in the kernel or belongs to another user. */
const giveUpMs = 5000;

ignoreDebugSignal();
const [target, id = '', markFd, tenths] = process.argv.slice(2);
const descendants = new Descendants(
  Math.abs(Number(target)),
  holdMark(id),
  Number(target) < 0,
  markFd ? Number(markFd) : null,
);
// `performance.now()` counts from the start of this process, so Node's start-up is part of the time.
const killAtMs = Number(tenths) * 100;
if (performance.now() < killAtMs) {
  descendants.signal('SIGTERM');
  descendants.signal('SIGCONT');
}
while (descendants.runningPids().length > 0 && performance.now() < killAtMs + giveUpMs) {
  if (performance.now() >= killAtMs) descendants.signal('SIGKILL');
  await sleep(pollMs);
}
