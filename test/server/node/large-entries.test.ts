// @slow
import { expect, onTestFinished, test, vi } from 'vitest';
import { limits } from '../../../src/base/index.ts';
import { Glob } from '../../../src/core/paths/glob.ts';
import { findEtcdLease } from '../../../src/core/tree/index.ts';
import { listObstacles } from '../../../src/server/api/rpc/common/obstacles.ts';
import { del, put, txn } from '../../core/tree/etcd/support.ts';
import { Cluster } from '../../support/cluster.ts';
import { pickColumns } from '../../support/scale.ts';

const keyCount = 60;
const keys = Array.from({ length: keyCount }, (_, i) => `/big/${i}`);

async function run(cluster, command) {
  const outcome = cluster.propose('A', command);
  await cluster.until(() => outcome.calls > 0, 'an outcome');
  return outcome;
}
const act = (cluster, action) => run(cluster, { kind: 'etcd', action });

/** Deleting the keys takes longer than the timeout of a request. */
async function startFilled(letters) {
  const cluster = await Cluster.of(letters, { controller: null, node: { applyStepDelayMs: 100 } });
  await act(cluster, { kind: 'enable', historyBytesMax: 2 ** 20 });
  await act(cluster, { kind: 'grant', id: 1n, ttlSeconds: 10 });
  for (const key of keys) await act(cluster, txn(put(key, 'v', { lease: 1n })));
  await cluster.converge();
  return cluster;
}

test.each(
  pickColumns(
    [
      ['a range delete', txn(del('/big/', '/big0'))],
      ['a revocation', { kind: 'revoke', id: 1n }],
      ['an expiry', null],
    ],
    0,
  ),
)('%s that takes many seconds is atomic, and nodes stay ready', async (_, action) => {
  const cluster = await startFilled('ABC');
  const { term } = cluster.status('A').raft;
  const { revision } = cluster.node('C').view().etcd;
  const outcome = action && cluster.propose('B', { kind: 'etcd', action });
  const seen = new Set();
  const isEmpty = () => {
    const { etcd, files, directories } = cluster.node('C').view();
    const fileCount = [...files.entries()].filter(([path]) => path.startsWith('/etcd/')).length;
    seen.add(
      [
        etcd.revision - revision,
        etcd.keys.size,
        fileCount,
        directories.get('/etcd/big') ?? 0,
      ].join(),
    );
    for (const letter of 'AC') expect(listObstacles(cluster.node(letter), null)).toEqual([]);
    return etcd.keys.size === 0;
  };
  await cluster.until(isEmpty, 'the keys are gone', 60_000);
  await cluster.converge();
  expect([...seen]).toEqual(['0,60,60,60', '1,0,0,0']);
  if (outcome) expect(outcome.value.etcdRevision).toBe(revision + 1);
  expect(cluster.status('A').raft).toMatchObject({ term, role: 'leader' });
});

test('a lease does not expire while its keep-alive waits for a large entry', async () => {
  const cluster = await startFilled('A');
  await act(cluster, { kind: 'grant', id: 2n, ttlSeconds: 2 });
  const find = () => findEtcdLease(cluster.node('A').view().etcd, 2n);
  await act(cluster, txn(del('/big/', '/big0')));
  await cluster.run(limits.longEntryGraceMs / 2);
  expect(find()).toBeDefined();
  await cluster.run(limits.longEntryGraceMs);
  expect(find()).toBeUndefined();
});

test('too many events end the native watches that they may concern, and no others', async () => {
  const spy = vi.spyOn(limits, 'entryEventsMax', 'get').mockReturnValue(keyCount - 1);
  onTestFinished(() => spy.mockRestore());
  const cluster = await startFilled('A');
  const node = cluster.node('A');
  const seen = [];
  for (const glob of ['/**', '/etcd/big/7=', '/etcd/other/*']) {
    node.watch(new Glob(glob), node.view().revision + 1, {
      onEvent: ({ path }) => seen.push(`${glob} ${path}`),
      onCompacted: () => seen.push(`${glob} compacted`),
    });
  }
  await act(cluster, txn(del('/big/', '/big0')));
  await act(cluster, txn(put('/other/a')));
  expect(seen).toEqual(['/** compacted', '/etcd/big/7= compacted', '/etcd/other/* /etcd/other/a=']);
});

test('a lease expires although large entries keep following each other', async () => {
  const spy = vi.spyOn(limits, 'longEntrySeriesMsMax', 'get').mockReturnValue(3000);
  onTestFinished(() => spy.mockRestore());
  const cluster = await startFilled('A');
  await act(cluster, { kind: 'grant', id: 2n, ttlSeconds: 2 });
  for (let i = 0; i < 20; i++) await act(cluster, txn(...keys.slice(0, 5).map((key) => put(key))));
  expect(findEtcdLease(cluster.node('A').view().etcd, 2n)).toBeUndefined();
});
