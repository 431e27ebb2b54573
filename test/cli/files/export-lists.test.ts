import { Readable } from 'node:stream';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { parse as parseYaml } from 'yaml';
import { limits } from '../../../src/base/index.ts';
import { printers, readDocument } from '../../../src/cli/doozer/formats/document.ts';
import { arrangeLists } from '../../../src/cli/doozer/formats/lists.ts';
import { scale } from '../../support/scale.ts';
import { useRealNode } from '../real-node.ts';

const { fill, read, run } = useRealNode();
const options = { path: '/', printsLists: true };

const listEntries = (value, name) =>
  typeof value === 'string'
    ? [{ name: name.slice(1), body: new TextEncoder().encode(value) }]
    : Object.keys(value)
        .sort()
        .flatMap((key) => listEntries(value[key], `${name}/${key}`));

it.each(['json', 'yaml'] as const)('prints any document as %s with its lists', async (format) => {
  const key = fc.constantFrom('-', '00', '1', '10', '2', 'a', 'a-b', 'k'.repeat(1001));
  const { map } = fc.letrec((tie) => ({
    value: fc.oneof(
      { maxDepth: 3 },
      fc.constantFrom('', 'x', '- y', 'a\nb\n'),
      tie('list'),
      tie('map'),
    ),
    list: fc.array(tie('value'), { minLength: 1, maxLength: 12, size: 'max' }),
    map: fc.dictionary(key, tie('value'), { minKeys: 1, maxKeys: 3, noNullPrototype: true }),
  }));
  const print = await printers[format]();
  const property = fc.property(map, async (document) => {
    const entries = listEntries(document, '');
    const arranged = arrangeLists(Readable.from(entries), options, () => undefined);
    const text = (await Readable.from(print(arranged, () => undefined)).toArray()).join('');
    expect(format === 'json' ? JSON.parse(text) : parseYaml(text)).toEqual(document);
    const source = { sourceName: 'f', bytes: Buffer.from(text), format: null };
    const { files } = await readDocument(source, { pathPrefix: '' });
    expect(files).toEqual(new Map(entries.map(({ body, name }) => [name, body])));
  });
  await fc.assert(property, { numRuns: scale(100) });
});

it('prints a list as a map by default, and says so', async () => {
  await fill('/plain', { 'a/0': 'x', 'a/1/0': 'y', 'ids/1': 'z' });
  const { errors, output } = await run('export /plain');
  expect(JSON.parse(output)).toEqual({ a: { 0: 'x', 1: { 0: 'y' } }, ids: { 1: 'z' } });
  expect(errors).toMatch(/^doozer: warning: .* --lists: \/plain\/a\/1, \/plain\/a\n$/);
  expect(await run('export /plain/a --format yaml --lists')).toMatchObject({
    output: expect.stringContaining('"0": x\n"1":\n  - "y"\n'),
    errors: expect.stringMatching(/export its parent with --lists: \/plain\/a\n$/),
  });
  expect((await run('export /plain --format env')).errors).toBe('');
  expect((await run('export /plain --format env --lists')).status).toBe(127);
});

it.each([
  [['a/0', 'a/2'], { a: { 0: 'x', 2: 'x' } }, /gaps.*\/a\n$/],
  [['a/0', 'a/b'], { a: { 0: 'x', b: 'x' } }, /^$/],
  [['a/404', 'b/0'], { a: { 404: 'x' }, b: ['x'] }, /^$/],
  [['header/raft_term', 'kvs/0'], { header: { raft_term: 'x' }, kvs: { 0: 'x' } }, /etcdctl/],
])('prints a map for %j, which imports to the same files', async (names, document, warning) => {
  const path = `/maps/${names.join().replaceAll('/', '')}`;
  await fill(path, Object.fromEntries(names.map((name) => [name, 'x'])));
  const { errors, output } = await run(`export ${path} --lists`);
  expect([JSON.parse(output), errors]).toEqual([document, expect.stringMatching(warning)]);
  await run(`import ${path}-copy`, output);
  expect(await read(`${path}-copy`)).toEqual(await read(path));
});

it('buffers no more than its limit, and then prints a map', async () => {
  const body = new Uint8Array(limits.exportListBytesMax / 10);
  const names = Array.from({ length: 30 }, (_, i) => `a/${i}/0`).sort();
  let pendingCount = 0;
  async function* entries() {
    for (const name of names) {
      expect(++pendingCount).toBeLessThanOrEqual(10);
      yield { name, body };
    }
  }
  const [printed, warnings] = [[], []];
  for await (const { isItem, name } of arrangeLists(entries(), options, (text) =>
    warnings.push(text),
  )) {
    pendingCount--;
    printed.push([name, isItem]);
  }
  expect(printed).toEqual(names.map((name) => [name, [false, false, true]]));
  expect(warnings).toEqual([expect.stringMatching(/exceed \d+ bytes: \/a$/)]);
});
