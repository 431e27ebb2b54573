import { expect, test } from 'vitest';
import { NodeFilePublisher } from '../../../src/server/autopilot/index.ts';
import { Cluster, idOf } from '../../support/cluster.ts';

const file = (letter: string, name: string) => `/ctl/node/${idOf(letter)}/${name}`;

function startPublisher(
  cluster: Cluster,
  letter: string,
  heartbeatIntervalMs = 1000,
  etcdUrl?: string,
  backupKeep?: string,
): NodeFilePublisher {
  const node = cluster.node(letter);
  const named = { address: `${letter}:8046`, hostname: `host-${letter}`, version: '0.1.0' };
  const it = new NodeFilePublisher({
    node,
    clock: cluster.clock,
    heartbeatIntervalMs,
    etcdListing: { etcdAdvertisedUrls: etcdUrl ? [etcdUrl] : [] },
    backupKeep,
    ...named,
  });
  it.start();
  return it;
}

test('a node publishes its files once it is a member, and `writable` once it is a voter', async () => {
  const cluster = await Cluster.of('AB');
  await cluster.attach('C');
  startPublisher(cluster, 'C');
  await cluster.run(300);
  expect(cluster.body('A', file('C', 'addr'))).toBe('C:8046');
  expect(cluster.body('A', file('C', 'hostname'))).toBe('host-C');
  expect(cluster.body('A', file('C', 'version'))).toBe('0.1.0');
  expect(cluster.body('A', file('C', 'writable'))).toBe(null);
  expect(cluster.body('A', file('C', 'applied'))).toBe(null);
  await cluster.write('A', '/ctl/cal/2', '');
  await cluster.until(() => cluster.voters() === 'ABC', 'C votes');
  await cluster.run(1200);
  expect(cluster.body('A', file('C', 'writable'))).toBe('true');
  await cluster.run(1000);
  expect(cluster.body('A', file('C', 'applied'))).not.toBe(null);
});

test('a voter publishes its applied revision at each interval while clients write, using one revision each time', async () => {
  const cluster = await Cluster.of('A');
  startPublisher(cluster, 'A');
  await cluster.run(3000);
  const before = cluster.status('A').revision;
  for (let i = 0; i < 5; i++) {
    await cluster.write('A', '/work', `${i}`);
    await cluster.run(1000);
  }
  expect(cluster.status('A').revision).toBe(before + 10);
  // As in the legacy doozerd, the file contains the revision at the time it was proposed.
  expect(cluster.body('A', file('A', 'applied'))).toBe(`${before + 9}`);
});

test('three idle voters stay at the same revision and log index @slow', async () => {
  const cluster = await Cluster.of('ABC');
  // Run all background work of the nodes, with publishing intervals that sometimes coincide.
  for (const letter of 'ABC') startPublisher(cluster, letter, letter === 'C' ? 70 : 50);
  const expectIdle = async () => {
    await cluster.run(2000);
    const { revision, raft } = cluster.status('A');
    await cluster.run(10_000);
    for (const letter of 'ABC') {
      const now = cluster.status(letter);
      expect([now.revision, now.raft.lastPosition.index]).toEqual([
        revision,
        raft.lastPosition.index,
      ]);
      // A client that waits for all nodes to reach the last write can see that they have.
      const published = Number(cluster.body('A', file(letter, 'applied')));
      expect(published).toBeGreaterThanOrEqual(now.workRevision);
    }
  };
  await expectIdle();
  for (let i = 0; i < 20; i++) {
    await cluster.write('B', '/work', `${i}`);
    await cluster.run(10 * i);
  }
  await expectIdle();
  await cluster.kill('C');
  cluster.start('C');
  startPublisher(cluster, 'C');
  await expectIdle();
});

test('a node publishes its `backup-keep` until it restarts without a backup', async () => {
  const cluster = await Cluster.of('AB');
  for (const keep of ['7d,30d', '1d,2d', undefined]) {
    const publisher = startPublisher(cluster, 'B', 1000, undefined, keep);
    await cluster.until(
      () => cluster.body('A', file('B', 'backup-keep')) === (keep ?? null),
      `it is ${keep}`,
    );
    publisher.stop();
  }
});

test('a demoted voter deletes its `writable` file', async () => {
  const cluster = await Cluster.of('ABC');
  const leader = await cluster.newLeader();
  const out = leader === 'C' ? 'B' : 'C';
  startPublisher(cluster, out);
  await cluster.run(300);
  expect(cluster.body('A', file(out, 'writable'))).toBe('true');
  await cluster.write('A', `/ctl/cal/${'ABC'.indexOf(out)}`, '');
  await cluster.until(() => cluster.learners() === out, `${out} is a spare`);
  await cluster.run(1200);
  expect(cluster.body('A', file(out, 'writable'))).toBe(null);
  expect(cluster.body('A', file(out, 'addr'))).toBe(`${out}:8046`);
});

test('restores a file that a client overwrote, and does not keep retrying a blocked path', async () => {
  const cluster = await Cluster.of('A');
  startPublisher(cluster, 'A');
  await cluster.run(300);
  await cluster.write('A', file('A', 'hostname'), 'elsewhere');
  await cluster.run(1200);
  expect(cluster.body('A', file('A', 'hostname'))).toBe('host-A');
  await cluster.remove('A', file('A', 'hostname'));
  await cluster.write('A', `${file('A', 'hostname')}/x`, 'a directory now');
  const before = cluster.status('A').raft.lastPosition.index;
  await cluster.run(5000);
  expect(cluster.status('A').raft.lastPosition.index).toBeLessThanOrEqual(before + 8);
});

test('nothing is written after stop', async () => {
  const cluster = await Cluster.of('A');
  const it = startPublisher(cluster, 'A');
  await cluster.run(1500);
  it.stop();
  await cluster.run(200);
  const { revision } = cluster.status('A');
  await cluster.run(3000);
  expect(cluster.status('A').revision).toBe(revision);
});

test('a node publishes its etcd URL, and deletes it once it runs without one', async () => {
  const cluster = await Cluster.of('A');
  const first = startPublisher(cluster, 'A', 1000, 'http://a:2379');
  await cluster.run(300);
  expect(cluster.body('A', file('A', 'etcd'))).toBe('http://a:2379');
  first.stop();
  startPublisher(cluster, 'A');
  await cluster.run(300);
  expect(cluster.body('A', file('A', 'etcd'))).toBe(null);
});
