import { describe, expect, test } from 'vitest';
import { parse as parseWithLibrary } from 'yaml';
import { limits } from '../../../src/base/index.ts';
import {
  decodeDocument,
  findSecretSettings,
  formatOfDocument,
  maskMessages,
  parseDocument,
} from '../../../src/core/documents/index.ts';

test.each([
  ['/a/shop.YML', 'yaml'],
  ['/a/.jsonc', 'json'],
  ['/a.json/b', null],
  ['/a.toml/', null],
  ['/a.yaml.old', null],
])('the name %s gives the format %s', (path, format) => {
  expect(formatOfDocument(path)).toBe(format);
});

const shop = { origins: [], tls: {}, pin: '007', 'a.b/c d': 1.5, id: 2n ** 63n - 1n, on: true };
test.each([
  [
    'json',
    '// c\n{"origins": [], "tls": {}, "pin": "007", "a.b/c d": 1.5, "id": 9223372036854775807, "on": true,}',
  ],
  [
    'yaml',
    '---\norigins: []\ntls: {}\npin: "007"\na.b/c d: 1.5\nid: 9223372036854775807\non: true\n---\n',
  ],
  [
    'toml',
    'origins = []\npin = "007"\n"a.b/c d" = 1.5\nid = 9223372036854775807\non = true\n[tls]\n',
  ],
])(
  '%s keeps types, empty values, keys and large integers in any encoding',
  async (format, text) => {
    const windows = `\ufeff${text.replaceAll('\n', '\r\n')}`;
    for (const body of [Buffer.from(text), Buffer.from(windows), Buffer.from(windows, 'utf16le')])
      expect(await parseDocument(format, decodeDocument(body))).toStrictEqual(shop);
  },
);

test.each([
  'a: &a {x: 1, y: 2}\nb: &b {y: 3, z: 4}\nc:\n  x: 0\n  <<: [*a, *b]\n  z: 5\nd: *a',
  'a: <<\n"<<": 1\n10: 3\ntrue: 5',
  'a: [no, ~, 0x1F, 0o17, 1e3, .inf, 2030-01-01, 12:30, !!str 1, ! 2]\nb: >-\n  one\n  two\n? c\n',
  '%YAML 1.1\n---\na: [no, 010, 2030-01-01]\nb: &b {c: 1}\nd: {<<: *b}',
  'a: !!binary AP8=\nb: !!timestamp 2030-01-01',
  '- [a: 1]\n- {b}\n-',
])('YAML %j has the value that its library gives', async (text) => {
  const expected = parseWithLibrary(text, { merge: true });
  if (typeof expected.a === 'symbol') expected.a = '<<';
  expect(await parseDocument('yaml', text)).toStrictEqual(expected);
});

test('YAML may have many aliases @slow', async () => {
  const value = await parseDocument('yaml', `a: &a {b: 1}\nall: [${'*a,'.repeat(5000)}]`);
  expect(value.all).toEqual(Array(5000).fill({ b: 1 }));
});

test.each([
  ['json', '{"__proto__": {"isAdmin": true}}'],
  ['yaml', '<<: {__proto__: {isAdmin: true}}'],
  ['toml', '__proto__.isAdmin = true'],
])('__proto__ is an ordinary key in %s', async (format, text) => {
  const value = await parseDocument(format, text);
  expect([Object.keys(value), value.isAdmin]).toEqual([['__proto__'], undefined]);
});

describe('an error names the line, and quotes no value', () => {
  test.each([
    ['json', '{"a": ["all"],\n"a": []}', 'line 2: the key "a" is already set on line 1'],
    ['json', '{\n"a": hunter2}', 'line 2: invalid JSON: keys and text need double quotes'],
    ['json', '{\n"a": \u201chunter2\u201d}', 'line 2: invalid JSON: strings need straight'],
    ['json', '{}\n{"a": "hunter2"}', 'line 2: invalid JSON: there is more text'],
    ['yaml', 'a: {b: 1}\nc: 2\na: {d: 1}', 'line 3: the key "a" is already set on line 1'],
    ['yaml', '1: a\n"1": b', 'line 2: the key "1" is already set on line 1'],
    [
      'yaml',
      'a: &a {b: 1}\nc:\n  <<: *a\n  <<: *a',
      'line 4: the key "<<" is already set on line 3',
    ],
    ['yaml', 'a: 1\n---\na: hunter2', 'line 2: there is a second YAML document'],
    ['yaml', 'a: 1\nb: !hunter2', 'line 2: invalid YAML: the tag is not supported'],
    ['yaml', 'a: 1\nb: !x!hunter2', 'line 2: invalid YAML: the tag is not supported'],
    ['yaml', 'a: 1\nb: !!set {hunter2}', 'line 2: invalid YAML: the tag is not supported'],
    ['yaml', 'a: 1\nb: *hunter2', 'line 2: an alias has no anchor'],
    ['yaml', 'a: 1\nb: &b [*b]', 'line 2: an alias is inside its own anchor'],
    ['yaml', 'a: 1\nb: |hunter2', 'line 2: invalid YAML: there is unexpected text'],
    ['yaml', 'a: 1\nb: "\\Uhunter22"', 'line 2: invalid YAML: a string contains an invalid escape'],
    ['yaml', 'a: 1\nb: {{ hunter2 }}', 'line 2: a key is not text'],
    ['yaml', 'a:\n\tb: hunter2', 'line 2: invalid YAML: Tabs'],
    [
      'toml',
      'a = 1\nb = hunter2',
      'line 2: invalid TOML: invalid value; put text in double quotes',
    ],
    ['toml', 'a = "2030-02-30"\nb = 2030-02-29T10:00:00Z', 'line 2: invalid TOML: invalid date'],
    ['toml', 'a = "hunter2"\na = 2', 'line 2: invalid TOML: trying to redefine'],
  ])('%s %j', async (format, text, message) => {
    const error = await parseDocument(format, text).catch((thrown) => thrown);
    expect(error.message).toContain(message);
    expect(error.message).not.toContain('hunter');
  });
});

