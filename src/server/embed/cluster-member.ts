import type { Client } from '../../client/connect/index.ts';
import type { ThreadNode } from './thread-node.ts';
import type { ClientOfNode, ClusterNode } from './types.ts';

type ClusterMemberDeps = {
  /** Starts the node again, with its data and addresses. */
  readonly restart: () => Promise<ThreadNode>;
  /** Runs after each restart. */
  readonly onRestarted: () => Promise<void>;
  /** Registers a client to be closed with the cluster. */
  readonly trackClient: (connecting: Promise<Client>) => Promise<Client>;
};

/** A node of `startCluster`, across its restarts. Starts and stops run in the order of the calls. */
export class ClusterMember implements ClusterNode {
  readonly #deps: ClusterMemberDeps;
  #node: ThreadNode;
  #isRunning = true;
  #lastQueuedStep: Promise<unknown> = Promise.resolve();

  constructor(node: ThreadNode, deps: ClusterMemberDeps) {
    this.#node = node;
    this.#deps = deps;
  }

  get isRunning(): boolean {
    return this.#isRunning;
  }

  get id(): string {
    return this.#node.id;
  }

  get address(): string {
    return this.#node.address;
  }

  get uri(): string {
    return this.#node.uri;
  }

  get webAddress(): string | null {
    return this.#node.webAddress;
  }

  get etcdAddress(): string | null {
    return this.#node.etcdAddress;
  }

  get ended(): Promise<Error | null> {
    return this.#node.ended;
  }

  readonly connect = (options?: ClientOfNode): Promise<Client> =>
    this.#deps.trackClient(this.#node.connect(options));

  readonly stop = (): Promise<void> => this.#stopNode((node) => node.stop());

  readonly crash = (): Promise<void> => this.#stopNode((node) => node.stopWithoutHandover());

  readonly start = async (): Promise<void> => {
    await this.#enqueue(async () => {
      if (this.#isRunning) return;
      this.#node = await this.#deps.restart();
      this.#isRunning = true;
    });
    await this.#deps.onRestarted();
  };

  readonly [Symbol.asyncDispose] = this.stop;

  #stopNode(how: (node: ThreadNode) => Promise<void>): Promise<void> {
    return this.#enqueue(() => {
      this.#isRunning = false;
      return how(this.#node);
    });
  }

  #enqueue(step: () => Promise<void>): Promise<void> {
    const done = this.#lastQueuedStep.then(step);
    this.#lastQueuedStep = done.catch(() => {});
    return done;
  }
}
