// The rules that keep a directory from misleading, with every schema library that declares its types.
import { setTimeout as sleep } from 'node:timers/promises';
import { toStandardJsonSchema } from '@valibot/to-json-schema';
import * as v from 'valibot';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { z } from 'zod';
// Installs the guard of promises.
import '../../../src/client/connect/index.ts';
import { limits } from '../../../src/base/index.ts';
import { parseDirectory } from '../../../src/client/config/directory/parse-directory.ts';
import { declaring, parse } from './libraries.ts';

describe.each(Object.entries(declaring))('with %s', (_, s) => {
  test('a number that breaks a rule does not become a boolean', async () => {
    const schema = s.object({ a: s.union([s.positive(), s.literal(false)]) });
    await expect(parse(schema, { a: '0' })).rejects.toThrow('Invalid value at /c/a: ');
    expect(await parse(schema, { a: '1' })).toEqual({ a: 1 });
    expect(await parse(schema, { a: 'off' })).toEqual({ a: false });
  });

  test('text that breaks a rule for strings may still be a number', async () => {
    const schema = s.object({ a: s.union([s.longString(3), s.number()]) });
    expect(await parse(schema, { a: '80' })).toEqual({ a: 80 });
    expect(await parse(schema, { a: '443' })).toEqual({ a: '443' });
  });

  test('a blank that breaks a rule for strings is neither the default nor null', async () => {
    const key = s.longString(16);
    for (const type of [s.withDefault(key, 'the development key'), s.nullable(key)])
      await expect(parse(s.object({ key: type }), { key: '' })).rejects.toThrow('/c/key');
  });

  test('a blank is null or missing where the schema takes no string', async () => {
    const schema = s.object({ a: s.nullable(s.number()), b: s.optional(s.number()) });
    expect(await parse(schema, { a: '', b: ' ' })).toEqual({ a: null });
  });

  test('the files of a part without a declared type are text', async () => {
    const files = { a: '0', 'b/n': 'null', 'b/blank': '', 'b/list/0': 'true', 'b/list/1': '[1]' };
    expect(await parse(s.object({ a: s.unknown(), b: s.unknown() }), files)).toEqual({
      a: '0',
      b: { n: 'null', blank: '', list: ['true', '[1]'] },
    });
  });

  test('a bigint is a declared type', async () => {
    const schema = s.object({
      a: s.bigint(),
      b: s.array(s.nullable(s.bigint())),
      c: s.literal(7n),
      d: s.map(s.bigint(), (n) => -n),
    });
    const files = { a: '12345678901234567890', 'b/0': '0', 'b/1': 'null', c: '7', d: '1' };
    expect(await parse(schema, files)).toEqual({
      a: 12345678901234567890n,
      b: [0n, null],
      c: 7n,
      d: -1n,
    });
  });

  test('a rule that asks for a key is not satisfied by an empty object', async () => {
    const tls = s.object({ cert: s.optional(s.string()) });
    const schema = s.requireKey(s.object({ tls: s.optional(tls) }), 'tls');
    await expect(parse(schema, {})).rejects.toThrow('Invalid value at /c/tls: ');
    expect(await parse(s.object({ tls }), {})).toEqual({ tls: {} });
  });

  const tags = s.array(s.string());
  const source = s.object({
    s: s.union([s.object({ paths: tags }), s.object({ port: s.positive(), tags })]),
  });
  test('an option of a union gets its empty list', async () => {
    expect(await parse(source, { 's/port': '80' })).toEqual({ s: { port: 80, tags: [] } });
  });

  test.each([{ 's/port': 'x' }, { 's/port': '0' }, { 's/prot': '80' }])(
    'an option that needs only an empty list does not hide the mistake in %j',
    (files) => expect(parse(source, files)).rejects.toThrow('Invalid value at /c/s'),
  );

  test('beside strings, only true and false are booleans', async () => {
    const schema = s.object({
      a: s.union([s.boolean(), s.string()]),
      country: s.union([s.boolean(), s.string()]),
      b: s.nullable(s.string()),
      text: s.string(),
      word: s.union([s.boolean(), s.literal('off')]),
    });
    const files = { a: 'false', country: 'NO', b: '~', text: 'false', word: 'off' };
    expect(await parse(schema, files)).toEqual({ ...files, a: false });
  });

  test('an escaped name is the key that the schema names', async () => {
    const schema = s.object({
      'Sign in': s.withDefault(s.string(), 'default'),
      'é/€': s.object({ '': s.number() }),
      'a=20b': s.number(),
      others: s.record(s.string(), s.number()),
    });
    const files = {
      'Sign=20in': 'Go',
      '=C3=A9=2F=E2=82=AC/=': '1',
      'a=20b': '2',
      'others/x=20y': '3',
    };
    expect(await parse(schema, files)).toEqual({
      'Sign in': 'Go',
      'é/€': { '': 1 },
      'a=20b': 2,
      others: { 'x=20y': 3 },
    });
  });

  const items = s.array(s.object({ n: s.withDefault(s.number(), 0) }));
  test.each([[[0, 2]], [[1, 2]], [[9, 10, 100]]])(
    'a list of the items %j has no gaps',
    async (ids) => {
      const files = Object.fromEntries(ids.map((id) => [`a/${id}/n`, `${id}`]).sort());
      expect(await parse(s.object({ a: items }), files)).toEqual({ a: ids.map((n) => ({ n })) });
    },
  );

  test('an error in a list with a gap names the stored file', async () => {
    const parsing = parse(s.object({ a: items }), { 'a/0/n': '1', 'a/2/n': 'x' });
    await expect(parsing).rejects.toMatchObject({ issues: [{ path: '/c/a/2/n' }] });
  });

  test('the items of a tuple keep their positions', async () => {
    const a = s.tuple([s.string(), s.string(), s.optional(s.string())]);
    await expect(parse(s.object({ a }), { 'a/0': 'x', 'a/2': 'z' })).rejects.toThrow('/c/a');
  });
});

