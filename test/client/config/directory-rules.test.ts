// The rules that keep a directory from misleading, with every schema library.
import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { z } from 'zod';
// Installs the guard of promises.
import '../../../src/client/connect/index.ts';
import { limits } from '../../../src/base/index.ts';
import { libraries, parse } from './libraries.ts';

async function parseAndWarn(schema, files) {
  const onWarning = vi.fn();
  const value = await parse(schema, files, { onWarning });
  expect(onWarning).toHaveBeenCalledOnce();
  return [value, onWarning.mock.calls[0][0]];
}

describe.each(Object.entries(libraries))('with %s', (_, s) => {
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

  test('a blank file that selects the default is named', async () => {
    const key = 'the development key';
    const schema = s.object({ key: s.withDefault(s.longString(16), key) });
    expect(await parseAndWarn(schema, { key: '' })).toEqual([
      { key },
      expect.stringMatching(/^\/c\/key: .* blank[^\n]*$/),
    ]);
  });

  test('a blank file is null without a warning, unless it breaks a rule for strings', async () => {
    const schema = s.object({ n: s.nullable(s.number()), key: s.nullable(s.longString(16)) });
    expect(await parseAndWarn(schema, { n: '', key: '' })).toEqual([
      { n: null, key: null },
      expect.stringMatching(/^\/c\/key: /),
    ]);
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

  test('a string that spells an accepted boolean or null stays a string, and is named', async () => {
    const schema = s.object({
      a: s.union([s.boolean(), s.string()]),
      b: s.nullable(s.string()),
      text: s.string(),
      any: s.unknown(),
      word: s.union([s.boolean(), s.literal('off')]),
    });
    const files = { a: 'false', b: '~', text: 'false', any: 'false', word: 'off' };
    expect(await parseAndWarn(schema, files)).toEqual([
      files,
      expect.stringMatching(/^\/c\/a, \/c\/b: .* strings/),
    ]);
  });

  test('several warnings are one message, without the stored values', async () => {
    const schema = s.object({ a: s.union([s.boolean(), s.string()]), b: s.optional(s.number()) });
    const [, warning] = await parseAndWarn(schema, { a: 'YES', b: ' ' });
    expect(warning).toMatch(/^\/c\/b: .*\n\/c\/a: /);
    expect(warning).not.toContain('YES');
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

describe.each(Object.entries(libraries).filter(([, s]) => s.fallback))('with %s', (_, s) => {
  test('optional items keep their positions, and a default in a gap is reported', async () => {
    const files = { 0: '1', 2: '3' };
    expect(await parse(s.array(s.optional(s.number())), files)).toEqual([1, undefined, 3]);
    expect(await parseAndWarn(s.array(s.withDefault(s.number(), 7)), files)).toEqual([
      [1, 7, 3],
      expect.stringMatching(/^\/c: .* gaps/),
    ]);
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

test('a fallback around an empty list needs declared types, and the warning says how to get them', async () => {
  const toSchema = (s) => s.fallback(s.object({ port: s.number(), tags: s.array(s.string()) }), {});
  for (const name of ['zod', 'wrapped valibot'])
    expect(await parse(toSchema(libraries[name]), { port: '80' })).toEqual({ port: 80, tags: [] });
  const [, warning] = await parseAndWarn(toSchema(libraries.valibot), { port: '80' });
  expect(warning).toMatch(/^\/c\/port: .* toStandardJsonSchema/);
});

test.each(['zod', 'zod 3', 'zod/mini'])(
  'no probe makes an asynchronous preprocess of %s end the program',
  async (name) => {
    const s = libraries[name];
    const onUnhandled = vi.fn();
    process.on('unhandledRejection', onUnhandled);
    onTestFinished(() => process.off('unhandledRejection', onUnhandled));
    const toLowerCase = (text) => text.toLowerCase();
    const schema = s.object({
      late: s.beforeAsync((text) => sleep(1).then(() => toLowerCase(text)), s.string()),
      soon: s.beforeAsync(async (text) => toLowerCase(text), s.string()),
      now: s.beforeAsync(toLowerCase, s.string()),
    });
    const value = await parse(schema, { late: 'US', soon: 'NO', now: 'DE' });
    expect(value).toEqual({ late: 'us', soon: 'no', now: 'de' });
    await sleep(5);
    expect(onUnhandled).not.toHaveBeenCalled();
  },
);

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

test('a missing list is empty if a custom type or a later stage of a pipe requires it', async () => {
  for (const s of [z, libraries['zod 3']]) {
    const later = s.looseObject?.({}) ?? s.record(s.unknown());
    const schema = s.object({
      a: s.custom(Array.isArray),
      b: later.pipe(s.object({ n: s.number(), c: s.array(s.string()) })),
    });
    expect(await parse(schema, { 'b/n': '1' })).toEqual({ a: [], b: { n: 1, c: [] } });
  }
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

test('a schema whose JSON Schema fails is searched, and `issues: null` is success', async () => {
  const validate = (value) =>
    typeof value.a === 'number'
      ? { value, issues: null }
      : { issues: [{ message: 'no', path: ['a'] }] };
  const schema = { '~standard': { validate, jsonSchema: { input: () => JSON.parse('') } } };
  expect(await parse(schema, { a: '1' })).toEqual({ a: 1 });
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
  const value = await parse(schema, Object.fromEntries(files), {
    nextTurn: async () => turnCount++,
  });
  expect([value.length, value.at(-1), turnCounts.length]).toEqual([
    files.length,
    { port: files.length - 1 },
    2,
  ]);
  expect(turnCounts[1] - turnCounts[0]).toBeGreaterThan(files.length / 2000);
});
