import { once } from 'node:events';
import { MessageChannel, Worker } from 'node:worker_threads';
import { describeOldNode } from '../../base/index.ts';
import { hasPermissionModel } from '../../io/directories/index.ts';
import {
  type MessageToWorker,
  type SerialisedError,
  type StartNodesMessage,
  unpackError,
} from './messages.ts';

/** The build replaces this URL with that of the bundled script. */
const program = new URL('./node-worker.ts', import.meta.url);

/** A worker thread that runs nodes. It keeps the program alive. */
export class NodeThread {
  readonly #worker: Worker;
  readonly #loaded: Promise<unknown>;
  /** Resolves with an error that gives the reason when the thread exits. */
  readonly exited: Promise<Error>;

  constructor() {
    if (process.versions['bun'] !== undefined) {
      throw new Error(
        'Bun cannot run an embedded node: run this program with Node, or start doozerd and use connect()',
      );
    }
    const oldNode = describeOldNode(process.versions);
    if (oldNode !== null) throw new Error(oldNode);
    // The program's Node options, such as loaders for its own source, do not apply to the worker. Its
    // permissions must, and a worker has them only if it inherits all options.
    this.#worker = new Worker(program, {
      name: 'doozer',
      ...(!hasPermissionModel() && { execArgv: [] }),
    });
    this.#loaded = new Promise((resolve) => this.#worker.once('message', resolve));
    this.exited = new Promise((resolve) => {
      this.#worker.once('error', resolve);
      this.#worker.once('exit', () => resolve(new Error("The node's worker thread exited")));
    });
  }

  /** Starts one node for each port in the message. */
  startNodes(message: StartNodesMessage): void {
    this.#worker.postMessage(message, message.ports);
  }

  /** Moves the time of the thread's cluster, and resolves when its overdue files are deleted. */
  async skipTime(skippedMs: number): Promise<void> {
    const { port1, port2: port } = new MessageChannel();
    this.#worker.postMessage({ skippedMs, port } satisfies MessageToWorker, [port]);
    try {
      const reply = await Promise.race([once(port1, 'message'), once(port1, 'close')]);
      const error = reply[0] as SerialisedError | null | Event;
      if (error !== null) throw 'code' in error ? unpackError(error) : await this.exited;
    } finally {
      port1.close();
    }
  }

  /** Frees the data of the thread's stopped cluster. */
  discardCluster(): void {
    this.#worker.postMessage('discard' satisfies MessageToWorker);
  }

  /** Sets whether the thread keeps the program alive. An idle thread should not. */
  setKeepsProcessAlive(isEnabled: boolean): void {
    if (isEnabled) this.#worker.ref();
    else this.#worker.unref();
  }

  /** Terminates the thread. For its nodes this is like a crash. */
  async terminate(): Promise<void> {
    // bufferutil aborts the whole process if its thread is terminated while it is being loaded.
    await Promise.race([this.#loaded, this.exited]);
    await this.#worker.terminate();
  }
}
