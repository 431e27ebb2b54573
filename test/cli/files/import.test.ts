import { execFileSync } from 'node:child_process';
import { parseEnv } from 'node:util';
import { parse as parseDotenv } from 'dotenv';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import {
  type FormatName,
  formatOfFile,
  printers,
  readDocument,
} from '../../../src/cli/doozer/formats/document.ts';
import { envMarkers, yamlMarkers } from '../../../src/cli/doozer/formats/export-markers.ts';
import { anyText } from '../../support/any-text.ts';
import { scale } from '../../support/scale.ts';
import { numbered, useRealNode } from '../real-node.ts';

const { client, fill, read, run } = useRealNode();
const formats = ['json', 'yaml', 'env'] as const;

async function parse(input: string | Uint8Array, format: FormatName | null = null, options = {}) {
  const document = { sourceName: 'f', bytes: Buffer.from(input), format };
  const { files } = await readDocument(document, { pathPrefix: '/', ...options });
  return Object.fromEntries(
    [...files].map(([path, body]) => [path.slice(1), Buffer.from(body).toString()]),
  );
}

describe('reading a document', () => {
  const values = { a: '007', b: '1e3', c: 'no', 'd/e': '12345678901234567890', f: 'é\nz' };
  const documents = [
    '// note\n{"a": "007", "b": 1e3, "c": "no",\n"d": {"e": 12345678901234567890}, "f": "é\\nz",}\n',
    '# note\na: 007\nb: 1e3\nc: no\nd:\n  e: 12345678901234567890\nf: |-\n  é\n  z\n',
    '# note\na=007\nexport b = 1e3  \nc=no # note\n\nd__e=12345678901234567890\nf="é\nz"\n',
  ];

  it.each(documents)('keeps values as text, however Windows saves the file (%#)', async (text) => {
    const windows = `\ufeff${text.replaceAll('\n', '\r\n')}`;
    for (const input of [text, windows, Buffer.from(windows, 'utf16le')])
      expect(await parse(input)).toEqual(values);
  });

  it('follows the aliases, merge keys and lists of YAML', async () => {
    const text = 'a: &a {x: 1, y: [2, ~]}\nb:\n  <<: *a\n  y:\n';
    expect(await parse(text)).toEqual({
      'a/x': '1',
      'a/y/0': '2',
      'a/y/1': '~',
      'b/x': '1',
      'b/y': '',
    });
  });

  it('reads a properties file as Java does', async () => {
    const text = '! note\na.b = See issue #5 \nc:"x"\nd caf\\u00e9\\\n   s\ne__f=C:\\\\t\\t\ng';
    expect(await parse(text, formatOfFile('Application.PROPERTIES'))).toEqual({
      'a.b': 'See issue #5 ',
      c: '"x"',
      d: 'cafés',
      e__f: 'C:\\t\t',
      g: '',
    });
    await expect(parse('a=1\nb=C:\\users', 'properties')).rejects.toThrow('line 2: \\u needs four');
  });

  it.each([
    ['yaml', '---\na: 1\n---\n# none\n---\na: 2\n---\n'],
    ['properties', 'a=1\n#---\na=2\n#---\n'],
  ] as const)('selects one of several %s documents', async (format, text) => {
    expect(await parse(text, format, { documentNumber: 2 })).toEqual({ a: '2' });
    await expect(parse(text, format)).rejects.toThrow('one of the 2 with --document');
    await expect(parse(text, format, { documentNumber: 3 })).rejects.toThrow('no document 3');
  });

  it('ignores an empty document', async () => {
    expect(await parse('a: 1\n---\n')).toEqual({ a: '1' });
  });

  it('reports all invalid keys at once, or escapes them', async () => {
    const text = '$schema: 1\nr:\n  /api: 2\n  /api/**: {a: 3, b: 4}\n"": 5\né=: 6';
    await expect(parse(text)).rejects.toThrow(
      /4 invalid keys.*--escape-keys.*\n.*line 1.*\n.*line 4.*\n.*line 5.*\n.*line 6.*$/,
    );
    expect(await parse(text, null, { escapesKeys: true })).toEqual({
      '=24schema': '1',
      'r/=2Fapi': '2',
      'r/=2Fapi=2F=2A=2A/a': '3',
      'r/=2Fapi=2F=2A=2A/b': '4',
      '=': '5',
      '=C3=A9=3D': '6',
    });
  });

  it('reads the keys that etcdctl prints, except those with a lease', async () => {
    const text = `{"header":{"cluster_id":14841639068965178418,"revision":4,"raft_term":2},"kvs":[
      {"key":"L2EvYg==","version":1,"value":"b25l"},{"key":"Yw==","version":1},
      {"key":"L2Q=","value":"eA==","lease":7587869753155676165}],"count":3}`;
    for (const input of [text, text.replace(/:(\d+)/g, ':"$1"')])
      expect(await parse(input)).toEqual({ 'a/b': 'one', c: '' });
    expect(await parse(text, null, { pathPrefix: '/etcd/' })).toEqual({
      'etcd/a/b=': 'one',
      'etcd/~c=': '',
    });
  });

  it.each([
    ['{"a": 1\n"b": 2}', 'line 2: invalid JSON: a comma is missing'],
    ['{\n"a": "C:\\dir"}', 'line 2: invalid JSON: a string contains an invalid escape'],
    ['{\n“a”: 1}', 'line 2: invalid JSON: strings need straight double quotes'],
    ['{"a": 1,\n"a": 2}', 'line 2: "a" is already set on line 1'],
    ['{"a":\n{"$base64": "AA!="}}', 'line 2: the value is not valid base64: it contains "!"'],
    ['{"a": "\\ud800"}', 'line 1: the value contains half of a surrogate pair'],
    ['["a"]', 'line 1: expected an object'],
    ['a: 1\nmy key: 2', 'line 2: the key "my key" contains " " (U+0020)'],
    ['a:\n\tb: 1', 'line 2: invalid YAML: Tabs are not allowed'],
    ['a: 1\n---\nb: 1', 'line 3: there is a second document; choose one of the 2 with --document'],
    ['a: 1\nb: !!binary AAA', 'line 2: the value is not valid base64: it is truncated'],
    ['a: &x\n  b: *x', 'line 2: the alias *x is inside its own anchor'],
    ['a: 1\nb:\u00a02\nc: 3', 'line 2: a no-break space follows the colon'],
    ['a: !secret x', 'line 1: the tag !secret is not supported'],
    ['A=1\nB 2', 'line 2: expected NAME=VALUE'],
    ['A=1\nB="x\nC="y"', 'line 2: the quote " is not closed'],
    ['A=pass#word', 'line 1: "#" may start a comment'],
    ['A=1\nA__B=2', 'line 2: /A cannot be a directory, because line 1'],
    ['# nothing\n', 'f is empty'],
  ])('rejects %j', async (text, message) => {
    await expect(parse(text)).rejects.toThrow(message);
  });
});

