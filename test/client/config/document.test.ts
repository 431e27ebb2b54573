// `config` on a document, with a real node.
import { type } from 'arktype';
import * as v from 'valibot';
import { expect, onTestFinished, test, vi } from 'vitest';
import { z } from 'zod';
import * as z3 from 'zod/v3';
import { del, put } from '../../../src/client/connect/index.ts';
import { useRealNode } from '../../cli/real-node.ts';
import { until } from '../../support/until.ts';
import { collectWarnings } from '../warnings.ts';

const { client, fill, run } = useRealNode();

const shop = z.object({ origins: z.array(z.string()).default(['*']) });

test('the schema gets each version once, and no neighbour causes an update', async () => {
  await client().set('/once/shop.yaml', 'port: "80"');
  const validate = vi.fn((value) => ({ value, issues: null }));
  using config = await client()
    .namespace('/once')
    .config('/shop.yaml', { '~standard': { validate } });
  await client().set('/once/shop.yaml.old', '{');
  await client().set('/once/shop.yaml', 'port: 81');
  await until(() => config.value.port === 81);
  expect(validate.mock.calls).toEqual([[{ port: '80' }], [{ port: 81 }]]);
});

test.each([
  ['deleted', del('/gone.yaml'), 'the document was deleted'],
  ['emptied', put('/gone.yaml', ''), 'the document is empty'],
  ['commented out', put('/gone.yaml', '# origins: []'), 'the document is empty'],
  ['damaged', put('/gone.yaml', 'a: 1\na: 2'), 'line 2: the key "a"'],
])('a document that is %s is an invalid update', async (_, operation, message) => {
  await client().set('/gone.yaml', 'origins: []');
  const errors = [];
  using config = await client().config('/gone.yaml', shop, {
    onError: (error) => errors.push(error),
  });
  await client().transact({ ifTrue: [operation] });
  await until(() => errors.length === 1);
  expect(errors[0].issues).toEqual([
    { path: '/gone.yaml', message: expect.stringContaining(message) },
  ]);
  expect(config.value).toEqual({ origins: [] });

  await client().set('/gone.yaml', '{}');
  await until(() => config.error === null);
  expect(config.value).toEqual({ origins: ['*'] });
});

test('a missing document gives the defaults with a warning, until it is created', async () => {
  const warnings = collectWarnings();
  using config = await client().config('/late.toml', shop);
  expect(config.value).toEqual({ origins: ['*'] });
  expect(warnings).toEqual([
    expect.stringMatching(/^\/late.toml does not exist.*doozer config apply/),
  ]);
  await client().set('/late.toml', 'origins = []');
  await until(() => config.value.origins.length === 0);
  await expect(client().config('/none.toml', z.object({ port: z.number() }))).rejects.toThrow(
    'at /none.toml: the document does not exist',
  );
});

test('a directory may be named like a document, and be replaced by one', async () => {
  await fill('/app.json', { port: '80' });
  await fill('/app.json2', { port: 'other' });
  using config = await client().config('/app.json', z.strictObject({ port: z.number() }));
  expect(config.value).toEqual({ port: 80 });
  await client().transact({ ifTrue: [del('/app.json/port'), put('/app.json', '{"port": 81}')] });
  await until(() => config.value.port === 81);
});

test.each([
  ['zod', z.object({ id: z.number(), db: z.array(z.object({ password: z.string().min(16) })) })],
  ['valibot', v.object({ id: v.number(), db: v.array(v.object({ password: v.number() })) })],
  ['ArkType', type({ id: 'number', db: type({ password: '/^x/' }).array() })],
])(
  'with %s, an error names the settings, rounds no integer and hides a secret',
  async (_, schema) => {
    await client().set('/bad.yaml', 'id: 9007199254740993\ndb:\n  - password: hunter2');
    const { issues, message } = await client()
      .config('/bad.yaml', schema)
      .catch((error) => error);
    expect(issues.map((issue) => issue.message.split(':')[0]).sort()).toEqual([
      'db[0].password',
      'id',
    ]);
    expect(message).not.toContain('hunter2');
  },
);

test('a schema that changes an offered value gets it unchanged when it is stored', async () => {
  await client().set('/changed.json', '{"list": []}');
  const appending = { '~standard': { validate: (value) => ({ value: value.list.push(0) }) } };
  using config = await client().config('/changed.json', appending);
  await until(async () => (await run('config status /changed.json')).output !== '');
  expect((await run('config set /changed.json list[] 1')).status).toBe(0);
  expect(config.value).toBe(2);
});

