// A condition that would be dropped is rejected before anything is sent. Other mistakes cause a warning.
import { beforeEach, describe, expect, it } from 'vitest';
import { count, create, del, put, when } from '../../src/client/index.ts';
import { collectWarnings } from './warnings.ts';
import { begin, settle } from './world.ts';

const { signal } = new AbortController();
const ifTrue = [put('/a', 'x')];
const compares = [when.exists('/none')];
const address = '10.0.0.5:80';

let warnings = [];
beforeEach(() => {
  warnings = collectWarnings();
});

describe('an option mistake that would drop a condition', () => {
  it.each([
    [(c) => c.transact({ compare: compares, ifTrue }), 'did you mean "compares"?'],
    [(c) => c.transact({ checks: compares, ifTrue }), 'did you mean "compares"?'],
    [(c) => c.transact({ compares: [], guard: compares[0], ifTrue }), 'did you mean "compares"?'],
    [(c) => c.transact({ success: ifTrue }), 'did you mean "ifTrue"?'],
    [(c) => c.transact({ writes: ifTrue }), 'did you mean "ifTrue"?'],
    [(c) => c.transact({ ifTrue, else: ifTrue }), 'did you mean "ifFalse"?'],
    [(c) => c.transact({ ifTrue }, { compares }), 'pass it in the first argument'],
    [(c) => c.transact({ ifTrue }, { guard: compares[0] }), 'use a compare'],
    [(c) => c.transact({ compares: compares[0], ifTrue }), '"compares" must be an array'],
    [(c) => c.transact(ifTrue), 'not an array'],
    [(c) => c.transact(ifTrue[0]), 'Expected a transaction'],
    [(c) => c.set('/a', '', { revision: 1 }), 'did you mean "ifRevision"?'],
    [(c) => c.set('/a', '', { ifAbsent: 'yes' }), '"ifAbsent" must be true or false'],
    [(c) => c.set('/a', '', -1, { ifAbsent: true }), 'the guard -1 is the condition'],
    [(c) => c.delete('/a', -1, { ifRevision: 1 }), 'the guard -1 is the condition'],
    [(c) => c.count('/a', 1, { gaurd: 0 }), 'did you mean "guard"?'],
    [(c) => c.count('/a', 1, { ifRevision: 1 }), 'use "guard"'],
    [
      (c) => c.resumeLock({ path: '/a/1', token: '1', lease: 1 }),
      'token must be a safe integer, not the string "1"',
    ],
    [() => put('/a', '', { ifNotExists: true }), 'did you mean "ifAbsent"?'],
    [() => put('/a', '', { ifAbsent: true, guard: 5 }), 'only one of'],
    [() => del('/a', { rev: 1 }), 'did you mean "guard"?'],
    [() => count('/a', 1, { ifAbsent: true }), 'use "guard"'],
  ])('is rejected: %s', async (call, message) => {
    const { client, node } = begin();
    await expect(async () => call(client)).rejects.toThrow(message);
    await settle();
    expect(node.requests).toEqual([]);
  });
});

it('rejects a schema that getJson cannot apply, instead of returning an unchecked value', async () => {
  const { client } = begin();
  await expect(client.getJson('/a', { schema: {} })).rejects.toThrow('must be a Standard Schema');
});

describe('any other option mistake', () => {
  it.each([
    [(c) => c.transact({ ifTrue, signal }), 'pass it in the second argument'],
    [(c) => c.transact({ ifTrue }, { ttl: 1 }), 'pass it to put()'],
    [(c) => c.set('/a', '', -1, { ttl: 5 }), 'did you mean "lease"?'],
    [(c) => c.set('/a', '', signal), 'did you mean { signal }?'],
    [(c) => c.createNumbered('/q/', '', { leaseId: 1 }), 'did you mean "lease"?'],
    [(c) => c.createNumbered('/q/', '', { id: 1, leftMs: () => 1 }), 'did you mean { lease }?'],
    [(c) => c.get('/a', { colour: 'red', size: undefined }), 'the options are revision, local'],
    [(c) => c.count('/a', 1, { lease: 1 }), 'no option "lease"'],
    [(c) => c.count('/a', 1, { ttl: 1 }), 'will not expire'],
    [(c) => c.count('/a', 1, { expiresIn: 1 }), 'did you mean "ttl"?'],
    [() => count('/a', 1, { ttl: '1m' }), 'use client.count(path, delta, { ttl })'],
    [(c) => c.get('/a', { rev: 1 }), 'did you mean "revision"?'],
    [(c) => c.get('/a', 1), 'not a number'],
    [(c) => c.get('/a', { local: 'false' }), '"local" must be true or false'],
    [(c) => c.stat('/a', { atleast: 1 }), 'did you mean "atLeast"?'],
    [(c) => c.walk('/*', { offset: 1 }), 'use "after"'],
    [(c) => c.watch('/a', { form: 1 }), 'did you mean "from"?'],
    [(c) => c.watch('/a', { revision: 1 }), 'did you mean "from"?'],
    [(c) => c.grant(1000, { keepAlive: false }), 'did you mean "keep"?'],
    [(c) => c.lock('/l', { timeout: 1 }), 'did you mean "timeoutMs"?'],
    [(c) => c.lock('/l', { wait: false }), 'did you mean "timeoutMs"?'],
    [(c) => c.campaign('/l', '', { ttl: 5 }), 'did you mean "lengthMs"?'],
    [(c) => c.service('a', { tags: ['blue'] }), 'did you mean "tag"?'],
    [(c) => c.register('a', { address, tag: 'blue' }), 'did you mean "tags"?'],
    [(c) => c.service('a', 'blue'), 'not a string'],
    [(c) => c.wait('/a', 1, 5000), 'not a number'],
    [() => create('/a/', '', { Lease: 1 }), 'did you mean "lease"?'],
    [(c) => c.get('/a', { abortSignal: signal }), 'did you mean "signal"?'],
    [(c) => c.close({ drian: true }), 'did you mean "drain"?'],
  ])('causes one warning: %s', async (call, message) => {
    for (const { client, world } of [begin(), begin()]) {
      world.cluster.set('/a', '1');
      await call(client);
    }
    expect(warnings).toEqual([expect.stringContaining(message)]);
  });

  it('has no effect', async () => {
    const { client } = begin();
    const rev = await client.set('/a', 'old');
    await client.set('/a', 'new');
    expect((await client.get('/a', { rev })).text()).toBe('new');
    expect((await client.lock('/l', { ttl: 5000 })).lease.lengthMs).toBe(10_000);
  });
});

