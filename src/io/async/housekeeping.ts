// Periodic work shares one schedule, because wake-ups are most of an idle process's CPU time.
import type { Clock, Timer } from '../interfaces/index.ts';

/** Tasks run at the multiples of this time on their clock, unless their interval is shorter. */
const stepMs = 500;
/** A system timer may fire slightly before its step. */
const earlyMsMax = 2;

/** Shortens a delay so that it ends at a step of the schedule. */
export function alignDelay(clock: Clock, ms: number): number {
  if (ms < stepMs) return ms;
  return Math.ceil(ms + earlyMsMax - ((clock.now() + ms + earlyMsMax) % stepMs));
}

/**
 * Runs `task` at an interval until it is cancelled. If the task returns a promise, the next interval
 * starts when that resolves. It must not reject.
 */
export function repeat(
  clock: Clock,
  intervalMs: number | (() => number),
  task: () => unknown,
): Timer {
  let timer: Timer | undefined;
  let isCancelled = false;
  const schedule = (): void => {
    if (isCancelled) return;
    const ms = typeof intervalMs === 'number' ? intervalMs : intervalMs();
    timer = clock.after(alignDelay(clock, ms), run);
  };
  const run = (): void => {
    const pending = task();
    if (pending instanceof Promise) void pending.then(schedule);
    else schedule();
  };
  schedule();
  return {
    cancel: () => {
      isCancelled = true;
      timer?.cancel();
    },
  };
}
