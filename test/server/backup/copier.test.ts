import { expect, test } from 'vitest';
import { ClusterError, limits, createPrng as prngOf, utf8 } from '../../../src/base/index.ts';
import { formatStateDigest } from '../../../src/core/tree/index.ts';
import {
  initStore,
  listClusters,
  parseBackupKey,
  restore,
} from '../../../src/server/backup/index.ts';
import { createBackupFixture, incrementNames } from './fixture.ts';

test('stores committed entries within a second and restores any revision', async () => {
  const { clock, fakeCluster: cluster, copier, restored } = await createBackupFixture();
  const prng = prngOf(7);
  copier();
  for (let i = 0; i < 400; i++) {
    cluster.set(`/f/${prng.below(50)}`, String(i));
    await clock.advance(prng.below(20));
  }
  await clock.advance(1000);
  expect((await restored()).lastEntry.index).toBe(cluster.index);
  for (let i = 0; i < 40; i++) {
    const revision = 2 + prng.below(cluster.state.revision - 2);
    const { state } = await restored({ kind: 'revision', revision });
    expect(formatStateDigest(state), `revision ${revision}`).toBe(
      formatStateDigest(cluster.at(revision)),
    );
  }
});

test('detects a corrupt, truncated, missing or swapped object, and restores only up to it @slow', async () => {
  const { fakeCluster: cluster, store, copier, restored, busy } = await createBackupFixture();
  copier();
  await busy(60);
  const names = incrementNames(store);
  const intact = new Map(store.objects);
  const random = prngOf(3);
  const damages = [
    ({ bytes }) => {
      const flipped = bytes.slice();
      flipped[random.below(bytes.length)] ^= 1 << random.below(8);
      return { bytes: flipped, storedMs: 0 };
    },
    ({ bytes }) => ({ bytes: bytes.slice(0, random.below(bytes.length)), storedMs: 0 }),
    () => null,
    (_, at) => intact.get(names[(at + 1 + random.below(names.length - 1)) % names.length]),
  ];
  for (let i = 0; i < 100; i++) {
    const at = i < damages.length ? 0 : random.below(names.length - 1);
    const name = names[at];
    const other = damages[i % damages.length](intact.get(name), at);
    if (other === null) store.objects.delete(name);
    else store.objects.set(name, other);
    const { message } = await restored().then(
      () => expect.unreachable(`damage ${i}`),
      (error) => error,
    );
    const [, revision] = /-at (\d+) /.exec(message) ?? [];
    const first = Number(name.split('/log/')[1].slice(0, 16));
    if (first === 1) expect(message).toContain('nothing is stored before it');
    else {
      expect(Number(revision), message).toBe(cluster.states[first - 1].revision);
      const { state } = await restored({ kind: 'revision', revision: Number(revision) });
      expect(formatStateDigest(state)).toBe(formatStateDigest(cluster.states[first - 1]));
    }
    store.objects.set(name, intact.get(name));
  }
  expect((await restored()).lastEntry.index).toBe(cluster.index);
});

test("rejects a restored state that differs from the majority's digest", async () => {
  const { clock, fakeCluster: cluster, copier, restored, busy } = await createBackupFixture();
  const node = cluster.node();
  const wrong = async (...args) => {
    const answer = await node.entries(...args);
    const digests = answer.digests.map((point) =>
      point.index === 128 ? { ...point, digest: '0'.repeat(32) } : point,
    );
    return { ...answer, digests };
  };
  copier({ ...node, entries: wrong });
  await busy(100);
  await clock.advance(2000);
  await expect(restored()).rejects.toThrow(/index 128 .* revision \d+ is verified/);
});

test('reports an unreachable store and catches up afterwards', async () => {
  const {
    clock,
    fakeCluster: cluster,
    store,
    copier,
    restored,
    busy,
  } = await createBackupFixture();
  const { reports } = copier();
  await busy(5);
  store.chooseFault = (call) => (call === 'create' ? 'lost' : 'unreachable');
  await busy(30);
  expect(reports.at(-1)).toMatchObject({
    state: 'failing',
    trouble: expect.stringContaining('reach'),
  });
  expect(reports.at(-1).behindMs).toBeGreaterThan(10_000);
  store.chooseFault = () => null;
  await clock.advance(31_000);
  expect(reports.at(-1)).toMatchObject({ state: 'copying', trouble: null, behindMs: 0 });
  expect((await restored()).lastEntry.index).toBe(cluster.index);
});

