// @slow
// Snapshot files stay packed until nearby files are written. Readers must not see any difference.
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { decodeUtf8, noLease, utf8 } from '../../../src/base/index.ts';
import { comparePaths, path } from '../../../src/core/paths/index.ts';
import { internAuthor } from '../../../src/core/tree/authors.ts';
import { ByteWriter } from '../../../src/core/tree/snapshot/bytes.ts';
import { hashPath } from '../../../src/core/tree/snapshot/hash.ts';
import {
  PackedFilesBuilder,
  packedBytesMax,
  packedPathBytesMax,
} from '../../../src/core/tree/storage/packed-files.ts';
import { PathMap } from '../../../src/core/tree/storage/path-map.ts';
import { StoredFile } from '../../../src/core/tree/storage/stored.ts';

/** A few paths are too long to pack, and in /d5 so many that their blocks are abandoned. */
const suffixOf = (i) => (i % 101 === 100 || (i % 7 === 5 && i % 2 === 0) ? '-'.repeat(2000) : '');
const numbered = (i) => path(`/d${i % 7}/n-${i % 3}/${i}${suffixOf(i)}`);
const inOrder = (count) => Array.from({ length: count }, (_, i) => numbered(i)).sort(comparePaths);
const authors = [null, internAuthor('deploy', '10.0.0.7'), internAuthor('backup', 'fe80::1')];

/** Returns test file `n`. Most are small, and some are larger than a snapshot chunk. */
function fileOf(n, bytes = n % 97 === 0 ? 70_000 : n % 40) {
  const by = authors[n % authors.length];
  return new StoredFile(utf8(`${n}`.padEnd(bytes, '-')), n + 1, n + 2, noLease, by, by ? n : 0);
}

function packed(paths) {
  const builder = new PackedFilesBuilder(true);
  for (const [n, each] of paths.entries()) {
    const { created, changed, lease, by, wallSeconds, body } = fileOf(n);
    const record = new ByteWriter();
    record.raw(utf8(each));
    for (const number of [created, changed, lease]) record.varint(number);
    // The first record of an author has its name (tag 2), and later ones refer back to it (tag 1).
    record.byte(by === null ? 0 : n < authors.length ? 2 : 1);
    if (by !== null && n < authors.length) {
      record.text(by.name);
      record.text(by.address);
    }
    if (by !== null) record.varint(wallSeconds);
    record.raw(body);
    const bytes = record.toBytes();
    const path = { bytes, offset: 0, length: each.length };
    const isPacked = body.length <= packedBytesMax && each.length <= packedPathBytesMax;
    const unpacked = isPacked ? null : { path: each, file: fileOf(n) };
    builder.add(path, fileOf(n), bytes.length, unpacked);
  }
  return builder.finish();
}

const plain = (file) => {
  if (file === undefined) return undefined;
  const { created, changed, lease, by, wallSeconds, body } = file;
  return { created, changed, lease, by, wallSeconds, body: decodeUtf8(body) };
};
const listed = (entries) => [...entries].map(([each, file]) => [each, plain(file)]);

function written(paths) {
  let map = PathMap.empty();
  for (const [n, each] of paths.entries()) map = map.with(each, fileOf(n));
  return map;
}

test('a packed map equals one built by writes', () => {
  for (const size of [0, 1, 2, 255, 256, 257, 1500]) {
    const paths = inOrder(size);
    const [map, model] = [packed(paths), written(paths)];
    expect(map.size).toBe(size);
    for (const each of [...paths, path('/d3'), path('/a'), path('/z'), path('/d1/n-1/x')]) {
      expect(plain(map.get(each))).toEqual(plain(model.get(each)));
      expect(map.nextAfter(each)).toBe(model.nextAfter(each));
    }
    expect(listed(map.entries())).toEqual(listed(model.entries()));
  }
});

test('packed maps support overwrites, deletes and inserts without changing old versions', async () => {
  const step = fc.record({ at: fc.nat({ max: 1800 }), isGone: fc.boolean(), keeps: fc.boolean() });
  await fc.assert(
    fc.property(fc.nat({ max: 1500 }), fc.array(step, { maxLength: 60 }), (size, steps) => {
      const paths = inOrder(size);
      let [map, model] = [packed(paths), written(paths)];
      const kept = [[map, model]];
      for (const { at, isGone, keeps } of steps) {
        const file = fileOf(at, 3);
        map = isGone ? map.without(numbered(at)) : map.with(numbered(at), file);
        model = isGone ? model.without(numbered(at)) : model.with(numbered(at), file);
        expect(map.size).toBe(model.size);
        if (keeps) kept.push([map, model]);
      }
      for (const [old, its] of kept) {
        const seek = numbered(steps.length);
        expect(plain(old.get(seek))).toEqual(plain(its.get(seek)));
        expect(listed(old.entries(seek))).toEqual(listed(its.entries(seek)));
        expect(old.nextAfter(seek)).toBe(its.nextAfter(seek));
        expect(old.size).toBe(its.size);
      }
    }),
    { numRuns: 30, seed: 23 },
  );
});

test('finds paths whose hashes collide', () => {
  const paths = [];
  for (let i = 0; paths.length < 700; i++) {
    const each = path(`/${i}`);
    if ((hashPath(each) & 2047) === 7) paths.push(each);
  }
  paths.sort(comparePaths);
  const map = packed(paths);
  expect(map.size).toBe(700);
  expect(listed(map.entries())).toEqual(listed(written(paths).entries()));
  for (const [n, each] of paths.entries()) expect(plain(map.get(each))).toEqual(plain(fileOf(n)));
  expect(map.get(path('/no'))).toBe(undefined);
  expect(map.without(paths[699]).size).toBe(699);
});

test('an unpacked file does not retain the bytes of its neighbours', () => {
  const paths = inOrder(200);
  const map = packed(paths).without(paths[100]);
  const buffers = new Set(paths.map((each) => map.get(each)?.body.buffer));
  const kept = [...buffers].reduce((sum, buffer) => sum + (buffer?.byteLength ?? 0), 0);
  const bytes = paths.reduce((sum, each) => sum + (map.get(each)?.body.length ?? 0), 0);
  expect(kept).toBeLessThan(1.2 * bytes + 8192);
});