it.each(formats)('reads back any value that it printed as %s', async (format) => {
  const piece = fc.constantFrom(
    ...' \t\n\n\r\'"`\\n#$:-=aé\x1a\x85\ufeff\u2028\u00a0',
    'no',
    '007',
    '# doozer:base64',
    envMarkers.start,
    ' '.repeat(131),
    yamlMarkers.start,
  );
  const text = fc.oneof(fc.string({ unit: piece }), anyText());
  const body = fc.oneof(
    text.map((one) => Buffer.from(one)),
    fc.uint8Array().map((one) => Buffer.from(one)),
  );
  const print = await printers[format]();
  const property = fc.property(body, body, async (first, second) => {
    const entries = [
      { name: 'd/1/a', body: first },
      { name: 'no', body: second },
    ];
    let printed = '';
    for await (const part of print(
      (async function* () {
        yield* entries;
      })(),
      () => undefined,
    ))
      printed += part;
    const { files } = await readDocument(
      { sourceName: 'f', bytes: Buffer.from(printed), format: null },
      { pathPrefix: '/' },
    );
    expect(
      [...files].map(([path, bytes]) => ({ name: path.slice(1), body: Buffer.from(bytes) })),
    ).toEqual(entries);
  });
  await fc.assert(property, { numRuns: scale(300) });
});

