import { once } from 'node:events';
import { createRequire } from 'node:module';
import { Worker } from 'node:worker_threads';
import type { PasswordHasher } from '../interfaces/index.ts';

const idleMsMax = 30_000;

// The program is text, so that every bundle can start it without a file of its own.
const program = `
const { parentPort, workerData } = require('node:worker_threads');
const bcrypt = require(workerData);
parentPort.on('message', ([name, ...args]) => parentPort.postMessage(bcrypt[name](...args)));
`;

/** Hashes in its own thread, which ends when it is idle. In Node's pool, hashes would delay the log's syncs. */
export class BcryptThread implements PasswordHasher {
  readonly #cost: number;
  #worker: Worker | null = null;
  #idleTimer: NodeJS.Timeout | undefined;

  constructor(cost: number) {
    this.#cost = cost;
  }

  hash(password: string): Promise<string> {
    return this.#call('hashSync', password, this.#cost);
  }

  verify(password: string, hash: string): Promise<boolean> {
    return this.#call('compareSync', password, hash);
  }

  async #call<T>(...message: readonly unknown[]): Promise<T> {
    clearTimeout(this.#idleTimer);
    const worker = this.#worker ?? startWorker();
    // A thread that fails is not used again.
    this.#worker = null;
    worker.postMessage(message);
    const [result] = await once(worker, 'message');
    worker.unref();
    this.#worker = worker;
    this.#idleTimer = setTimeout(() => {
      this.#worker = null;
      void worker.terminate();
    }, idleMsMax).unref();
    return result as T;
  }
}

function startWorker(): Worker {
  const require = createRequire(import.meta.url);
  const workerData = require.resolve('bcryptjs');
  const resourceLimits = { maxYoungGenerationSizeMb: 2, codeRangeSizeMb: 8 };
  return new Worker(program, { eval: true, execArgv: [], env: {}, workerData, resourceLimits });
}