describe.each(Object.entries(declaring).filter(([, s]) => s.fallback))('with %s', (_, s) => {
  test('optional items keep their positions', async () => {
    const files = { 0: '1', 2: '3' };
    expect(await parse(s.array(s.optional(s.number())), files)).toEqual([1, undefined, 3]);
  });

  test('a fallback around an empty list replaces no valid value', async () => {
    const schema = s.fallback(s.object({ port: s.number(), tags: s.array(s.string()) }), {});
    expect(await parse(schema, { port: '80' })).toEqual({ port: 80, tags: [] });
  });

  test('a missing list with a fallback gets the fallback', async () => {
    const a = s.fallback(
      s.map(s.array(s.string()), (list) => list),
      ['*'],
    );
    expect(await parse(s.object({ a }), {})).toEqual({ a: ['*'] });
  });

  test('a record with listed keys finds their escaped names', async () => {
    const schema = s.record((s.picklist ?? s.enum)(['Sign in']), s.number());
    expect(await parse(schema, { 'Sign=20in': '1' })).toEqual({ 'Sign in': 1 });
  });
});

test('an asynchronous preprocess that throws does not end the program', async () => {
  const onUnhandled = vi.fn();
  process.on('unhandledRejection', onUnhandled);
  onTestFinished(() => process.off('unhandledRejection', onUnhandled));
  const toUrl = (text) => new URL(text);
  const schema = z.object({
    late: z.preprocess((text) => sleep(1).then(() => toUrl(text)), z.unknown()),
    soon: z.preprocess(async (text) => toUrl(text), z.unknown()),
  });
  await expect(parse(schema, { late: 'x', soon: 'x' })).rejects.toThrow('Invalid URL');
  await sleep(5);
  expect(onUnhandled).not.toHaveBeenCalled();
});

test('a preprocess gets the text, whichever type follows it', async () => {
  const schema = z.object({
    isOn: z.preprocess((text) => text === 'true', z.boolean()),
    hosts: z.preprocess((text) => text.split(','), z.array(z.string())),
  });
  expect(await parse(schema, { isOn: 'true', hosts: 'a,b' })).toEqual({
    isOn: true,
    hosts: ['a', 'b'],
  });
});

test('a custom type gets one reading, and the error says that it is text', async () => {
  const seen = [];
  const schema = z.object({ a: z.custom((value) => seen.push(value) && value === false) });
  await expect(parse(schema, { a: '0' })).rejects.toThrow(/\/c\/a: .*declares no type .* text/);
  expect(seen).toEqual(['0']);
});

