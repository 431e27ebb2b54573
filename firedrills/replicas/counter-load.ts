import { createPrng, type Prng } from '../../src/base/index.ts';
import { type Client, ClusterError, connect } from '../../src/client/connect/index.ts';
import { expect } from '../support/wait.ts';

const counters = 100;
const files = 400;
const thinkMs = 700;
const openTimeoutMs = 30_000;

/**
 * One client per node that increments counters and writes files. A request applied twice shows in
 * the total.
 */
export class CounterLoad {
  readonly random: Prng;
  readonly #members: readonly string[];
  readonly #replicas: readonly string[];
  readonly #stop = new AbortController();
  #running: readonly Promise<void>[] = [];
  #acknowledged = 0;
  #unknown = 0;

  constructor(seed: number, members: readonly string[], replicas: readonly string[]) {
    this.random = createPrng(seed);
    this.#members = members;
    this.#replicas = replicas;
  }

  start(): void {
    const clients = [
      ...this.#members.map((address) => ({ addresses: [address] })),
      ...this.#replicas.map((address) => ({ addresses: this.#members, prefer: [address] })),
    ];
    this.#running = clients.map(async (options) => {
      await using client = await connect({ ...options, openTimeoutMs });
      while (!this.#stop.signal.aborted) await this.#step(client);
    });
  }

  async stop(): Promise<void> {
    this.#stop.abort();
    await Promise.all(this.#running);
  }

  /** @throws if the counters do not match the responses that the clients received. */
  async verify(): Promise<{ acknowledged: number; unknown: number; total: number }> {
    const client = await connect({ addresses: this.#members, openTimeoutMs });
    let total = 0;
    try {
      for await (const { body } of client.walk('/counters/*')) total += Number(Buffer.from(body));
    } finally {
      await client.close();
    }
    const [acknowledged, unknown] = [this.#acknowledged, this.#unknown];
    const range = `from ${acknowledged} to ${acknowledged + unknown}`;
    const isRight = total >= acknowledged && total <= acknowledged + unknown;
    expect(isRight, `the counters total ${range}, not ${total}`);
    return { acknowledged, unknown, total };
  }

  async #step(client: Client): Promise<void> {
    const { random } = this;
    try {
      await client.count(`/counters/${random.below(counters)}`, 1);
      this.#acknowledged++;
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error;
      if (error.effect !== 'none') this.#unknown++;
    }
    const body = 'x'.repeat(random.below(500));
    await client.set(`/files/${random.below(files)}`, body).catch(() => {});
    await new Promise((resolve) => setTimeout(resolve, random.below(thinkMs)));
  }
}
