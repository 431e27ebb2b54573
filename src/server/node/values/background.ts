import { limits } from '../../../base/index.ts';
import type { CommonDeps } from '../common.ts';

/** The steps of a loop between two readings of the clock. */
const stepsPerCheck = 512;
/** Background work takes a quarter of the event loop's time at most. */
const slicePauseMs = 3 * limits.snapshotSliceMs;

/** Runs the background tasks on a node's values in slices, and ends them when the node stops. */
export class BackgroundWork {
  readonly #deps: Pick<CommonDeps, 'clock' | 'owner'>;
  readonly #tasks = new Set<Promise<void>>();
  readonly #wakers = new Set<() => void>();
  #isStopped = false;
  #stepCount = 0;
  #sliceStartMs = 0;

  constructor(deps: Pick<CommonDeps, 'clock' | 'owner'>) {
    this.#deps = deps;
  }

  /** An exception in `task` is fatal. */
  start(task: () => Promise<void>): void {
    if (this.#isStopped) return;
    this.#sliceStartMs = this.#deps.clock.now();
    const running: Promise<void> = task()
      .catch(this.#deps.owner.onFatalError)
      .finally(() => this.#tasks.delete(running));
    this.#tasks.add(running);
  }

  /** Counts one step of a loop, and returns true if the loop should `pause`. */
  get isSliceOver(): boolean {
    return ++this.#stepCount % stepsPerCheck === 0 && this.isSliceOverNow;
  }

  /** Like `isSliceOver`, for a loop with long steps. */
  get isSliceOverNow(): boolean {
    return this.#deps.clock.now() - this.#sliceStartMs >= limits.snapshotSliceMs;
  }

  /**
   * Resolves after `ms`, or earlier when the function passed to `onWaker` is called. The result is
   * false if the task must end.
   */
  async pause(ms = slicePauseMs, onWaker?: (wake: () => void) => void): Promise<boolean> {
    if (this.#isStopped) return false;
    const { clock } = this.#deps;
    await new Promise<void>((resolve) => {
      const wake = (): void => {
        timer.cancel();
        this.#wakers.delete(wake);
        resolve();
      };
      const timer = clock.after(ms, wake);
      this.#wakers.add(wake);
      onWaker?.(wake);
    });
    this.#sliceStartMs = clock.now();
    return !this.#isStopped;
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    for (const wake of [...this.#wakers]) wake();
    await Promise.all(this.#tasks);
  }
}
