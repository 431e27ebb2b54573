// For a random schema and a valid value, `import` and then `config` give the schema's own result.
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { readDocument } from '../../../src/cli/doozer/formats/document.ts';
import { isQuick, scale } from '../../support/scale.ts';
import { declaring, libraries, parse } from './libraries.ts';

// A type is `{ build, values }`: a function from a library to a schema, and an arbitrary of its
// values. It has only values that a directory can keep: no list has an empty item, and no list or
// object that may be missing is empty.
const defineType = (name, build, values) => ({
  build,
  values,
  [fc.toStringMethod]: () => name,
  name,
});

const strings = fc.oneof(
  fc.constantFrom('', ' ', '007', '0', '1e3', 'true', 'no', '~', '[1]', '{"a":1}', '"a"', 'a\n'),
  fc.string({ maxLength: 4 }),
);
const numbers = fc.oneof(fc.integer({ min: -2, max: 2 }), fc.constantFrom(0.5, 1e21, 8080));
const scalars = fc.constantFrom(
  defineType('string', (s) => s.string(), strings),
  defineType('number', (s) => s.number(), numbers),
  defineType('boolean', (s) => s.boolean(), fc.boolean()),
  defineType('number|null', (s) => s.nullable(s.number()), fc.option(numbers)),
  defineType(
    'positive|false',
    (s) => s.union([s.positive(), s.literal(false)]),
    fc.constantFrom(1, 2.5, false),
  ),
  defineType(
    'auto|number',
    (s) => s.union([s.literal('auto'), s.number()]),
    fc.constantFrom('auto', 0),
  ),
  defineType('doubled', (s) => s.map(s.number(), (n) => 2 * n), numbers),
  defineType('length', (s) => s.map(s.string(), ({ length }) => length), strings),
);

const keys = fc.constantFrom('a', 'b', 'port', 'x.y', 'Sign in', 'é/=');
const isStored = (value) =>
  typeof value !== 'object' || value === null || Object.values(value).some(isStored);
const storedValues = ({ values }) => values.filter(isStored);

const mapEntries = (fields, change) =>
  Object.fromEntries(Object.entries(fields).map(([key, field]) => [key, change(field)]));

function toObject(fields) {
  const required = Object.keys(fields).filter((key) => !fields[key].isOptional);
  return defineType(
    JSON.stringify(
      mapEntries(fields, ({ isOptional, type }) => `${type.name}${isOptional ? '?' : ''}`),
    ).replace(/[\\"]/g, ''),
    (s) =>
      s.object(
        mapEntries(fields, ({ isOptional, type }) =>
          isOptional ? s.optional(type.build(s)) : type.build(s),
        ),
      ),
    fc.record(
      mapEntries(fields, ({ isOptional, type }) => (isOptional ? storedValues(type) : type.values)),
      { requiredKeys: required, noNullPrototype: true },
    ),
  );
}

const toUnion = (options) => {
  const objects = options.map((fields, v) =>
    toObject({ ...fields, v: { type: defineType(`${v}`, (s) => s.literal(v), fc.constant(v)) } }),
  );
  return defineType(
    objects.map(({ name }) => name).join('|'),
    (s) => s.union(objects.map(({ build }) => build(s))),
    fc.oneof(...objects.map(({ values }) => values)),
  );
};

const toList = (item) =>
  defineType(
    `(${item.name})[]`,
    (s) => s.array(item.build(s)),
    fc.array(storedValues(item), { maxLength: 3 }),
  );
const toRecord = (item) =>
  defineType(
    `record(${item.name})`,
    (s) => s.record(s.string(), item.build(s)),
    fc.dictionary(fc.constantFrom('k', '1', '7'), storedValues(item), { noNullPrototype: true }),
  );

const listFields = (types) =>
  fc.dictionary(keys, fc.record({ type: types, isOptional: fc.boolean() }), {
    minKeys: 1,
    maxKeys: 3,
  });

function listTypes(depth) {
  if (depth === 0) return scalars;
  const below = listTypes(depth - 1);
  const fields = listFields(below);
  const unions = fc.array(fields, { minLength: 2, maxLength: 3 }).map(toUnion);
  return fc.oneof(scalars, below.map(toList), below.map(toRecord), fields.map(toObject), unions);
}

test.each(isQuick ? ['zod'] : Object.keys(declaring))(
  'an import reaches a program with %s unchanged',
  async (name) => {
    const cases = listFields(listTypes(3))
      .map(toObject)
      .chain((type) => fc.tuple(fc.constant(type), type.values));
    const property = fc.property(cases, async ([type, value]) => {
      const schema = type.build(libraries[name]);
      const text = JSON.stringify(value);
      const { files } = await readDocument(
        { bytes: Buffer.from(text), format: 'json', sourceName: 'a.json' },
        { pathPrefix: '/', escapesKeys: true },
      );
      const stored = Object.fromEntries([...files].map(([path, body]) => [path.slice(1), body]));
      expect({ value: await parse(schema, stored) }).toEqual({
        value: schema['~standard'].validate(JSON.parse(text)).value,
      });
    });
    await fc.assert(property, { numRuns: scale(500, 40) });
  },
);
