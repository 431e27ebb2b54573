import { describe, expect, test } from 'vitest';
import { z } from 'zod';
import { parseDirectory } from '../../../src/client/config/directory/parse-directory.ts';
import { libraries, parse } from './libraries.ts';

/** Returns the files that `doozer import` writes for `value`. */
const toFiles = (value: object, prefix = '') =>
  Object.entries(value).flatMap(([key, child]) =>
    typeof child === 'object' ? toFiles(child, `${prefix}${key}/`) : [[prefix + key, `${child}`]],
  );
const parseImport = (schema, value: object) => parse(schema, Object.fromEntries(toFiles(value)));
const toRecord = (length: number, toValue: (i: number) => unknown) =>
  Object.fromEntries(Array.from({ length }, (_, i) => [`k${i}`, toValue(i)]));

describe.each(['zod', 'wrapped valibot'])('with %s', (name) => {
  const s = libraries[name];

  test.each([
    ['string', '007', '007'],
    ['string', 'true', 'true'],
    ['string', 'null', 'null'],
    ['string', '', ''],
    ['string', '\ufeffEUR', 'EUR'],
    ['string', Buffer.from('\ufeffEUR', 'utf16le'), 'EUR'],
    ['string', '{"a":1}', '{"a":1}'],
    ['number', '5432', 5432],
    ['number', '5432\r\n', 5432],
    ['number', '-1.5e3', -1500],
    ['number', '0x1F', 31],
    ['boolean', 'false', false],
    ['boolean', 'Yes', true],
    ['boolean', '0', false],
    ['bigint', '12345678901234567890', 12345678901234567890n],
    ['null', '~', null],
  ])('a %s in %j is %o', async (type, text, expected) => {
    expect(await parse(s.object({ a: s[type]() }), { a: text })).toEqual({ a: expected });
  });

  test('nested objects, lists and JSON get their types', async () => {
    const schema = s.object({
      db: s.object({ port: s.number(), password: s.string() }),
      hosts: s.array(s.object({ weight: s.number(), tags: s.array(s.string()) })),
      byCode: s.record(s.string(), s.number()),
      limits: s.object({ max: s.number() }),
      note: s.nullable(s.string()),
      retries: s.withDefault(s.number(), 3),
      empty: s.array(s.string()),
    });
    const hosts = Array.from({ length: 12 }, (_, i) => [`hosts/${i}/weight`, `${i}`]);
    const files = { 'db/port': '1', 'db/password': '1', 'byCode/0': '5', limits: '{"max":2}' };
    expect(
      await parse(schema, { ...files, ...Object.fromEntries(hosts), note: 'null', retries: '~' }),
    ).toEqual({
      db: { port: 1, password: '1' },
      hosts: hosts.map((_, weight) => ({ weight, tags: [] })),
      byCode: { 0: 5 },
      limits: { max: 2 },
      note: null,
      retries: 3,
      empty: [],
    });
  });

  test.each(['oops', '{"p":"five"}', '{"p":5,}'])(
    'the file %s is not an object with defaults',
    async (db) => {
      const schema = s.object({ db: s.object({ p: s.withDefault(s.number(), 1) }) });
      await expect(parse(schema, { db })).rejects.toThrow('/c/db');
    },
  );

  test('a fallback or a shorter option of a union does not replace a valid value', async () => {
    const schema = s.object({
      n: s.fallback(s.number(), 1),
      isOn: s.fallback(s.boolean(), true),
      pin: s.fallback(s.string(), 'none'),
      json: s.fallback(s.object({ a: s.number() }), { a: 0 }),
      db: s.union([
        s.object({ host: s.string(), port: s.number() }),
        s.object({ host: s.string() }),
      ]),
    });
    const files = {
      n: '5',
      isOn: '0',
      pin: '007',
      json: '{"a":2}',
      'db/host': '1',
      'db/port': '2',
      unused: '3',
    };
    expect(await parse(schema, files)).toEqual({
      n: 5,
      isOn: false,
      pin: '007',
      json: { a: 2 },
      db: { host: '1', port: 2 },
    });
  });

  const timeout = s.map(s.fallback(s.number(), 30), (seconds) => seconds * 1000);
  const server = s.object({ port: s.number(), pin: s.string(), isOn: s.boolean() });
  const servers = Array.from({ length: 5 }, (_, port) => ({ port, pin: `0${port}`, isOn: true }));
  const wrap = (schema) => s.map(schema, (value) => ({ value }));
  test.each([
    [
      'among 500 other files',
      s.object({ timeout, names: s.array(s.string()) }),
      { timeout: 5, names: Array(500).fill('a') },
    ],
    ['in each of many files', s.record(s.string(), timeout), toRecord(40, (i) => i)],
    ['around a list', s.fallback(s.array(server), []), servers],
    ['around each item', s.array(wrap(s.fallback(server, {}))), servers],
    [
      'around twelve files',
      wrap(s.fallback(s.object({ ...toRecord(11, () => s.number()), pin: s.string() }), {})),
      { ...toRecord(11, (i) => i), pin: '123' },
    ],
    [
      'around a record of numbered keys',
      s.object({ a: s.fallback(s.record(s.string(), s.number()), {}) }),
      { a: { 0: 1, 1: 2 } },
    ],
    [
      'within another',
      s.fallback(s.object({ timeout, n: s.fallback(s.number(), 0), port: s.number() }), {
        timeout: 30_000,
        n: 1,
        port: 1,
      }),
      { timeout: 30, n: 5, port: 1 },
    ],
    ['that equals the stored value', wrap(s.object({ timeout })), { timeout: 30 }],
  ])('a fallback %s replaces no valid value', async (_, schema, stored) => {
    expect(await parseImport(schema, stored)).toEqual(schema['~standard'].validate(stored).value);
  });

  test('many unions take one validation', async () => {
    const item = s.union([
      s.object({ path: s.string() }),
      s.object({ port: s.number(), pin: s.string() }),
    ]);
    const files = Array.from({ length: 100 }, (_, i) => [
      [`${i}/port`, '1'],
      [`${i}/pin`, '2'],
    ]);
    let count = 0;
    const validate = (value) => {
      count++;
      return s.array(item)['~standard'].validate(value);
    };
    const { jsonSchema } = s.array(item)['~standard'];
    const value = await parse(
      { '~standard': { validate, jsonSchema } },
      Object.fromEntries(files.flat()),
    );
    expect(value).toEqual(files.map(() => ({ port: 1, pin: '2' })));
    expect(count).toBe(1);
  });

  test('a union of objects gets a number and a string of digits', async () => {
    const store = s.union([
      s.object({ path: s.string() }),
      s.object({ port: s.number(), password: s.string(), isTls: s.boolean() }),
    ]);
    const files = { 'store/port': '1', 'store/password': '2', 'store/isTls': 'true', n: '3' };
    expect(await parse(s.object({ store, n: s.number() }), files)).toEqual({
      store: { port: 1, password: '2', isTls: true },
      n: 3,
    });
  });

  test.each([
    [{ 'db/port': 'abc' }, '/c/db/port'],
    [{ 'db/port': '12345678901234567890' }, '/c/db/port'],
    [{ 'db/port': '0x20000000000001' }, '/c/db/port'],
    [{ 'db/port': '' }, '/c/db/port'],
    [{ 'db/port': Uint8Array.of(255) }, '/c/db/port'],
    [{ 'db/port/below': '1' }, '/c/db/port'],
    [{ db: '{"port":"x"}' }, '/c/db'],
    [{}, '/c/db/port'],
  ])('rejects %j, and names %s', async (files, path) => {
    const parsing = parse(s.object({ db: s.object({ port: s.number() }) }), files);
    await expect(parsing).rejects.toMatchObject({ name: 'InvalidValueError', issues: [{ path }] });
    await expect(parsing).rejects.toThrow(`Invalid value at ${path}: `);
  });
});

