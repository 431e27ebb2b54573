import { expect, test } from 'vitest';
import { limits, unlimitedBudget } from '../../../src/base/index.ts';
import { defaultTreeLimits, treeUsage } from '../../../src/core/tree/index.ts';
import { Quota } from '../../../src/server/node/writes/quota.ts';
import { Driver } from '../../core/tree/driver.ts';
import { EtcdDriver, put, txn } from '../../core/tree/etcd/support.ts';
import { Cluster, idOf, pathOf } from '../../support/cluster.ts';

const kib = 1024;
const mib = 1024 * kib;
const budget = (more) => ({ ...unlimitedBudget, ...more });
const withQuota = (quotaBytes) => ({ controller: null, node: { memory: budget({ quotaBytes }) } });
const used = (cluster, letter) => treeUsage(cluster.node(letter).view());
const set = (at, length) => ({
  kind: 'set',
  path: pathOf(at),
  body: new Uint8Array(length),
  guard: -1,
});

async function outcomeOf(cluster, letter, command) {
  const outcome = cluster.propose(letter, command);
  await cluster.until(() => outcome.calls > 0, 'an outcome');
  return outcome.error?.code ?? outcome.value.kind;
}

async function fill(cluster, letter, prefix = '/f') {
  for (let i = 0; i < 100; i++) {
    const outcome = await outcomeOf(cluster, letter, set(`${prefix}/${i}`, 10 * kib));
    if (outcome !== 'applied') return outcome;
  }
  return 'never rejected';
}

test('at the quota, every node rejects writes that add data without proposing them, and the error says what to do', async () => {
  const cluster = await Cluster.of('ABC', withQuota(100 * kib));
  expect(await fill(cluster, 'B')).toBe('ERR_QUOTA_EXCEEDED');
  await cluster.converge();
  const { index } = cluster.status('A').raft.lastPosition;
  const growing = [
    set('/new', 0),
    set('/f/0', 10 * kib + 1),
    { kind: 'create', prefix: '/q/', body: new Uint8Array(0) },
    { kind: 'count', path: pathOf('/n'), delta: 1, guard: -1 },
    { kind: 'transaction', compares: [], ifTrue: [], ifFalse: [set('/new', 0)] },
  ];
  for (const letter of 'ABC') {
    for (const command of growing) {
      expect(await outcomeOf(cluster, letter, command)).toBe('ERR_QUOTA_EXCEEDED');
    }
  }
  expect(cluster.status('A').raft.lastPosition.index).toBe(index);
  const { error } = await cluster.write('C', '/new', '');
  expect(error.effect).toBe('none');
  expect(error.message).toMatch(/C:8046 allows 100 KiB; delete files, or .* --quota/);
});

test('overwrites, sessions, changes to voter slots and deletes work at the quota, and a delete frees space', async () => {
  const cluster = await Cluster.of('ABC', withQuota(100 * kib));
  await fill(cluster, 'A');
  await cluster.converge();
  expect(await outcomeOf(cluster, 'B', set('/f/0', 10 * kib))).toBe('applied');
  expect(await outcomeOf(cluster, 'B', { kind: 'grant', lengthMs: 5000, window: 16 })).toBe(
    'granted',
  );
  expect(await outcomeOf(cluster, 'B', set('/ctl/cal/9', 0))).toBe('applied');
  for (const name of '012') await cluster.remove('B', `/f/${name}`);
  expect(await outcomeOf(cluster, 'B', set('/new', 1))).toBe('applied');
});

test('concurrent writes through all nodes overshoot the quota by a bounded amount @slow', async () => {
  const cluster = await Cluster.of('ABC', withQuota(4 * mib));
  for (let round = 0; round < 5; round++) {
    const outcomes = [...'ABC'].flatMap((letter) =>
      Array.from({ length: 100 }, (_, i) =>
        cluster.propose(letter, set(`/${letter}${round}/${i}`, 100 * kib)),
      ),
    );
    await cluster.until(() => outcomes.every(({ calls }) => calls > 0), 'all outcomes');
  }
  await cluster.converge();
  expect(used(cluster, 'A')).toBeGreaterThanOrEqual(4 * mib);
  expect(used(cluster, 'A')).toBeLessThan(4 * mib + 3 * 2 * limits.valueBytesMax);
});

