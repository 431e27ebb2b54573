import { expect, test } from 'vitest';
import { limits, unlimitedBudget, utf8 } from '../../../src/base/index.ts';
import { findEtcdLease, leaseKey } from '../../../src/core/tree/index.ts';
import { EtcdEnabler } from '../../../src/server/autopilot/index.ts';
import { canGrowTree } from '../../../src/server/node/refusals.ts';
import { del, put, range, txn } from '../../core/tree/etcd/support.ts';
import { Cluster, idOf } from '../../support/cluster.ts';
import { lineLogger } from '../../support/line-logger.ts';

async function run(cluster, letter, command) {
  const outcome = cluster.propose(letter, command);
  await cluster.until(() => outcome.calls > 0, 'an outcome');
  return outcome.error?.code ?? outcome.value.outcome?.kind;
}

const act = (cluster, letter, action) => run(cluster, letter, { kind: 'etcd', action });

async function startEnabled(letters, node = {}) {
  const cluster = await Cluster.of(letters, { controller: null, node });
  await act(cluster, 'A', { kind: 'enable', historyBytesMax: 2 ** 20 });
  await cluster.converge();
  return cluster;
}

test('enabling waits for /etcd to be removed, logs the reason once, and sizes the history by the smallest quota', async () => {
  const cluster = await Cluster.of('AB', { controller: null });
  await cluster.write('A', '/etcd/old', 'x');
  const files = [{ name: 'quota', body: utf8('4000000') }];
  await run(cluster, 'A', { kind: 'publish', node: idOf('A'), files });
  const log = [];
  const node = cluster.node('B');
  const memory = { quotaBytes: 8_000_000, diskQuotaBytes: null };
  void new EtcdEnabler({ node, clock: cluster.clock, logger: lineLogger(log), memory }).start();
  await cluster.run(2000);
  expect(node.view().etcd).toBeNull();
  await cluster.remove('A', '/etcd/old');
  await cluster.until(() => node.view().etcd !== null, 'the API is enabled');
  expect(node.view().etcd.historyBytesMax).toBe(1_000_000);
  expect(log).toEqual(
    ['/etcd already exists', 'etcd API enabled'].map((text) => expect.stringContaining(text)),
  );
});

test('listeners are called once per batch, before a compaction, and not for other entries', async () => {
  const cluster = await startEnabled('A');
  const node = cluster.node('A');
  const seen = [];
  node.onEtcdChange(() => seen.push([node.view().etcd.revision, node.view().etcd.compactRevision]));
  await cluster.write('A', '/other', 'x');
  for (const key of ['/a', '/b']) cluster.propose('A', { kind: 'etcd', action: txn(put(key)) });
  await act(cluster, 'A', { kind: 'compact', revision: 3 });
  expect(seen).toEqual([
    [3, 0],
    [3, 3],
  ]);
});

test('a follower that installs a snapshot gets the history and the largest value, and notifies its listeners', async () => {
  const cluster = await startEnabled('ABC', { snapshotEveryBytes: 2000, catchUpLogBytes: 100 });
  await cluster.kill('C');
  for (let i = 0; i < 30; i++) await act(cluster, 'A', txn(put('/a', 'x'.repeat(200))));
  await act(cluster, 'B', txn(put('/big', 'x'.repeat(limits.etcdRequestBytesMax - 100))));
  await cluster.run(1000);
  const node = cluster.start('C');
  let notified = 0;
  node.onEtcdChange(() => {
    notified = node.view().etcd.revision;
  });
  await cluster.converge();
  expect(node.counts().snapshotsInstalled).toBe(1);
  expect(notified).toBe(32);
  const { history, keys } = node.view().etcd;
  expect(history.endPosition - history.startPosition).toBe(31);
  expect(keys.get('/big').length).toBe(limits.etcdRequestBytesMax - 100);
});

test('a short lease expires with its keys, and the longest keeps its time across a leader change', async () => {
  const cluster = await startEnabled('ABC');
  await act(cluster, 'B', { kind: 'grant', id: 1n, ttlSeconds: 2 });
  await act(cluster, 'B', { kind: 'grant', id: 2n, ttlSeconds: limits.etcdLeaseSecondsMax });
  await act(cluster, 'B', txn(put('/short', '', { lease: 1n }), put('/long', '', { lease: 2n })));
  const view = () => cluster.node('B').view();
  const long = findEtcdLease(view().etcd, 2n);
  await cluster.run(1900);
  expect(view().etcd.keys.size).toBe(2);
  await cluster.until(() => view().etcd.keys.size === 1, 'the short lease has expired', 500);
  expect(view().leases.get(leaseKey(long)).deadline).toBeGreaterThan(8.9e12);
  await cluster.kill('A');
  await cluster.newLeader('A');
  const left = cluster.keepAlive('B', [long]);
  await cluster.until(() => left.calls > 0, 'the lease is renewed');
  expect(left.value).toEqual([9e12]);
});

test('at the quota, clients can still overwrite, delete, revoke and compact', async () => {
  const cluster = await startEnabled('AB', { memory: { ...unlimitedBudget, quotaBytes: 50_000 } });
  await act(cluster, 'B', { kind: 'grant', id: 1n, ttlSeconds: 100 });
  await act(cluster, 'B', txn(put('/a', 'x'.repeat(60_000))));
  const outcomes = [];
  for (const action of [
    txn(txn(put('/b'))),
    { kind: 'grant', id: 2n, ttlSeconds: 100 },
    txn(put('/a', 'y'.repeat(60_000))),
    { kind: 'compact', revision: 2 },
    { kind: 'revoke', id: 1n },
    txn(del('/a')),
    txn(put('/b')),
  ]) {
    outcomes.push(await act(cluster, 'B', action));
  }
  const full = 'ERR_QUOTA_EXCEEDED';
  expect(outcomes).toEqual([full, full, 'decided', 'done', 'revoked', 'decided', 'decided']);
});

test('with a full disk, only commands that contain a put, a grant or imported data count as growth', () => {
  const isGrowth = (action) => canGrowTree({ kind: 'etcd', action });
  const adding = [
    { ...txn(), failure: [txn(put('/a'))] },
    ...['grant', 'importLease', 'importKeys'].map((kind) => ({ kind })),
  ];
  const freeing = [
    txn(del('/a'), range('/a')),
    ...['compact', 'revoke', 'setHistoryLimit', 'importBegin'].map((kind) => ({ kind })),
  ];
  expect(adding.filter(isGrowth)).toEqual(adding);
  expect(freeing.filter(isGrowth)).toEqual([]);
});