test.each([
  ['json', ' // nothing\n', 'is empty'],
  ['yaml', '---\n# nothing\n', 'is empty'],
  ['yaml', '', 'is empty'],
  ['toml', '# nothing\n', 'is empty'],
  ['json', 'null', 'is a single value'],
  ['yaml', 'port:80', 'is a single value'],
])('%s %j %s', async (format, text, message) => {
  await expect(parseDocument(format, text)).rejects.toThrow(message);
});

const nested = (depth) => `${'['.repeat(depth)}1${']'.repeat(depth)}`;
test.each(['json', 'yaml', 'toml'])('%s is limited in depth', async (format) => {
  const parse = (depth) =>
    parseDocument(format, format === 'toml' ? `a = ${nested(depth - 1)}` : nested(depth));
  await expect(parse(limits.documentDepthMax)).resolves.toBeDefined();
  for (const depth of [limits.documentDepthMax + 1, 400_000])
    await expect(parse(depth)).rejects.toThrow(/nested/);
});

const laughs = Array.from(
  { length: 30 },
  (_, i) => `a${i + 1}: &a${i + 1} [*a${i}, *a${i}]\n`,
).join('');
test.each([
  ['json', `[${'1,'.repeat(limits.documentValuesMax + 1)}]`, 'more than 100000 values'],
  ['toml', `a = [${'1,'.repeat(limits.documentValuesMax)}]`, 'more than 100000 values'],
  ['toml', `${'a.'.repeat(100_000)}a = 1`, 'nested more than'],
  ['yaml', `a0: &a0 x\n${laughs}`, 'more than 100000 values'],
  ['yaml', `a0: &a0 ${'x'.repeat(1000)}\n${laughs}`, 'the aliases expand to more than'],
])('a large document of %s is rejected (%#) @slow', async (format, text, message) => {
  await expect(parseDocument(format, text)).rejects.toThrow(message);
});

test('the event loop runs while a long YAML document is read', async () => {
  let turnCount = 0;
  await parseDocument('yaml', '- 1\n'.repeat(5000), async () => turnCount++);
  expect(turnCount).toBeGreaterThan(3);
});

test('secrets are found by name, by form and by their neighbours', () => {
  const document = {
    db: { host: 'db', password: 'one', port: 5432, url: 'postgres://app:two@db/shop' },
    apiKeys: ['three', { four: 4444 }],
    env: [
      { name: 'TOKEN', value: 'five' },
      { name: 'LEVEL', value: 'info' },
    ],
    args: ['--password', 'six', '--verbose'],
    secrets: { enabled: true },
  };
  const expected = ['one', document.db.url, 'three', 4444, 'five', 'six'];
  expect(findSecretSettings('/shop.yaml', document)).toEqual(expected);
  expect(findSecretSettings('/secrets/shop.yaml', { a: 'b' })).toEqual(['b']);
});

test('a message hides whole secrets, also escaped and transformed ones', () => {
  const issues = [
    { message: 'got "a\\"b", e and 12n; expected', isAboutSecret: false },
    { message: 'Expected /^x/ but received "lower"', isAboutSecret: true },
    { message: 'Expected /^x/ but received "other"', isAboutSecret: false },
  ];
  expect(maskMessages(issues, ['a"b', 'e', 12n, 'LOWER'])).toEqual([
    'got "(hidden)", (hidden) and (hidden); expected',
    'Expected /^x/ but received (hidden)',
    issues[2].message,
  ]);
});