describe('a harmless extra argument or property', () => {
  const settings = { name: 'app', port: 80, locale: 'de', locals: {}, retries: 3, release: '1.0' };

  it('only causes warnings in shared options or application settings', async () => {
    const { client } = begin();
    const lease = await client.grant(5000, settings);
    const shared = { ...settings, signal, timeoutMs: 1000, timeout: 5, lease, ttl: undefined };
    const revision = await client.set('/a', 'x', 0, { ...shared, ifAbsent: true });
    expect(await client.get('/a', shared)).toMatchObject({ lease: lease.id });
    const watch = client.watch('/a', { ...shared, revision, from: revision });
    expect((await watch.next()).value).toMatchObject({ revision });
    const plan = { ...settings, ifTrue: [put('/b', '', shared)], undo: [del('/b')] };
    expect(await client.transact(plan, shared)).toMatchObject({ succeeded: true });
    expect(await client.lock('/l', shared)).toMatchObject({ lease });
    expect(await client.register('a', { ...settings, address }, shared)).toMatchObject({
      service: 'a',
    });
    expect(await client.get('/a', false)).not.toBeNull();
    expect(warnings).toContainEqual(
      expect.stringMatching(/^There is no option "retries", so it is ignored/),
    );
  });

  it('is not made up by the library for valid options', async () => {
    const { client } = begin();
    const bounds = { signal, timeoutMs: 1000 };
    const lease = await client.grant(5000, bounds);
    let ifRevision = await client.set('/a', '1', { ...bounds, lease });
    ifRevision = await client.set('/a', '2', { ...bounds, lease, ifRevision });
    ifRevision = await client.set('/a', '3', { ...bounds, ttl: '1m', ifRevision });
    await client.setJson('/b', 4, { ...bounds, ttl: '1m' });
    ifRevision = (await client.update('/a', () => '5', { ...bounds, lease })).revision;
    await client.delete('/a', { ...bounds, ifRevision });
    await client.count('/n', 1, { ...bounds, ttl: '1m', guard: 0 });
    const held = { ...bounds, lengthMs: 5000, body: 'me' };
    for (const take of [client.lock, client.tryLock, client.readLock, client.writeLock])
      await (await take('/l', held)).release();
    await (await client.semaphore('/s', 2, { ...held, lease })).release();
    await (await client.campaign('/e', '', bounds)).proclaim('new', bounds);
    await client.leader('/e', { ...bounds, local: true });
    await client.register('a', { address }, bounds);
    await client.service('a', { ...bounds, tag: 'blue' });
    await client.deleteTree('/b', bounds);
    expect(warnings).toEqual([]);
  });

  it('is ignored by a method that has no such option', async () => {
    const { client } = begin();
    const shared = { lease: await client.grant(5000), signal };
    expect(await client.count('/n', 1, shared)).toMatchObject({ value: 1 });
    expect(await client.transact({ ifTrue }, shared)).toMatchObject({ succeeded: true });
    expect(await client.register('a', { address, weight: 5 })).toMatchObject({ service: 'a' });
  });

  it.each(['SIGTERM', 7, 0, '', true, () => {}])('is ignored: %s', async (stray) => {
    const { client } = begin();
    const lock = await client.lock('/l');
    await lock.release(stray);
    expect(await client.get(lock.path)).toBeNull();
    await expect(client.revision(stray)).resolves.toBeGreaterThan(0);
  });

  it('is ignored when map() passes it to del()', () => {
    expect(['/a', '/b'].map(del)).toEqual([del('/a'), del('/b')]);
    expect(() => del('/a', 1)).toThrow('not a number');
  });

  it('is ignored when a result or a handle is passed as the options', async () => {
    const { client } = begin();
    const lock = await client.lock('/l');
    const created = await client.createNumbered('/q/', '', lock);
    expect(await client.get(created.path, created)).toMatchObject({ lease: lock.lease.id });
    expect(await client.count('/n', 1, await client.count('/n', 1))).toMatchObject({ value: 2 });
    await client.register('a', { address });
    const endpoint = (await client.service('a')).pick();
    expect(await client.register('b', endpoint)).toMatchObject({ id: endpoint.id });
  });
});
