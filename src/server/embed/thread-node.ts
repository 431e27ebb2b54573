import type { MessagePort } from 'node:worker_threads';
import { ClusterError } from '../../base/index.ts';
import type { Client } from '../../client/connect/index.ts';
import { connectTo, formatNodeUri } from './connecting.ts';
import {
  type EmbeddedNodeConfig,
  type MessageFromNode,
  type MessageToNode,
  unpackError,
} from './messages.ts';
import type { NodeThread } from './thread.ts';
import type { ClientOfNode, RunningNode, StartNodeOptions } from './types.ts';

/** The program's handle for a node that runs in a worker thread. */
export class ThreadNode implements RunningNode {
  readonly #config: EmbeddedNodeConfig;
  readonly #send: (message: MessageToNode) => void;
  /** Known once the node is ready. */
  clusterId: string | null = null;
  #id = '';
  #address = '';
  #webAddress: string | null = null;
  #etcdAddress: string | null = null;
  /** The reason why startup has not finished. */
  #startupWaitReason: string | null = null;
  readonly #ready: Promise<void>;
  readonly ended: Promise<Error | null>;

  /**
   * The port connects to the node. The last argument runs after the node exits and before `ended`
   * resolves.
   */
  constructor(
    port: MessagePort,
    thread: NodeThread,
    config: EmbeddedNodeConfig,
    log: StartNodeOptions['log'],
    afterExit: () => Promise<void>,
  ) {
    this.#config = config;
    this.#send = (message) => port.postMessage(message);
    const { promise: isReady, resolve: ready } = Promise.withResolvers<void>();
    const { promise: hasEnded, resolve: end } = Promise.withResolvers<Error | null>();
    this.ended = hasEnded.then(async (error) => {
      port.close();
      await afterExit();
      return error;
    });
    port.on('message', (message: MessageFromNode) => {
      switch (message.kind) {
        case 'began':
          this.#id = message.id;
          break;
        case 'ready':
          this.#address = message.address;
          this.clusterId = message.clusterId;
          this.#webAddress = message.webAddress;
          this.#etcdAddress = message.etcdAddress;
          ready();
          break;
        case 'waiting':
          this.#startupWaitReason = message.reason;
          break;
        case 'log':
          this.#send('logReceived');
          log?.(message.line);
          break;
        case 'ended':
          end(message.error && unpackError(message.error));
      }
    });
    void thread.exited.then(end);
    this.#ready = Promise.race([
      isReady,
      this.ended.then((error) => {
        throw error ?? new Error('The node was stopped');
      }),
    ]);
    this.#ready.catch(() => {});
  }

  /**
   * Resolves when the node is ready for requests. @throws The startup error, ERR_TIMEOUT or
   * ERR_CANCELLED.
   */
  async waitUntilReady(timeoutMs: number, signal: AbortSignal | undefined): Promise<void> {
    let cleanUp = () => {};
    const givenUp = new Promise<never>((_, reject) => {
      const giveUp = (code: 'ERR_TIMEOUT' | 'ERR_CANCELLED', how: string) => {
        const detail = this.#startupWaitReason === null ? '' : `; ${this.#startupWaitReason}`;
        const cause = signal?.reason;
        reject(new ClusterError(code, `Cannot start the node${how}${detail}`, { cause }));
      };
      const cancel = () => giveUp('ERR_CANCELLED', ': cancelled');
      const within = ` within ${timeoutMs / 1000} s`;
      // If the event loop was blocked, the thread's "ready" message may already be queued, so read
      // pending messages before timing out.
      const timer = setTimeout(() => setImmediate(giveUp, 'ERR_TIMEOUT', within), timeoutMs);
      signal?.addEventListener('abort', cancel);
      if (signal?.aborted === true) cancel();
      cleanUp = () => {
        clearTimeout(timer);
        signal?.removeEventListener('abort', cancel);
      };
    });
    try {
      await Promise.race([this.#ready, givenUp]);
    } finally {
      cleanUp();
    }
  }

  get id(): string {
    return this.#id;
  }

  get address(): string {
    return this.#address;
  }

  get webAddress(): string | null {
    return this.#webAddress;
  }

  get etcdAddress(): string | null {
    return this.#etcdAddress;
  }

  get uri(): string {
    return formatNodeUri([this.#address], this.#config);
  }

  readonly connect = (options: ClientOfNode = {}): Promise<Client> =>
    connectTo([this.#address], this.#config, { prefer: [this.#address], ...options });

  readonly stop = async (): Promise<void> => {
    this.#send('stop');
    await this.ended;
  };

  /** Stops the node without a transfer of leadership and without leaving the cluster. */
  async stopWithoutHandover(): Promise<void> {
    this.#send('stop with all');
    await this.ended;
  }

  readonly [Symbol.asyncDispose] = this.stop;
}
