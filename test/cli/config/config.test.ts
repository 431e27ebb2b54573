// `doozer config` with a real node.
import { mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { limits } from '../../../src/base/index.ts';
import { useRealNode } from '../real-node.ts';

const { client, fill, read: readDirectory, run } = useRealNode();

const read = async (path) => (await client().get(path))?.buffer().toString();

function save(name, content) {
  const file = join(mkdtempSync(join(tmpdir(), 'doozer-config-')), name);
  writeFileSync(file, content);
  return file;
}

describe('apply', () => {
  test('shows the changed settings, writes once, and can be undone', async () => {
    const first = '# Shop\ndb:\n  port: 5432\nhosts: [a, b]\nold: 1\n';
    await run(['config', 'apply', '/apply.yaml', save('shop.yml', first)]);
    const before = (await client().get('/apply.yaml')).revision;
    const second = 'db: {port: "5432", tls: {}}\nhosts: [z, a, b]\n';
    const diff =
      '- db.port: 5432\n+ db.port: "5432"\n+ db.tls: {}\n+ hosts[0]: "z"\n- old: 1\nno program follows /apply.yaml, so no schema has checked it\n';

    expect(await run('config apply /apply.yaml --dry-run', second)).toMatchObject({
      status: 0,
      output: diff,
    });
    expect((await client().get('/apply.yaml')).revision).toBe(before);
    const { errors, output } = await run('config apply /apply.yaml', second);
    expect([output, await read('/apply.yaml')]).toEqual([diff, second]);
    const { revision } = await client().get('/apply.yaml');
    expect(errors).toContain(`at revision ${revision}: 2 added, 1 changed, 1 removed`);
    expect((await run('config apply /apply.yaml', second)).errors).toContain('is unchanged');
    expect((await client().get('/apply.yaml')).revision).toBe(revision);

    expect((await run('undo --last --yes')).status).toBe(0);
    expect(await read('/apply.yaml')).toBe(first);
  });

  test('hides secrets, also under a new name and at an anchor', async () => {
    await client().set('/hide.yaml', 'password: hunter2\nurl: postgres://a:hunter3@b/c');
    const text = 'pasword: hunter2\nurl: none\nx: &x hunter4\ntoken: *x\nid: 9007199254740993';
    const { output } = await run('config apply /hide.yaml --dry-run', text);
    expect(output).toContain('- password: (hidden)\n');
    const json = (await run('config apply /hide.yaml --json', text)).output;
    expect(output + json).not.toContain('hunter');
    expect(json).toContain('{"setting":"id","change":"added","value":9007199254740993}');
    expect(JSON.parse(json).changes[0]).toEqual({
      setting: 'password',
      change: 'removed',
      hidden: true,
    });
  });

  test('stores UTF-16 as UTF-8, and repairs an invalid document', async () => {
    await client().set('/repair.json', '{');
    const { errors } = await run(
      'config apply /repair.json',
      Buffer.from('\ufeff{"é": 1}', 'utf16le'),
    );
    expect(errors).toContain('the stored version was invalid');
    expect(await read('/repair.json')).toBe('{"é": 1}');
  });

  test('obeys --if-revision', async () => {
    const revision = await client().set('/guard.json', '{}');
    expect((await run('config apply /guard.json --if-revision 0', '[]')).status).toBe(1);
    expect((await run(`config apply /guard.json --if-revision ${revision}`, '[1]')).status).toBe(0);
    expect((await run(`config set /guard.json 0 2 --if-revision ${revision}`)).status).toBe(1);
    expect(await read('/guard.json')).toBe('[1]');
  });

  test.each([
    ['/no.yaml', 'a: 1\na: 2', 'standard input, line 2: the key "a" is already set'],
    ['/no.yaml', '', 'standard input: the document is empty'],
    ['/no', 'a: 1', 'ends in .json, .jsonc, .yaml, .yml or .toml'],
    ['shop.yaml /no.yaml', '', 'use: doozer config apply /no.yaml shop.yaml'],
    ['/no.yaml shop.toml', '', 'shop.toml is TOML, but programs would read /no.yaml as YAML'],
    ['/no.yaml --remove', 'a: 1', 'it is an option of "config set"'],
    ['/ctl/no.yaml', 'a: 1', 'managed by the cluster'],
  ])('rejects %s with %j', async (words, input, message) => {
    const { errors, status } = await run(`config apply ${words}`, input);
    expect(errors).toContain(message);
    expect([status > 0, await read('/no.yaml')]).toEqual([true, undefined]);
  });
});

const stored = {
  version: '1.10',
  workers: 4,
  isOn: true,
  name: 'shop',
  none: null,
  pins: ['1'],
  db: { port: 1, 'pool.size': 2 },
  'a.b': 1,
  a: { b: 2 },
};

describe('set', () => {
  const set = async (...words) => {
    await client().setJson('/set.json', stored);
    const result = await run(['config', 'set', '/set.json', ...words]);
    return { ...result, value: await client().getJson('/set.json') };
  };

  test.each([
    [['version', '1.20'], { version: '1.20' }],
    [['version', '2', '--type', 'json'], { version: 2 }],
    [['.workers', '-8'], { workers: -8 }],
    [['workers', '8', '--type', 'string'], { workers: '8' }],
    [['isOn', 'Off'], { isOn: false }],
    [['password', '12345e10'], { password: '12345e10' }],
    [['new', '007'], { new: '007' }],
    [['new', '1,'], { new: '1,' }],
    [['new', 'true'], { new: true }],
    [['new', ''], { new: '' }],
    [['new[].a', '{"b": []}'], { new: [{ a: { b: [] } }] }],
    [['none.a.404', 'x'], { none: { a: { 404: 'x' } } }],
    [['pins[]', '2'], { pins: ['1', '2'] }],
    [['pins.1', '2'], { pins: ['1', '2'] }],
    [['pins[0]', '--remove'], { pins: [] }],
    [['db.pool.size', '3'], { db: { port: 1, 'pool.size': 3 } }],
    [['["a.b"]', '3'], { 'a.b': 3 }],
    [['a\\.b', '3'], { 'a.b': 3 }],
    [['a."b"', '3'], { a: { b: 3 } }],
    [["['x.y/z'].constructor", '3'], { 'x.y/z': { constructor: 3 } }],
  ])('%j', async (words, change) => {
    const { errors, status, value } = await set(...words);
    expect([status, value]).toEqual([0, { ...stored, ...change }]);
    expect(errors).not.toContain('warning');
  });

  test.each([
    [['name', '2'], 'name stays a string; to store the value as JSON, add --type json'],
    [['version', '["a"]'], 'version stays a string'],
  ])('%j warns', async (words, message) => {
    expect(await set(...words)).toMatchObject({
      status: 0,
      errors: expect.stringContaining(message),
    });
  });

  test.each([
    [['a.b', '3'], `ambiguous; write '["a"]["b"]' or '["a.b"]'`],
    [['db.pool.max', '3'], `ambiguous; write '["db"]["pool.max"]' or '["db"]["pool"]["max"]'`],
    [['new.0', '3'], `ambiguous; write '["new"][0]' or '["new"]["0"]'`],
    [['pins', 'a,b'], 'not a list in JSON'],
    [['db/port', '2'], 'ambiguous'],
    [['workers', '1e5000'], 'too large'],
    [['pins', '1'], 'not a list in JSON'],
    [['new', '[a]'], 'not JSON'],
    [['pins[5]', 'a'], 'pins is a list of length 1'],
    [['db[]', 'a'], 'db is a mapping'],
    [['workers.max', '1'], 'workers is a single value'],
    [['db..port', '1'], 'invalid setting'],
    [['db.port\r', '1'], 'invalid setting'],
    [['', '1'], 'invalid setting'],
    [['db.port'], 'the value is missing'],
    [['db.port', '-'], 'standard input is empty'],
    [['db.prot', '--remove'], 'has no setting db.prot; did you mean db.port?'],
  ])('%j is rejected', async (words, message) => {
    const { errors, status, value } = await set(...words);
    expect(errors).toContain(message);
    expect([status > 0, value]).toEqual([true, stored]);
  });

  test('keeps comments, line ends and the byte order mark, and reads a value from standard input', async () => {
    await client().set('/crlf.yaml', '\ufeffa: 1 # one\r\nb: x\nc: 3\r\n');
    await run('config set /crlf.yaml a 1.50');
    await run('config set /crlf.yaml d -', 'no\r\n');
    expect(await read('/crlf.yaml')).toMatch(
      /^\ufeffa: 1.50 # one\r\nb: x\nc: 3\r\nd: ["']no["']\r\n$/,
    );
  });

  test('keeps a date in TOML, and says what it cannot edit', async () => {
    await client().set('/date.toml', 'from = 2030-01-01\n');
    await run('config set /date.toml from 2031-02-03');
    expect((await run('config set /date.toml to null')).errors).toContain(
      'cannot change to in place',
    );
    expect(await read('/date.toml')).toBe('from = 2031-02-03\n');
  });

  test('changes a document of the largest size @slow', async () => {
    await client().set('/largest.json', '{"a": 1}'.padEnd(limits.valueBytesMax));
    expect((await run('config set /largest.json a 2')).status).toBe(0);
    expect((await run('config set /largest.json a 10')).status).toBe(2);
    expect(await client().getJson('/largest.json')).toEqual({ a: 2 });
  });

  test('loses no concurrent change, and keeps the lease', async () => {
    const { id: lease } = await client().grant(60_000, { keep: false });
    await client().set('/race.json', '[]', { lease });
    const runs = [1, 2, 3, 4, 5].map((n) => run(`config set /race.json [] ${n}`));
    expect((await Promise.all(runs)).map(({ status }) => status)).toEqual([0, 0, 0, 0, 0]);
    expect((await client().getJson('/race.json')).sort()).toEqual([1, 2, 3, 4, 5]);
    expect((await client().get('/race.json')).lease).toBe(lease);
  });
});

test('get prints a string as it is, and anything else as JSON', async () => {
  const revision = await client().set('/get.yaml', 'a: {b: "1", id: 9007199254740993, c: []}');
  const get = async (words) => (await run(`config get /get.yaml ${words}`)).output;
  expect(await get('a.b')).toBe('1\n');
  expect(await get('a')).toBe('{\n  "b": "1",\n  "id": 9007199254740993,\n  "c": []\n}\n');
  expect(JSON.parse(await get('a.b --json'))).toEqual({ path: '/get.yaml', revision, value: '1' });
  await client().set('/get.yaml', 'a: {');
  expect((await run('config get /get.yaml')).errors).toContain('/get.yaml is invalid: line 1');
  expect((await run('config get /none.yaml')).status).toBe(1);
});

describe('in a directory', () => {
  test('an index is a position, and a list does not silently become its default', async () => {
    await fill('/list', {
      'hosts/0': 'a',
      'hosts/1/name': 'b',
      'hosts/2': 'c',
      'ids/0': 'x',
      'ids/1': 'y',
    });
    await run('config set /list hosts[0] --remove');
    await run('config set /list hosts[1] --remove');
    await run('config set /list ids.0 --remove');
    const left = { 'hosts/0/name': 'b', 'ids/1': 'y' };
    expect(await readDirectory('/list')).toEqual(left);
    expect((await run('config set /list hosts[0] --remove')).errors).toContain(
      'cannot keep an empty list',
    );
    expect((await run('config set /list ids[0] z')).errors).toContain('are not 0, 1 and so on');
    expect(await readDirectory('/list')).toEqual(left);
  });

  test('a slash separates names, also in quotes', async () => {
    await run('config set /slash/ db/port 1');
    await run('config set /slash/ ["example.com/tier"] web');
    expect(await readDirectory('/slash')).toEqual({ 'db/port': '1', 'example.com/tier': 'web' });
  });

  test('a blank causes a warning', async () => {
    const { errors } = await run(['config', 'set', '/blank/', 'key', '']);
    expect(errors).toContain('uses its default: /blank/key');
  });

  test('a path without the name of its document changes nothing', async () => {
    await fill('/documents', { 'shop.yaml': 'a: 1' });
    expect((await run('config set /documents shop.yaml new.yaml')).errors).toContain(
      'is a document',
    );
    expect((await run('config apply /documents', 'a: 2')).errors).toContain(
      'a directory with documents',
    );
    expect(await readDirectory('/documents')).toEqual({ 'shop.yaml': 'a: 1' });
  });
});
