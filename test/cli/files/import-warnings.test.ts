// @slow
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { limits } from '../../../src/base/index.ts';
import { useRealNode } from '../real-node.ts';

const { read, run } = useRealNode();
const directory = mkdtempSync(join(tmpdir(), 'doozer-import-'));
afterAll(() => rmSync(directory, { recursive: true }));

let importCount = 0;

/** Imports into a new directory, from standard input unless there is a `name`. */
async function importText(text, { name = '', flags = [] } = {}) {
  const path = `/t${++importCount}`;
  const file = join(directory, name);
  if (name) writeFileSync(file, text);
  const { errors, status } = await run(['import', path, name ? file : '-', ...flags], text);
  const warnings = errors.match(/(?<=^doozer: warning: ).*/gm) ?? [];
  return { errors, file, files: await read(path), path, status, warnings };
}

describe('what a directory cannot keep', () => {
  it.each([
    ['json', '{"a": [], "b": [{}], "c": null, "d/e": 1, "f": "null"}'],
    ['yaml', 'a: []\nb: [{}]\nc: null\nd/e: 1\nf: "null"'],
  ])('is named in one warning for %s', async (format, text) => {
    const { files, path, warnings } = await importText(text);
    expect(files).toEqual({ c: 'null', 'd/e': '1', f: 'null' });
    expect(warnings).toEqual([
      `a directory cannot keep empty lists (a), empty maps (b/0), nulls (c), keys with a slash (d/e); to store the document as it is, pipe it to: doozer config apply ${path}.${format}`,
    ]);
  });

  it('includes every null of YAML, with three examples', async () => {
    const { warnings } = await importText('a:\nb: ~\nc: NULL\nd: !!null x\ne: {f}\ng: !!str null');
    expect(warnings[0]).toContain('keep nulls (a, b, c and 2 more)');
  });

  it.each([
    ['{}', []],
    ['A__B=\nC=null', []],
    ['{"a/b": 1}', ['--escape-keys']],
    ['[{"key": "a/b", "flags": 0, "value": ""}]', ['--nest']],
  ])('is nothing in %j', async (text, flags) => {
    expect(await importText(text, { flags })).toMatchObject({ status: 0, warnings: [] });
  });

  it('comes with a command that a shell reads', async () => {
    const { file, path, warnings } = await importText('a: []', { name: "it's $my shop.yml" });
    const [, words] = warnings[0].split('run: doozer ');
    expect(execFileSync('sh', ['-c', `printf '%s|' ${words}`]).toString()).toBe(
      `config|apply|${path}.yml|${file}|`,
    );
  });

  it.each([
    ['several documents', 'a: []\n---\nb: 1', ['--document', '1']],
    ['duplicate keys', 'a: []\na: [1]', ['--force']],
    ['a properties file', 'a/b=1', ['--format', 'properties']],
    ['a large document', `{"a": []}${' '.repeat(limits.valueBytesMax)}`, []],
  ])('comes without a command for %s', async (_, text, flags) => {
    const { errors } = await importText(text, { flags });
    expect(errors).toContain('cannot keep');
    expect(errors).not.toContain('config apply');
  });
});

describe('a duplicate key', () => {
  const firsts = ['"x"', '""', '[]', '{}', '["x"]', '{"x": 1}'];
  const seconds = ['"y"', '[]', '{}', '[[], "y"]', '{"y": 1}'];
  const pairs = firsts.flatMap((first) => seconds.map((second) => [first, second]));

  it.each(pairs)('with %s and %s is reported with both lines', async (first, second) => {
    const isError =
      (first === '"x"' && second.includes('y')) ||
      (second === '"y"' && first !== '[]' && first !== '{}');
    for (const text of [`{"a": ${first},\n"a": ${second}}`, `a: ${first}\na: ${second}`]) {
      const { errors, status } = await run('import /twice --dry-run', text);
      expect(status).toBe(2);
      expect(errors).toMatch(
        isError ? /line 2: .*line 1|line 1: .*line 2/ : 'repeats "a" (lines 1 and 2);',
      );
    }
  });

  it('names only the outermost, and merges two sections with --force', async () => {
    const text = 'db:\n  p: {a: 1}\nx: 2\ndb:\n  p: {b: 3}';
    expect((await importText(text)).errors).toContain('repeats "db" (lines 1 and 4);');
    const { files } = await importText(text, { flags: ['--force'] });
    expect(files).toEqual({ 'db/p/a': '1', 'db/p/b': '3', x: '2' });
  });

  it('is found in a merged mapping, but an override is none', async () => {
    expect((await importText('a:\n  <<: {b: 1, b: 2}')).errors).toContain('repeats "b" (line 2)');
    const { warnings } = await importText('a: &a {l: [1]}\nb: {<<: [*a, *a], l: [2]}\nc: *a');
    expect(warnings).toEqual([]);
  });
});

