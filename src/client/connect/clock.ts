import { uptime } from 'node:os';
import { performance } from 'node:perf_hooks';
import { createSuspendAwareClock } from '../../base/index.ts';
import type { Clock } from '../../io/interfaces/index.ts';
import { clearTimeout, setImmediate, setTimeout } from './timers.ts';

const steadyMs = () => performance.now();

/**
 * A clock that keeps counting while the machine is suspended, which Node's own clock does
 * everywhere but on Linux. Its timers pause during a suspend and do not keep the process alive.
 */
export const processClock: Clock = {
  now:
    process.platform === 'linux'
      ? createSuspendAwareClock({ steadyMs, wallMs: Date.now, bootSeconds: uptime })
      : steadyMs,
  after: (ms, then) => {
    const timer = setTimeout(then, ms).unref();
    return { cancel: () => clearTimeout(timer) };
  },
  soon: (then) => {
    setImmediate(then);
  },
};
