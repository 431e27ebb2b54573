// The schema libraries behind one set of builders. A builder is missing if the library has no such type.
import { toStandardJsonSchema } from '@valibot/to-json-schema';
import { type } from 'arktype';
import * as v from 'valibot';
import { z } from 'zod';
import * as mini from 'zod/mini';
import * as z3 from 'zod/v3';
import { parseDirectory } from '../../../src/client/config/directory/parse-directory.ts';

const fromZod = (zod) => ({
  ...zod,
  withDefault: (schema, value) => schema.default(value),
  fallback: (schema, value) => schema.catch(value),
  map: (schema, change) => schema.transform(change),
  positive: () => zod.number().positive(),
  longString: (length) => zod.string().min(length),
  requireKey: (schema, key) => schema.refine((value) => key in value, { path: [key] }),
  beforeAsync: zod.preprocess,
});

const valibot = {
  ...v,
  withDefault: v.optional,
  map: (schema, change) => v.pipe(schema, v.transform(change)),
  positive: () => v.pipe(v.number(), v.gtValue(0)),
  longString: (length) => v.pipe(v.string(), v.minLength(length)),
  requireKey: (schema, key) =>
    v.pipe(
      schema,
      v.forward(
        v.check((value) => key in value),
        [key],
      ),
    ),
};

/** Returns a schema that can both be nested in another and declare its types. */
const wrap = (schema) => ({ ...schema, ...toStandardJsonSchema(schema) });

export const libraries = {
  zod: fromZod(z),
  'zod 3': fromZod(z3),
  'zod/mini': {
    ...mini,
    withDefault: mini._default,
    fallback: mini.catch,
    map: (schema, change) => mini.pipe(schema, mini.transform(change)),
    positive: () => mini.number().check(mini.positive()),
    longString: (length) => mini.string().check(mini.minLength(length)),
    requireKey: (schema, key) =>
      schema.check(mini.refine((value) => key in value, { path: [key] })),
    beforeAsync: (change, schema) => mini.pipe(mini.transform(change), schema),
  },
  valibot,
  'wrapped valibot': Object.fromEntries(
    Object.entries(valibot).map(([name, build]) => [name, (...args) => wrap(build(...args))]),
  ),
  ArkType: {
    ...Object.fromEntries(
      ['string', 'number', 'boolean', 'bigint', 'unknown'].map((name) => [name, () => type(name)]),
    ),
    literal: (value) => type.unit(value),
    object: (entries) => type(entries),
    tuple: (items) => type(items),
    array: (item) => item.array(),
    record: (_, value) => type({ '[string]': value }),
    union: (options) => options.reduce((union, option) => union.or(option)),
    optional: (schema) => schema.optional(),
    nullable: (schema) => schema.or('null'),
    withDefault: (schema, value) => schema.default(() => value),
    map: (schema, change) => schema.pipe(change),
    positive: () => type('number > 0'),
    longString: (length) => type.string.atLeastLength(length),
    requireKey: (schema, key) =>
      schema.narrow(
        (value, context) => key in value || context.reject({ expected: 'set', path: [key] }),
      ),
  },
};

/** The libraries that declare their types, as a directory needs. */
export const declaring = Object.fromEntries(
  ['zod', 'wrapped valibot', 'ArkType'].map((name) => [name, libraries[name]]),
);

/** Reads files below `/c`. */
export const parse = (
  schema,
  files: Record<string, string | Uint8Array>,
  nextTurn = async () => {},
) =>
  parseDirectory(
    schema,
    '/c',
    Object.entries(files).map(([name, body]) => ({ path: `/c/${name}`, body: Buffer.from(body) })),
    nextTurn,
  );
