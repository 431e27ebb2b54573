import { execFileSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { ShortLivedSet } from '../../src/base/index.ts';

test('an iteration skips the items that are deleted after the set was copied', () => {
  const set = new ShortLivedSet<number>();
  for (let i = 0; i < 1000; i++) set.add(i);
  const visited = [];
  for (const item of set) {
    visited.push(item);
    set.delete(item);
    set.delete(item + 1);
  }
  expect(visited).toEqual(Array.from({ length: 500 }, (_, i) => 2 * i));
  expect([set.size, set.delete(0)]).toEqual([0, false]);
});

test('deleted items are freed without a full collection', () => {
  const program = `
    import { ShortLivedSet } from '${new URL('../../src/base/index.ts', import.meta.url)}';
    const set = new ShortLivedSet();
    gc();
    gc();
    const before = process.memoryUsage().heapUsed;
    let previous;
    for (let i = 0; i < 4000; i++) {
      const item = new Array(1000).fill(i);
      set.add(item);
      set.delete(previous);
      previous = item;
    }
    gc(true);
    console.log(String(process.memoryUsage().heapUsed - before), set.size);`;
  const flags = ['--expose-gc', '--initial-old-space-size=256', '--min-semi-space-size=16'];
  const output = execFileSync(process.execPath, [...flags, '--input-type=module', '-e', program]);
  expect(Number.parseInt(String(output), 10)).toBeLessThan(2 ** 21);
});
