import { must } from '../../src/base/index.ts';
import type { GrpcClient } from '../support/etcd/grpc-client.ts';
import { nowMs, until } from '../support/wait.ts';
import { type RevisionByKey, toValue } from './keys.ts';
import { proxyUrl } from './proxy.ts';
import type { Sides } from './sides.ts';

export const loadPrefix = '/load/';

const connectionCount = 3;
const tickMs = 10;
/** Limits the TLS handshakes while no server accepts connections. */
const reconnectMs = 50;

type Connection = { readonly client: GrpcClient; readonly openedMs: number };

/** Writes new keys through the proxy at a fixed rate. A failed write is not retried. */
export class Writers {
  readonly acknowledged: RevisionByKey = new Map();
  readonly #sides: Sides;
  readonly #connections = new Map<number, Connection>();
  readonly #acknowledgedAtMs: number[] = [];
  readonly #timer: NodeJS.Timeout;
  #startedCount = 0;
  #pendingCount = 0;

  constructor(sides: Sides, writesPerSecond: number) {
    this.#sides = sides;
    const startMs = nowMs();
    let scheduledCount = 0;
    this.#timer = setInterval(() => {
      const dueCount = ((nowMs() - startMs) * writesPerSecond) / 1000;
      // An overloaded machine would otherwise never clear its backlog.
      for (; scheduledCount < dueCount; scheduledCount++)
        if (this.#pendingCount < writesPerSecond / 2) void this.#write(this.#startedCount++);
    }, tickMs);
    sides.scratch.atEnd(async () => clearInterval(this.#timer));
  }

  async waitForProgress(): Promise<void> {
    const count = this.acknowledged.size + 200;
    await until('writes through the proxy', 30_000, () => this.acknowledged.size >= count || null);
  }

  /** Returns the longest time without an acknowledgement since `sinceMs`, and the rate of writes. */
  measure(sinceMs: number): { longestPauseMs: number; writesPerSecond: number } {
    const times = this.#acknowledgedAtMs.filter((atMs) => atMs > sinceMs);
    const longestMs = times.reduce(
      (max, at, i) => Math.max(max, at - (times[i - 1] ?? sinceMs)),
      0,
    );
    return {
      longestPauseMs: Math.round(longestMs),
      writesPerSecond: Math.round((1000 * times.length) / (nowMs() - sinceMs)),
    };
  }

  /** Returns the number of writes that were started. */
  async stop(): Promise<number> {
    clearInterval(this.#timer);
    await until('the last writes to end', 30_000, () => this.#pendingCount === 0 || null);
    for (const { client } of this.#connections.values()) client.close();
    return this.#startedCount;
  }

  async #write(number: number): Promise<void> {
    const key = `${loadPrefix}${number}`;
    this.#pendingCount++;
    const response = await this.#connect(number % connectionCount)
      .call('put', { key, value: toValue(key) })
      .catch(() => null);
    this.#pendingCount--;
    if (response === null) return;
    this.acknowledged.set(key, must(response.header, 'a response has a header').revision);
    this.#acknowledgedAtMs.push(nowMs());
  }

  #connect(index: number): GrpcClient {
    const old = this.#connections.get(index);
    if (old && (!old.client.isClosed || nowMs() - old.openedMs < reconnectMs)) return old.client;
    const client = this.#sides.connect(proxyUrl);
    this.#connections.set(index, { client, openedMs: nowMs() });
    return client;
  }
}
