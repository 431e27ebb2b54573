// `configs` and `applyConfig`: many documents with one schema.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { z } from 'zod';
import { limits, utf8 } from '../../../src/base/index.ts';
import { del, InvalidValueError, put, RejectedConfigError } from '../../../src/client/index.ts';
import { TestNodes } from '../../server/daemon/support/test-nodes.ts';
import { until } from '../../support/until.ts';
import { collectWarnings } from '../warnings.ts';
import { createLiveDocuments } from './live-documents.ts';

const nodes = new TestNodes();
let daemon;
let client;
beforeAll(async () => {
  daemon = await nodes.start('single', { dataDirectory: null });
  client = await nodes.client(daemon);
});
afterAll(() => nodes.end());

const schema = z.object({ perSecond: z.number().positive('must be positive') });
const quiet = { onError: () => {} };
const patient = { waitMs: 30_000 };
const toRates = (tenants) =>
  Object.fromEntries(Array.from(tenants, ([name, { perSecond }]) => [name, perSecond]));
const putRate = (path, perSecond) => put(path, `perSecond: ${perSecond}`);
const transact = async (...ifTrue) => (await client.transact({ ifTrue })).revision;

describe('configs', () => {
  test('an invalid document keeps its last value or is absent, and affects no other', async () => {
    await transact(
      putRate('/isolated/acme.yaml', 1),
      putRate('/isolated/bad.yaml', -1),
      put('/isolated/broken.yaml', '{'),
      put('/isolated/notes.txt', 'x'),
      putRate('/isolated/old/deep.yaml', 1),
    );
    const errors = [];
    using tenants = await client.configs('/isolated/*.yaml', schema, {
      onError: (error) => errors.push(error),
    });
    expect(toRates(tenants)).toEqual({ acme: 1 });
    expect([...tenants.errors.keys()]).toEqual(['bad', 'broken']);

    const revision = await transact(
      putRate('/isolated/acme.yaml', -2),
      putRate('/isolated/bad.yaml', 3),
    );
    await tenants.waitForRevision(revision);
    expect(toRates(tenants)).toEqual({ acme: 1, bad: 3 });
    expect([...tenants.errors.keys()].sort()).toEqual(['acme', 'broken']);
    expect([tenants.status, tenants.error]).toEqual([{ revision, isCurrent: true }, null]);
    await until(() => errors.length === 3);
    expect(errors[2]).toBe(tenants.errors.get('acme'));
    expect(errors[2]).toBeInstanceOf(InvalidValueError);
    expect(errors[2].message).toMatch(/acme\.yaml.*must be positive/s);
  });

  test('a schema that throws rejects one document, with a warning by default', async () => {
    const warnings = collectWarnings();
    await transact(putRate('/throwing/a.yaml', 1), putRate('/throwing/b.yaml', 2));
    const throwing = schema.transform((value) => {
      if (value.perSecond === 2) throw new Error('not two');
      return value;
    });
    using tenants = await client.configs('/throwing/*.yaml', throwing);
    expect(toRates(tenants)).toEqual({ a: 1 });
    await until(() => warnings.some((text) => /b\.yaml.*not two/s.test(text)));
  });

  test('a deleted document leaves the map and the errors', async () => {
    await transact(putRate('/deleted/a.yaml', 1), putRate('/deleted/b.yaml', -1));
    using tenants = await client.configs('/deleted/*.yaml', schema, quiet);
    await tenants.waitForRevision(await transact(del('/deleted/a.yaml'), del('/deleted/b.yaml')));
    expect([tenants.size, tenants.errors.size]).toEqual([0, 0]);
    await tenants.waitForRevision(await transact(putRate('/deleted/a.yaml', -1)));
    expect(tenants.has('a')).toBe(false);
  });

  test('a transaction appears at once, although one of its documents validates slowly', async () => {
    await transact(putRate('/atomic/a.yaml', 1), putRate('/atomic/b.yaml', 1));
    const [entered, released] = [Promise.withResolvers(), Promise.withResolvers()];
    const slow = schema.refine(async ({ perSecond }) => {
      if (perSecond !== 3) return true;
      entered.resolve(null);
      return released.promise;
    });
    using tenants = await client.configs('/atomic/*.yaml', slow);
    const changes = tenants.changes();
    expect((await changes.next()).value.map(({ name }) => name)).toEqual(['a', 'b']);
    await transact(putRate('/atomic/a.yaml', 2), putRate('/atomic/b.yaml', 3));
    await entered.promise;
    await client.nop();
    expect([toRates(tenants), tenants.status.isCurrent]).toEqual([{ a: 1, b: 1 }, false]);
    released.resolve(true);
    expect((await changes.next()).value).toEqual([
      { name: 'a', value: { perSecond: 2 }, previous: { perSecond: 1 } },
      { name: 'b', value: { perSecond: 3 }, previous: { perSecond: 1 } },
    ]);
    tenants.close();
    expect(await changes.next()).toMatchObject({ done: true });
  });

  test('validates only the changed document, and registers once', async () => {
    await transact(...Array.from({ length: 100 }, (_, i) => putRate(`/cost/t-${i}.yaml`, 1)));
    let count = 0;
    using tenants = await client.namespace('/cost').configs(
      '/t-*.yaml',
      schema.refine(() => ++count),
    );
    expect([tenants.size, count]).toEqual([100, 100]);
    await tenants.waitForRevision(await transact(putRate('/cost/t-7.yaml', 2)));
    expect([tenants.get('7'), count]).toEqual([{ perSecond: 2 }, 101]);
    const query = { files: [{ path: '/cost', body: null }], isOffer: false, revision: 0 };
    const { programs } = await client.admin.surveyConfig({ ...query, ...patient });
    expect(programs).toMatchObject([{ path: '/cost/t-*.yaml', verdict: 'accepts' }]);
  });

  test('the cache serves an invalid document and an outage, but revives no deleted one', async () => {
    const cacheFile = join(nodes.folder, 'tenants.json');
    const warnings = collectWarnings();
    await transact(putRate('/cached/a.yaml', 1), putRate('/cached/b.yaml', 2));
    (await client.configs('/cached/*.yaml', schema, { cacheFile })).close();
    expect(JSON.parse(readFileSync(cacheFile, 'utf8')).files).toHaveLength(2);

    const offline = await nodes.clientWith({ addresses: ['127.0.0.1:1'], background: true });
    using cached = await offline.configs('/cached/*.yaml', schema, { cacheFile });
    expect([toRates(cached), cached.status.isCurrent]).toEqual([{ a: 1, b: 2 }, false]);
    expect(warnings.at(-1)).toContain(`/cached/*.yaml starts from ${cacheFile}`);

    await transact(putRate('/cached/a.yaml', -1), del('/cached/b.yaml'));
    using restarted = await client.configs('/cached/*.yaml', schema, { cacheFile, ...quiet });
    expect([toRates(restarted), [...restarted.errors.keys()]]).toEqual([{ a: 1 }, ['a']]);
  });

  test('the cache does not serve a document that was deleted and created again', async () => {
    const cacheFile = join(nodes.folder, 'recreated.json');
    await transact(putRate('/recreated/k.yaml', 77));
    (await client.configs('/recreated/*.yaml', schema, { cacheFile })).close();
    await transact(del('/recreated/k.yaml'));
    await transact(putRate('/recreated/k.yaml', -1));
    using tenants = await client.configs('/recreated/*.yaml', schema, { cacheFile, ...quiet });
    expect([toRates(tenants), [...tenants.errors.keys()]]).toEqual([{}, ['k']]);
  });

  test("a slow document delays neither another's change nor its confirmation", async () => {
    const hanging = schema.refine(({ perSecond }) => perSecond !== 9 || new Promise(() => {}));
    using tenants = await client.configs('/slow/*.yaml', hanging, quiet);
    await transact(putRate('/slow/a.yaml', 9));
    const revision = await transact(putRate('/slow/b.yaml', 2));
    const files = [{ path: '/slow/b.yaml', body: null }];
    const survey = await client.admin.surveyConfig({ files, isOffer: false, revision, ...patient });
    expect(survey.programs).toMatchObject([{ verdict: 'accepts', revision }]);
    expect(toRates(tenants)).toEqual({ b: 2 });
  });

  test.each([
    ['/tenants/acme.yaml', 'exactly one "*"'],
    ['/tenants/**.yaml', 'exactly one "*"'],
    ['/*/?.yaml', 'exactly one "*"'],
    ['/tenants/*', 'must end in .json'],
    ['/ten ants/*.yaml', 'invalid glob pattern'],
  ])('rejects the glob %s', (glob, message) =>
    expect(client.configs(glob, schema)).rejects.toThrow(message),
  );

  describe('beyond the limit', () => {
    const toFile = (name) => ({ path: `/${name}.yaml`, body: utf8('perSecond: 1'), revision: 1 });
    async function start(names) {
      const { change, live } = createLiveDocuments('/*.yaml', schema, 2);
      live.accept({ files: names.map(toFile), through: 1, origin: 'cluster' });
      await live.waiters.waitUntil(() => live.isStarted);
      return { apply: change, live };
    }

    test('the start fails', async () => {
      expect((await start(['a', 'b', 'c'])).live.failure.message).toContain('up to 2 documents');
    });

    test('a new document is invalid until another is deleted', async () => {
      const { apply, live } = await start(['a', 'b']);
      const change = (path, file, through) => {
        apply([{ path, file }], through);
        return live.waiters.waitUntil(() => live.settled.through === through);
      };
      await change('/c.yaml', toFile('c'), 2);
      expect(live.errors.get('c').message).toContain('up to 2 documents');
      await change('/a.yaml', null, 3);
      expect([[...live.values.keys()], live.errors.size]).toEqual([['b', 'c'], 0]);
    });
  });
});

