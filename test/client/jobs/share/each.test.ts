// A shard for each file.
import { beforeEach, describe, expect, it } from 'vitest';
import { isExpiry, limits } from '../../../../src/base/index.ts';
import {
  advance,
  layout,
  resetWorld,
  runs,
  startWorker,
  untilStopped,
  warnings,
  world,
} from './rig.ts';

beforeEach(resetWorld);

const count = { each: '/tenants/*.yaml' };
const create = (names) => [...names].map((name) => world.cluster.set(`/tenants/${name}.yaml`));
const remove = (names) => [...names].map((name) => world.cluster.delete(`/tenants/${name}.yaml`));
const expires = (name) => isExpiry(world.cluster.state.files.get(`/job/checkpoints/${name}`).lease);
const saveAtEnd = (shard) => untilStopped(shard).then(() => shard.save('last'));

async function startTwo(names, options = {}) {
  create(names);
  const a = startWorker('a', { count, ...options });
  await advance(300);
  const b = startWorker('b', { count, ...options });
  await advance(300);
  return [a, b];
}

it('starts and stops a task with its file, and pauses no other', async () => {
  await startTwo('pqrs');
  expect(layout('pqrs')).toBe('aabb');
  const before = runs.length;
  remove('pq');
  create('r');
  await advance(200);
  expect([layout('pqrs'), runs.length]).toEqual(['--bb', before]);
  create('tu');
  await advance(200);
  expect([layout('rstu'), runs.length, warnings]).toEqual(['bbaa', before + 2, []]);
  expect(runs.at(-1).shard).not.toHaveProperty('id');
});

it('balances the shards when a worker joins, and then writes nothing', async () => {
  await startTwo('pqrstu');
  const before = runs.length;
  startWorker('c', { count });
  await advance(1000);
  expect([layout('pqrstu'), runs.length - before]).toEqual(['aacbbc', 2]);
  const { revision } = world.cluster;
  await advance(25_000, 500);
  expect(world.cluster.revision).toBe(revision);
});

it("accepts names that are those of the job's own directories", async () => {
  const names = ['workers', 'leases', '0', 'plan', '__proto__', 'a=20b'];
  await startTwo(names);
  expect(layout(names)).toBe('aaabbb');
});

it('lets the checkpoint of a deleted file expire after 30 days, unless the file returns', async () => {
  await startTwo('pq', { task: saveAtEnd });
  remove('p');
  await advance(11_000, 250);
  expect([expires('p'), expires('q')]).toEqual([true, false]);
  const [write] = world.of('transact').flatMap(({ ifTrue }) => ifTrue.filter(({ ttlMs }) => ttlMs));
  expect(write.ttlMs).toBe(30 * 86_400_000);
  create('p');
  await advance(1500);
  expect([runs.at(-1).shard.checkpoint.text(), expires('p')]).toEqual(['last', false]);
});

it('loses no checkpoint to a mistyped glob', async () => {
  for (const { stop } of await startTwo('pq', { task: saveAtEnd })) stop();
  await advance(300);
  const mistyped = startWorker('m', { count: { each: '/tenant/*.yaml' } });
  await advance(1500);
  expect([expires('p'), expires('q')]).toEqual([true, true]);
  startWorker('c', { count });
  await advance(500);
  expect([layout('pq'), warnings]).toEqual(['--', [expect.stringContaining('stands by')]]);
  mistyped.stop();
  await advance(1500);
  expect([layout('pq'), expires('p'), runs.at(-1).shard.checkpoint.text()]).toEqual([
    'cc',
    false,
    'last',
  ]);
});

it('runs one task at a time for a file that is deleted and created again', async () => {
  const { promise, resolve } = Promise.withResolvers();
  await startTwo('p', { task: (shard) => promise.then(() => untilStopped(shard)) });
  remove('p');
  create('qp');
  await advance(1000);
  expect(layout('p')).toBe('a');
  resolve();
  await advance(300);
  expect(layout('p')).toBe('b');
});