test('the smallest published quota applies, also while that member is down', async () => {
  const cluster = await Cluster.of('ABC', withQuota(mib));
  await cluster.write('A', `/ctl/node/${idOf('B')}/quota`, 'not a number');
  await cluster.write('A', `/ctl/node/${idOf('C')}/quota`, String(50 * kib));
  await cluster.kill('C');
  await cluster.run(100);
  expect(await fill(cluster, 'B')).toBe('ERR_QUOTA_EXCEEDED');
  expect(cluster.status('B').memory).toMatchObject({ quotaBytes: 50 * kib, limitedBy: idOf('C') });
  await cluster.change({ kind: 'remove', id: idOf('C') });
  await cluster.run(100);
  expect(await outcomeOf(cluster, 'B', set('/new', 1))).toBe('applied');
});

test('the leader rejects a write over the quota that a follower forwarded, and accepts the delete in the same batch', async () => {
  const options = withQuota(100 * kib);
  const cluster = await Cluster.found(options);
  options.node.memory = unlimitedBudget;
  await cluster.admit('B');
  await fill(cluster, 'A');
  await cluster.converge();
  const growing = cluster.propose('B', set('/new', 1));
  const deleting = cluster.propose('B', { kind: 'delete', path: pathOf('/f/0'), guard: -1 });
  await cluster.until(() => growing.calls > 0 && deleting.calls > 0, 'both outcomes');
  expect([growing.error?.code, deleting.value?.kind]).toEqual(['ERR_QUOTA_EXCEEDED', 'applied']);
});

test('a node restarts on data above its quota, and a new member catches up by snapshot', async () => {
  const options = withQuota(200 * kib);
  Object.assign(options.node, { snapshotEveryBytes: 20 * kib, catchUpLogBytes: 0 });
  const cluster = await Cluster.of('A', options);
  await fill(cluster, 'A');
  await cluster.kill('A');
  options.node.memory = budget({ quotaBytes: 50 * kib });
  cluster.start('A');
  await cluster.converge();
  await cluster.attach('B');
  expect(cluster.node('B').counts().snapshotsInstalled).toBe(1);
  expect(used(cluster, 'B')).toBeGreaterThan(200 * kib);
  expect(await outcomeOf(cluster, 'B', set('/new', 1))).toBe('ERR_QUOTA_EXCEEDED');
});

test('a member rejects a snapshot that does not fit, and catches up once the data has shrunk @slow', async () => {
  const options = withQuota(100 * mib);
  Object.assign(options.node, { snapshotEveryBytes: 2 * mib, catchUpLogBytes: 0 });
  const cluster = await Cluster.of('A', options);
  for (let i = 0; i < 7; i++) await outcomeOf(cluster, 'A', set(`/f/${i}`, mib));
  options.node.memory = budget({ treeAndSnapshotBytes: 3 * mib });
  cluster.start('B');
  await cluster.change({ kind: 'add', id: idOf('B'), address: 'B:8046' });
  await cluster.until(() => cluster.status('B').isSnapshotTooLarge, 'B rejects the snapshot');
  expect(used(cluster, 'B')).toBeLessThan(mib);
  // Deletes add almost nothing to the log: only the shrinking causes a new snapshot.
  for (let i = 0; i < 6; i++) await cluster.remove('A', `/f/${i}`);
  await cluster.until(() => used(cluster, 'B') === used(cluster, 'A'), 'B catches up', 60_000);
  expect(cluster.status('B').isSnapshotTooLarge).toBe(false);
});

