import { must } from '../../../../base/index.ts';
import type { EtcdCounts } from '../../listeners/index.ts';
import { EtcdServer } from '../index.ts';
import { type EtcdEndpoint, EtcdPort, type EtcdPortDeps } from './etcd-port.ts';

export type EtcdListenerDeps = EtcdPortDeps & { readonly endpoints: readonly EtcdEndpoint[] };

/** Serves the etcd API of one node instance, at all its addresses. */
export class EtcdListener {
  readonly #deps: EtcdListenerDeps;
  readonly #etcd: EtcdServer;
  readonly #ports: readonly EtcdPort[];
  #started: Promise<unknown> = Promise.resolve();
  #stopped: Promise<void> | null = null;

  constructor(deps: EtcdListenerDeps) {
    this.#deps = deps;
    this.#etcd = new EtcdServer(deps.server);
    this.#ports = deps.endpoints.map(
      (endpoint) => new EtcdPort({ ...deps, ...endpoint }, this.#etcd),
    );
  }

  /** @throws ERR_ADDRESS_IN_USE or ERR_BAD_ARGUMENT. Both messages include the address. */
  async start(): Promise<void> {
    const starts = this.#ports.map((port) => port.start());
    this.#started = Promise.allSettled(starts);
    await Promise.all(starts);
  }

  /** The resolved address of the first endpoint. */
  address(): string {
    return must(this.#ports[0], 'a listener has an endpoint').address();
  }

  counts(): EtcdCounts {
    const stats = this.#ports.map((port) => port.stats());
    const sum = (key: 'connections' | 'receivedBytes' | 'sentBytes'): number =>
      stats.reduce((total, each) => total + each[key], 0);
    return {
      connections: sum('connections'),
      receivedBytes: sum('receivedBytes'),
      sentBytes: sum('sentBytes'),
      refused: this.#deps.limiter.rejectedCountByLimit,
      requestCountByMethod: [...this.#etcd.callCounts].map(([{ name }, count]) => [name, count]),
    };
  }

  /** Stops all ports gracefully. Idempotent. */
  stop(): Promise<void> {
    this.#stopped ??= this.#stop();
    return this.#stopped;
  }

  async #stop(): Promise<void> {
    await this.#started;
    await Promise.all(this.#ports.map((port) => port.stop()));
    this.#etcd.close();
  }
}
