import type { Clock, Timer } from '../io/interfaces/index.ts';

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
export function deadline(clock: Clock, ms: number, expire: () => void): Timer {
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
