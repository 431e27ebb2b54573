import * as v from 'valibot';
import { describe, expect, test } from 'vitest';
import { z } from 'zod';
import { parseDirectory } from '../../../src/client/config/parse-directory.ts';

const parse = (schema, files: Record<string, string | Uint8Array>) =>
  parseDirectory(
    schema,
    '/c',
    Object.entries(files).map(([name, body]) => ({ path: `/c/${name}`, body: Buffer.from(body) })),
  );

const libraries = {
  zod: { ...z, withDefault: (schema, value) => schema.default(value) },
  valibot: { ...v, withDefault: v.optional },
};

describe.each(Object.entries(libraries))('with %s', (_, s) => {
  test.each([
    ['string', '007', '007'],
    ['string', 'true', 'true'],
    ['string', 'null', 'null'],
    ['string', '', ''],
    ['string', '\ufeffEUR', 'EUR'],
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
      await parse(schema, { ...files, ...Object.fromEntries(hosts), note: 'null', retries: '' }),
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

  test('a list keeps the position of an empty item', async () => {
    const schema = s.object({ a: s.array(s.array(s.number())) });
    expect(await parse(schema, { 'a/0/0': '1', 'a/2/0': '2' })).toEqual({ a: [[1], [], [2]] });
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

test('the error has the reason for the converted value too', async () => {
  const schema = z.object({ port: z.number().max(65_535, 'too high') });
  await expect(parse(schema, { port: '70000' })).rejects.toThrow(/or if converted: too high$/);
});

test('a rule about several files is reported at their directory', async () => {
  const range = z
    .object({ min: z.number(), max: z.number() })
    .refine(({ min, max }) => min < max, 'empty');
  const parsing = parse(z.object({ range }), { 'range/min': '2', 'range/max': '1' });
  await expect(parsing).rejects.toThrow(/^Invalid value at \/c\/range: empty$/);
});

test('a missing file is not coerced to 0', async () => {
  await expect(parse(z.object({ port: z.coerce.number() }), {})).rejects.toThrow('/c/port');
});

test('a schema may be asynchronous, and may ask for bytes', async () => {
  const schema = z.object({
    key: z.instanceof(Uint8Array).refine(async ({ length }) => length === 2),
  });
  expect([...(await parse(schema, { key: '12' })).key]).toEqual([49, 50]);
});

test('a file named __proto__ is an ordinary key', async () => {
  const anything = { '~standard': { validate: (value) => ({ value }) } };
  const value = await parse(anything, { '__proto__/isAdmin': 'true' });
  expect([Object.keys(value), value.isAdmin]).toEqual([['__proto__'], undefined]);
});

test('a schema that can never be satisfied is given up', async () => {
  const endless = z.object({ next: z.lazy(() => endless) });
  await expect(parse(endless, {})).rejects.toThrow('/c/next/next');
});
