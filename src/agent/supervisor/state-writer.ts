// Writes to the run directory. A snapshot freezes the volume, which blocks every write, and the
// supervisor must keep renewing its lock meanwhile.
import { appendFileSync, renameSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { getSystemErrorName } from 'node:util';
import { Worker } from 'node:worker_threads';
import { limits } from '../../base/index.ts';

const calls = { appendFileSync, renameSync, rmSync, truncateSync, writeFileSync };
type Calls = typeof calls;

/** The indexes in the shared array of the number of unfinished calls, and of the last call's errno. */
const [pendingSlot, errnoSlot] = [0, 1];
/** A write that takes longer continues in the background. */
const waitMs = 500;
const pollMs = 20;

/** It is a string so that bundlers need no extra file. */
const program = `
const { parentPort, workerData: shared } = require('node:worker_threads');
const fs = require('node:fs');
parentPort.on('message', ([name, args]) => {
  let errno = 0;
  try { fs[name](...args); } catch (error) { errno = error.errno < 0 ? error.errno : -1; }
  Atomics.store(shared, ${errnoSlot}, errno);
  Atomics.sub(shared, ${pendingSlot}, 1);
  Atomics.notify(shared, ${pendingSlot});
});
parentPort.postMessage('ready');`;

/** Makes file system calls in order, and synchronously unless the disk stalls. */
export class StateWriter {
  readonly #shared = new Int32Array(new SharedArrayBuffer(8));
  #thread: Worker | 'unstarted' | 'unavailable' = 'unstarted';
  #mayDefer = false;
  #stalledSinceMs = 0;

  /** Sets whether a call may return before it has finished. */
  allowDeferral(mayDefer: boolean): void {
    this.#mayDefer = mayDefer;
    if (mayDefer && this.#thread === 'unstarted') this.#startThread();
  }

  /** Returns false if the call is deferred, in which case its error is lost. */
  call<Name extends keyof Calls>(name: Name, ...args: Parameters<Calls[Name]>): boolean {
    const isStalled = Atomics.load(this.#shared, pendingSlot) > 0;
    if (!isStalled) this.#stalledSinceMs = performance.now();
    // Blocking on a disk that does not recover lets the lock expire, so that a standby takes over.
    const isOverdue = performance.now() - this.#stalledSinceMs > limits.runFrozenMsMax;
    if (typeof this.#thread === 'string' || !this.#mayDefer || isOverdue) {
      this.#waitForThread(Number.POSITIVE_INFINITY);
      Reflect.apply(calls[name], undefined, args);
      return true;
    }
    Atomics.add(this.#shared, pendingSlot, 1);
    this.#thread.postMessage([name, args]);
    if (isStalled || !this.#waitForThread(waitMs)) return false;
    const errno = Atomics.load(this.#shared, errnoSlot);
    if (errno === 0) return true;
    const code = getSystemErrorName(errno);
    throw Object.assign(new Error(`cannot write ${String(args[0])}: ${code}`), { code });
  }

  /** Resolves when no call is deferred any more, or `signal` aborts. */
  async untilIdle(signal?: AbortSignal): Promise<void> {
    while (Atomics.load(this.#shared, pendingSlot) > 0 && signal?.aborted !== true)
      await sleep(pollMs);
  }

  /** Blocks until all calls have finished. Returns false if one takes longer than `timeoutMs`. */
  #waitForThread(timeoutMs: number): boolean {
    for (;;) {
      const count = Atomics.load(this.#shared, pendingSlot);
      if (count === 0) return true;
      if (Atomics.wait(this.#shared, pendingSlot, count, timeoutMs) === 'timed-out') return false;
    }
  }

  #startThread(): void {
    this.#thread = 'unavailable';
    try {
      const thread = new Worker(program, {
        eval: true,
        execArgv: [],
        env: {},
        workerData: this.#shared,
        // Piping its output would make the descriptors that the supervisor prints to non-blocking.
        stdout: true,
        stderr: true,
        resourceLimits: { maxYoungGenerationSizeMb: 2, codeRangeSizeMb: 4, stackSizeMb: 1 },
      });
      thread.once('message', () => {
        this.#thread = thread;
      });
      thread.on('error', () => {
        this.#thread = 'unavailable';
        Atomics.store(this.#shared, pendingSlot, 0);
      });
      thread.unref();
    } catch {
      // Without a thread, as at a limit on processes, every call is synchronous.
    }
  }
}
