// A full quota stops data, and not coordination. Each case runs against the cluster's quota and a directory's.
import { describe, expect, test } from 'vitest';
import { ClusterError, noSession, unlimitedBudget, utf8 } from '../../../src/base/index.ts';
import {
  createSnapshotDecoder,
  defaultTreeLimits,
  encodeSnapshot,
} from '../../../src/core/tree/index.ts';
import { Quota } from '../../../src/server/node/writes/quota.ts';
import { Driver } from '../../core/tree/driver.ts';
import { Cluster, idOf } from '../../support/cluster.ts';

const kib = 1024;
const exceeded = 'ERR_QUOTA_EXCEEDED';
const set = (path: string, bytes = 10, terms = {}) => ({
  kind: 'set',
  path,
  body: new Uint8Array(bytes),
  guard: -1,
  ...terms,
});
const remove = (path: string) => ({ kind: 'delete', path, guard: -1 });
const transaction = (...ifTrue) => ({ kind: 'transaction', compares: [], ifTrue, ifFalse: [] });
const lock = (bytes = 0) => ({
  kind: 'enqueue',
  prefix: '/app/lock/',
  body: new Uint8Array(bytes),
  lengthMs: 5000,
});

/** Returns a tree whose quota has been set far below its data. */
function createFullTree(kind: string, behaviourVersion?: number) {
  const driver = new Driver(undefined, false);
  driver.found({}, defaultTreeLimits, behaviourVersion);
  for (let i = 0; i < 20; i++) driver.command(set(`/app/todo/${i}`, kib));
  driver.command(set('/app/shared/.layout'));
  if (kind === 'directory') driver.set('/ctl/quota/app/.quota', '{"bytes":1000}');
  const memory = { ...unlimitedBudget, ...(kind === 'cluster' && { quotaBytes: 1000 }) };
  const quota = new Quota({ id: idOf('A'), memory, applier: driver });
  const run = (command): string => {
    const admission = quota.admit(command, { session: noSession, seq: 0, ackedBelow: 0 }, 0);
    const { code = 'ok' } =
      admission instanceof ClusterError ? admission : driver.command(command).reply;
    return code;
  };
  /** Returns how many commands pass. */
  const fill = (create): number => {
    let count = 0;
    while (count < 2000 && run(create(count)) === 'ok') count++;
    return count;
  };
  return { driver, run, fill };
}

describe.each(['cluster', 'directory'])('at the quota of a %s', (kind) => {
  test.each([
    ['a lock', lock(), 'ok'],
    ['a lease', { kind: 'grant', lengthMs: 5000, window: 0 }, 'ok'],
    ...['.schedule', '.once', '.layout', '.share/plan', '.failures/3', '.processes/1.process'].map(
      (name) => [name, transaction(set(`/app/job/${name}`)), 'ok'],
    ),
    ['a checkpoint', set('/app/shared/checkpoints-2/7'), 'ok'],
    ['a move', transaction(remove('/app/todo/1'), set('/app/finished/1', kib + 40)), 'ok'],
    ['a large lock', lock(33 * kib), exceeded],
    ['a large record', set('/app/job/.once', 33 * kib), exceeded],
    ['a checkpoint of no job', set('/app/model/checkpoints/7'), exceeded],
    [
      'a numbered key',
      { kind: 'create', prefix: '/app/keys/', body: utf8(''), ttlMs: 9000 },
      exceeded,
    ],
    ['data beside a record', transaction(set('/app/job/.once'), set('/app/new')), exceeded],
    [
      'a move that doubles',
      transaction(remove('/app/todo/1'), set('/app/done/1', 3 * kib)),
      exceeded,
    ],
    ['a move of nothing', transaction(remove('/app/todo/gone'), set('/app/done/1')), exceeded],
    [
      'a deletion that is undone',
      transaction(remove('/app/todo/1'), set('/app/todo/1', kib), set('/app/done/1', kib)),
      exceeded,
    ],
  ])('%s: %#', (_, command, outcome) => {
    expect(createFullTree(kind).run(command)).toBe(outcome);
  });

  test('records and moves have fixed totals, and leave the locks theirs, which a snapshot recounts', () => {
    const { driver, run, fill } = createFullTree(kind);
    expect(fill((i) => set(`/app/job/.failures/${i}`, 32 * kib))).toBeOneOf([505, 506]);
    expect(fill(() => lock(32 * kib))).toBeOneOf([479, 480]);
    const decoder = createSnapshotDecoder();
    for (const chunk of encodeSnapshot(driver.state)) decoder.push(chunk);
    expect(decoder.finish().reserved).toEqual(driver.state.reserved);
    expect([run(lock(32 * kib)), run(set('/app/new'))]).toEqual([exceeded, exceeded]);
  });

  test('moves that keep growing stop after 8 MiB', () => {
    const { driver, fill, run } = createFullTree(kind);
    const sizes = Array.from({ length: 20 }, () => kib);
    fill((i) => {
      sizes[i % 20] = Math.floor(sizes[i % 20] * 1.2);
      return transaction(remove(`/app/todo/${i}`), set(`/app/todo/${i + 20}`, sizes[i % 20]));
    });
    expect(Math.round(driver.state.fileBytes / kib / kib)).toBe(8);
    expect(run(lock())).toBe('ok');
  });
});

test("at the cluster's quota, 1,000 leases may be added to any number", () => {
  const { driver, fill, run } = createFullTree('cluster');
  const grant = { kind: 'grant', lengthMs: 5000, window: 0 };
  for (let i = 0; i < 1500; i++) driver.command(grant);
  expect([fill(() => grant), run(lock())]).toEqual([1000, 'ok']);
});

test('below /lock, a file with a lease is a lock, and one with a ttl is data', () => {
  const { driver, run } = createFullTree('cluster');
  const { lease } = driver.command({ kind: 'grant', lengthMs: 5000, window: 0 }).reply;
  expect([run(set('/lock/a', 1, { lease })), run(set('/lock/b', 1, { ttlMs: 9000 }))]).toEqual([
    'ok',
    exceeded,
  ]);
});

test("under behaviour version 9, a directory's quota has no reserve", () => {
  expect(createFullTree('directory', 9).run(lock())).toBe(exceeded);
});

test('a lock passes although the leader rejects the data that shares its batch', async () => {
  const memory = { ...unlimitedBudget, quotaBytes: 100 * kib };
  const cluster = await Cluster.of('ABC', { controller: null, node: { memory } });
  cluster.store('B').isStuck = true;
  await cluster.write('A', '/large', 'x'.repeat(100 * kib));
  const [data, entry] = [cluster.propose('B', set('/data')), cluster.propose('B', lock())];
  cluster.store('B').isStuck = false;
  await cluster.until(() => data.calls + entry.calls === 2, 'both have an outcome');
  expect([data.error?.code, entry.value?.kind]).toEqual([exceeded, 'enqueued']);
});
