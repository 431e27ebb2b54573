// The cache file of a large configuration, to which changes are appended.
import { chmodSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeEach, expect, onTestFinished, test } from 'vitest';
import { createPrng } from '../../../src/base/index.ts';
import { ConfigCache } from '../../../src/client/config/cache/cache.ts';
import { privateFiles } from '../../../src/client/connect/private-files.ts';
import { collectWarnings } from '../warnings.ts';

let file: string;
let writes: { kind: string; length: number }[];
let warnings: string[];
let seed = 0;
beforeEach(() => {
  const directory = mkdtempSync(join(tmpdir(), 'doozer-cache-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  [file, writes, warnings] = [join(directory, 'cache'), [], collectWarnings()];
});

const record = (kind) => (path, text) => {
  writes.push({ kind, length: text.length });
  return privateFiles[kind](path, text);
};

async function open({ cluster = 'one', ...more } = {}) {
  const disk = { ...privateFiles, append: record('append'), replace: record('replace'), ...more };
  const paths = { path: '/t/*', ownPath: '/t' };
  const prng = createPrng(++seed);
  const cache = new ConfigCache({ ...paths, disk, file, getClusterId: () => cluster, prng });
  await cache.load();
  return cache;
}

/** Returns 20 files of 4 KB. `changes` has other revisions by index, where 0 is a deletion. */
const createFiles = (changes = {}) =>
  Array.from({ length: 20 }, (_, i) => {
    const revision = changes[i] ?? 1;
    return { path: `/t/${i}`, revision, body: Buffer.from(`${i} ${revision}`.padEnd(4000)) };
  }).filter(({ revision }) => revision > 0);

const summarise = (files) =>
  files.map(({ body, path, revision }) => `${path} ${revision} ${body}`.trim()).sort();
const expectStored = async (changes, options = {}) =>
  expect(summarise((await open(options)).snapshot.files)).toEqual(summarise(createFiles(changes)));
const listKinds = () => writes.map(({ kind }) => kind);

test('writes bytes in proportion to the changes, and at most doubles', async () => {
  const cache = await open();
  await cache.write(createFiles());
  const { size } = statSync(file);
  for (let revision = 2; revision < 52; revision++) {
    await cache.write(createFiles({ 3: revision, 4: revision % 2 }));
    expect(statSync(file).size).toBeLessThan(2.01 * size);
  }
  await expectStored({ 3: 51 });
  const written = writes.slice(1).reduce((sum, { length }) => sum + length, 0);
  expect(written).toBeLessThan((50 * 3.5 * size) / 20);
  expect(warnings).toEqual([]);
});

test('writes nothing at a start without changes, and notices a reused revision', async () => {
  await (await open()).write(createFiles());
  const cache = await open();
  await cache.write(createFiles());
  await cache.write(createFiles().with(0, { path: '/t/0', revision: 1, body: Buffer.from('x') }));
  expect(listKinds()).toEqual(['replace', 'append']);
});

test('has the previous state wherever a crash cuts a write, and is repaired by the next', async () => {
  const cache = await open();
  for (const changes of [{}, { 1: 2 }]) await cache.write(createFiles(changes));
  const { size } = statSync(file);
  await cache.write(createFiles({ 1: 3, 2: 3, 5: 0 }));
  const whole = readFileSync(file);
  for (const end of [size, size + 1, size + 6000, whole.length - 2, whole.length - 1])
    for (const crashed of [whole.subarray(0, end), Buffer.from(whole).fill(0, end)]) {
      writeFileSync(file, crashed);
      await expectStored({ 1: 2 });
      await (await open()).write(createFiles({ 7: 4 }));
      await expectStored({ 7: 4 });
    }
  expect(warnings).toEqual([]);
});

test('two processes write each change once, also after one has replaced the file', async () => {
  const caches = [await open(), await open()];
  for (const revision of [1, 2, 3])
    for (const cache of caches) await cache.write(createFiles({ 0: revision }));
  expect(listKinds()).toEqual(['replace', 'replace', 'append', 'append']);
  await expectStored({ 0: 3 });
});

test.each([
  ['appends', { 1: 2 }],
  ['replaces the file', Array(20).fill(2)],
])('mixes no states if another process %s just before a write', async (_, changes) => {
  const other = await open();
  await other.write(createFiles());
  let raceCount = 0;
  const append = async (path, text) => {
    const isFirst = raceCount++ === 0;
    if (isFirst) await other.write(createFiles(changes));
    await privateFiles.append(path, text);
    if (isFirst) await expectStored(changes);
  };
  await (await open({ append })).write(createFiles({ 2: 3 }));
  await expectStored({ 2: 3 });
});

test('opens a large cache of version 1, and then extends it', async () => {
  const files = createFiles().map(({ body, path, revision }) => ({
    name: path.slice(2),
    revision,
    base64: body.toString('base64'),
  }));
  const content = { doozerConfigCache: 1, cluster: 'one', path: '/t/*', files };
  writeFileSync(file, `${JSON.stringify(content)}\n`, { mode: 0o600 });
  await expectStored({});
  const cache = await open();
  for (const revision of [2, 3]) await cache.write(createFiles({ 0: revision }));
  expect(listKinds()).toEqual(['replace', 'append']);
});

test.each([
  ['was deleted', () => rmSync(file), {}],
  ['others may read', () => chmodSync(file, 0o644), {}],
  ['is of another cluster', () => {}, { cluster: 'two' }],
])('replaces a file that %s', async (_, change, options) => {
  await (await open()).write(createFiles());
  const cache = await open(options);
  change();
  await cache.write(createFiles({ 0: 2 }));
  await expectStored({ 0: 2 }, options);
  expect([listKinds(), statSync(file).mode & 0o777]).toEqual([['replace', 'replace'], 0o600]);
});
