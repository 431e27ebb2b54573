// The keys that the drill writes. Each is written once, and its value follows from its name.
import { must } from '../../src/base/index.ts';
import type { KeyValue } from '../../src/protocol/etcd/index.ts';
import { expect } from '../support/wait.ts';
import type { Sides } from './sides.ts';

export type RevisionByKey = Map<string, number>;

export const seedPrefix = '/seed/';

const valueBytes = 200;
const keysPerTxn = 125;
const keysPerPage = 5000;

export const toValue = (key: string): Buffer => Buffer.alloc(valueBytes, key);

/** Fills etcd, and returns the acknowledged revisions. */
export async function seedEtcd(sides: Sides, keyCount: number): Promise<RevisionByKey> {
  const acknowledged: RevisionByKey = new Map();
  await sides.withClient('etcd', async (client) => {
    while (acknowledged.size < keyCount) {
      const length = Math.min(keysPerTxn, keyCount - acknowledged.size);
      const keys = Array.from({ length }, (_, i) => `${seedPrefix}${acknowledged.size + i}`);
      const success = keys.map((key) => ({ requestPut: { key, value: toValue(key) } }));
      const { header } = await client.call('txn', { success });
      for (const key of keys) acknowledged.set(key, must(header, 'a header').revision);
    }
  });
  return acknowledged;
}

/** Returns doozer's keys under a prefix that ends with a slash, in the order of their revisions. */
export const readFromDoozer = (sides: Sides, prefix: string): Promise<KeyValue[]> =>
  sides.withClient('doozer', async (client) => {
    const found: KeyValue[] = [];
    const range = { rangeEnd: `${prefix.slice(0, -1)}0`, limit: keysPerPage };
    for (let key = prefix; ; key = `${found.at(-1)?.key}\0`) {
      const { kvs, more } = await client.call('range', { ...range, key });
      found.push(...kvs);
      if (!more) return found.sort((a, b) => a.modRevision - b.modRevision);
    }
  });

export function expectStored(acknowledged: RevisionByKey, stored: readonly KeyValue[]): void {
  const storedByKey = new Map(stored.map((kv) => [kv.key, kv]));
  for (const [key, revision] of acknowledged) {
    const kv = storedByKey.get(key);
    expect(
      kv?.modRevision === revision && toValue(key).equals(kv.value),
      `doozer has ${key} with its value at revision ${revision} (found at ${kv?.modRevision})`,
    );
  }
}