describe('doozer export and import', () => {
  it.each(formats)('copy a directory as %s, except for files with a lease', async (format) => {
    const odd = format === 'env' ? {} : { '@:~/,': '', ['k'.repeat(1100)]: 'long' };
    await fill(`/${format}/a`, {
      ...odd,
      ['__proto__']: 'x',
      'b/..': Uint8Array.of(0, 255),
      'b-c': '1.0',
    });
    const files = await read(`/${format}/a`, 'hex');
    await run(`put /${format}/a/leased x --ttl 1h`);
    const { errors, output } = await run(`export /${format}/a --format ${format} --allow base64`);
    expect(errors).toContain('omitted 1 file with a lease');
    expect(await run(`import /${format}/b`, output)).toMatchObject({ status: 0 });
    expect(await read(`/${format}/b`, 'hex')).toEqual(files);
  });

  it('shows a diff for --dry-run, and deletes files only for --prune', async () => {
    const before = { same: '1', changed: '2', file: '3', old: '4' };
    await fill('/prune', before);
    const input = 'same: 1\nchanged: 5\nfile: {x: 6}';
    expect(await run('import /prune', input)).toMatchObject({
      status: 2,
      errors: expect.stringContaining('delete it first'),
    });
    expect((await run('import /prune --prune --dry-run', input)).output).toBe(
      '- /prune/file "3"\n- /prune/changed "2"\n+ /prune/changed "5"\n+ /prune/file/x "6"\n- /prune/old "4"\n',
    );
    expect(await run('import /prune --prune', '')).toMatchObject({ status: 2 });
    expect(await read('/prune')).toEqual(before);
    const same = await client().get('/prune/same');
    await run('put /prune/leased x --ttl 1h');
    expect((await run('import /prune --prune', input)).errors).toContain(
      'doozer: imported: 1 added, 1 changed, 2 deleted, 1 unchanged\n',
    );
    expect(await read('/prune')).toEqual({ same: '1', changed: '5', 'file/x': '6', leased: 'x' });
    expect(await client().get('/prune/same')).toEqual(same);
  });

  it('replaces a list, and keeps the other files', async () => {
    await run('import /list', 'admins: [a, b, c]\nhosts: [{a: 1, b: 2}]\nnone: [1]');
    await run('import /list', 'ids: {0: x}');
    await run('import /list --prune-lists', 'admins: [a]\nids: {1: y}');
    await run(
      'import /list --prune-lists --allow item-fields',
      '{"hosts": [{"a": 1}], "none": []}',
    );
    expect(await read('/list')).toEqual({
      'admins/0': 'a',
      'hosts/0/a': '1',
      'ids/0': 'x',
      'ids/1': 'y',
    });
  });

  const importList = (path, users, flags = '') =>
    run(`import ${path} ${flags}`.trim(), JSON.stringify({ users }));

  it.each([
    ['put', (path) => fill(`${path}/users`, { 0: 'a', 1: 'b', 2: 'c' })],
    ['a-map', (path) => run(`import ${path}`, 'tags: [x]\nusers: {0: a, 1: b, 2: c}')],
    ['an-id', (path) => run(`import ${path}/users/7`, 'tags: [x]')],
    ['a-name', (path) => fill(`${path}/users`, { default: 'a' })],
    [
      'a-later-put',
      async (path) => {
        await importList(path, ['a', 'b']);
        await run(`put ${path}/users/1 c`);
      },
    ],
  ])('writes no list over the files of %s, without --merge or --prune', async (name, write) => {
    const path = `/over-${name}`;
    await write(path);
    const before = await read(path);
    for (const flags of ['', '--dry-run', '--yes --force'])
      expect(await importList(path, ['admin'], flags)).toMatchObject({
        status: 2,
        errors: expect.stringMatching(
          /nothing was written.*(--prune-lists|--allow item-fields).*--merge/,
        ),
      });
    expect((await run(`config apply ${path}`, 'users: [admin]')).status).toBe(2);
    expect(await read(path)).toEqual(before);
    expect((await importList(path, ['admin'], '--merge')).status).toBe(0);
    expect(await read(path)).toEqual({ ...before, 'users/0': 'admin' });
    expect((await importList(path, ['admin'], '--prune')).status).toBe(0);
    expect(await read(path)).toEqual({ 'users/0': 'admin' });
  });

  it('shortens an imported list that has empty items and changed keys', async () => {
    await importList('/shorter', [{}, { old: 1 }, ...Array(150).fill({ old: 2 })]);
    await importList('/shorter', [{}, { new: 1 }, { new: 2 }], '--prune-lists --allow item-fields');
    expect((await importList('/shorter', [{}, { new: 3 }], '--prune-lists')).status).toBe(0);
    expect(await read('/shorter')).toEqual({ 'users/1/new': '3' });
  });

  it.each([
    ['/guess', 'a.b=See issue #5', '--format properties'],
    ['/twice', 'a: {b: 1}\na: {c: 2}', '--allow ambiguous-input'],
    ['/shop.yaml', 'a: 1', '--allow document-name'],
    ['/failed', '[]', '--allow failed-input'],
  ])('imports into %s the doubtful %j only with %s', async (path, input, flag) => {
    expect(await run(`import ${path}`, input)).toMatchObject({
      status: 2,
      errors: expect.stringContaining(flag),
    });
    expect(await read(path)).toEqual({});
    expect((await run(`import ${path} ${flag}`, input)).status).toBe(0);
  });

  it('prints .env values that a shell reads, and warns about those that a reader may not', async () => {
    const text = { A: "it's-$ecret", B: `{"name":"O'Brien"}`, C: 'C:\\temp\\', D: "`id`'\n'" };
    await fill('/shell', { ...text, E: Uint8Array.of(0) });
    const { errors, output } = await run('export /shell --format env --allow base64');
    const script = `${output}printf '%s|' "$A" "$B" "$C" "$D"`;
    expect(execFileSync('sh', ['-c', script]).toString()).toBe(`${Object.values(text).join('|')}|`);
    expect(parseDotenv(output).C).toBe(text.C);
    expect(errors).toMatch(/dotenv.*: A, B, C, D\n.*base64.*: E\n$/);
  });

  it('prints a large .env export that is read by line, by word or as a script @slow', async () => {
    const values = { A: '1', B: 'x'.repeat(40_000), C: 'two' };
    await fill('/words', values);
    const { output } = await run('export /words --format env');
    for (const parseOther of [parseDotenv, parseEnv])
      expect(parseOther(output)).toMatchObject(values);
    for (const reader of [
      'while IFS== read -r k v; do export "$k=$v"; done',
      'while IFS= read -r line; do export "$line"; done',
      'export $(xargs)',
      'eval $(cat)',
      'eval "$(cat)"',
    ]) {
      const printed = execFileSync('sh', ['-ec', `${reader}; echo $A $B $C`], { input: output });
      expect(printed.toString(), reader).toBe(`${Object.values(values).join(' ')}\n`);
    }
    for (const format of ['env', 'properties'] as const)
      expect(await parse(output, format)).toEqual(values);
  });

  it('reads a .env export with the blank markers of 0.4.0 only if it is complete', async () => {
    const cut = `${' '.repeat(131)}\nA=1\n`;
    expect(await parse(`${cut}${' '.repeat(139)}\n`)).toEqual({ A: '1' });
    await expect(parse(cut)).rejects.toThrow('incomplete export');
  });

  it('omits a file that a script copied from a .env marker', async () => {
    await fill('/marker', { A: '1', DOOZER_EXPORT_START: '1' });
    expect(await run('export /marker --format env')).toEqual({
      status: 0,
      output: 'A=1\n',
      errors: expect.stringMatching(/omitted.*: DOOZER_EXPORT_START/),
    });
  });

  it('warns only if the import needs several transactions', async () => {
    expect((await run('import /fits', JSON.stringify(numbered(128)))).errors).not.toContain(
      'not atomic',
    );
    expect((await run('import /many', JSON.stringify(numbered(129)))).errors).toContain(
      'not atomic',
    );
    expect(await read('/many')).toEqual(numbered(129));
  });
});

