// `config` and `getJson` with a real node, on what `doozer import` wrote.
import { toStandardJsonSchema } from '@valibot/to-json-schema';
import * as v from 'valibot';
import { expect, onTestFinished, test, vi } from 'vitest';
import { z } from 'zod';
import { limits } from '../../../src/base/index.ts';
import { ConfigSource } from '../../../src/client/config/source.ts';
import { connect, del, InvalidValueError, put } from '../../../src/client/connect/index.ts';
import { useRealNode } from '../../cli/real-node.ts';
import { eventually, until } from '../../support/until.ts';
import { collectWarnings } from '../warnings.ts';

const { address, client, fill, run } = useRealNode();

const schemas = {
  zod: z.object({
    currency: z.enum(['EUR', 'USD']),
    isOpen: z.boolean(),
    ports: z.array(z.number()),
    db: z.object({ password: z.string(), weight: z.number() }),
  }),
  valibot: toStandardJsonSchema(
    v.object({
      currency: v.picklist(['EUR', 'USD']),
      isOpen: v.boolean(),
      ports: v.array(v.number()),
      db: v.object({ password: v.string(), weight: v.number() }),
    }),
  ),
};
const shop = {
  currency: 'EUR',
  isOpen: true,
  ports: [80, 443],
  db: { password: '0012', weight: 0.5 },
};
const documents = {
  json: JSON.stringify(shop),
  yaml: 'currency: EUR\nisOpen: yes\nports: [80, 443]\ndb:\n  password: 0012\n  weight: .5\n',
  env: 'currency=EUR\r\nisOpen=1\r\nports=[80,443]\r\ndb__password=0012\r\ndb__weight=0.5\r\n',
};

test.each(Object.entries(documents))('reads an import of %s', async (format, document) => {
  expect((await run(`import /${format} --format ${format}`, document)).status).toBe(0);
  for (const schema of Object.values(schemas)) {
    const config = await client().config(`/${format}/`, schema);
    expect(config.value).toEqual(shop);
    config.close();
  }
});

const login = z.object({ user: z.string(), pin: z.number() });

test('an invalid update is reported, and the last valid value stays', async () => {
  await fill('/app/login', { user: 'ada', pin: '1' });
  const errors = [];
  const config = await client()
    .namespace('/app')
    .config('/login', login, { onError: (error) => errors.push(error) });
  const changes = config.changes();
  expect((await changes.next()).value).toEqual({ user: 'ada', pin: 1 });

  await client().transact({ ifTrue: [put('/app/login/user', 'bob'), put('/app/login/pin', 'x')] });
  await until(() => errors.length === 1);
  expect(errors[0].message).toMatch(/^Invalid value at \/login\/pin: /);
  expect([config.value, config.error]).toEqual([{ user: 'ada', pin: 1 }, errors[0]]);

  await client().set('/app/login/pin', '2');
  expect((await changes.next()).value).toEqual({ user: 'bob', pin: 2 });
  expect(config.error).toBeNull();
  config.close();
  expect((await changes.next()).done).toBe(true);
});

test('a burst is validated in few steps, and a file in place of the directory is an error', async () => {
  await fill('/burst', { n: '0' });
  let count = 0;
  const validate = async (value) => {
    if (count++ === 1)
      await Promise.all(Array.from({ length: 100 }, () => client().count('/burst/n', 1)));
    return { value };
  };
  const config = await client().config(
    '/burst',
    { '~standard': { validate, jsonSchema: { input: () => ({}) } } },
    { onError: () => {} },
  );
  await client().count('/burst/n', 1);
  await until(() => config.value.n === '101');
  expect(count).toBeLessThan(50);

  await client().transact({ ifTrue: [del('/burst/n'), put('/burst', '{}')] });
  await until(() => config.error !== null);
  expect([config.value, config.error.message]).toEqual([
    { n: '101' },
    expect.stringContaining('is a file'),
  ]);
  config.close();
});

test('a schema that throws causes a warning, and closing the client ends the changes', async () => {
  await fill('/urls', { home: 'http://a/' });
  const warnings = collectWarnings();
  const own = await connect(address());
  onTestFinished(own.close);
  const config = await own.config(
    '/urls',
    z.object({ home: z.string().transform((text) => new URL(text)) }),
  );
  await own.set('/urls/home', 'no URL');
  await until(() => warnings.length > 0);
  expect(warnings).toEqual(['/urls keeps its last value: Invalid URL']);
  await own.close();
  for await (const _ of config.changes());
  expect(config.value.home.host).toBe('a');
});

test('a document that does not exist needs no declared types', async () => {
  collectWarnings();
  const schema = v.object({ port: v.optional(v.number(), 80) });
  using config = await client().config('/absent.yaml', schema);
  expect(config.value).toEqual({ port: 80 });
});

test('waitForRevision takes the event of a write, and reads no file', async () => {
  await fill('/waited', { user: 'ada', pin: '1' });
  const app = client().namespace('/');
  using config = await app.config('/waited', login);
  const walk = vi.spyOn(app, 'walk');
  let pin = 1;
  // An event that is late causes a read.
  await eventually(async () => {
    const waiting = config.waitForRevision((await client().revision()) + 1);
    await client().set('/waited/pin', String(++pin));
    expect(await waiting).toEqual({ user: 'ada', pin });
    expect(walk.mock.calls.splice(0)).toEqual([]);
  });
});

test.each([
  ['/missing', login, /^Invalid value at \/missing\/user: .*\n {2}\/missing\/pin: /],
  ['/file', z.object({}), /at \/file: it is a file, not a directory/],
  ['/plain', v.object({}), /declares none; wrap it/],
  ['/a/*', login, /or a directory, not a glob/],
  ['', z.object({}), /the path is empty/],
  ['relative', login, /relative/],
  ['/a', { user: z.string() }, /pass a Standard Schema/],
])('rejects %s at first', async (path, schema, message) => {
  await client().set('/file', '{}');
  await expect(client().config(path, schema)).rejects.toThrow(message);
});

test('rejects a directory with too many files', async () => {
  const files = Array.from({ length: limits.configFilesMax + 1 }, (_, i) => ({
    path: `/many/${i}`,
  }));
  const opening = new ConfigSource('/many', z.unknown()).parse(files, {});
  await expect(opening).rejects.toThrow('at /many: it has more than 20000 files');
});

test('a reason about a large directory hides what it quotes instead of searching the files', () => {
  const body = Buffer.alloc(100);
  const files = Array.from({ length: 1000 }, (_, i) => ({ path: `/large/${i}`, body }));
  const error = new InvalidValueError([{ path: '/large', message: 'invalid: {"a":"hunter2"}' }]);
  const problem = new ConfigSource('/large', z.unknown()).describeProblem(error, files);
  expect(problem).toBe('invalid: (hidden)');
});

test('getJson validates with a schema, given as an argument or as an option', async () => {
  await client().setJson('/valid', { user: 'ada', pin: 1, other: 2 });
  await client().setJson('/invalid', { user: 'ada', pin: '1' });
  for (const given of [login, { schema: login, local: true }]) {
    expect(await client().getJson('/valid', given)).toEqual({ user: 'ada', pin: 1 });
    expect(await client().getJson('/none', given)).toBeUndefined();
    await expect(client().getJson('/invalid', given)).rejects.toThrow(InvalidValueError);
    await expect(client().getJson('/invalid', given)).rejects.toThrow('at /invalid: pin: ');
  }
});
