import { expect, it } from 'vitest';
import { checkReplicaMemory } from '../../../../src/server/lifecycle/replica/feed.ts';
import { EtcdDriver, put, txn } from '../../../core/tree/etcd/support.ts';

const replicaBytes = 1_000_000;

/** Returns a replica to which 100 KB have been written for each of `keys`. */
function replicaAfter(keys: string, diskQuotaBytes: number | null = null) {
  const tree = new EtcdDriver();
  for (const key of keys) tree.act(txn(put(key, 'x'.repeat(100_000))));
  return {
    memory: { replicaTreeBytesMax: replicaBytes, diskQuotaBytes },
    view: () => ({ ...tree.state, behaviourVersion: 5 }),
  };
}

const health = (usedBytes: number) => ({ memory: { usedBytes } });

it('follows while the tree and the etcd history fit', () => {
  expect(checkReplicaMemory(replicaAfter('aaaa'), health(110_000))).toBe('follow');
});

it('stops without reloading when the etcd history fills it', () => {
  const replica = replicaAfter('a'.repeat(12));
  expect(() => checkReplicaMemory(replica, health(110_000))).toThrow('this replica can hold');
});

it('reloads once a tree that filled it has shrunk to half', () => {
  const replica = replicaAfter('abcdefghijk');
  expect(() => checkReplicaMemory(replica, health(600_000))).toThrow('this replica can hold');
  expect(checkReplicaMemory(replica, health(500_000))).toBe('reload');
});

it('does not count the values that it keeps on disk', () => {
  const replica = replicaAfter('abcdefghijkl'.repeat(2), 2 ** 30);
  expect(checkReplicaMemory(replica, { ...health(20_000), disk: { usedBytes: 1_200_000 } })).toBe(
    'follow',
  );
});