test('the error is about the declared type', async () => {
  const schema = z.object({ port: z.number().max(65_535, 'too high') });
  await expect(parse(schema, { port: '70000' })).rejects.toThrow(/port: too high$/);
});

test('a rule about several files is reported at their directory', async () => {
  const range = z
    .object({ min: z.number(), max: z.number() })
    .refine(({ min, max }) => min < max, 'empty');
  const parsing = parse(z.object({ range }), { 'range/min': '2', 'range/max': '1' });
  await expect(parsing).rejects.toThrow(/^Invalid value at \/c\/range: empty$/);
});

test.each(['number', 'string', 'boolean'])(
  'a missing file is not coerced to a %s',
  async (type) => {
    await expect(parse(z.object({ a: z.coerce[type]() }), {})).rejects.toThrow('/c/a');
  },
);

test('coercions, transformations and line feeds give what the file means', async () => {
  const schema = z.object({
    isOn: z.coerce.boolean(),
    pin: z.coerce.string(),
    length: z.string().transform((text) => text.length),
    stage: z.enum(['prod']),
  });
  const value = await parse(schema, { isOn: 'false', pin: '007', length: '123', stage: 'prod\n' });
  expect(value).toEqual({ isOn: false, pin: '007', length: 3, stage: 'prod' });
});

