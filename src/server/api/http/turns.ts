import { limits } from '../../../base/index.ts';
import type { Server } from '../rpc/index.ts';

/**
 * Runs a task that parses or formats about `bytes`, and must not throw. Many large ones can become
 * ready at once, so those take turns in the scheduler's time slices.
 */
export function runInTurn(scheduler: Server['scheduler'], bytes: number, task: () => void): void {
  if (bytes <= limits.httpSmallBodyBytes) task();
  else waitForTurn(scheduler, task);
}

export function waitForTurn(scheduler: Server['scheduler'], task: () => void): void {
  scheduler.createLane().enqueue({
    runSlice: () => {
      task();
      return false;
    },
  });
}
