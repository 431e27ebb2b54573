import { expect, test } from 'vitest';
import { count, create, del, get, put, when } from '../../src/client/index.ts';
import { begin, outcomeOf } from './world.ts';

const pathsOf = (files) => files.map(({ path }) => path);

test('prefixes the paths of reads and writes, and strips those of results', async () => {
  const { client, world } = begin();
  const app = client.namespace('/apps').namespace('/shop');
  world.cluster.set('/apps/shopping', 'sibling');
  const revision = await app.set('/a/b', 'one');
  await app.set('/a/b', 'two', { ifRevision: revision });
  await app.count('/n', 2);
  const created = await app.createNumbered('/', 'job');
  expect(created.path).toMatch(/^\/\d{16}$/);
  expect(world.cluster.textAt(`/apps/shop${created.path}`)).toBe('job');
  await app.delete(created.path);
  expect(world.cluster.paths('/apps/shop/')).toEqual(['/apps/shop/a/b', '/apps/shop/n']);
  expect((await app.get('/a/b'))?.text()).toBe('two');
  expect(await app.stat('/')).toEqual({ kind: 'directory', count: 2 });
  expect(await app.list('/').toArray()).toEqual(['a', 'n']);
  expect(pathsOf(await app.walk('/**').toArray())).toEqual(['/a/b', '/n']);
  expect(pathsOf(await app.walk('/**', { after: '/a/b' }).toArray())).toEqual(['/n']);
  expect((await app.wait('/**', 1)).path).toBe('/a/b');
  expect([...(await app.follow('/**').next()).value.keys()]).toEqual(['/a/b', '/n']);
  expect(await app.deleteTree('/', { unchangedSince: -1 })).toBe(2);
  expect(world.cluster.paths('/apps')).toEqual(['/apps/shopping']);
});

test('prefixes every part of a transaction', async () => {
  const { client, world } = begin();
  const app = client.namespace('/app');
  await app.set('/old', 'x');
  const { results, succeeded } = await app.transact({
    compares: [when.value('/old', '=', 'x')],
    ifTrue: [del('/old'), put('/new', 'y'), count('/n', 1), create('/q/', ''), get('/new')],
  });
  expect(succeeded).toBe(true);
  expect(world.cluster.paths('/')).toEqual(['/app/n', '/app/new', `/app${results[3].path}`]);
  const other = await app.transact({ compares: [when.exists('/old')], ifFalse: [get('/new')] });
  expect(other.results[0]?.text()).toBe('y');
});

test('a lock in a namespace excludes the same lock at its full path', async () => {
  const { client, world } = begin();
  const app = client.namespace('/app');
  const lock = await app.lock('/l');
  expect((await app.transact({ compares: [lock.guard] })).succeeded).toBe(true);
  expect(await client.tryLock('/app/l')).toBeNull();
  const waiting = outcomeOf(app.lock('/l'));
  await world.settle();
  expect(waiting.of()).toBe('pending');
  await lock.release();
  await world.settle();
  expect(waiting.of()).toMatchObject({ path: expect.stringMatching(/^\/l\/\d+$/) });
});

test('rejects paths that would leave the namespace or replace its directory', async () => {
  const { client, world } = begin();
  const app = client.namespace('/app');
  for (const call of [
    () => app.set('le', 'x'),
    () => app.set('', 'x'),
    () => app.set('/', 'x'),
    () => app.get('le'),
    () => app.createNumbered('', 'x'),
    () => app.walk('*').toArray(),
    () => app.transact({ ifTrue: [put('le', 'x')] }),
    () => app.deleteTree(''),
  ]) {
    await expect(call(), String(call)).rejects.toMatchObject({ code: 'ERR_BAD_PATH' });
  }
  expect(world.cluster.paths('/app')).toEqual([]);
  for (const prefix of ['', 'app', '/a*', '/a//b'])
    expect(() => client.namespace(prefix)).toThrow('not a valid path');
});

test('rejects a prefix that an empty variable may have produced', async () => {
  const { client } = begin();
  await client.set('/tenants/ada/plan', 'free');
  const tenants = client.namespace('/').namespace('/tenants');
  for (const open of [
    (id) => client.namespace(`/tenants/${id}`),
    (id) => tenants.namespace(`/${id}`),
  ]) {
    expect(() => open('')).toThrow(expect.objectContaining({ code: 'ERR_BAD_PATH' }));
    expect((await open('ada').get('/plan')).text()).toBe('free');
  }
});
