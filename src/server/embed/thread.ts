import { Worker } from 'node:worker_threads';
import type { ToThread } from './messages.ts';

/** Beside this file, also where the package's files were made few. */
const program = new URL('./node-worker.js', import.meta.url);

/** A thread in which nodes run. The program stays alive as long as it does. */
export class NodeThread {
  readonly #worker: Worker;
  /** Resolves when it has ended, with the reason if that was not `end`. */
  readonly ended: Promise<Error>;

  constructor() {
    // Options of the program, such as loaders for its own source, are nothing to a node.
    this.#worker = new Worker(program, { name: 'doozer', execArgv: [] });
    this.ended = new Promise((resolve) => {
      this.#worker.once('error', resolve);
      this.#worker.once('exit', () => resolve(new Error('The thread of the node was ended')));
    });
  }

  /** Starts the nodes that speak through `ports`. */
  run(orders: ToThread): void {
    this.#worker.postMessage(orders, orders.ports);
  }

  /** Whether it keeps the program alive: one that has nothing to do does not. */
  keepAlive(isWanted: boolean): void {
    if (isWanted) this.#worker.ref();
    else this.#worker.unref();
  }

  /** Ends whatever runs in it, as a crash would. */
  async end(): Promise<void> {
    await this.#worker.terminate();
  }
}