test('sessions cannot grow without bound at the quota', () => {
  const driver = new Driver(undefined, false);
  driver.members({ voters: 'A' });
  driver.found({}, defaultTreeLimits);
  const quota = new Quota({ id: idOf('A'), memory: budget({ quotaBytes: mib }), applier: driver });
  const alone = { session: 0, seq: 0, ackedBelow: 0 };
  const grant = { kind: 'grant', lengthMs: 5000, window: 1024 };
  let session = 0;
  while (quota.admit(grant, alone, 0) === 0 && driver.state.leases.size < 10_000) {
    session = driver.command(grant).reply.lease;
  }
  expect(treeUsage(driver.state)).toBeLessThan(3.1 * mib);
  const remove = { kind: 'delete', path: pathOf('/a'), guard: -1 };
  expect(quota.admit(remove, { session, seq: 1, ackedBelow: 1 }, 0)).toBe(0);
  expect(quota.admit(remove, { session, seq: 100, ackedBelow: 1 }, 0).code).toBe('ERR_OVERLOADED');
});

test('a cluster that is full of leases still opens a session and accepts a large delete in it', () => {
  const driver = new Driver(undefined, false);
  driver.members({ voters: 'A' });
  driver.found({}, defaultTreeLimits);
  const memory = budget({ quotaBytes: 8 * mib });
  const quota = new Quota({ id: idOf('A'), memory, applier: driver });
  const alone = { session: 0, seq: 0, ackedBelow: 0 };
  const lease = { kind: 'grant', lengthMs: 5000, window: 0 };
  while (typeof quota.admit(lease, alone, 0) === 'number') driver.command(lease);
  expect(quota.admit({ ...lease, window: 1024 }, alone, 0)).toBe(0);
  const ifTrue = Array(128).fill({ kind: 'delete', path: pathOf('/a'), guard: -1 });
  const deletes = { kind: 'transaction', compares: [], ifTrue, ifFalse: [] };
  expect(quota.admit(deletes, { session: 9, seq: 1, ackedBelow: 1 }, 0)).toBeTypeOf('number');
});

test('responses that a session retains count towards the quota, and cannot grow without bound', () => {
  const driver = new Driver(undefined, false);
  driver.members({ voters: 'A' });
  driver.found({}, defaultTreeLimits);
  const quota = new Quota({ id: idOf('A'), memory: budget({ quotaBytes: mib }), applier: driver });
  const grant = { kind: 'grant', lengthMs: 5000, window: 1024 };
  const [session, other] = [grant, grant].map((it) => driver.command(it).reply.lease);
  const ifTrue = Array.from({ length: 128 }, () => ({ kind: 'get', path: pathOf('/missing') }));
  const reads = { kind: 'transaction', compares: [], ifTrue, ifFalse: [] };
  const admits = (inSession) => typeof quota.admit(reads, inSession, 0) === 'number';
  const empty = treeUsage(driver.state);
  let seq = 1;
  for (; seq < 1000 && admits({ session, seq, ackedBelow: 1 }); seq++) {
    expect(driver.ask(reads, session, seq).kind).toBe('decided');
  }
  // A result occupies about 48 bytes.
  expect(seq * 128 * 48).toBeLessThan(3 * mib);
  expect(admits({ session: other, seq: 1, ackedBelow: 1 })).toBe(false);
  driver.ask({ kind: 'nop' }, session, seq, seq);
  expect(treeUsage(driver.state) - empty).toBeLessThan(kib);
});

