import type { Credentials } from '../support/authority.ts';
import { GrpcClient } from '../support/etcd/grpc-client.ts';

/** A member without a quorum may never respond. */
const callMs = 5000;

type Machines = {
  start(index: number): void;
  stop(index: number, signal: 'SIGKILL' | 'SIGTERM'): Promise<void>;
};

/** Three servers of the etcd API, which the drill can reach during every fault of the network. */
export class Side {
  readonly urls: readonly string[];
  readonly machines: Machines;
  readonly #credentials: Credentials | undefined;
  readonly #clients = new Map<number, GrpcClient>();
  #preferred = 0;

  constructor(urls: readonly string[], credentials: Credentials | undefined, machines: Machines) {
    this.urls = urls;
    this.machines = machines;
    this.#credentials = credentials;
  }

  /** Makes one attempt. After a failure, the next one uses another server. */
  async use<T>(action: (client: GrpcClient) => Promise<T>, index = this.#preferred): Promise<T> {
    const known = this.#clients.get(index);
    const client =
      known?.isClosed === false
        ? known
        : new GrpcClient(new URL(this.urls[index] ?? '').host, this.#credentials);
    this.#clients.set(index, client);
    const timer = setTimeout(() => client.close(), callMs);
    try {
      return await action(client);
    } catch (error) {
      if (index === this.#preferred) this.#preferred = (index + 1) % this.urls.length;
      throw error;
    } finally {
      clearTimeout(timer);
    }
  }
}
