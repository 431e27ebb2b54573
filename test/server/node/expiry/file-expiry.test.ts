// @slow
// The leader deletes the files whose time to live has passed.
import { expect, test } from 'vitest';
import { getLeftMs, utf8 } from '../../../../src/base/index.ts';
import { Cluster } from '../../../support/cluster.ts';

const [minuteMs, hourMs] = [60_000, 3_600_000];
/** Few ticks, so that hours pass quickly. */
const timing = { tickMs: 1000, heartbeatTicks: 2, electionTimeoutTicks: 10 };
const setOf = (path: string, ttlMs: number) => ({
  kind: 'set',
  path,
  body: utf8(''),
  guard: -1,
  ttlMs,
});

async function run(cluster: Cluster, letter: string, command) {
  const asked = cluster.propose(letter, command);
  await cluster.until(() => asked.calls > 0, 'the request is answered');
  return asked;
}

const exists = (cluster: Cluster, letter: string, path: string) =>
  cluster.body(letter, path) !== null;
const lastIndex = (cluster: Cluster): number => cluster.status('A').raft.lastPosition.index;
const leftMsAt = (cluster: Cluster, letter: string, path: string): number => {
  const node = cluster.node(letter);
  return getLeftMs(node.view().files.get(path).lease, node.estimateExpiryTime());
};

test('deletes a file just after its time, counted from its last write', async () => {
  const cluster = await Cluster.of('ABC');
  await run(cluster, 'B', setOf('/a', 2000));
  await cluster.run(1500);
  const sentMs = cluster.clock.now();
  await run(cluster, 'C', setOf('/a', 2000));
  await cluster.until(() => !exists(cluster, 'A', '/a'), 'the file expires');
  expect(cluster.clock.now() - sentMs).toBeGreaterThanOrEqual(2000);
  expect(cluster.clock.now() - sentMs).toBeLessThan(2200);
});

test('keeps the remaining time through elections, restarts and a new member', async () => {
  const cluster = await Cluster.of('ABC');
  const sentMs = cluster.clock.now();
  await run(cluster, 'A', setOf('/a', 40_000));
  for (let round = 0; round < 2; round++) {
    await cluster.run(11_000);
    const leader = await cluster.newLeader();
    await cluster.kill(leader);
    await cluster.newLeader(leader);
    cluster.start(leader);
  }
  await cluster.admit('D');
  await cluster.converge();
  for (const letter of 'ABCD') expect(leftMsAt(cluster, letter, '/a')).toBeLessThan(21_000);
  await cluster.until(() => !exists(cluster, 'D', '/a'), 'the file expires', 22_000);
  expect(cluster.clock.now() - sentMs).toBeGreaterThanOrEqual(40_000);
});

test('keeps up with 1,200 files a second on disks that take 30 ms to sync', async () => {
  const cluster = await Cluster.of('ABC');
  for (const letter of 'ABC') cluster.store(letter).saveMs = 30;
  for (let step = 0; step < 60; step++) {
    const ifTrue = Array.from({ length: 120 }, (_, i) => setOf(`/${step}/${i}`, 1000));
    cluster.propose('A', { kind: 'transaction', compares: [], ifTrue, ifFalse: [] });
    await cluster.run(100);
    // These are the files of the last second and a half.
    expect(cluster.node('A').view().expiringFileCount).toBeLessThan(1800);
  }
  expect(exists(cluster, 'A', '/55/0')).toBe(true);
});

test('writes one entry a minute while the next expiry is over an hour away, and then none', async () => {
  const cluster = await Cluster.of('A', { node: { timing } });
  await run(cluster, 'A', setOf('/a', 1.5 * hourMs));
  const first = lastIndex(cluster);
  await cluster.run(20.5 * minuteMs);
  expect(lastIndex(cluster) - first).toBe(20);
  await cluster.kill('A');
  cluster.start('A');
  await cluster.run(minuteMs / 2);
  expect(leftMsAt(cluster, 'A', '/a')).toBeLessThanOrEqual(70 * minuteMs);
  await cluster.run(69 * minuteMs);
  expect(exists(cluster, 'A', '/a')).toBe(true);
  await cluster.run(1.1 * minuteMs);
  expect(exists(cluster, 'A', '/a')).toBe(false);
  const last = lastIndex(cluster);
  await cluster.run(5 * minuteMs);
  expect(lastIndex(cluster)).toBe(last);
});

test('deletes more files than its index holds, in the order of their seconds', async () => {
  const cluster = await Cluster.of('A');
  for (let batch = 0; batch < 400; batch++) {
    const ttlMs = 30_000 - 20 * batch;
    const ifTrue = Array.from({ length: 100 }, (_, i) => setOf(`/${1000 + batch}/${i}`, ttlMs));
    await run(cluster, 'A', { kind: 'transaction', compares: [], ifTrue, ifFalse: [] });
  }
  const count = () => cluster.node('A').view().expiringFileCount;
  expect(count()).toBe(40_000);
  await cluster.until(() => count() < 30_000, 'a quarter expires', 30_000);
  expect([exists(cluster, 'A', '/1000/0'), exists(cluster, 'A', '/1399/0')]).toEqual([true, false]);
  await cluster.until(() => count() === 0, 'all expire', 10_000);
});

test('keeps a write with a ttl out of the log until the upgrade is finished', async () => {
  const cluster = await Cluster.of('ABC', { behaviourVersion: 8 });
  const first = lastIndex(cluster);
  const { error } = await run(cluster, 'B', setOf('/a', minuteMs));
  expect([error.code, error.effect, lastIndex(cluster)]).toEqual([
    'ERR_UNKNOWN_VERB',
    'none',
    first,
  ]);
  cluster.isolate('B');
  await run(cluster, 'A', { kind: 'raiseVersion', behaviourVersion: 9 });
  cluster.board.heal();
  expect(cluster.node('B').view().behaviourVersion).toBe(8);
  expect((await run(cluster, 'B', setOf('/a', minuteMs))).value.kind).toBe('applied');
});

test('keeps a conditional write of the largest value out of the log until then too', async () => {
  const cluster = await Cluster.of('ABC', { behaviourVersion: 8 });
  const ifTrue = [{ kind: 'set', path: '/a', body: new Uint8Array(2 ** 20), guard: -1 }];
  const command = { kind: 'transaction', compares: [], ifTrue, ifFalse: [] };
  const { error } = await run(cluster, 'B', command);
  expect([error.code, error.message]).toEqual([
    'ERR_TOO_LARGE',
    expect.stringContaining('finish-upgrade'),
  ]);
  await run(cluster, 'A', { kind: 'raiseVersion', behaviourVersion: 9 });
  expect((await run(cluster, 'B', command)).value.succeeded).toBe(true);
});
