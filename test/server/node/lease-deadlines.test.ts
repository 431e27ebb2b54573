// @slow
// Long leases keep their remaining time when the leader changes, and never expire earlier than was
// reported to a client.
import { describe, expect, test } from 'vitest';
import { leaseId } from '../../../src/base/index.ts';
import { leaseKey, newestVersion } from '../../../src/core/tree/index.ts';
import { defaultTiming } from '../../../src/server/node/index.ts';
import { Cluster, type ClusterOptions } from '../../support/cluster.ts';

const lengthMs = 6000;
/** A twelfth of the minimum length of a long lease. */
const slackMs = 500;
const timing = { ...defaultTiming, longLeaseMsMin: lengthMs };

async function outcomeOf(cluster: Cluster, asked) {
  await cluster.until(() => asked.calls > 0, 'the request is answered');
  return asked.value;
}

const raise = (cluster: Cluster) =>
  outcomeOf(
    cluster,
    cluster.propose('A', { kind: 'raiseVersion', behaviourVersion: newestVersion }),
  );

async function start(letters: string, node: ClusterOptions['node'] = {}): Promise<Cluster> {
  const cluster = await Cluster.of(letters, { node: { timing, ...node } });
  await raise(cluster);
  return cluster;
}

const askGrant = (cluster: Cluster, ms = lengthMs) =>
  cluster.propose('A', { kind: 'grant', lengthMs: ms, window: 0 });
const grant = async (cluster: Cluster, ms = lengthMs): Promise<number> =>
  (await outcomeOf(cluster, askGrant(cluster, ms))).lease;
const leftAt = async (cluster: Cluster, letter: string, lease: number, renew = false) =>
  (await outcomeOf(cluster, cluster.keepAlive(letter, [lease], renew)))?.[0];
const stored = (cluster: Cluster, letter: string, lease: number) =>
  cluster
    .node(letter)
    .view()
    .leases.get(leaseKey(leaseId(lease)));
const lastIndex = (cluster: Cluster): number => cluster.status('A').raft.lastPosition.index;

test('a counter expires its length after its first count, however often it is counted', async () => {
  const cluster = await start('A');
  await cluster.run(3000);
  const count = { kind: 'count', path: '/n', delta: 1, guard: -1, lengthMs: 2000 } as const;
  const values = [];
  for (let i = 0; i < 4; i++) {
    values.push((await outcomeOf(cluster, cluster.propose('A', count))).value);
    await cluster.run(850);
  }
  expect(values).toEqual([1, 2, 3, 1]);
});

describe('a long lease', () => {
  test('expires on time although the leader changes every 1.5 s', async () => {
    const cluster = await start('ABC');
    const grantedMs = cluster.clock.now();
    const lease = await grant(cluster);
    let changes = 0;
    for (; stored(cluster, 'B', lease) !== undefined && changes < 10; changes++) {
      await cluster.run(1500);
      const isDue = cluster.clock.now() >= grantedMs + lengthMs;
      if (!isDue) expect(stored(cluster, 'B', lease)).toBeDefined();
      const leader = await cluster.newLeader();
      void cluster.node(leader).transferLeadership(null);
      await cluster.newLeader(leader);
    }
    expect(changes).toBeLessThanOrEqual(lengthMs / (1500 - slackMs));
  });

  test('stays renewed by a keep-alive that the leader acknowledged just before it died', async () => {
    const cluster = await start('ABC');
    const lease = await grant(cluster);
    await cluster.run(4000);
    const requestedMs = cluster.clock.now();
    expect(await leftAt(cluster, 'A', lease, true)).toBe(lengthMs);
    await cluster.kill('A');
    const next = await cluster.newLeader('A');
    await cluster.until(() => stored(cluster, next, lease) === undefined, 'it expires');
    expect(cluster.clock.now() - requestedMs).toBeGreaterThanOrEqual(lengthMs);
  });

  test('keeps its remaining time through a snapshot and an outage longer than the lease', async () => {
    const cluster = await start('A', { snapshotEveryBytes: 1, catchUpLogBytes: 0 });
    const lease = await grant(cluster);
    await cluster.run(4000);
    await cluster.write('A', '/large', 'x'.repeat(10_000));
    await cluster.run(200);
    const beforeMs = await leftAt(cluster, 'A', lease);
    await cluster.kill('A');
    await cluster.run(2 * lengthMs);
    cluster.start('A');
    expect(stored(cluster, 'A', lease)?.deadline, 'from the snapshot').toBeGreaterThan(0);
    const afterMs = await leftAt(cluster, 'A', lease);
    expect(afterMs).toBeGreaterThan(beforeMs - 100);
    expect(afterMs).toBeLessThan(beforeMs + slackMs + 100);
  });

  test('shares the log entries for its deadline with thousands of other leases', async () => {
    const cluster = await start('A');
    const grants = Array.from({ length: 5000 }, () => askGrant(cluster));
    await cluster.until(() => grants.every(({ calls }) => calls > 0), 'all are granted');
    const ids = grants.map(({ value }) => value.lease);
    let before = lastIndex(cluster);
    await cluster.run(1000);
    expect(ids.every((id) => stored(cluster, 'A', id)?.deadline !== null)).toBe(true);
    expect(lastIndex(cluster) - before).toBeLessThan(20);
    for (const entriesMax of [20, 1]) {
      before = lastIndex(cluster);
      const renewals = ids.map((id) => cluster.keepAlive('A', [id]));
      await cluster.until(() => renewals.every(({ calls }) => calls > 0), 'all are renewed');
      expect(renewals.every(({ value }) => value?.[0] === lengthMs)).toBe(true);
      expect(lastIndex(cluster) - before).toBeLessThan(entriesMax);
    }
  });
});

test('keep-alives of a short lease write nothing to the log', async () => {
  const cluster = await start('A');
  const lease = await grant(cluster, lengthMs - 1);
  const before = lastIndex(cluster);
  await cluster.run(2000);
  expect(await leftAt(cluster, 'A', lease, true)).toBe(lengthMs - 1);
  expect(lastIndex(cluster)).toBe(before);
});

test('the leases of a mirror outlast leader changes, and get their full length when it opens', async () => {
  const cluster = await start('ABC');
  let importId = 0;
  const act = async (action) => {
    const command = { kind: 'etcd', action: { importId, ...action } };
    return (await outcomeOf(cluster, cluster.propose('B', command))).outcome;
  };
  await act({ kind: 'enable', historyBytesMax: 2 ** 20 });
  ({ importId } = await act({ kind: 'importBegin' }));
  const { lease: long } = await act({ kind: 'importLease', id: 1n, ttlSeconds: lengthMs / 1000 });
  await cluster.run(lengthMs + 1000);
  await act({ kind: 'mirrorStart', revision: 1, record: '{}' });
  const { lease: short } = await act({ kind: 'mirrorLease', id: 2n, ttlSeconds: 3 });
  await leftAt(cluster, 'B', long);
  await cluster.kill('A');
  await cluster.newLeader('A');
  await cluster.run(lengthMs + 2000);

  await act({ kind: 'mirrorOpen', revision: 1 });
  const listLive = () => [short, long].filter((lease) => stored(cluster, 'B', lease));
  await cluster.run(2800);
  expect(listLive()).toEqual([short, long]);
  await cluster.run(3000);
  expect(listLive()).toEqual([long]);
  await cluster.run(1000);
  expect(listLive()).toEqual([]);
});
