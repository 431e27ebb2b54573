import { expect, test, vi } from 'vitest';
import { createPrng, limits } from '../../../src/base/index.ts';
import { encodeSnapshot } from '../../../src/core/tree/index.ts';
import {
  findIncompleteFiles,
  IncomingSnapshot,
  toPortableSnapshot,
} from '../../../src/server/values/index.ts';
import { scale } from '../../support/scale.ts';
import { StoreBench, toSource } from './support.ts';

const text = (n) => String(n).padEnd(100, '.');

test.each([1, 2, 3, 4].slice(0, scale(4)))(
  'power cuts during snapshots and cleaning lose nothing (seed %i)',
  async (seed) => {
    const { below } = createPrng(seed);
    const bench = await StoreBench.create(seed);
    await bench.done(bench.checkpoint());
    for (let round = 0; round < 30; round++) {
      let isDone = false;
      void bench.checkpoint().then(() => {
        isDone = true;
      });
      for (let i = 0; i < 25; i++) {
        if (below(10) > 0) bench.set(`/f/${below(50)}`, text(below(1e9)));
        else bench.set(`/etcd/${below(3)}=`, text(below(1e9)).padEnd(256));
        if (below(3) === 0) await bench.pass(below(3));
        if (below(60) > 0) continue;
        bench.powerCut();
        await bench.restart();
        expect(await bench.isIntact()).toBe(true);
        isDone = true;
      }
      await bench.until(() => isDone);
    }
    expect(bench.sim.counts.valueFilesRemoved).toBeGreaterThan(10);
  },
);

test('random overwrites leave less than twice the live bytes, and move each byte at most once @slow', async () => {
  const { below } = createPrng(1);
  const bench = await StoreBench.create();
  for (let i = 0; i < 300; i++) bench.set(`/f/${i}`, text(i));
  for (let round = 0; round < 50; round++) {
    for (let i = 0; i < 30; i++) bench.set(`/f/${below(300)}`, text(i));
    await bench.done(bench.checkpoint());
    expect(bench.values.counts().fileBytes).toBeLessThan(2 * 300 * 100);
  }
  expect(bench.sim.counts.valuesWritten).toBeLessThan(300 + 2 * 50 * 30);
  expect(await bench.isIntact()).toBe(true);
});

test('on a full disk new values stay in memory, and a snapshot frees the dead ones', async () => {
  const bench = await StoreBench.create();
  bench.sim.capacityBytes = 2500;
  for (let i = 0; i < 60; i++) bench.set(`/f/${i}`, text(i));
  await expect(bench.done(bench.checkpoint())).rejects.toMatchObject({ code: 'ERR_DISK_FAILED' });
  expect(bench.stored).toBeNull();
  for (let i = 0; i < 55; i++) bench.set(`/f/${i}`, '');
  await bench.done(bench.checkpoint());
  expect([bench.sim.usedBytes, await bench.isIntact()]).toEqual([0, true]);
  bench.values.resumeAdoption();
  await bench.done(bench.checkpoint());
  bench.powerCut();
  await bench.restart();
  expect([bench.sim.usedBytes, await bench.isIntact()]).toEqual([500, true]);
});

test('runs of files on disk and of packed files stay in order after a restart', async () => {
  const bench = await StoreBench.create();
  for (let i = 0; i < 1800; i++) bench.set(`/f/${1000 + i}`, i % 900 < 600 ? 'large' : 's');
  await bench.done(bench.checkpoint());
  await bench.restart();
  for (let i = 0; i < 1800; i += 7) {
    bench.set(`/f/${1000 + i}x`, 'new');
    bench.apply({ kind: 'delete', path: `/f/${1000 + i}`, guard: -1 });
  }
  await bench.done(bench.checkpoint());
  expect(await bench.isIntact()).toBe(true);
});

test('a snapshot finishes while values arrive faster than the disk takes them', async () => {
  const bench = await StoreBench.create();
  bench.set('/a', 'first');
  const done = bench.checkpoint();
  for (let i = 0; i < 300 && bench.stored === null; i++) {
    bench.set('/a', 'x'.repeat(1000));
    await bench.pass(0.5);
  }
  expect(bench.stored).not.toBeNull();
  await bench.done(done);
});

async function withEvictedValue() {
  const bench = await StoreBench.create();
  bench.set('/a', 'first');
  await bench.done(bench.values.sealFiles());
  return { bench, file: bench.file('/a') };
}

test('a deleted file stays readable for the grace period, and while it is held', async () => {
  const { bench, file } = await withEvictedValue();
  bench.set('/a', '');
  await bench.done(bench.checkpoint());
  expect(bench.paths()).toEqual([]);
  await bench.values.files.closeDeleted(limits.valueFileGraceMs - 1);
  const release = bench.values.hold();
  await bench.values.files.closeDeleted(limits.valueFileGraceMs);
  expect(await bench.done(bench.read(file))).toBe('first');
  release();
  await bench.values.files.closeDeleted(limits.valueFileGraceMs);
  await expect(bench.done(bench.read(file))).rejects.toMatchObject({ code: 'ERR_COMPACTED' });
});

async function overwrite(bench: StoreBench, value: string): Promise<void> {
  bench.set('/a', value);
  await bench.done(bench.values.sealFiles());
  await bench.done(bench.checkpoint());
  await bench.done(bench.values.files.closeDeleted(limits.valueFileGraceMs));
}