test('stores a full copy if the log was compacted, and reports the gap as missing', async () => {
  const {
    clock,
    fakeCluster: cluster,
    store,
    copier,
    restored,
    busy,
  } = await createBackupFixture();
  copier();
  await busy(5);
  store.chooseFault = () => 'unreachable';
  await busy(5);
  cluster.compacted = cluster.index;
  const { revision } = cluster.state;
  store.chooseFault = () => null;
  await busy(60);
  await clock.advance(31_000);
  expect(formatStateDigest((await restored()).state)).toBe(formatStateDigest(cluster.state));
  await expect(restored({ kind: 'revision', revision: revision - 1 })).rejects.toThrow('missing');
});

test("a follower's copier takes over while no other is active, and then returns to standby", async () => {
  const { clock, fakeCluster: cluster, copier, restored, busy } = await createBackupFixture();
  const follower = copier({ ...cluster.node({ leads: false }) });
  const onReport = ({ progress }) => progress && follower.one.onPeerProgress(progress);
  const startLeader = () => copier(cluster.node(), { address: 'b:1', onReport });
  const leading = startLeader();
  await busy(30);
  expect(follower.reports.at(-1).state).toBe('standby');
  await leading.one.stop();
  await busy(30);
  expect(follower.reports.at(-1)).toMatchObject({ state: 'copying', behindMs: 0 });
  startLeader();
  await busy(40);
  expect(follower.reports.at(-1).state).toBe('standby');
  await clock.advance(1000);
  expect((await restored()).lastEntry.index).toBe(cluster.index);
});

test('a standby reports that it cannot write the store, until it can', async () => {
  const { fakeCluster: cluster, copier, busy, store } = await createBackupFixture();
  let isDenied = true;
  const checkWritable = async () => {
    if (isDenied) throw new ClusterError('ERR_STORE_REFUSED', 'denied');
  };
  const follower = copier(cluster.node({ leads: false }), { store: { ...store, checkWritable } });
  const onReport = ({ progress }) => progress && follower.one.onPeerProgress(progress);
  copier(cluster.node(), { address: 'b:1', onReport });
  await busy(150);
  const { behindMs, state, trouble } = follower.one.report();
  expect([state, trouble]).toEqual(['failing', 'denied']);
  expect(behindMs).toBeGreaterThan(limits.backupBehindMs);
  isDenied = false;
  await busy(100);
  expect(follower.one.report()).toMatchObject({ state: 'standby', trouble: null });
});

test('a copier that takes over writes nothing to a store that has just been unmounted', async () => {
  const { fakeCluster: cluster, copier, busy, store } = await createBackupFixture();
  const follower = copier({ ...cluster.node({ leads: false }) });
  copier();
  await busy(2);
  store.objects.clear();
  await busy(40);
  expect([...store.objects.keys()]).toEqual([]);
  expect(follower.reports.at(-1).trouble).toContain('that the directory is mounted');
});

test('a flush stores all committed entries, even on a standby copier', async () => {
  const { clock, fakeCluster: cluster, copier, restored, busy } = await createBackupFixture();
  const { one } = copier(cluster.node({ leads: false }));
  await busy(2);
  const flushed = one.flush();
  await clock.advance(0);
  await flushed;
  expect((await restored()).lastEntry.index).toBe(cluster.index);
});

test.each([
  ['leaves the upload to an active peer', true, 'standby'],
  ['takes over if that peer has stopped', false, 'copying'],
])('the flush of a standby %s', async (_, isPeerRunning, state) => {
  const { clock, fakeCluster: cluster, copier, restored, busy } = await createBackupFixture();
  const follower = copier(cluster.node({ leads: false }));
  const onReport = ({ progress }) => progress && follower.one.onPeerProgress(progress);
  const leader = copier(cluster.node(), { address: 'b:1', onReport });
  await busy(30);
  if (!isPeerRunning) await leader.one.stop();
  cluster.set('/last', '');
  const { index } = cluster;
  let isFlushed = false;
  void follower.one.flush().then(() => {
    isFlushed = true;
  });
  for (let ms = 0; !isFlushed && ms < limits.backupFlushMs; ms += 100) await clock.advance(100);
  expect([isFlushed, follower.one.report().state]).toEqual([true, state]);
  expect((await restored()).lastEntry.index).toBe(index);
});

test('copies the entries of damaged trailing objects again', async () => {
  const { fakeCluster: cluster, store, copier, busy, restored } = await createBackupFixture();
  const first = copier();
  await busy(5);
  await first.one.stop();
  for (const name of incrementNames(store).slice(-2))
    store.objects.get(name).bytes = new Uint8Array(9);
  const { reports } = copier();
  await busy(2);
  expect(reports.at(-1)).toMatchObject({ state: 'copying', trouble: null });
  expect((await restored()).lastEntry.index).toBe(cluster.index);
});

