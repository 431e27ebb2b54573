import { ClusterError, isRecord, type Prng } from '../base/index.ts';
import { aborted, forwardAbort, pause } from '../io/async/index.ts';
import type { Clock } from '../io/interfaces/index.ts';
import type { Leadership } from './election.ts';
import type { PendingWork } from './pending-work.ts';
import { isRetryable } from './reply-errors.ts';
import { retryDelayMs } from './retry-delay.ts';
import type { EventOptions } from './types.ts';
import { warn } from './warnings.ts';

/** The work of a leader. It must stop when `signal` is aborted. */
export type LeaderTask = (signal: AbortSignal, leadership: Leadership) => unknown;

/** The options of `Namespace.lead`. */
export type LeadOptions = EventOptions & {
  /** See `PlaceOptions.lengthMs`. */
  readonly lengthMs?: number;
  /**
   * Called with each error after which the client campaigns again, for example to log it. If the
   * task failed after it lost the leadership, its error is the `cause`.
   */
  readonly onRetry?: (error: ClusterError) => void;
};

type LeadDeps = {
  readonly clock: Clock;
  readonly prng: Prng;
  readonly connections: { readonly isClosed: boolean };
  readonly draining: AbortSignal;
  readonly pending: PendingWork;
};

/** An error that a task threw after it was told to stop, and that the abort does not explain. */
type StopFailure = { readonly error: unknown };

/** Implements `Namespace.lead`. */
export async function lead(
  { clock, connections, draining, pending, prng }: LeadDeps,
  campaign: (signal: AbortSignal) => Promise<Leadership>,
  task: LeaderTask,
  options: LeadOptions,
): Promise<void> {
  const cancel = new AbortController();
  const { signal } = cancel;
  if (options.signal) forwardAbort(cancel, options.signal);
  forwardAbort(cancel, draining);
  try {
    for (let failures = 0; !signal.aborted; failures++) {
      let failure: StopFailure | null = null;
      try {
        const leadership = await campaign(signal);
        const electedAtMs = clock.now();
        failure = await pending
          .track(() => runTask(leadership, task, signal))
          .finally(() => {
            if (clock.now() - electedAtMs > leadership.lease.lengthMs) failures = 0;
          });
        if (failure !== null) throw failedAfterLoss(leadership, failure);
        leadership.lost.throwIfAborted();
      } catch (error) {
        if (!(error instanceof ClusterError)) throw error;
        if (signal.aborted || connections.isClosed) {
          if (failure === null || (connections.isClosed && isCausedByClose(failure.error))) return;
          throw failure.error;
        }
        if (!isCausedByOutage(error)) throw error;
        if (options.onRetry !== undefined) options.onRetry(error);
        else if (failure !== null) warn(error.message);
        await pause(clock, retryDelayMs(failures, prng), signal);
      }
    }
  } finally {
    // Removes the listeners from the two signals.
    cancel.abort();
  }
}

/**
 * Holds the leadership until it is lost, `cancel` is aborted or the task resigns.
 * @throws The error of a task that was not told to stop.
 */
async function runTask(
  leadership: Leadership,
  task: LeaderTask,
  cancel: AbortSignal,
): Promise<StopFailure | null> {
  const stop = new AbortController();
  forwardAbort(stop, leadership.lost);
  // Resigning does not abort `lost`, but it releases the lease.
  forwardAbort(stop, leadership.lease.lost);
  forwardAbort(stop, cancel);
  try {
    await task(stop.signal, leadership);
    await aborted(stop.signal);
    return null;
  } catch (error) {
    if (!leadership.isLost && !cancel.aborted) throw error;
    return isCancellation(error, stop.signal) ? null : { error };
  } finally {
    stop.abort();
    // If this fails, it is retried in the background.
    await leadership.resign().catch(() => undefined);
  }
}

function failedAfterLoss({ path }: Leadership, { error }: StopFailure): ClusterError {
  const reason = isRecord(error) && 'message' in error ? error['message'] : error;
  const message = `The task of "${path}" failed after its leadership ended: ${String(reason)}`;
  return new ClusterError('ERR_LOCK_LOST', message, { cause: error });
}

/** Whether the error, or one of its causes, only reports that `signal` was aborted. */
function isCancellation(error: unknown, signal: AbortSignal): boolean {
  const seen = new Set<unknown>();
  for (let link = error; !seen.has(link); link = link['cause']) {
    if (signal.aborted && link === signal.reason) return true;
    if (!isRecord(link)) return false;
    if (link['code'] === 'ERR_CANCELLED') return true;
    if (/^(Abort|Cancel(l?ed)?)Error$/.test(String(link['name']))) return true;
    seen.add(link);
  }
  return false;
}

const isCausedByClose = (error: unknown): boolean =>
  error instanceof ClusterError && (error.code === 'ERR_STOPPED' || isCausedByOutage(error));

const isCausedByOutage = (error: ClusterError): boolean =>
  isRetryable(error) ||
  error.effect === 'unknown' ||
  error.code === 'ERR_LOCK_LOST' ||
  error.code === 'ERR_NO_LEASE';
