// A time to live counts elections, stalls and downtime, as a majority of the voters measures them.
import { expect, test } from 'vitest';
import { getLeftMs, utf8 } from '../../../../src/base/index.ts';
import { findLiveFile } from '../../../../src/core/tree/index.ts';
import { Cluster, idOf } from '../../../support/cluster.ts';

const [hourMs, weeksMs] = [3_600_000, 21 * 86_400_000];

async function settle(cluster: Cluster, outcome) {
  await cluster.until(() => outcome.calls > 0, 'the request is answered');
  expect(outcome.error).toBeNull();
  return outcome.value;
}

const write = (cluster: Cluster, letter: string, path: string, ttlMs: number, guard = -1) =>
  cluster.propose(letter, { kind: 'set', path, body: utf8(''), guard, ttlMs });

/** Returns a cluster with a file for five seconds and one for an hour. */
async function createCluster(letters: string, options = {}) {
  const cluster = await Cluster.of(letters, { controller: null, ...options });
  await cluster.run(1100);
  await settle(cluster, write(cluster, 'A', '/short', 5000));
  await settle(cluster, write(cluster, 'A', '/long', hourMs));
  const startMs = cluster.clock.now();
  /** Returns how much later than its real time the long file would expire. */
  const getLateMs = (letter: string): number => {
    const node = cluster.node(letter);
    const leftMs = getLeftMs(node.view().files.get('/long').lease, node.estimateExpiryTime());
    return leftMs - (hourMs - (cluster.clock.now() - startMs));
  };
  return { cluster, getLateMs };
}

async function restart(cluster: Cluster, letters: string, wallErrorsMs = {}) {
  for (const letter of cluster.running()) await cluster.kill(letter);
  await cluster.run(8000);
  Object.assign(cluster.wallErrorsMs, wallErrorsMs);
  for (const letter of letters) cluster.start(letter);
}

function expectOnTime(lateMs: number): void {
  expect(lateMs).toBeGreaterThan(-50);
  expect(lateMs).toBeLessThan(2000);
}

test.each([
  ['one voter', 'A', {}],
  ['three voters', 'ABC', {}],
  ...[...'ABC'].flatMap((letter) => [
    [`${letter} weeks ahead`, 'ABC', { [letter]: weeksMs }],
    [`${letter} weeks behind`, 'ABC', { [letter]: -weeksMs }],
  ]),
])(
  'X1: with %s, the first requests after a downtime miss exactly what has expired',
  async (_, letters, errors) => {
    const { cluster, getLateMs } = await createCluster(letters);
    await restart(cluster, letters, errors);
    const reads = [...letters].map((letter) => cluster.read(letter));
    for (const read of reads) {
      const view = await settle(cluster, read);
      expect(findLiveFile(view, '/short', null)).toBeNull();
      expect(findLiveFile(view, '/long', null)).not.toBeNull();
    }
    await cluster.run(200);
    for (const letter of letters) expectOnTime(getLateMs(letter));
  },
);

test('X2: a write waits until the downtime is known, so it misses an expired file, and gets its whole time', async () => {
  const { cluster } = await createCluster('ABC');
  await restart(cluster, 'AB', { A: -weeksMs });
  await cluster.newLeader();
  const writes = [...'AB'].map((letter) => write(cluster, letter, `/${letter}`, 3000));
  const creation = write(cluster, 'B', '/short', 3000, 0);
  await cluster.run(500);
  cluster.start('C');
  expect((await settle(cluster, creation)).kind).toBe('applied');
  for (const outcome of writes) await settle(cluster, outcome);
  await cluster.run(2000);
  expect(cluster.node('A').view().expiringFileCount).toBe(4);
});

test('X1: two voters that disagree continue from the earlier time, and the third then adds nothing', async () => {
  const { cluster, getLateMs } = await createCluster('ABC');
  await restart(cluster, 'AB', { A: -weeksMs });
  await settle(cluster, cluster.read('A'));
  const lateMs = getLateMs('B');
  expect(lateMs).toBeGreaterThan(8000);
  expect(cluster.life(cluster.leader()).logged.join()).toContain('clocks disagree');
  cluster.start('C');
  await cluster.run(1000);
  await restart(cluster, 'BC');
  await settle(cluster, cluster.read('C'));
  expectOnTime(getLateMs('C') - lateMs);
});

test('clocks that are always wrong, or are corrected while the nodes run, measure a downtime', async () => {
  const { cluster, getLateMs } = await createCluster('ABC');
  Object.assign(cluster.wallErrorsMs, { A: weeksMs, B: weeksMs, C: -weeksMs });
  await cluster.run(1100);
  expectOnTime(getLateMs('A'));
  await restart(cluster, 'ABC');
  await settle(cluster, cluster.read('A'));
  expectOnTime(getLateMs('A'));
});

test('X1: wrong clocks at two restarts do not add up to a majority', async () => {
  const { cluster, getLateMs } = await createCluster('ABC');
  for (const letter of 'AB') {
    await restart(cluster, 'ABC', { [letter]: weeksMs });
    await settle(cluster, cluster.read('A'));
    await cluster.run(1100);
  }
  expectOnTime(getLateMs('A'));
});

test('transfers of the leadership in an idle cluster lose no time', async () => {
  const { cluster, getLateMs } = await createCluster('ABC');
  for (const letter of 'BCABCA') {
    await cluster.run(3000);
    void cluster.node(cluster.leader()).transferLeadership(idOf(letter));
    await cluster.until(() => cluster.leader() === letter, `${letter} leads`);
  }
  await settle(cluster, cluster.read('A'));
  expectOnTime(getLateMs('A'));
});

test.each([300, 6000])('stalls of %d ms count for a file, and not for a lease', async (stallMs) => {
  const { cluster, getLateMs } = await createCluster('ABC');
  const grant = { kind: 'grant', lengthMs: 5000, window: 0 };
  const { lease } = await settle(cluster, cluster.propose('A', grant));
  for (let ms = 0; ms < 6000; ms += stallMs) {
    await cluster.run(10);
    await cluster.clock.stall(stallMs);
  }
  expect(findLiveFile(await settle(cluster, cluster.read('B')), '/short', null)).toBeNull();
  expectOnTime(getLateMs('A'));
  expect((await settle(cluster, cluster.keepAlive('A', [lease], false)))[0]).toBeGreaterThan(1000);
});

test('a cluster without expiring files logs no time, and its first such file gets its whole time', async () => {
  const cluster = await Cluster.of('ABC', { controller: null });
  await restart(cluster, 'ABC');
  await cluster.write('A', '/plain', '');
  expect(cluster.node('A').view().uncountedMs).toBe(0);
  await settle(cluster, write(cluster, 'B', '/first', 3000));
  await cluster.run(2900);
  expect(cluster.body('A', '/first')).toBe('');
});

test('downtime counts from the end of the upgrade', async () => {
  const { cluster, getLateMs } = await createCluster('ABC', { behaviourVersion: 9 });
  await restart(cluster, 'ABC');
  await settle(cluster, cluster.propose('A', { kind: 'raiseVersion', behaviourVersion: 10 }));
  await cluster.run(200);
  const lateMs = getLateMs('A');
  expect([lateMs > 8000, cluster.body('A', '/short')]).toEqual([true, '']);
  await restart(cluster, 'ABC');
  expect(findLiveFile(await settle(cluster, cluster.read('A')), '/short', null)).toBeNull();
  expectOnTime(getLateMs('A') - lateMs);
});
