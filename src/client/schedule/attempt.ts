// What `once` and `schedule` have in common: one attempt at the work, and its record.
import { ClusterError } from '../../base/index.ts';
import type { RunResult } from '../../core/locks/index.ts';
import { forwardAbort, pause } from '../../io/async/index.ts';
import { isCancellation } from '../locks/election.ts';
import { describeFailure, isSurvivable, retryDelayMs } from '../locks/job-errors.ts';
import { type Lock, QueueEntry } from '../locks/queue.ts';
import { isTemporary } from '../transport/reply-errors.ts';
import type { Run, RunDeps } from './types.ts';

export type Outcome =
  { readonly kind: 'done' | 'stopped' } | { readonly kind: 'failed'; readonly error: unknown };

export async function attempt(
  lock: Lock,
  cancel: AbortSignal | undefined,
  work: (run: Run) => unknown,
): Promise<Outcome> {
  const stop = new AbortController();
  for (const cause of [lock.lost, cancel]) if (cause) forwardAbort(stop, cause);
  if (stop.signal.aborted) return { kind: 'stopped' };
  let hasSignal = false;
  try {
    await work({
      guard: lock.guard,
      token: lock.token,
      get signal() {
        hasSignal = true;
        return stop.signal;
      },
    });
    // A function that has the signal may have returned because of it.
    return { kind: hasSignal && stop.signal.aborted ? 'stopped' : 'done' };
  } catch (error) {
    const isExplained = isCancellation(error, stop.signal) || isTemporary(error);
    return (lock.isLost || stop.signal.aborted) && isExplained
      ? { kind: 'stopped' }
      : { kind: 'failed', error };
  } finally {
    stop.abort();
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
