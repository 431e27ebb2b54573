import { isDeepStrictEqual } from 'node:util';
import { must } from '../../src/base/index.ts';
import type { KeyValue } from '../../src/protocol/etcd/index.ts';
import { expect } from '../support/wait.ts';
import { Etcdctl } from './etcdctl.ts';
import { proxyUrl } from './proxy.ts';
import type { Side, Sides } from './sides.ts';

const name = '/lock';
/** Outlasts the time for which a killed cut-over leaves the proxy without a server. */
const ttlSeconds = 120;

/** A process of `etcdctl lock`, and its key as etcd stored it. */
type Contender = { readonly etcdctl: Etcdctl; readonly kv: KeyValue };

/** A lock whose holder and waiter connect through the proxy. */
export class Lock {
  readonly #sides: Sides;
  readonly #holder: Contender;
  #waiter: Contender | null = null;

  private constructor(sides: Sides, holder: Contender) {
    this.#sides = sides;
    this.#holder = holder;
  }

  static async acquire(sides: Sides): Promise<Lock> {
    const holder = await contend(sides, 'holder', 0);
    await waitUntilHolding(holder);
    return new Lock(sides, holder);
  }

  async addWaiter(): Promise<void> {
    this.#waiter = await contend(this.#sides, 'waiter', 1);
  }

  /** Waits until the holder has renewed its lease in doozer. */
  async waitForRenewal(): Promise<void> {
    const { etcdctl, kv } = this.#holder;
    let lowestTtl = ttlSeconds;
    await etcdctl.waitFor('the holder to renew its lease in doozer', async () => {
      const { ttl } = await this.#sides.withClient('doozer', (client) =>
        client.call('leaseTimeToLive', { id: kv.lease }),
      );
      lowestTtl = Math.min(lowestTtl, ttl);
      // The nodes' estimates differ slightly, and a renewal adds a third of the TTL.
      return ttl > lowestTtl + ttlSeconds / 6 || null;
    });
  }

  /** @throws unless doozer has both keys unchanged, and the waiter gets the lock only on its release. */
  async handOver(): Promise<void> {
    const [holder, waiter] = [this.#holder, must(this.#waiter, 'a waiter')];
    for (const { etcdctl } of [holder, waiter]) etcdctl.expectRunning();
    await this.#expectQueue([holder, waiter]);
    expect(!isHolding(waiter), 'the waiter does not get the lock before its release');
    await holder.etcdctl.stop('SIGTERM');
    await holder.etcdctl.finish();
    await waitUntilHolding(waiter);
    await this.#expectQueue([waiter]);
  }

  async #expectQueue(contenders: readonly Contender[]): Promise<void> {
    const expected = contenders.map(({ kv }) => kv);
    const queue = await readQueue(this.#sides, 'doozer');
    const format = (kvs: readonly KeyValue[]): string =>
      kvs.map((kv) => `${kv.key} at ${kv.createRevision} with lease ${kv.lease}`).join(', ');
    expect(
      isDeepStrictEqual(queue, expected),
      `the lock's keys are ${format(expected)}, not ${format(queue)}`,
    );
  }
}

async function contend(sides: Sides, role: string, position: number): Promise<Contender> {
  const etcdctl = new Etcdctl(sides, role, proxyUrl, ['lock', `--ttl=${ttlSeconds}`, name]);
  const find = async (): Promise<KeyValue | null> =>
    (await readQueue(sides, 'etcd'))[position] ?? null;
  return { etcdctl, kv: await etcdctl.waitFor(`the key of the ${role}`, find) };
}

async function readQueue(sides: Sides, side: Side): Promise<KeyValue[]> {
  const { kvs } = await sides.withClient(side, (client) =>
    client.call('range', { key: `${name}/`, rangeEnd: `${name}0` }),
  );
  return [...kvs].sort((a, b) => a.createRevision - b.createRevision);
}

/** `etcdctl lock` prints its key once it holds the lock. */
const isHolding = ({ etcdctl, kv }: Contender): boolean =>
  etcdctl.output.split('\n').includes(kv.key);

const waitUntilHolding = (contender: Contender): Promise<true> =>
  contender.etcdctl.waitFor(
    `${contender.kv.key} to hold the lock`,
    () => isHolding(contender) || null,
  );