test('stops at a forked history and explains how to recover', async () => {
  const { clock, fakeCluster: cluster, copier, busy } = await createBackupFixture();
  const first = copier();
  await busy(5);
  await first.one.stop();
  // Simulate a rollback of all data directories, after which different entries reuse the stored
  // indexes.
  cluster.entries.length -= 3;
  cluster.states.length -= 3;
  for (let i = 0; i < 5; i++) cluster.set('/other', String(i));
  const { reports } = copier();
  await clock.advance(1000);
  expect(reports.at(-1).trouble).toMatch(
    /have diverged.*`doozerd new-epoch --backup memory --force --yes DIR`.*`doozerd restore DIR --from memory --cluster C{16} --replace --force`/,
  );
});

test('detects a fork while the cluster is still behind the store', async () => {
  const { clock, fakeCluster: cluster, copier, busy } = await createBackupFixture();
  const first = copier();
  await busy(10);
  await first.one.stop();
  cluster.entries.length -= 20;
  cluster.states.length -= 20;
  const { reports } = copier();
  await clock.advance(2000);
  expect(reports.at(-1).trouble).toContain('have diverged');
});

test('uploads the data and registers the cluster again after the store is replaced by an empty one', async () => {
  const {
    clock,
    fakeCluster: cluster,
    store,
    backupStore,
    copier,
    busy,
    restored,
  } = await createBackupFixture();
  const { reports } = copier();
  await busy(5);
  store.objects.clear();
  await initStore(backupStore, true);
  await busy(5);
  await clock.advance(2000);
  expect(reports.at(-1)).toMatchObject({ state: 'copying', trouble: null });
  expect(await listClusters(backupStore)).toMatchObject([{ epochs: [{ state: 'begun' }] }]);
  expect((await restored()).lastEntry.index).toBe(cluster.index);
});

test('uploads the missing entries again after the store is rolled back', async () => {
  const {
    clock,
    fakeCluster: cluster,
    store,
    copier,
    busy,
    restored,
  } = await createBackupFixture();
  copier();
  await busy(5);
  const earlier = new Map(store.objects);
  await busy(5);
  store.objects.clear();
  for (const [name, object] of earlier) store.objects.set(name, object);
  await busy(1);
  await clock.advance(2000);
  expect((await restored()).lastEntry.index).toBe(cluster.index);
});

test('closes the gap if the store is rolled back during an upload', async () => {
  const { clock, fakeCluster, store, copier, busy, restored } = await createBackupFixture();
  copier();
  await busy(2);
  const earlier = new Set(store.objects.keys());
  await busy(3);
  store.chooseFault = (call) => {
    if (call !== 'create') return null;
    for (const name of store.objects.keys()) if (!earlier.has(name)) store.objects.delete(name);
    store.chooseFault = () => null;
    return null;
  };
  await busy(1);
  await clock.advance(2000);
  expect((await restored()).lastEntry.index).toBe(fakeCluster.index);
});

test('encrypts objects and reports a missing or wrong key', async () => {
  const key = parseBackupKey(utf8('\ufeff  a key of more than thirty-two characters\r\n'), 'key');
  expect(key).toEqual(parseBackupKey(utf8('a key of more than thirty-two characters'), 'key'));
  const {
    fakeCluster: cluster,
    store,
    backupStore,
    copier,
    restored,
    busy,
    clock,
  } = await createBackupFixture({ key });
  copier();
  await busy(3);
  expect(formatStateDigest((await restored()).state)).toBe(formatStateDigest(cluster.state));
  for (const [name, { bytes }] of store.objects) {
    if (name.includes('/')) expect(Buffer.from(bytes).includes('/f/1')).toBe(false);
  }
  const other = parseBackupKey(utf8('another key of more than thirty-two characters'), 'key');
  const read = (one) =>
    restore({ ...backupStore, clock, key: one }, cluster.lineage, { kind: 'newest' });
  await expect(read(null)).rejects.toThrow('encrypted');
  await expect(read(other)).rejects.toThrow('another key');
  expect(() => parseBackupKey(utf8('short'), 'k')).toThrow('openssl');
});

test('copies writes made right after startup within the usual interval', async () => {
  const { clock, fakeCluster: cluster, copier, restored } = await createBackupFixture();
  const [unaware, node] = [cluster.node({ lineage: null }), cluster.node()];
  copier({
    ...node,
    entries: (...args) => (clock.now() < 100 ? unaware : node).entries(...args),
  });
  cluster.set('/a');
  await clock.advance(1100);
  expect((await restored()).lastEntry.index).toBe(cluster.index);
});

test('stores only a full copy if the whole log was compacted', async () => {
  const { clock, fakeCluster: cluster, copier } = await createBackupFixture();
  cluster.compacted = cluster.index;
  const { reports } = copier(cluster.node({ leads: false }));
  await clock.advance(60_000);
  expect(reports.at(-1)).toMatchObject({ state: 'copying', index: cluster.index, behindMs: 0 });
});
