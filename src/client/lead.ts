import { ClusterError, type Prng } from '../base/index.ts';
import { aborted, forwardAbort, pause } from '../io/async/index.ts';
import type { Clock } from '../io/interfaces/index.ts';
import type { Leadership } from './election.ts';
import { isRetryable } from './reply-errors.ts';
import { retryDelayMs } from './retry-delay.ts';
import type { EventOptions } from './types.ts';

/** The work of a leader. It must stop when `signal` is aborted. */
export type LeaderTask = (signal: AbortSignal, leadership: Leadership) => unknown;

/** The options of `Namespace.lead`. */
export type LeadOptions = EventOptions & {
  /** See `PlaceOptions.lengthMs`. */
  readonly lengthMs?: number;
  /** Called with each error after which the client campaigns again, for example to log it. */
  readonly onRetry?: (error: ClusterError) => void;
};

type LeadDeps = {
  readonly clock: Clock;
  readonly prng: Prng;
  readonly connections: { readonly isClosed: boolean };
};

/** Implements `Namespace.lead`. */
export async function lead(
  { clock, connections, prng }: LeadDeps,
  campaign: () => Promise<Leadership>,
  task: LeaderTask,
  options: LeadOptions,
): Promise<void> {
  const signal = options.signal ?? new AbortController().signal;
  for (let failures = 0; !signal.aborted; failures++) {
    try {
      const leadership = await campaign();
      const electedAtMs = clock.now();
      await runTask(leadership, task, signal).finally(() => {
        if (clock.now() - electedAtMs > leadership.lease.lengthMs) failures = 0;
      });
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error;
      if (signal.aborted || connections.isClosed) return;
      if (!isCausedByOutage(error)) throw error;
      options.onRetry?.(error);
      await pause(clock, retryDelayMs(failures, prng), signal);
    }
  }
}

/**
 * Holds the leadership until `cancel` is aborted or the task resigns.
 * @throws ERR_LOCK_LOST, or the task's error.
 */
async function runTask(
  leadership: Leadership,
  task: LeaderTask,
  cancel: AbortSignal,
): Promise<void> {
  const stop = new AbortController();
  forwardAbort(stop, leadership.lost);
  // Resigning does not abort `lost`, but it releases the lease.
  forwardAbort(stop, leadership.lease.lost);
  forwardAbort(stop, cancel);
  try {
    await task(stop.signal, leadership);
    await aborted(stop.signal);
  } catch (error) {
    // A cancelled task may fail in any way, typically with an AbortError.
    if (!leadership.isLost && !cancel.aborted) throw error;
  } finally {
    stop.abort();
    // If this fails, it is retried in the background.
    await leadership.resign().catch(() => undefined);
  }
  leadership.lost.throwIfAborted();
}

const isCausedByOutage = (error: ClusterError): boolean =>
  isRetryable(error) ||
  error.effect === 'unknown' ||
  error.code === 'ERR_LOCK_LOST' ||
  error.code === 'ERR_NO_LEASE';
