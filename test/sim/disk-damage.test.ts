// @slow
import { describe, expect, test } from 'vitest';
import { flipBit, loseDirectoryEntry, truncateSnapshot } from '../../sim/disk/damage.ts';
import { must } from '../../src/base/index.ts';
import { DiskBench, filled, sector } from './disk-bench.ts';

describe('damage to durable data', () => {
  const createBench = async (seed: number): Promise<DiskBench> => {
    const bench = new DiskBench(seed);
    await bench.durable('node', filled(40, 1));
    await bench.durable('state', filled(40, 2));
    await bench.durable('log/00000001.seg', filled(600, 3));
    await bench.durable('snapshots/1-1.snap', filled(600, 4));
    await bench.durable('snapshots/2-1.snap', filled(600, 5));
    await bench.durable('log/prepared', filled(600, 0));
    return bench;
  };
  const image = (bench: DiskBench) =>
    bench.paths().map((path) => [path, [...must(bench.peek(path), 'the file exists')]] as const);

  test('flips exactly one bit, permanently, in any file that holds data', async () => {
    const files = new Set<string>();
    for (let seed = 1; seed <= 40; seed++) {
      const bench = await createBench(seed);
      const before = new Map(image(bench));
      expect(flipBit(bench.sim)).not.toBe(null);
      bench.powerCut();
      const changed = image(bench).flatMap(([path, bytes]) =>
        bytes.flatMap((byte, i) => {
          const bits = byte ^ (before.get(path)?.[i] ?? 0);
          return bits === 0 ? [] : [{ path, bits }];
        }),
      );
      expect(changed).toHaveLength(1);
      for (const { path, bits } of changed) {
        expect(Math.log2(bits) % 1).toBe(0);
        files.add(path);
      }
    }
    expect(files.size).toBe(5);
    expect(files.has('log/prepared')).toBe(false);
  });

  test('removes a directory entry permanently', async () => {
    const bench = await createBench(1);
    const before = bench.paths();
    const lost = must(loseDirectoryEntry(bench.sim), 'a file was lost');
    bench.powerCut();
    expect(before.filter((path) => !bench.paths().includes(path))).toEqual([
      lost.replace('the name ', ''),
    ]);
  });

  test('truncates the latest snapshot', async () => {
    const bench = await createBench(2);
    expect(truncateSnapshot(bench.sim)).toContain('snapshots/2-1.snap');
    bench.powerCut();
    expect(bench.peek('snapshots/2-1.snap')?.length).toBeLessThan(600);
    expect(bench.peek('snapshots/1-1.snap')).toHaveLength(600);
    expect(truncateSnapshot(new DiskBench(1).sim)).toBe(null);
  });

  test('misdirects a write to another location and leaves the intended one unchanged', async () => {
    let otherFile = 0;
    for (let seed = 1; seed <= 60; seed++) {
      const bench = await createBench(seed);
      const before = image(bench);
      const file = must(
        await bench.done(bench.disk.open('log/00000001.seg', 'write')),
        'the file exists',
      );
      bench.sim.misdirectNext();
      await bench.done(file.write(0, [filled(16, 9)]));
      await bench.done(file.sync());
      const after = new Map(image(bench));
      const nines = [...after].flatMap(([path, bytes]) =>
        bytes.flatMap((byte, i) => (byte === 9 ? [`${path} ${i - (i % sector)}`] : [])),
      );
      if (bench.sim.counts.misdirected === 0) continue;
      expect(nines).toHaveLength(16);
      expect(new Set(nines).size).toBe(1);
      expect(nines).not.toContain('log/00000001.seg 0');
      if (!nines[0]?.startsWith('log/')) otherFile++;
      for (const [path, bytes] of before) expect(after.get(path)).toHaveLength(bytes.length);
    }
    expect(otherFile).toBeGreaterThan(0);
  });
});
