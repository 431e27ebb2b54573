import { expect, it } from 'vitest';
import { createPrng, limits } from '../../../../src/base/index.ts';
import { RangeSet } from '../../../../src/core/tree/etcd/range-set.ts';
import {
  checkEtcdTxn,
  getEtcdRequestLimits,
  largeEtcdRequestsVersion as version,
} from '../../../../src/core/tree/index.ts';
import { del, EtcdDriver, put, txn } from './support.ts';

it('leases and deletes more than behaviour version 4 allows, and returns the previous values @slow', () => {
  const tree = new EtcdDriver({ checked: false, version });
  const count = Math.floor(limits.etcdDeleteKeyBytesMax / 3900);
  tree.act({ kind: 'grant', id: 1n, ttlSeconds: 5 });
  tree.fill(`/${'k'.repeat(3987)}`, count, { lease: 1n });
  const [{ previous }] = tree.run(txn(del('/k', '/l', true))).results;
  expect(previous.map(({ key }) => Number(key.slice(-6)))).toEqual([...Array(count).keys()]);
});

it.each([
  [4, 'tooManyLeases', 'refused'],
  [5, 'granted', 'granted'],
])('in version %i, many etcd leases give %s, and a native one is %s', (version, last, native) => {
  const tree = new EtcdDriver({ version });
  tree.state = { ...tree.state, limits: { ...tree.state.limits, leasesMax: 2 } };
  const outcomes = [1n, 2n, 3n, 4n].map((id) => tree.act({ kind: 'grant', id, ttlSeconds: 5 }));
  expect(outcomes[3].kind ?? outcomes[3]).toBe(last);
  expect(tree.command({ kind: 'grant', lengthMs: 5000, window: 0 }).reply.kind).toBe(native);
});

it.each([
  ['keyTooLong', put('a'.repeat(5000))],
  ['keyNotFound', put('k000001', '', { ignoreValue: true })],
])('rejects with %s before it deletes anything', (reason, operation) => {
  const tree = new EtcdDriver({ checked: false, version });
  tree.fill('k', 10);
  const { directories } = tree.state;
  expect(tree.act(txn(del('k', '\0'), operation))).toBe(reason);
  expect(directories.shallowChildCounts.laterWriteCount).toBe(0);
});

it('a range set contains exactly the keys of its ranges', () => {
  const prng = createPrng(1);
  const keys = [...'abcdefg\xff'].flatMap((key) => [key, `${key}\0`]);
  const ends = [...keys, '', '', '', '\0'];
  for (let round = 0; round < 200; round++) {
    const [set, expected] = [new RangeSet(), new Set()];
    for (let i = 0; i < 5; i++) {
      const [key, rangeEnd] = [keys[prng.below(keys.length)], ends[prng.below(ends.length)]];
      set.add({ key, rangeEnd });
      for (const each of keys) {
        const isBeforeEnd = rangeEnd === '\0' || each < rangeEnd;
        if (rangeEnd === '' ? each === key : each >= key && isBeforeEnd) expected.add(each);
      }
    }
    expect(new Set(keys.filter((key) => set.has(key)))).toEqual(expected);
  }
});

it('allows longer transactions, but none too deep for the log', () => {
  const long = txn(...Array.from({ length: 129 }, (_, i) => put(`k${i}`)));
  expect(new EtcdDriver().act(long)).toBe('tooManyOperations');
  expect(new EtcdDriver({ version }).act(long).kind).toBe('decided');
  let deep = txn(put('a'));
  for (let i = 0; i < limits.etcdTxnDepthMax; i++) deep = txn(deep);
  expect(new EtcdDriver({ version }).act(deep).kind).toBe('decided');
  expect(checkEtcdTxn(txn(deep), getEtcdRequestLimits(version))).toBe('tooManyOperations');
});