test('references, intersections and types that JSON lacks take one JSON Schema, and one validation each time', async () => {
  const tree = z.object({ n: z.number(), below: z.lazy(() => z.array(tree)) });
  const schema = z
    .object({
      tree,
      port: z.coerce.number().meta({ id: 'a/port' }),
      both: z.intersection(z.object({ a: z.boolean() }), z.record(z.string(), z.boolean())),
      store: z.discriminatedUnion('v', [
        z.object({ v: z.literal(1), id: z.string() }),
        z.object({ v: z.literal(2), id: z.number().transform((id) => -id) }),
      ]),
      since: z.date().optional(),
    })
    .transform((value) => ({ ...value }));
  const toJsonSchema = vi.spyOn(schema['~standard'].jsonSchema, 'input');
  const validate = vi.spyOn(schema, 'safeParseAsync');
  const files = {
    'tree/n': '1',
    'tree/below/0/n': '2',
    port: '80',
    'both/a': '1',
    'both/b': 'no',
    'store/v': '2',
    'store/id': '7',
  };
  for (let i = 0; i < 2; i++) {
    expect(await parse(schema, files)).toEqual({
      tree: { n: 1, below: [{ n: 2, below: [] }] },
      port: 80,
      both: { a: true, b: false },
      store: { v: 2, id: -7 },
    });
  }
  expect([toJsonSchema.mock.calls.length, validate.mock.calls.length]).toEqual([1, 2]);
});

test('a schema whose JSON Schema fails is refused, and `issues: null` is success', async () => {
  const validate = (value) => ({ value, issues: null });
  const toSchema = (input) => ({ '~standard': { validate, jsonSchema: { input } } });
  await expect(
    parse(
      toSchema(() => JSON.parse('')),
      { a: '1' },
    ),
  ).rejects.toThrow(TypeError);
  expect(
    await parse(
      toSchema(() => ({})),
      { a: '1' },
    ),
  ).toEqual({ a: '1' });
});

test('deeply nested unions are converted without trying each path through them', async () => {
  const node = z.lazy(() =>
    z.union([
      z.object({ n: z.number(), a: node.optional() }),
      z.object({ m: z.number(), a: node.optional() }),
    ]),
  );
  const files = Object.fromEntries(
    Array.from({ length: 60 }, (_, i) => [`${'a/'.repeat(i)}n`, `${i}`]),
  );
  expect(JSON.stringify(await parse(node, files))).toContain('{"n":59}');
});

test('the event loop runs while the largest directory is converted @slow', async () => {
  const item = z.union([z.object({ path: z.string() }), z.object({ port: z.number() })]);
  const files = Array.from({ length: limits.configFilesMax }, (_, i) => [`${2 * i}/port`, `${i}`]);
  const schema = z.array(item);
  let turnCount = 0;
  const turnCounts = [];
  const { input } = schema['~standard'].jsonSchema;
  const record = (run) => (argument) => turnCounts.push(turnCount) && run(argument);
  vi.spyOn(schema['~standard'].jsonSchema, 'input').mockImplementation(record(input));
  vi.spyOn(schema, 'safeParseAsync').mockImplementation(record(z.array(item).safeParseAsync));
  const value = await parse(schema, Object.fromEntries(files), async () => turnCount++);
  expect([value.length, value.at(-1), turnCounts.length]).toEqual([
    files.length,
    { port: files.length - 1 },
    2,
  ]);
  expect(turnCounts[1] - turnCounts[0]).toBeGreaterThan(files.length / 2000);
});

describe('a fallback does not apply while another reading is valid', () => {
  const zodCode = z.string().max(3);
  const valibotCode = v.pipe(v.string(), v.maxLength(3));
  const zodLimit = z.union([z.string().regex(/^[a-z]+$/), z.number()]);
  const valibotLimit = v.union([v.pipe(v.string(), v.regex(/^[a-z]+$/)), v.number()]);
  const schemas = {
    zod: z.object({
      code: zodCode.catch('x'),
      limit: zodLimit.catch('none'),
      db: z.object({ code: zodCode }).catch({ code: 'x' }),
      list: z.array(zodCode.catch('x').nullable()),
    }),
    valibot: toStandardJsonSchema(
      v.object({
        code: v.fallback(valibotCode, 'x'),
        limit: v.fallback(valibotLimit, 'none'),
        db: v.fallback(v.object({ code: valibotCode }), { code: 'x' }),
        list: v.array(v.nullable(v.fallback(valibotCode, 'x'))),
      }),
    ),
  };
  test.each(Object.entries(schemas))('with %s', async (_, schema) => {
    const files = { code: 'abc\n', limit: '5', 'db/code': 'def\n' };
    const list = { 'list/0': 'ghi\n', 'list/1': 'null', 'list/2': 'long\n', 'list/3': 'a\n' };
    expect(await parse(schema, { ...files, ...list })).toEqual({
      code: 'abc',
      limit: 5,
      db: { code: 'def' },
      list: ['ghi', null, 'x', 'a\n'],
    });
  });
});

test('a directory with the name of a document gets no second ending as advice', async () => {
  const parsing = parseDirectory(v.object({}), '/late.yaml', [], async () => {});
  await expect(parsing).rejects.toThrow(
    /replace the directory with one document of the same name$/,
  );
});
