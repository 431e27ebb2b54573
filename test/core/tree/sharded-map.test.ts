import { describe, expect, test, vi } from 'vitest';
import { createPrng } from '../../../src/base/index.ts';
import { type Path, path } from '../../../src/core/paths/index.ts';
import { PathMap } from '../../../src/core/tree/storage/path-map.ts';
import { ShardedMap, unshardedMax } from '../../../src/core/tree/storage/sharded-map.ts';
import { scale } from '../../support/scale.ts';

const numbered = (i: number): Path => path(`/services/${i}/address`);

function filled(count: number) {
  const map = new ShardedMap<number>();
  for (let i = 0; i < count; i++) map.set(numbered(i), i);
  return map;
}

describe('a sharded map', () => {
  test('matches a Map before and after sharding starts', () => {
    const map = filled(unshardedMax - 50);
    const model = new Map(map);
    const { below } = createPrng(1);
    let each = numbered(0);
    for (let step = 0; step < scale(20_000); step++) {
      // Often reuse the previous path.
      if (below(2) === 0)
        each = numbered(below(4) === 0 ? below(3000) : unshardedMax + below(4000));
      if (below(3) === 0) {
        map.delete(each);
        model.delete(each);
      } else {
        map.set(each, step);
        model.set(each, step);
      }
      expect([map.get(each), map.has(each)]).toEqual([model.get(each), model.has(each)]);
      expect(map.size).toBe(model.size);
      const values = [undefined, -1];
      map.fillMissing([each, each], values);
      expect(values).toEqual([model.get(each), -1]);
    }
    expect(model.size).toBeGreaterThan(unshardedMax);
    const all = [...map];
    expect(all.length).toBe(model.size);
    expect(all.filter(([at, value]) => model.get(at) !== value)).toEqual([]);
  });

  test('loses no entries during or after the move into shards @slow', () => {
    for (const count of [unshardedMax + 1000, 2 * unshardedMax + 1000]) {
      const map = filled(count);
      for (let i = 0; i < count; i += 2) map.delete(numbered(i));
      for (let i = 0; i < count; i += 4) map.set(numbered(i), -i - 1);
      const expected = (i: number) => [-i - 1, i, undefined, i][i % 4];
      const all = Array.from({ length: count }, (_, i) => i);
      expect(all.filter((i) => map.get(numbered(i)) !== expected(i))).toEqual([]);
      expect([map.size, [...map].length]).toEqual([0.75 * count, 0.75 * count]);
    }
  });

  test('writes only to small Maps once it is large @slow', () => {
    const map = filled(unshardedMax + 1);
    const set = vi.spyOn(Map.prototype, 'set');
    for (let i = 1; i <= 10_000; i++) map.set(numbered(unshardedMax + i + 1), i);
    const sizes = set.mock.contexts.slice().map((each) => (each as Map<Path, number>).size);
    set.mockRestore();
    expect(sizes.length).toBeGreaterThanOrEqual(10_000);
    expect(Math.max(...sizes)).toBeLessThan(400);
  });

  test('preserves and restores an old version of a large PathMap @slow', () => {
    const count = unshardedMax + 2000;
    let old = PathMap.empty<number>();
    for (let i = 0; i < count; i++) old = old.with(numbered(i), i);
    let newest = old;
    for (let i = 0; i < count; i++) {
      newest = i % 3 === 0 ? newest.without(numbered(i)) : newest.with(numbered(i), -1);
    }
    const wrongIn = (map: PathMap<number>) =>
      [...map.entries()].filter(([at, value]) => at !== numbered(value));
    expect([[...old.entries()].length, wrongIn(old)]).toEqual([count, []]);
    const again = old.with(numbered(count), count);
    expect([again.size, wrongIn(again)]).toEqual([count + 1, []]);
  });
});
