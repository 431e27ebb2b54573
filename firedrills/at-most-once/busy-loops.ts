import { Worker } from 'node:worker_threads';

const loopCount = 3;

/** Loops that compete for the CPUs. They are threads, so that none can outlive the drill. */
export class BusyLoops {
  readonly #isBusy = new Int32Array(new SharedArrayBuffer(4));
  readonly #threads = Array.from(
    { length: loopCount },
    () =>
      new Worker(
        "for (const { workerData } = require('node:worker_threads'); ; ) Atomics.wait(workerData, 0, 0);",
        {
          eval: true,
          workerData: this.#isBusy,
        },
      ),
  );

  async spinDuring(action: () => Promise<void>): Promise<void> {
    Atomics.store(this.#isBusy, 0, 1);
    Atomics.notify(this.#isBusy, 0);
    await action().finally(() => Atomics.store(this.#isBusy, 0, 0));
  }

  async stop(): Promise<void> {
    await Promise.all(this.#threads.map((thread) => thread.terminate()));
  }
}
