import { uptime } from 'node:os';
import { performance } from 'node:perf_hooks';
import { wakefulNow } from '../../base/index.ts';
import type { Clock } from '../../io/interfaces/index.ts';

const steadyMs = () => performance.now();

/**
 * The clock of this process, which also runs while the machine sleeps; its timers do not, nor do they keep the process alive.
 * Only on Linux does Node's own clock stand still.
 */
export const processClock: Clock = {
  now:
    process.platform === 'linux'
      ? wakefulNow({ steadyMs, wallMs: Date.now, bootSeconds: uptime })
      : steadyMs,
  after: (ms, then) => {
    const timer = setTimeout(then, ms).unref();
    return { cancel: () => clearTimeout(timer) };
  },
  soon: (then) => {
    setImmediate(then);
  },
};