describe('doozer backup put', () => {
  const line = '{"path":"/restored/a","lease":0,"bodyBase64":"eA=="}';

  it.each([
    [line.replace('eA==', 'e*=='), 'the value is not valid base64'],
    [line.replace('"lease":0,', ''), '"lease" is missing'],
    [line.slice(0, -1), 'invalid JSON: a closing "}" is missing'],
  ])('names the line and the cause for %s', async (bad, cause) => {
    const result = await run('backup put', `${line}\n${bad}\n`);
    expect(result).toMatchObject({
      status: 2,
      errors: expect.stringContaining(`line 2: ${cause}`),
    });
    expect(await read('/restored')).toEqual({});
  });

  it('reads the UTF-16 that PowerShell writes', async () => {
    await run(
      'backup put',
      Buffer.from(`\ufeff${line.replace('restored', 'utf16')}\r\n`, 'utf16le'),
    );
    expect(await read('/utf16')).toEqual({ a: 'x' });
  });
});

describe('a key that also has keys below it', () => {
  const consul = (values) =>
    JSON.stringify(
      Object.entries(values).map(([key, text]) => ({ key, flags: 0, value: btoa(text) })),
    );

  it('is omitted with a warning if it is empty', async () => {
    const input = consul({ 'app/db/host': 'h', 'app/db': '', app: '', other: '' });
    const { errors, status } = await run('import /empty --nest', input);
    expect([status, await read('/empty')]).toEqual([0, { 'app/db/host': 'h', other: '' }]);
    expect(errors).toMatch(
      /omitted the empty values of directories: \/empty\/app\/db.* \/empty\/app/,
    );
  });

  it('is stored under the name that the error suggests', async () => {
    const input = consul({ app: '', 'app/db': 'main', 'app/db/host': 'h' });
    const refused = await run('import /full --nest', input);
    expect([refused.status, await read('/full')]).toEqual([2, {}]);
    const [option] = /--directory-value \w+/.exec(refused.errors);
    expect((await run(`import /full --nest ${option}`, input)).status).toBe(0);
    expect(await read('/full')).toEqual({
      'app/_value': '',
      'app/db/_value': 'main',
      'app/db/host': 'h',
    });
  });

  it('is also stored if it is the directory of the import', async () => {
    await run('import /top --directory-value v', consul({ top: '1', 'top/b': '2' }));
    expect(await read('/top')).toEqual({ v: '1', b: '2' });
  });

  it.each([
    ['v', { a: '1', 'a/v': '2' }, 'already has /taken/a/v'],
    ['v', { a: '1', 'a/v/w': '2' }, 'already has /taken/a/v'],
    ['v/w', { a: '1' }, 'expected a file name'],
  ])('cannot be stored as %s in %j', async (name, values, message) => {
    const { errors } = await run(`import /taken --nest --directory-value ${name}`, consul(values));
    expect([errors, await read('/taken')]).toEqual([expect.stringContaining(message), {}]);
  });
});
