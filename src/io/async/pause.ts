import type { Clock } from '../interfaces/index.ts';
import { offAbort, onAbort } from './on-abort.ts';

/**
 * Resolves after `ms`, or when any signal is aborted. Always removes its listeners, because a node
 * may reuse a signal for days.
 */
export function pause(clock: Clock, ms: number, ...signals: readonly AbortSignal[]): Promise<void> {
  return new Promise((resolve) => {
    if (signals.some(({ aborted }) => aborted)) return resolve();
    const finish = () => {
      timer.cancel();
      for (const signal of signals) offAbort(signal, finish);
      resolve();
    };
    const timer = clock.after(ms, finish);
    for (const signal of signals) onAbort(signal, finish);
  });
}
