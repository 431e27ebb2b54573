import { uptime } from 'node:os';
import { performance } from 'node:perf_hooks';
import { createSuspendAwareClock } from '../../base/index.ts';
import type { Clock } from '../interfaces/index.ts';

const steadyMs = () => performance.now();

/** Linux is the only platform on which Node's monotonic clock stops while the machine sleeps. */
const now =
  process.platform === 'linux'
    ? createSuspendAwareClock({ monotonicMs: steadyMs, wallMs: Date.now, uptimeSeconds: uptime })
    : steadyMs;

/**
 * Returns the process's monotonic clock. Its timers are unref'd, because a daemon is kept alive by
 * its sockets.
 */
export function systemClock(): Clock {
  return {
    now,
    after: (ms, then) => {
      const timer = setTimeout(then, ms);
      timer.unref();
      return { cancel: () => clearTimeout(timer) };
    },
    soon: (then) => {
      setImmediate(then);
    },
  };
}
