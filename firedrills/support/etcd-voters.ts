import { DrillCluster } from './cluster.ts';
import { type Doozerd, freeAddresses, type Scratch } from './processes.ts';
import type { Reporter } from './reporter.ts';
import { until } from './wait.ts';

const all = [0, 1, 2] as const;

/** Three voters that serve the etcd API. */
export class EtcdVoters {
  readonly #cluster: DrillCluster;
  readonly #nodes: Doozerd[];
  /** The host:port of each node's etcd API. */
  readonly endpoints: readonly string[];

  private constructor(cluster: DrillCluster, nodes: Doozerd[], endpoints: readonly string[]) {
    this.#cluster = cluster;
    this.#nodes = nodes;
    this.endpoints = endpoints;
  }

  static async start(scratch: Scratch, reporter: Reporter): Promise<EtcdVoters> {
    const cluster = await DrillCluster.plan(scratch, 3, '-timeout', '0');
    const endpoints = await freeAddresses(3);
    for (const [i, endpoint] of endpoints.entries()) cluster.argsAt.set(i, ['-etcd', endpoint]);
    const voters = new EtcdVoters(cluster, await cluster.startThreeVoters(reporter), endpoints);
    await voters.restart();
    return voters;
  }

  /** Sends SIGKILL to the given nodes. */
  async kill(...indexes: readonly number[]): Promise<void> {
    await Promise.all(this.#nodes.filter((_, i) => indexes.includes(i)).map((node) => node.kill()));
  }

  async killLeader(): Promise<void> {
    await this.kill(await this.#cluster.leader(all));
  }

  /** Starts the nodes that were killed, and waits until all three are healthy. */
  async restart(): Promise<void> {
    for (const i of all) {
      if (this.#nodes[i]?.exitedUnexpectedly) throw new Error(`node ${i} exited unexpectedly`);
      if (!this.#nodes[i]?.isRunning) this.#nodes[i] = this.#cluster.start(i);
    }
    for (const endpoint of this.endpoints) {
      await until(`${endpoint} to be healthy`, 20_000, async () =>
        (await fetch(`http://${endpoint}/health`)).ok ? true : null,
      );
    }
  }

  /** Writes a key through the JSON gateway, with retries. */
  async put(key: string, value: string): Promise<void> {
    const body = JSON.stringify({ key: btoa(key), value: btoa(value) });
    let attempt = 0;
    await until(`a put of ${key}`, 10_000, async () => {
      const url = `http://${this.endpoints[attempt++ % all.length]}/v3/kv/put`;
      return (await fetch(url, { method: 'POST', body })).ok ? true : null;
    });
  }
}