it('reports a failure with the name, and forgets it with the file', async () => {
  const reports = [];
  const task = () => Promise.reject(new Error('bad'));
  await startTwo('p', { task, onRetry: (_, name) => reports.push(name) });
  expect([reports[0], world.cluster.paths('/job/.failures')]).toEqual(['p', ['/job/.failures/p']]);
  remove('p');
  await advance(1500);
  expect(world.cluster.paths('/job/.failures')).toEqual([]);
});

it('says so if the glob matches only directories, or an empty name', async () => {
  world.cluster.set('/dirs/acme/config');
  void startWorker('a', { count: { each: '/dirs/*' } }).client.share('/other', count, untilStopped);
  create(['']);
  await advance(500);
  expect(warnings.sort()).toEqual([
    expect.stringContaining('such as "/dirs/*/config"'),
    expect.stringContaining('"" has no shard'),
  ]);
});

it('keeps the running shards beyond the limit, and reports the rest @slow', async () => {
  create(Array.from({ length: limits.shardsMax }, (_, i) => `t${i}`));
  startWorker('a', { count });
  await world.clock.runUntil(() => runs.length === limits.shardsMax, 9000);
  create('A');
  await advance(300);
  expect([runs.length, warnings]).toEqual([4096, [expect.stringContaining('4097 files match')]]);
  remove(['t7']);
  await advance(300);
  expect([runs.length, layout(['t7', 'A'])]).toEqual([4097, '-a']);
});

describe('a plan with many shards', () => {
  const names = Array.from({ length: 128 }, (_, i) => `t${i}`);
  const listPlanWrites = () =>
    world
      .of('transact')
      .flatMap(({ ifTrue }) => ifTrue.filter(({ path }) => path?.includes('/workers/plan')))
      .map(({ path }) => path.slice('/job/.share/workers/'.length));

  async function createInTurn(added) {
    for (const name of added) {
      create([name]);
      await advance(200);
    }
  }

  it('is rewritten only after several additions, and no shard moves', async () => {
    await startTwo(names);
    const [runCount, writeCount] = [runs.length, listPlanWrites().length];
    remove(['t0']);
    await createInTurn('pqrstu');
    expect([layout('pqrstu'), runs.length - runCount]).toEqual(['aababa', 6]);
    expect(listPlanWrites().slice(writeCount)).toEqual([
      ...[0, 1, 2, 3].map((i) => `plan-${i}.added`),
      ...['plan', 'plan-0.added', 'plan-1.added'],
    ]);
  });

  it('keeps its additions when all workers restart', async () => {
    const start = (name) => startWorker(name, { count, name, restartMs: 60_000 });
    create(names);
    const workers = [start('a'), start('b')];
    await advance(600);
    remove(names.filter((name) => layout([name]) === 'b').slice(0, 2));
    await createInTurn('pq');
    for (const { stop } of workers) stop();
    await advance(300);
    for (const name of 'ab') start(name);
    await advance(600);
    expect([layout('pq'), listPlanWrites().at(-1)]).toEqual(['bb', 'plan-1.added']);
  });

  it('is stored whole while a worker does not read additions', async () => {
    await startTwo(names);
    await createInTurn('p');
    const { readsAdditions: _, ...old } = JSON.parse(
      world.cluster.textAt(world.cluster.paths('/job/.share/workers')[0]),
    );
    const client = world.client({}, 99);
    const lease = await client.grant(60_000);
    const body = JSON.stringify({ ...old, name: 'old' });
    await client.createNumbered('/job/.share/workers/', body, { lease });
    await advance(300);
    await createInTurn('q');
    const { workers } = JSON.parse(world.cluster.textAt('/job/.share/workers/plan'));
    expect(workers.flatMap(({ shards }) => shards)).toHaveLength(names.length + 2);
  });
});
