import { expect, it } from 'vitest';
import { createPrng } from '../../../../src/base/index.ts';
import { KeySorter, KeyTree } from '../../../../src/core/tree/etcd/key-tree.ts';

it('matches a sorted list while it grows and shrinks, and leaves older versions unchanged', () => {
  const { below } = createPrng(Number(process.env['RANDOM_SEED'] ?? 1));
  let tree = new KeyTree<{ key: string }>();
  const keys = new Set<string>();
  const held: [typeof tree, string[]][] = [];
  const randomKey = () => String(below(6000));
  for (let round = 0; round < 2; round++) {
    for (let i = 1; i <= 8000; i++) {
      const key = randomKey();
      const isAdded = below(5) > 0;
      tree = isAdded ? tree.with({ key }) : tree.without(key);
      keys[isAdded ? 'add' : 'delete'](key);
      if (i % 2000 === 0) held.push([tree, [...keys].sort()]);
    }
    const sorted = [...keys].sort();
    for (const key of round === 0 ? sorted.slice(10, -10) : sorted) {
      tree = tree.without(key);
      keys.delete(key);
      if (keys.size % 1500 === 0) held.push([tree, [...keys].sort()]);
    }
  }
  for (const [version, sorted] of held) {
    expect([...version].map(({ key }) => key).join()).toBe(sorted.join());
    for (let i = 0; i < 30; i++) {
      const key = randomKey();
      const rank = sorted.filter((each) => each < key).length;
      expect(version.rank(key)).toBe(rank);
      expect(version.get(key)?.key).toBe(sorted[rank] === key ? key : undefined);
      expect(version.slice(rank, rank + 40).map((it) => it.key)).toEqual(
        sorted.slice(rank, rank + 40),
      );
    }
  }
  expect(tree.size).toBe(0);
});

it.each([0, 1, 17, 257, 600])('is built from %i sorted items', (length) => {
  const items = Array.from({ length }, (_, i) => ({ key: String(1000 + i) }));
  const tree = KeyTree.fromSorted(items);
  expect(items.map(({ key }) => tree.get(key))).toEqual(items);
  expect(items.map(({ key }) => tree.rank(key))).toEqual([...items.keys()]);
  expect(items.reduce((rest, { key }) => rest.without(key), tree).size).toBe(0);
});

it('sorts keys that arrive in order, nearly in order or at random', () => {
  const { below } = createPrng(1);
  const sorter = new KeySorter<{ key: string }>();
  for (const disorder of [1, 50, 100_000]) {
    const keys = Array.from({ length: 5000 }, (_, i) => `${1e6 + i + below(disorder)}-${i}`);
    for (const key of keys) sorter.add({ key });
    expect(sorter.takeSorted().map(({ key }) => key)).toEqual(keys.sort());
  }
});