test('getJson takes `issues: null` for success', async () => {
  await client().setJson('/null-issues', 1);
  const schema = { '~standard': { validate: (value) => ({ value, issues: null }) } };
  expect(await client().getJson('/null-issues', schema)).toBe(1);
});

const load = async (name) => {
  if (name !== 'present') throw new Error(`cannot read ${name}`);
  return name;
};
const loadNow = (name) => {
  if (name !== 'present') throw new Error(`cannot read ${name}`);
  return name;
};

test.each([
  ['zod', z.object({ a: z.string().transform(load), b: z.string().transform(loadNow) })],
  ['zod 3', z3.object({ a: z3.string().transform(load), b: z3.string().transform(loadNow) })],
  [
    'valibot',
    v.objectAsync({
      a: v.pipeAsync(v.string(), v.transformAsync(load)),
      b: v.pipe(v.string(), v.transform(loadNow)),
    }),
  ],
  ['ArkType', type({ a: type('string').pipe(load), b: type('string').pipe(loadNow) })],
])(
  'with %s, a schema that throws rejects the value, and abandons no promise',
  async (name, schema) => {
    const onUnhandled = vi.fn();
    process.on('unhandledRejection', onUnhandled);
    onTestFinished(() => process.off('unhandledRejection', onUnhandled));
    const path = `/throws-${name.replace(' ', '')}.json`;
    await client().setJson(path, { a: 'present', b: 'present' });
    using config = await client().config(path, schema);
    await until(async () => (await run(`config status ${path}`)).output !== '');
    const bad = { a: 'missing', b: 'missing' };
    expect(await run(`config apply ${path} --dry-run`, JSON.stringify(bad))).toMatchObject({
      status: 1,
      errors: expect.stringContaining('cannot read missing'),
    });
    await client().setJson('/throws', bad);
    await expect(client().getJson('/throws', schema)).rejects.toThrow('cannot read missing');
    await new Promise(setImmediate);
    expect([config.error, onUnhandled.mock.calls]).toEqual([null, []]);
  },
);

test('changes skips an equal value only on request, and only if it can compare it', async () => {
  class Opaque {}
  const schema = z.object({
    hosts: z.array(z.string()).transform((hosts) => new Set(hosts)),
    since: z.coerce.date(),
    rules: z.record(z.string(), z.number()).optional(),
    opaque: z.boolean().transform((isOn) => isOn && new Opaque()),
  });
  const text = 'hosts: [a]\nsince: 2030-01-01\nopaque: false\n';
  await client().set('/equal.yaml', text);
  using config = await client().config('/equal.yaml', schema);
  const counts = [0, 0];
  for (const [i, skipEqual] of [false, true].entries())
    void (async () => {
      for await (const _ of config.changes({ skipEqual })) counts[i]++;
    })();
  await until(() => counts[1] === 1);
  const withOpaque = text.replace('false', 'true');
  for (const [next, expected] of [
    [`# A comment\n${text}unread: 1`, [2, 1]],
    [text.replace('[a]', '[b]'), [3, 2]],
    [text.replace('[a]', '[b]').replace('2030', '2031'), [4, 3]],
    [withOpaque, [5, 4]],
    [`${withOpaque}# A comment`, [6, 5]],
    [`${text}rules: {a: 1, b: 2}`, [7, 6]],
    [`${text}rules: {b: 2, a: 1}`, [8, 7]],
  ]) {
    await config.waitForRevision(await client().set('/equal.yaml', next));
    await new Promise(setImmediate);
    expect(counts).toEqual(expected);
  }
});

test('a step that goes on after its schema has thrown abandons no promise', async () => {
  const onUnhandled = vi.fn();
  process.on('unhandledRejection', onUnhandled);
  onTestFinished(() => process.off('unhandledRejection', onUnhandled));
  let resume = (_: unknown) => {};
  const throwing = z.object({ a: z.string().transform(load), b: z.string().transform(loadNow) });
  const slow = z.any().transform(() => new Promise((resolve) => (resume = resolve)));
  const schema = throwing.extend({ a: slow.pipe(throwing) });
  const bad = { a: 'missing', b: 'missing' };
  await client().setJson('/late', bad);
  await expect(client().getJson('/late', schema)).rejects.toThrow('cannot read missing');
  resume(bad);
  await new Promise(setImmediate);
  expect(onUnhandled.mock.calls).toEqual([]);
});
