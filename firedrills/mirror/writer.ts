import type { Prng } from '../../src/base/index.ts';
import type { GrpcClient } from '../support/etcd/grpc-client.ts';
import { pause, until } from '../support/wait.ts';
import type { Site } from './site.ts';

type Response = { readonly header: { readonly revision: number } | null };

const keyCount = 300;
const intervalMs = 150;

/** Changes etcd's keys and leases, and records when each revision was acknowledged. */
export class Writer {
  readonly #site: Site;
  readonly #prng: Prng;
  readonly #acknowledged: { atMs: number; revision: number }[] = [];
  /** Any of these may have ended. */
  readonly #leases: bigint[] = [];

  constructor(site: Site, prng: Prng) {
    this.#site = site;
    this.#prng = prng;
  }

  get acknowledgedCount(): number {
    return this.#acknowledged.length;
  }

  /** Returns the highest revision that etcd had acknowledged at this Unix time. */
  getRevisionAt(timeMs: number): number {
    return this.#acknowledged.findLast(({ atMs }) => atMs < timeMs)?.revision ?? 0;
  }

  async fill(): Promise<void> {
    for (let count = 0; count < 5; count++) {
      const write = () => this.#site.etcd.use((client) => this.#transact(client, 100));
      await until('etcd to accept a write', 30_000, write, 300);
    }
  }

  async writeDuring<T>(work: Promise<T>): Promise<T> {
    let isDone = false;
    const write = async (): Promise<void> => {
      for (; !isDone; await pause(intervalMs)) {
        // Most faults fail some writes.
        const response = await this.#site.etcd.use((it) => this.#write(it)).catch(() => null);
        if (response === null) continue;
        const revision = Math.max(response.header?.revision ?? 0, this.getRevisionAt(Infinity));
        this.#acknowledged.push({ atMs: Date.now(), revision });
      }
    };
    const finished = work.finally(() => {
      isDone = true;
    });
    return (await Promise.all([finished, write()]))[0];
  }

  async #write(client: GrpcClient): Promise<Response> {
    const [choice, key] = [this.#prng.below(20), this.#pickKey()];
    const lease = this.#leases[this.#prng.below(8)] ?? 0n;
    if (choice < 7) return await client.call('put', { key, value: this.#pickValue() });
    if (choice < 11) return await client.call('put', { key, lease });
    if (choice < 14) return await this.#transact(client, 1 + this.#prng.below(10));
    if (choice < 16) return await client.call('deleteRange', { key });
    if (choice < 17) return await client.call('deleteRange', { key, rangeEnd: `${key}\xff` });
    if (choice < 18) return await client.call('leaseRevoke', { id: lease });
    const granted = await client.call('leaseGrant', { ttl: 2 + this.#prng.below(60) });
    this.#leases[this.#prng.below(8)] = granted.id;
    return granted;
  }

  #transact(client: GrpcClient, size: number): Promise<Response> {
    const keys = new Set(Array.from({ length: size }, () => this.#pickKey()));
    const success = Array.from(keys, (key) =>
      this.#prng.below(5) === 0
        ? { requestDeleteRange: { key } }
        : { requestPut: { key, value: this.#pickValue() } },
    );
    return client.call('txn', { success });
  }

  /** Some keys are prefixes of others, and some are not valid paths or UTF-8. */
  #pickKey(): string {
    const number = this.#prng.below(keyCount);
    return `${['/registry/pods/', 'plain', '//\xfe\0 '][number % 3]}${[...`${number}`].join('/')}`;
  }

  #pickValue(): Buffer {
    return Buffer.alloc(this.#prng.below(600), this.#prng.below(256));
  }
}
