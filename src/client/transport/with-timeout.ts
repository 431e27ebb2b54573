import { ClusterError } from '../../base/index.ts';
import { offAbort, onAbort } from '../../io/async/index.ts';
import type { Clock, Timer } from '../../io/interfaces/index.ts';
import type { EventOptions, WaitOptions } from '../common/index.ts';
import { checkDuration } from '../common/index.ts';
import { rethrowWithCallerStack } from './caller-stack.ts';

/** How long a timed-out wait may take to clean up, for example to leave a queue. */
export const cleanupMs = 500;

/**
 * Runs `wait` with a signal that is also aborted by the timeout. @throws ERR_TIMEOUT if that
 * expires.
 */
export async function withTimeout<T>(
  clock: Clock,
  action: string,
  { signal, timeoutMs }: WaitOptions,
  wait: (bounds: EventOptions) => Promise<T>,
): Promise<T> {
  if (timeoutMs === undefined) return wait(signal ? { signal } : {}).catch(rethrowWithCallerStack);
  checkDuration(timeoutMs, 'timeoutMs');
  const controller = new AbortController();
  const timeoutError = new ClusterError(
    'ERR_TIMEOUT',
    `${action}: timed out after ${timeoutMs} ms`,
  );
  let giveUp = (): void => undefined;
  const givenUp = new Promise<never>((_, reject) => {
    giveUp = () => reject(timeoutError);
  });
  const abort = (): void => controller.abort(signal?.reason);
  onAbort(signal, abort);
  let timer = startDeadline(clock, timeoutMs, () => {
    timer = clock.after(cleanupMs, giveUp);
    controller.abort(timeoutError);
  });
  try {
    return await Promise.race([wait({ signal: controller.signal }), givenUp]);
  } catch (error) {
    const isCancelled = error instanceof ClusterError && error.code === 'ERR_CANCELLED';
    return rethrowWithCallerStack(
      isCancelled && controller.signal.reason === timeoutError ? timeoutError : error,
    );
  } finally {
    timer.cancel();
    offAbort(signal, abort);
  }
}

/** A timer that fires this late shows that the event loop was blocked. */
const blockedMs = 50;
/** The most that a deadline is extended after the event loop was blocked. */
const graceMsMax = 250;

/**
 * Calls `expire` after `ms`, but first lets the process read its pending input.
 *
 * Node runs overdue timers before it polls sockets, so a plain timer would time out a request whose response has
 * already arrived. After a blocked event loop one poll is not always enough: the response may be larger than the
 * socket buffer, or the request may not have been sent yet. Such a deadline is extended once.
 */
export function startDeadline(clock: Clock, ms: number, expire: () => void): Timer {
  const dueMs = clock.now() + ms;
  let isCancelled = false;
  const expireAfterPoll = (): void =>
    clock.soon(() => {
      if (!isCancelled) expire();
    });
  let timer = clock.after(ms, () => {
    if (clock.now() - dueMs < blockedMs) expireAfterPoll();
    else timer = clock.after(Math.min(ms, graceMsMax), expireAfterPoll);
  });
  return {
    cancel: () => {
      isCancelled = true;
      timer.cancel();
    },
  };
}
