import type { Client } from '../../client/connect/index.ts';
import type { ThreadNode } from './thread-node.ts';
import type { ClientOfNode, ClusterNode } from './types.ts';

type MemberDeps = {
  /** Starts the node again, with its data and addresses. */
  readonly restart: () => Promise<ThreadNode>;
  /** Runs after each restart. */
  readonly restarted: () => Promise<void>;
  /** Registers a client to be closed with the cluster. */
  readonly track: (connecting: Promise<Client>) => Promise<Client>;
};

/** A node of `startCluster`, across its restarts. Starts and stops run in the order of the calls. */
export class ClusterMember implements ClusterNode {
  readonly #deps: MemberDeps;
  #node: ThreadNode;
  #isRunning = true;
  #lastStep: Promise<unknown> = Promise.resolve();

  constructor(node: ThreadNode, deps: MemberDeps) {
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
    this.#deps.track(this.#node.connect(options));

  readonly stop = (): Promise<void> => this.#end((node) => node.stop());

  readonly crash = (): Promise<void> => this.#end((node) => node.stopWithAll());

  readonly start = async (): Promise<void> => {
    await this.#enqueue(async () => {
      if (this.#isRunning) return;
      this.#node = await this.#deps.restart();
      this.#isRunning = true;
    });
    await this.#deps.restarted();
  };

  readonly [Symbol.asyncDispose] = this.stop;

  #end(how: (node: ThreadNode) => Promise<void>): Promise<void> {
    return this.#enqueue(() => {
      this.#isRunning = false;
      return how(this.#node);
    });
  }

  #enqueue(step: () => Promise<void>): Promise<void> {
    const done = this.#lastStep.then(step);
    this.#lastStep = done.catch(() => {});
    return done;
  }
}
