// @slow
import { expect, it } from 'vitest';
import { createPrng, limits } from '../../../../src/base/index.ts';
import { EtcdHistory } from '../../../../src/core/tree/etcd/history.ts';
import { createTombstone } from '../../../../src/core/tree/etcd/version.ts';
import { encodeSnapshot, type TreeState } from '../../../../src/core/tree/index.ts';
import { del, EtcdDriver, put, txn } from './support.ts';

const seed = Number(process.env['RANDOM_SEED'] ?? 1);
const encode = (state: TreeState) => Buffer.concat([...encodeSnapshot(state)]);

it('encodes a state to the same bytes after later transactions, applied or rejected', () => {
  const { below } = createPrng(seed);
  const driver = new EtcdDriver({ checked: false });
  const held: [TreeState, Buffer][] = [];
  for (let round = 0; round < 30; round++) {
    const keys = new Set(Array.from({ length: 100 }, () => `/${below(30)}/${below(60)}`));
    const writes = [...keys].map((key) => (below(10) > 0 ? put(key, `${round}`) : del(key)));
    const isRejected = below(4) === 0;
    if (isRejected) writes.push(put('x'.repeat(limits.pathBytesMax)));
    expect(driver.act(txn(...writes)) === 'keyTooLong').toBe(isRejected);
    held.push([driver.state, encode(driver.state)]);
  }
  for (const [state, bytes] of held) expect(encode(state).equals(bytes)).toBe(true);
});

it('never misjudges the latest version in histories that branch from each other', () => {
  const { below } = createPrng(seed);
  const create = (key: number) => ({ ...createTombstone(String(key), 1), version: 1 });
  const held = [{ history: EtcdHistory.empty(), live: [0, 1, 2, 3, 4].map(create) }];
  for (let i = 0; i < 300; i++) {
    const { history, live } = held.at(-1 - below(Math.min(6, held.length)))!;
    const key = below(live.length);
    const kv = create(key);
    const next = history.with(kv, live[key]);
    held.push({ history: next, live: live.with(key, kv) });
  }
  for (const { history, live } of held) {
    const versions = history.slice(0, history.endPosition).flatMap((it) => [it.kv, it.previous!]);
    expect(versions.filter((kv) => history.isLatest(kv) === !live.includes(kv))).toEqual([]);
  }
});

it('needs no lookup for a version that only a later state replaces', () => {
  const driver = new EtcdDriver();
  driver.act(txn(put('a')));
  const { history, keys } = driver.etcd;
  driver.act(txn(put('a')));
  expect(history.isLatest(keys.get('a')!)).toBe(true);
});
