// What `once` and `schedule` have in common: one attempt at the work, and its record.
import { ClusterError, limits } from '../../base/index.ts';
import type { RunResult } from '../../core/locks/index.ts';
import { forwardAbort, pause } from '../../io/async/index.ts';
import { warnEachTime } from '../common/index.ts';
import { isCancellation, type Lock, QueueEntry } from '../locks/index.ts';
import { isTemporary } from '../transport/index.ts';
import { describeFailure, isSurvivable, retryDelayMs } from './job-errors.ts';
import { measureLastStall } from './stall.ts';
import type { Run, RunDeps } from './types.ts';

export type Outcome =
  { readonly kind: 'done' | 'stopped' } | { readonly kind: 'failed'; readonly error: unknown };

/** One call of `once` or `schedule`. */
export type Caller = {
  readonly deps: RunDeps;
  readonly path: string;
  readonly cancel: AbortSignal | undefined;
  /** It grows if the work blocks the process for longer, or that work would be repeated for ever. */
  lengthMs: number;
};

export async function attempt(
  caller: Caller,
  lock: Lock,
  work: (run: Run) => unknown,
): Promise<Outcome> {
  const { cancel, deps, lengthMs, path } = caller;
  const stop = new AbortController();
  for (const cause of [lock.lost, cancel]) if (cause) forwardAbort(stop, cause);
  if (stop.signal.aborted) return { kind: 'stopped' };
  const stall = measureLastStall(deps.clock, lengthMs, stop.signal);
  let hasSignal = false;
  try {
    const result = await work({
      guard: lock.guard,
      token: lock.token,
      get signal() {
        hasSignal = true;
        return stop.signal;
      },
    });
    if (/Generator\]$/.test(Object.prototype.toString.call(result)))
      throw new TypeError('The function is a generator, so its body has not run; remove its "*"');
    // A function that has the signal may have returned because of it.
    return { kind: hasSignal && stop.signal.aborted ? 'stopped' : 'done' };
  } catch (error) {
    const isExplained = isCancellation(error, stop.signal) || isTemporary(error);
    return (lock.isLost || stop.signal.aborted) && isExplained
      ? { kind: 'stopped' }
      : { kind: 'failed', error };
  } finally {
    stop.abort();
    const stallMs = await stall;
    if (stallMs > 0 && QueueEntry.wasLost(lock as QueueEntry)) {
      caller.lengthMs = Math.min(3 * stallMs, limits.leaseLengthMsMax);
      warnEachTime(
        `The job "${path}" stalled the process for up to ${stallMs} ms, so its lease of ${lengthMs} ms ended, and its next attempt gets one of ${caller.lengthMs} ms; keep it from blocking the event loop, or raise "lengthMs"`,
      );
    }
  }
}

export function toResult({ calendar, processName }: RunDeps, outcome: Outcome): RunResult {
  const result = { worker: processName, endedMs: Math.floor(calendar.nowMs()) };
  if (outcome.kind === 'failed') return { ...result, error: describeFailure(outcome.error) };
  return { ...result, error: outcome.kind === 'done' ? null : 'It was asked to stop' };
}

/** Tries for as long as the lock is held and the client is in use, because unrecorded work is repeated. */
export async function writeRecord(
  { client, clock, drainSignal, prng }: RunDeps,
  lock: Lock,
  path: string,
  record: object,
): Promise<void> {
  for (let failures = 0; ; failures++) {
    try {
      return void (await client.set(path, JSON.stringify(record), { guard: lock.guard }));
    } catch (error) {
      const isLost = error instanceof ClusterError && error.code === 'ERR_LOCK_LOST';
      const isHeld = !isLost && QueueEntry.isHeld(lock as QueueEntry);
      if (!isHeld || !isSurvivable(error) || drainSignal.aborted) throw error;
      await pause(clock, retryDelayMs(failures, error, prng), drainSignal);
    }
  }
}