describe('applyConfig', () => {
  test("writes what the programs accept, and rejects with each program's issues", async () => {
    const admin = await nodes.client(daemon);
    onTestFinished(admin.close);
    using tenants = await client.configs('/apply/*.yaml', schema, quiet);
    using _strict = await client.configs(
      '/apply/*.yaml',
      z.object({ perSecond: z.int('must be whole') }),
      quiet,
    );
    await client.nop();
    const applied = await admin.applyConfig('/apply/a.yaml', 'perSecond: 5', patient);
    expect(applied.programs.map(({ verdict }) => verdict)).toEqual(['accepts', 'accepts']);
    await tenants.waitForRevision(applied.revision);
    expect(toRates(tenants)).toEqual({ a: 5 });

    const error = await admin
      .namespace('/apply')
      .applyConfig('/a.yaml', 'perSecond: -0.5', patient)
      .catch((cause) => cause);
    expect(error).toBeInstanceOf(RejectedConfigError);
    expect(error.programs.flatMap(({ issues }) => issues).sort()).toEqual([
      'perSecond: must be positive',
      'perSecond: must be whole',
    ]);
    expect(error.code).toBe('ERR_CONFIG_REJECTED');
    expect(error.issues).toContainEqual({ path: 'perSecond', message: 'must be whole' });
    expect((await admin.get('/apply/a.yaml')).revision).toBe(applied.revision);

    await admin.applyConfig('/apply/a.yaml', 'perSecond: -1', { force: true });
    await tenants.waitForRevision(await admin.set('/apply/b.yaml', 'perSecond: -1'));
    expect([...tenants.errors.keys()]).toEqual(['a', 'b']);
  });

  test('does not write if a program does not respond', async () => {
    const hanging = schema.refine(() => new Promise(() => {}));
    using _ = await client.configs('/silent/*.yaml', hanging);
    await expect(
      client.applyConfig('/silent/a.yaml', 'perSecond: 1', { waitMs: 1 }),
    ).rejects.toMatchObject({
      code: 'ERR_CONFIG_SILENT',
      programs: [{ verdict: 'silent', issues: [] }],
    });
    expect(await client.get('/silent/a.yaml')).toBe(null);
  });

  test('ignoreSilent passes over a program that does not respond, but not over a rejection', async () => {
    const options = { ignoreSilent: true, waitMs: 1 };
    using _ = await client.configs(
      '/paused/*.yaml',
      schema.refine(() => new Promise(() => {})),
    );
    await client.applyConfig('/paused/a.yaml', 'perSecond: 1', options);
    using _strict = await client.configs('/strict/*.yaml', schema, quiet);
    const apply = (more) =>
      client.applyConfig('/strict/a.yaml', 'perSecond: 0', { ...options, ...patient, ...more });
    await expect(apply()).rejects.toMatchObject({ code: 'ERR_CONFIG_REJECTED' });
    await expect(apply({ allow: 'rejected' })).rejects.toThrow(TypeError);
    expect(await apply({ allow: ['rejected'] })).toMatchObject({ isWritten: true });
  });

  test('refuses a misspelt setting or path, unless it is declared new', async () => {
    using _ = await client.configs('/typed/*.yaml', schema.extend({ burst: z.int().optional() }));
    const apply = (path, text, more) =>
      client.namespace('/typed').applyConfig(path, text, { ...patient, ...more });
    const misspelt = 'perSecond: 1\nbrust: 2';
    await expect(apply('/a.yaml', misspelt)).rejects.toMatchObject({
      code: 'ERR_CONFIG_NEW_NAME',
      issues: [{ path: 'brust', message: expect.stringContaining('did you mean burst?') }],
    });
    await expect(apply('/b.yml', 'perSecond: 0')).rejects.toThrow(
      /did you mean \/typed\/b.yaml.*new: true/s,
    );
    expect(await client.stat('/typed')).toBe(null);
    await apply('/a.yaml', misspelt, { new: true });
    await apply('/a.yaml', `${misspelt}\nregion: eu`);
    await apply('/b.yml', 'perSecond: 0', { new: true });
    await expect(client.applyConfig('/ctl/a.json', '{}')).rejects.toMatchObject({
      code: 'ERR_BAD_PATH',
    });
  });

  test('names the setting of each issue', async () => {
    const nested = z.strictObject({ 'a: b': z.array(z.object({ port: z.int('not: whole') })) });
    using _ = await client.configs('/named/*.json', nested);
    const applying = client.applyConfig('/named/a.json', '{"a: b":[{"port":0.5}],"c":1}', patient);
    await expect(applying).rejects.toMatchObject({
      issues: [
        { path: '["a: b"][0].port', message: 'not: whole' },
        { path: '', message: expect.stringContaining('Unrecognized key') },
      ],
    });
  });

  test('does not write the same text again, and the map has the revision for ifRevision', async () => {
    using tenants = await client.configs('/same/*.yaml', schema, quiet);
    const apply = (text) =>
      client.applyConfig('/same/a.yaml', text, {
        ...patient,
        ifRevision: tenants.getRevision('a'),
      });
    const { revision } = await apply('perSecond: 1');
    await tenants.waitForRevision(revision);
    expect(await apply('perSecond: 1')).toMatchObject({
      revision,
      isWritten: false,
      programs: [{ verdict: 'accepts' }],
    });
    expect((await client.get('/same/a.yaml')).revision).toBe(revision);

    await tenants.waitForRevision(await client.set('/same/a.yaml', 'perSecond: 0'));
    await expect(apply('perSecond: 0')).rejects.toMatchObject({ code: 'ERR_CONFIG_REJECTED' });
    expect(await apply('perSecond: 2')).toMatchObject({ isWritten: true });
  });

  test('writes nothing if the check returns false', async () => {
    const applying = client.applyConfig('/refused.json', '{}', { check: () => false });
    await expect(applying).rejects.toThrow('the check has refused it');
    expect(await client.get('/refused.json')).toBe(null);
  });

  test('ifRevision also covers a write during the check', async () => {
    let count = 0;
    const apply = (options) => client.applyConfig('/guarded.json', `[${count++}]`, options);
    const mismatch = { code: 'ERR_REV_MISMATCH' };
    const { programs, revision } = await apply({ ifRevision: 0 });
    expect(programs).toEqual([]);
    await expect(apply({ ifRevision: 0 })).rejects.toMatchObject(mismatch);
    await expect(apply({ ifRevision: undefined })).rejects.toThrow('ifRevision');
    const check = () => client.set('/guarded.json', '{"other":1}');
    await expect(apply({ ifRevision: revision, check })).rejects.toMatchObject(mismatch);
    expect((await client.get('/guarded.json')).text()).toBe('{"other":1}');
  });

  test('ifRevision does not recreate a deleted document of the largest size', async () => {
    const text = `{}${' '.repeat(limits.valueBytesMax - 2)}`;
    const apply = (options) => client.applyConfig('/largest.json', text, options);
    const { revision } = await apply({ ifRevision: await client.set('/largest.json', '{}') });
    const check = () => client.delete('/largest.json');
    const other = text.replace('{}', '[]');
    await expect(
      client.applyConfig('/largest.json', other, { ifRevision: revision, check }),
    ).rejects.toMatchObject({
      code: 'ERR_REV_MISMATCH',
    });
    expect(await client.get('/largest.json')).toBe(null);
  });

  test('keeps the expiry of a document', async () => {
    await client.set('/trial.json', '{}', { ttl: '1h' });
    await client.applyConfig('/trial.json', '{"a":1}');
    expect((await client.get('/trial.json')).leftMs).toBeGreaterThan(0);
  });

  test('rejects a syntax error, and a name without a format', async () => {
    const forced = client.applyConfig('/syntax.json', '{', { force: true });
    await expect(forced).rejects.toThrow(InvalidValueError);
    await expect(client.applyConfig('/syntax', '{}')).rejects.toThrow(TypeError);
    expect(await client.walk('/syntax*').toArray()).toEqual([]);
  });
});
