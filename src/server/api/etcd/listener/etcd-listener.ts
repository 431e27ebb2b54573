import { must } from '../../../../base/index.ts';
import type { EtcdCounts, Metrics } from '../../listeners/index.ts';
import { EtcdServer } from '../index.ts';
import { withEtcdMetrics } from './etcd-metrics.ts';
import { type EtcdEndpoint, EtcdPort, type EtcdPortDeps } from './etcd-port.ts';
import { Probes } from './probes.ts';

export type EtcdListenerDeps = EtcdPortDeps & {
  readonly metrics: Metrics | null;
  readonly endpoints: readonly EtcdEndpoint[];
};

/** Serves the etcd API of one node instance, at all its addresses. */
export class EtcdListener {
  readonly #deps: EtcdListenerDeps;
  readonly #etcd: EtcdServer;
  readonly #ports: readonly EtcdPort[];
  #portStartsSettled: Promise<unknown> = Promise.resolve();
  #stopped: Promise<void> | null = null;

  constructor(deps: EtcdListenerDeps) {
    this.#deps = deps;
    const etcd = new EtcdServer(deps.server);
    const probes = new Probes(deps.server, () => etcd.obstacles());
    const metrics = deps.metrics && withEtcdMetrics(deps.metrics, etcd.stats, probes);
    this.#etcd = etcd;
    this.#ports = deps.endpoints.map(
      (endpoint) => new EtcdPort({ ...deps, ...endpoint }, { etcd, probes, metrics }),
    );
  }

  /** @throws ERR_ADDRESS_IN_USE or ERR_BAD_ARGUMENT. Both messages include the address. */
  async start(): Promise<void> {
    const starts = this.#ports.map((port) => port.start());
    this.#portStartsSettled = Promise.allSettled(starts);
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
      requestCountByMethod: [...this.#etcd.stats.byMethod].map(([{ name }, { startedCount }]) => [
        name,
        startedCount,
      ]),
    };
  }

  /** Stops all ports gracefully. Idempotent. */
  stop(): Promise<void> {
    this.#stopped ??= this.#stop();
    return this.#stopped;
  }

  async #stop(): Promise<void> {
    await this.#portStartsSettled;
    await Promise.all(this.#ports.map((port) => port.stop()));
    this.#etcd.close();
  }
}
