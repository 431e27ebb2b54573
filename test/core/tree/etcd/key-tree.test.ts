import { expect, it } from 'vitest';
import { compareText, createPrng } from '../../../../src/base/index.ts';
import {
  comparePaths,
  createEtcdPathComparer,
  etcdKeyToPath,
} from '../../../../src/core/paths/index.ts';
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

const compareWalk = (a: string, b: string) => comparePaths(etcdKeyToPath(a), etcdKeyToPath(b));

it.each([
  ['byte order', 'abc/-0 \xff', null, compareText],
  ['a walk order close to byte order', 'abcdefghijklm0', createEtcdPathComparer, compareWalk],
  ['a walk order far from byte order', 'abc/-0 \xff', createEtcdPathComparer, compareWalk],
])('writes batches in %s without changing earlier trees @slow', (_, alphabet, order, compare) => {
  const { below } = createPrng(Number(process.env['RANDOM_SEED'] ?? 1));
  const randomKey = () =>
    Array.from({ length: 1 + below(5) }, () => alphabet[below(alphabet.length)]).join('');
  type Item = { key: string; round: number };
  const held = [{ tree: new KeyTree<Item>([], order), items: new Map<string, Item>() }];
  for (let round = 0; round < 24; round++) {
    // A rejected entry's tree is discarded.
    const base = held.at(round % 4 === 3 ? -2 : -1)!;
    const [items, batch] = [new Map(base.items), {}];
    let { tree } = base;
    for (let left = below(800); left > 0; left--) {
      const item = { key: randomKey(), round };
      expect(tree.locate(item.key).item).toBe(items.get(item.key));
      const isAdded = below(8) > 0;
      tree = isAdded ? tree.with(item, batch) : tree.without(item.key);
      if (isAdded) items.set(item.key, item);
      else items.delete(item.key);
    }
    held.push({ tree, items });
  }
  for (const { tree, items } of held) {
    const sorted = [...items.values()].sort((a, b) => compare(a.key, b.key));
    expect(JSON.stringify([...tree])).toBe(JSON.stringify(sorted));
    expect(sorted.filter(({ key }, i) => tree.rank(key) !== i)).toEqual([]);
  }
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