test('a reader holds its values where they have moved, no later ones, and none if space is short', async () => {
  const { bench, file } = await withEvictedValue();
  const { files } = bench.values;
  bench.values.hold();
  files.holds.limitTo(bench.tree.state.revision);
  bench.values.move(file, Buffer.from('first'));
  for (let n = 0; n < 5; n++) await overwrite(bench, text(n));
  expect(files.heldBytes).toBe(2 * 'first'.length);
  expect(await bench.done(bench.read(file))).toBe('first');
  await bench.done(files.closeDeleted(limits.shortSpaceGraceMs, true));
  expect(files.heldBytes).toBe(0);
  await expect(bench.done(bench.read(file))).rejects.toThrow(/freed its disk space; read again/);
});

test('the reader of a snapshot holds only its files, and can retry if space was short', async () => {
  const { bench } = await withEvictedValue();
  const { files } = bench.values;
  await bench.done(bench.checkpoint());
  const open = () => toPortableSnapshot(toSource(bench.stored.bytes), bench.values);
  const [early, late] = [await open(), await open()];
  for (let n = 0; n < 5; n++) await overwrite(bench, text(n));
  expect(files.heldBytes).toBe('first'.length);
  expect(Buffer.from(await bench.done(early.read(0, early.sizeBytes))).includes('first')).toBe(
    true,
  );
  await bench.done(files.closeDeleted(limits.shortSpaceGraceMs, true));
  await expect(bench.done(late.read(0, 10))).rejects.toMatchObject({ code: 'ERR_OVERLOADED' });
  expect(files.list().filter(({ handle }) => handle === null)).toEqual([]);
});

test('the values of an incoming snapshot bypass the cache', async () => {
  const bench = await StoreBench.create(1, { valueCacheBytes: 10_000 });
  for (let i = 0; i < 5; i++) bench.set(`/f/${i}`, text(i));
  const incoming = new IncomingSnapshot(bench.values, Infinity);
  for (const chunk of encodeSnapshot(bench.model.state)) await bench.done(incoming.push(chunk));
  bench.tree.state = incoming.decoder.finish();
  await bench.done(incoming.finish());
  expect([bench.values.counts().cachedBytes, bench.file('/f/1').isLoaded]).toEqual([0, false]);
  expect(await bench.done(bench.read(bench.file('/f/1')))).toBe(text(1));
});

test('loads that start together read a value once', async () => {
  const { bench, file } = await withEvictedValue();
  expect(await bench.done(Promise.all([bench.read(file, false), bench.read(file)]))).toEqual([
    'first',
    'first',
  ]);
  expect(bench.values.counts().reads).toBe(1);
});

test('V1: a value without a copy on disk must not be evicted', async () => {
  const { bench, file } = await withEvictedValue();
  file.source = null;
  expect(() => bench.values.withBodies([file], [new Uint8Array(5)], () => {})).toThrow('V1: ');
});

test('V2: a value is read only through a load, which verifies it', async () => {
  const { bench, file } = await withEvictedValue();
  expect(() => file.body).toThrow('V2: ');
  bench.sim.directoryTree.find(file.source.path).flipBit(2, 1);
  await expect(bench.done(bench.read(file))).rejects.toMatchObject({ code: 'ERR_DISK_CORRUPT' });
});

test('reports a value file that has disappeared, once', async () => {
  const { bench, file } = await withEvictedValue();
  const check = () => bench.done(findIncompleteFiles(bench.values.files));
  expect(await check()).toEqual([]);
  await bench.done(bench.disk.remove(file.source.path));
  expect((await check()).map(({ path }) => path)).toEqual([file.source.path]);
  expect(await check()).toEqual([]);
});

test('V3: a file that is still being written must not be deleted', async () => {
  const bench = await StoreBench.create();
  bench.set('/a', 'first');
  await expect(bench.values.files.delete(bench.file('/a').source, 0)).rejects.toThrow('V3: ');
});

test('the stored sample of format 4 is written and read', async () => {
  const bench = await StoreBench.create();
  bench.set('/a', 'native');
  const [replaced, live] = ['replaced', 'live'].map((text) => text.padEnd(256));
  bench.set('/etcd/k=', replaced);
  bench.set('/etcd/k=', live);
  await bench.done(bench.checkpoint());
  expect(bench.text('values/00000001.val')).toBe(`native${replaced}${live}`);
  expect(
    Buffer.from(bench.stored.bytes)
      .toString('hex')
      .match(/.{1,80}/g),
  ).toMatchInlineSnapshot(`
    [
      "045700000005060100040110434343434343434343434343434343430100056c6f63616ce8076480",
      "01808040a08d068008e80780b8992980088080800400000000000000000000000001052f6d61726b",
      "0000000303008080400000020100000000270000c0010000000000000006000000b71d88c0c78869",
      "9ab9e6a86e4d7b3b9d9802a5c0022f61010100002d0000c0010000000601000000010000f2c617f5",
      "846af45b83447bc46f3902d81e271cbc082f657463642f6b3d020300000a000000052f6d61726b04",
      "0400000100000000190000800100000006000000000100007f3ea258022f6b020202010000070000",
      "00022f6b030102021000000024f774f1c64201f4ab6efe19f2ef9ca5",
    ]
  `);
  bench.powerCut();
  await bench.restart();
  expect(await bench.done(bench.read(bench.file('/etcd/k=')))).toBe(live);
  expect(await bench.isIntact()).toBe(true);
});

test('values that wait for the disk share one write', async () => {
  const bench = await StoreBench.create(1, { valueFileBytesMin: 2 ** 20 });
  bench.set('/first', text(0));
  await bench.done(bench.values.flush());
  const write = vi.spyOn(bench.file('/first').source.handle, 'write');
  for (let i = 0; i < 50; i++) bench.set(`/f/${i}`, text(i));
  await bench.done(bench.values.flush());
  expect(write.mock.calls.map(([, bodies]) => bodies.length)).toEqual([1, 49]);
  await bench.done(bench.checkpoint());
  bench.powerCut();
  await bench.restart();
  expect(await bench.isIntact()).toBe(true);
});
