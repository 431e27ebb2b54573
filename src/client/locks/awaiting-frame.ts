// Finds out whether a program's callback awaits a call that in turn waits for that callback. An
// asynchronous context cannot tell, because timers, listeners and un-awaited calls inherit it too.
// V8's asynchronous stack traces list exactly the functions that await the running one.
import { pause } from '../../io/async/index.ts';
import type { Clock } from '../../io/interfaces/index.ts';

/** A callback that is further up the stack is not found. */
const stackFramesMax = 500;

let frameCount = 0;

/** A function call with a name of its own, which can be recognised in a stack trace. */
export class AwaitingFrame {
  readonly #name = `doozerCallback${++frameCount}_`;

  /** Awaits `work` in this frame. */
  run<T>(work: () => T | PromiseLike<T>): Promise<T> {
    const frame = async (): Promise<T> => await work();
    return Object.defineProperty(frame, 'name', { value: this.#name })();
  }

  /**
   * Returns true if this frame awaits the caller, which must have resumed from an `await`. The trace
   * ends at `Promise.race` and at a promise with several consumers, so false proves nothing.
   */
  awaitsCaller(): boolean {
    const limit: unknown = Reflect.get(Error, 'stackTraceLimit');
    Reflect.set(Error, 'stackTraceLimit', stackFramesMax);
    const trace = new Error('trace');
    Reflect.set(Error, 'stackTraceLimit', limit);
    return String(trace.stack).includes(this.#name);
  }
}

/**
 * Returns the outcome of `waiting`, and calls `check` every `intervalMs` until then. `check` may use
 * `awaitsCaller` to find the frames that await the result.
 */
export async function checkWhileWaiting<T>(
  clock: Clock,
  waiting: Promise<T>,
  intervalMs: number,
  check: () => void,
): Promise<T> {
  const settled = new AbortController();
  const onSettled = (): void => settled.abort();
  waiting.then(onSettled, onSettled);
  for (;;) {
    await pause(clock, intervalMs, settled.signal);
    if (settled.signal.aborted) return waiting;
    check();
  }
}