test('a fallback that is transformed, or covers an object, does not replace valid values', async () => {
  const db = z.object({ port: z.number(), size: z.number(), pin: z.string() });
  const host = z.object({ host: z.string() });
  const schema = z.object({
    timeout: z
      .number()
      .catch(30)
      .transform((seconds) => seconds * 1000),
    db: db.catch({ port: 0, size: 0, pin: '' }),
    cache: z.union([host.extend({ port: z.number() }), host]).transform((at) => ({ at })),
  });
  const files = {
    'db/pin': '123',
    'db/port': '1',
    'db/size': '2',
    'cache/host': 'a',
    'cache/port': '3',
  };
  expect(await parse(schema, { ...files, timeout: '5' })).toEqual({
    timeout: 5000,
    db: { port: 1, size: 2, pin: '123' },
    cache: { at: { host: 'a', port: 3 } },
  });
});

describe('a schema of another library', () => {
  const { validate, jsonSchema } = z.object({ port: z.number() })['~standard'];

  test('is rejected if it declares no types', async () => {
    const parsed = parse({ '~standard': { vendor: 'effect', validate } }, { port: '80' });
    await expect(parsed).rejects.toThrow(TypeError);
    await expect(parsed).rejects.toThrow(/"effect".*Standard JSON Schema.*one document/);
  });

  test('is used if it declares them', async () => {
    const schema = { '~standard': { vendor: 'effect', validate, jsonSchema } };
    expect(await parse(schema, { port: '80' })).toEqual({ port: 80 });
  });
});

test.each([
  ['valibot', /"valibot" declares none; wrap it in toStandardJsonSchema .*one document/],
  ['zod 3', /"zod" declares none; use "zod" 4.2 or later .*one document/],
  ['zod/mini', /"zod" declares none; use "zod" 4.2 or later .*one document/],
])('a schema of %s is refused with its remedy', async (name, message) => {
  const s = libraries[name];
  const parsed = parse(s.object({ port: s.number() }), { port: '80' });
  await expect(parsed).rejects.toThrow(TypeError);
  await expect(parsed).rejects.toThrow(message);
});

test('a coercion gets only the text of a file that lacks its type', async () => {
  for (const n of ['off', 'null', '[]'])
    await expect(parse(z.object({ n: z.coerce.number() }), { n }), n).rejects.toThrow('/c/n');
});

test('the event loop runs while the files of a large directory are read', async () => {
  const steps = [];
  const read = (i) => ({
    path: `/c/${i}`,
    get body() {
      if (i % 2000 === 0) steps.push('read');
      return new Uint8Array();
    },
  });
  const files = Array.from({ length: 2001 }, (_, i) => read(i));
  await parseDirectory(z.unknown(), '/c', files, async () => steps.push('turn'));
  expect(steps.join()).toContain('read,turn,read');
});

test('a schema may be asynchronous, and may ask for bytes', async () => {
  const schema = z.object({
    key: z.instanceof(Uint8Array).refine(async ({ length }) => length === 2),
  });
  expect([...(await parse(schema, { key: Uint8Array.of(200, 1) })).key]).toEqual([200, 1]);
});

test('a file named __proto__ is an ordinary key', async () => {
  const value = await parse(z.unknown(), { '__proto__/isAdmin': 'true' });
  expect([Object.keys(value), value.isAdmin]).toEqual([['__proto__'], undefined]);
});

test('a schema that can never be satisfied is given up', async () => {
  const endless = z.object({ next: z.lazy(() => endless) });
  await expect(parse(endless, {})).rejects.toThrow('/c/next/next');
});

test('only a date or a number is coerced to a date', async () => {
  const schema = z.object({ until: z.coerce.date() });
  for (const until of ['off', 'yes', 'null', '', '~'])
    await expect(parse(schema, { until }), until).rejects.toThrow('/c/until');
  for (const until of ['2030-01-02', '1893542400000'])
    expect(await parse(schema, { until })).toEqual({ until: new Date('2030-01-02') });
});