test('a registered service instance can enlarge its file at the quota, up to a limit @slow', async () => {
  const cluster = await Cluster.of('ABC', withQuota(100 * kib));
  await outcomeOf(cluster, 'A', set('/service/web/a', 30));
  await fill(cluster, 'A');
  await cluster.converge();
  const guarded = (ifTrue) => ({ kind: 'transaction', compares: [], ifTrue, ifFalse: [] });
  expect(await outcomeOf(cluster, 'B', set('/service/web/a', 50))).toBe('applied');
  expect(await outcomeOf(cluster, 'B', guarded([set('/service/web/a', 250)]))).toBe('decided');
  for (const command of [
    set('/service/web/b', 30),
    set('/service/web/a', limits.serviceFileBytesMax + 1),
    guarded([set('/service/web/a', 300), set('/new', 0)]),
  ]) {
    expect(await outcomeOf(cluster, 'B', command)).toBe('ERR_QUOTA_EXCEEDED');
  }
  const quotaFile = `/ctl/node/${idOf('C')}/quota`;
  const largeQuotaCluster = await Cluster.of('ABC', withQuota(100 * mib));
  await outcomeOf(largeQuotaCluster, 'A', set('/service/web/a', 30));
  for (let i = 0; i < 5; i++) await outcomeOf(largeQuotaCluster, 'A', set(`/f/${i}`, mib));
  await largeQuotaCluster.write('A', quotaFile, String(100 * kib));
  await largeQuotaCluster.run(100);
  expect(await outcomeOf(largeQuotaCluster, 'A', set('/service/web/a', 50))).toBe(
    'ERR_QUOTA_EXCEEDED',
  );
});

const withQuotas = (quotaBytes, diskQuotaBytes) => ({
  controller: null,
  node: { memory: budget({ quotaBytes, diskQuotaBytes }) },
});

test.each([
  ['disk', withQuotas(50 * kib, 500 * kib), '--disk-quota'],
  ['memory', withQuotas(30 * kib, 10 * mib), '--quota'],
])(
  'with values on disk, the %s quota rejects new data until a delete',
  async (resource, options, flag) => {
    const cluster = await Cluster.of('A', options);
    expect(await fill(cluster, 'A')).toBe('ERR_QUOTA_EXCEEDED');
    expect(used(cluster, 'A')).toBeGreaterThan(300 * kib);
    const { error } = await cluster.write('A', '/new', '');
    expect(error.message).toMatch(new RegExp(`^${resource} quota exceeded: .* ${flag}$`));
    expect(await outcomeOf(cluster, 'A', set('/f/1', 200))).toBe('applied');
    await outcomeOf(cluster, 'A', { kind: 'delete', path: pathOf('/f/0'), guard: -1 });
    expect(await outcomeOf(cluster, 'A', set('/new', 0))).toBe('applied');
  },
);

test.each([
  ['disk', withQuotas(100 * mib, 2 * mib), 100 * kib, 30, 8, 11],
  ['memory', withQuotas(2 * mib, 100 * mib), 2 * kib, 1500, 900, 1100],
])(
  'the leader compacts the etcd history to half of the %s quota @slow',
  async (_, options, length, count, min, max) => {
    const cluster = await Cluster.of('A', options);
    await outcomeOf(cluster, 'A', {
      kind: 'etcd',
      action: { kind: 'enable', historyBytesMax: 1024 * mib },
    });
    for (let i = 0; i < count; i++)
      await outcomeOf(cluster, 'A', {
        kind: 'etcd',
        action: txn(put('k', 'x'.repeat(length))),
      });
    await cluster.run(1000);
    const { revision, compactRevision } = cluster.node('A').view().etcd;
    expect(revision).toBe(count + 1);
    expect(revision - compactRevision + 1).toBeGreaterThanOrEqual(min);
    expect(revision - compactRevision + 1).toBeLessThanOrEqual(max);
  },
);

test('an etcd write counts its keys as new only while that cannot reject or delay it', () => {
  const driver = new EtcdDriver();
  const action = txn(put('/a', 'value'), put('/b', 'value'));
  const command = { kind: 'etcd', action };
  const alone = { session: 0, seq: 0, ackedBelow: 0 };
  const [ample, tight] = [64 * mib, 3 * mib].map(
    (quotaBytes) => new Quota({ id: idOf('A'), memory: budget({ quotaBytes }), applier: driver }),
  );
  const newKeysBytes = ample.admit(command, alone, 0);
  driver.act(action);
  expect(ample.admit(command, alone, 0)).toBe(0);
  expect(ample.admitIfAmple(command, alone, 0)).toBe(newKeysBytes);
  expect(ample.admitIfAmple(command, alone, 2 * mib)).toBeNull();
  expect(tight.admitIfAmple(command, alone, 0)).toBeNull();
});