describe('--escape-keys', () => {
  const flags = ['--escape-keys'];

  it('rejects an export, which needs no flag', async () => {
    const first = await importText('{"Sign in": 1, "é": 2, "": 3, "a=b": 4, "a=41": 5}', { flags });
    expect(first.warnings).toEqual([]);
    const { output } = await run(`export ${first.path}`);
    expect(await importText(output, { flags })).toMatchObject({
      status: 2,
      errors: expect.stringMatching(
        /: "=", "=C3=A9", "Sign=20in", "a=3D41", "a=3Db"; .* without --escape-keys/,
      ),
    });
    expect(await importText(output)).toMatchObject({ files: first.files, warnings: [] });
  });
});

describe('TOML', () => {
  const name = 'app.toml';

  it('keeps values as they are written, except for digits that only TOML reads', async () => {
    const text = `n = [1_000, 0b11, 0xdead_BEEF, 0o17, +1.0_5e3, 9223372036854775807, true]
      when = 1979-05-27T07:32:00-08:00
      db.host = 'a_\\b' # note
      [[s]]
      p = { q.r = "\\u00e9" }
      [[s]]
      [s.t]
      u = """\nx\ny"""`;
    const numbers = ['1000', '3', '0xdeadBEEF', '0o17', '+1.05e3', '9223372036854775807', 'true'];
    const { files, warnings } = await importText(text, { name });
    expect(warnings).toEqual([]);
    expect(files).toEqual({
      ...Object.fromEntries(numbers.map((value, index) => [`n/${index}`, value])),
      when: '1979-05-27T07:32:00-08:00',
      'db/host': 'a_\\b',
      's/0/p/q/r': 'é',
      's/1/t/u': 'x\ny',
    });
  });

  it('replaces an array of tables', async () => {
    await run('import /tables --format toml', '[[s]]\na = 1\n[[s]]\na = 2');
    await run('import /tables --format toml --prune-lists', '[[s]]\na = 3');
    expect(await read('/tables')).toEqual({ 's/0/a': '3' });
  });

  it('names what a directory cannot keep', async () => {
    const { errors } = await importText('[a.b]\nc = []\nd = -inf\n[a]\n[e]', { name });
    expect(errors).toContain('keep empty lists (a/b/c), empty maps (e), inf and nan (a/b/d);');
  });

  it.each([
    ['[a]\nb = text', 'line 2: invalid TOML: expected a value; put text in quotes'],
    ['[a]\nb = 1\n[a]', 'line 3: invalid TOML: defining a key multiple times'],
    ['[a]\n"b c" = 1', 'line 2: the key "b c" contains " "'],
  ])('names the line of the mistake in %j', async (text, message) => {
    for (const options of [{ name }, {}])
      expect(await importText(text, options)).toMatchObject({
        status: 2,
        errors: expect.stringContaining(message),
      });
  });

  it.each([
    [name, 'a = [1]\nb = 2', { 'a/0': '1', b: '2' }, null],
    [name, 'a = "x"', { a: 'x' }, null],
    ['', 'a = [1]', {}, 'choose with --format toml or --format env'],
    ['', 'A=[1]', { A: '[1]' }, null],
    ['', 'a = 1\n[b]\nc = 2', { a: '1', 'b/c': '2' }, null],
    ['', '[b]\nc=2', { 'b/c': '2' }, null],
  ])('reads the file "%s" with %j', async (file, text, files, error) => {
    const result = await importText(text, { name: file });
    expect(result.files).toEqual(files);
    expect(result.errors).toContain(error ?? 'imported');
  });

  it('rejects a .toml file that is not TOML', async () => {
    expect((await importText('A=two', { name })).status).toBe(2);
  });
});
