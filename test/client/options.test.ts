// A mistake in the options is rejected before anything is sent.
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

describe('a mistake in the options', () => {
  it.each([
    [(c) => c.transact({ compare: compares, ifTrue }), 'did you mean "compares"?'],
    [(c) => c.transact({ checks: compares, ifTrue }), 'the options are compares, ifTrue'],
    [(c) => c.transact({ compares: [], guard: compares[0], ifTrue }), 'use a compare'],
    [(c) => c.transact({ success: ifTrue }), 'did you mean "ifTrue"?'],
    [(c) => c.transact({ writes: ifTrue }), 'the options are compares, ifTrue'],
    [(c) => c.transact({ ifTrue, else: ifTrue }), 'did you mean "ifFalse"?'],
    [(c) => c.transact({ ifTrue }, { compares }), 'pass it in the first argument'],
    [(c) => c.transact({ ifTrue }, { guard: compares[0] }), 'use a compare'],
    [(c) => c.transact({ compares: compares[0], ifTrue }), '"compares" must be an array'],
    [(c) => c.transact(ifTrue), 'not an array'],
    [(c) => c.transact(ifTrue[0]), 'Expected a transaction'],
    [(c) => c.set('/a', '', { revision: 1 }), 'did you mean "ifRevision"?'],
    [(c) => c.set('/a', '', { ifAbsent: 'yes' }), '"ifAbsent" must be true or false'],
    [(c) => c.set('/a', '', 3600), /ttl.*ifRevision.*ifAbsent.*not the number 3600/],
    [(c) => c.setJson('/a', 1, 3600), 'not the number 3600'],
    [(c) => c.delete('/a', -1), '{ ifRevision: 7 }, not the number -1'],
    [(c) => c.set('/a', '', {}, { ifAbsent: true }), 'in one object'],
    [(c) => c.delete('/a', undefined, { ifRevision: 1 }), 'in one object'],
    [(c) => c.set('/a', '', { guard: 5 }), 'must be lock.guard, not the number 5'],
    [(c) => c.delete('/a', { guard: 5 }), 'not the number 5'],
    [(c) => c.count('/a', 1, { guard: 5 }), 'not the number 5'],
    [(c) => c.update('/a', () => '', { guard: 5 }), 'not the number 5'],
    [(c) => c.deleteTree('/a', { guard: 5 }), '"unchangedSince"'],
    [(c) => c.deleteTree('/a', { guard: undefined }), 'must be lock.guard'],
    [(c) => c.deleteTree('/a', { unchangedSince: undefined }), 'must be a safe integer'],
    [(c) => c.transact({ ifTrue }, { guard: 5 }), 'not the number 5'],
    [() => put('/a', '', { guard: 5 }), 'or a revision as "unchangedSince"'],
    [() => del('/a', { unchangedSince: undefined }), 'must be a safe integer'],
    [(c) => c.count('/a', 1, { gaurd: 0 }), 'did you mean "guard"?'],
    [(c) => c.count('/a', 1, { ifRevision: 1 }), 'use a compare'],
    [
      (c) => c.resumeLock({ path: '/a/1', token: '1', lease: 1 }),
      'token must be a safe integer, not the string "1"',
    ],
    [() => put('/a', '', { ifNotExists: true }), 'did you mean "ifAbsent"?'],
    [() => put('/a', '', { ifAbsent: true, unchangedSince: 5 }), 'only one of'],
    [() => del('/a', { rev: 1 }), 'did you mean "unchangedSince"?'],
    [() => count('/a', 1, { ifAbsent: true }), 'use a compare'],
    [(c) => c.transact({ ifTrue, signal }), 'pass it in the second argument'],
    [(c) => c.transact({ ifTrue }, { ttl: 1 }), 'pass it to an operation'],
    [(c) => c.set('/a', '', signal), 'did you mean { signal }?'],
    [(c) => c.createNumbered('/q/', '', { leaseId: 1 }), 'did you mean "lease"?'],
    [(c) => c.createNumbered('/q/', '', { id: 1, leftMs: () => 1 }), 'did you mean { lease }?'],
    [(c) => c.get('/a', { colour: 'red', size: undefined }), 'the options are revision, local'],
    [(c) => c.count('/a', 1, { lease: 1 }), 'no option "lease"'],
    [(c) => c.count('/a', 1, { ttl: 1 }), 'a duration with a unit'],
    [(c) => c.count('/a', 1, { expiresIn: 1 }), 'did you mean "ttl"?'],
    [() => count('/a', 1, { expiresIn: '1m' }), 'did you mean "ttl"?'],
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
    [(c) => c.update('/a', () => '', { ttl: '1m', lease: 1 }), 'only one of'],
    [(c) => c.delete('/a', { lease: 1 }), 'no option "lease"'],
    [(c) => c.set('/a', '', { ifRev: undefined }), 'did you mean "ifRevision"?'],
    [(c) => c.register('a', { host: 'h', port: 80 }), 'did you mean "address"?'],
    [(c) => c.revision('SIGTERM'), 'not a string'],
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

describe('valid options', () => {
  it('may be absent, and may have other properties that are undefined', async () => {
    const { client } = begin();
    const revision = await client.set('/a', 'old', { colour: undefined });
    await client.set('/a', 'new');
    expect((await client.get('/a', { revision, size: undefined })).text()).toBe('old');
    for (const none of [undefined, null, false])
      expect((await client.get('/a', none)).text()).toBe('new');
  });

  it('are passed on between the calls of the library', async () => {
    const { client } = begin();
    const bounds = { signal, timeoutMs: 1000 };
    const lease = await client.grant(5000, bounds);
    let ifRevision = await client.set('/a', '1', { ...bounds, lease });
    ifRevision = await client.set('/a', '2', { ...bounds, lease, ifRevision });
    ifRevision = await client.set('/a', '3', { ...bounds, ttl: '1m', ifRevision });
    await client.setJson('/b', 4, { ...bounds, ttl: '1m' });
    ifRevision = (await client.update('/a', () => '5', { ...bounds, lease })).revision;
    await client.delete('/a', { ...bounds, ifRevision });
    await client.count('/n', 1, { ...bounds, ttl: '1m' });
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
});

describe('the argument of a method that is used as a callback', () => {
  it.each(['SIGTERM', 7, new Event('abort'), { revision: 1 }])('is ignored: %s', async (stray) => {
    const { client } = begin();
    const lock = await client.lock('/l');
    await lock.release(stray);
    expect(await client.get(lock.path)).toBeNull();
    await client.close(stray);
    await expect(client.revision()).rejects.toMatchObject({ code: 'ERR_STOPPED' });
  });

  it('is ignored when map() passes it to del()', () => {
    expect(['/a', '/b'].map(del)).toEqual([del('/a'), del('/b')]);
    expect(() => del('/a', 1)).toThrow('not a number');
  });
});
