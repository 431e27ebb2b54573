/** A node with more items or children than this is split. */
const nodeSizeMax = 32;
/** The history retains a copy of a node for most changes, so full nodes would cost more memory. */
const builtNodeSize = 16;

type Keyed = { readonly key: string };

/** Negative if `other` precedes the key of one search. `null` compares their bytes, without a call. */
type Comparer = ((other: string) => number) | null;
type Order = ((key: string) => Comparer) | null;

/** No node is empty, except the root of an empty tree. */
type Node<T> = readonly T[] | Branch<T>;

class Branch<T> {
  readonly children: readonly Node<T>[];
  /** `bounds[i]` is above the keys of child `i`, and at most the first key of child `i + 1`. */
  readonly separatorKeys: readonly string[];
  /** The number of items in the subtree. */
  readonly length: number;

  constructor(children: readonly Node<T>[], separatorKeys: readonly string[], length: number) {
    this.children = children;
    this.separatorKeys = separatorKeys;
    this.length = length;
  }
}

/**
 * An immutable set of items, sorted by key: a B+ tree in which a write copies one node per level.
 * Branches store their sizes, so counting a range takes logarithmic time. Deletes remove empty
 * nodes but do not merge small ones, which never makes the tree deeper.
 */
export class KeyTree<T extends Keyed> {
  readonly #root: Node<T>;
  readonly #order: Order;

  constructor(root: Node<T> = [], order: Order = null) {
    this.#root = root;
    this.#order = order;
  }

  /** Builds a tree in linear time. The keys must be strictly ascending. */
  static fromSorted<T extends Keyed>(items: readonly T[], order: Order = null): KeyTree<T> {
    let nodes: Node<T>[] = divide(items);
    while (nodes.length > 1) nodes = divide(nodes).map(createBranch);
    return new KeyTree(nodes[0], order);
  }

  get size(): number {
    return this.#root.length;
  }

  get(key: string): T | undefined {
    const compare = this.#order?.(key) ?? null;
    let node = this.#root;
    while (node instanceof Branch) node = node.children[findChild(node, key, compare)] as Node<T>;
    const item = node[findItem(node, key, compare)];
    return item?.key === key ? item : undefined;
  }

  /** Returns the number of items before `key`. */
  rank(key: string): number {
    return this.#countBefore(key, this.#order?.(key) ?? null);
  }

  /** Returns the number of keys that pass `test`. These must precede all others. */
  countWhile(test: (key: string) => boolean): number {
    return this.#countBefore('', (key) => (test(key) ? -1 : 1));
  }

  #countBefore(key: string, compare: Comparer): number {
    let node = this.#root;
    let rank = 0;
    while (node instanceof Branch) {
      const { children } = node;
      const at = findChild(node, key, compare);
      for (let i = 0; i < at; i++) rank += (children[i] as Node<T>).length;
      node = children[at] as Node<T>;
    }
    return rank + findItem(node, key, compare);
  }

  /** Returns the items with a rank in [from, to). */
  slice(from: number, to: number): T[] {
    const items: T[] = [];
    collect(this.#root, from, to, items);
    return items;
  }

  *[Symbol.iterator](): Generator<T, void> {
    for (let at = 0; at < this.size; at += 256) yield* this.slice(at, at + 256);
  }

  /** Returns a tree with `item`, which replaces any item with the same key. */
  with(item: T): KeyTree<T> {
    const root = insert(this.#root, item, this.#order?.(item.key) ?? null);
    if (width(root) <= nodeSizeMax) return new KeyTree(root, this.#order);
    const [left, bound, right] = split(root);
    return new KeyTree(new Branch([left, right], [bound], root.length), this.#order);
  }

  without(key: string): KeyTree<T> {
    let root = remove(this.#root, key, this.#order?.(key) ?? null);
    while (root instanceof Branch && root.children.length <= 1) root = root.children[0] ?? [];
    return new KeyTree(root, this.#order);
  }
}

const divide = <T>(items: readonly T[]): T[][] =>
  Array.from({ length: Math.ceil(items.length / builtNodeSize) }, (_, i) =>
    items.slice(i * builtNodeSize, (i + 1) * builtNodeSize),
  );

const firstKey = <T extends Keyed>(node: Node<T>): string =>
  node instanceof Branch ? firstKey(node.children[0] as Node<T>) : (node[0] as T).key;

function createBranch<T extends Keyed>(children: Node<T>[]): Branch<T> {
  const length = children.reduce((sum, child) => sum + child.length, 0);
  return new Branch(children, children.slice(1).map(firstKey), length);
}

const width = <T>(node: Node<T>): number =>
  node instanceof Branch ? node.children.length : node.length;

function findChild(
  { separatorKeys }: Pick<Branch<never>, 'separatorKeys'>,
  key: string,
  compare: Comparer = null,
): number {
  let low = 0;
  let high = separatorKeys.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    const separator = separatorKeys[middle] as string;
    if (compare === null ? key < separator : compare(separator) > 0) high = middle;
    else low = middle + 1;
  }
  return low;
}

/** Returns the index of the first item that is not before `key`. */
export function findItem(items: readonly Keyed[], key: string, compare: Comparer = null): number {
  let low = 0;
  let high = items.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    const other = (items[middle] as Keyed).key;
    if (compare === null ? other < key : compare(other) < 0) low = middle + 1;
    else high = middle;
  }
  return low;
}

function collect<T>(node: Node<T>, from: number, to: number, into: T[]): void {
  if (!(node instanceof Branch)) {
    const end = Math.min(to, node.length);
    for (let i = Math.max(0, from); i < end; i++) into.push(node[i] as T);
    return;
  }
  let before = 0;
  for (const child of node.children) {
    if (before >= to) return;
    if (before + child.length > from) collect(child, from - before, to - before, into);
    before += child.length;
  }
}

/** `Array.prototype.with` takes several times as long on Node 20. */
function replaced<T>(items: readonly T[], at: number, item: T): T[] {
  const copy = items.slice();
  copy[at] = item;
  return copy;
}

/** The result may be too wide by one, and the caller must then split it. */
function insert<T extends Keyed>(node: Node<T>, item: T, compare: Comparer): Node<T> {
  if (!(node instanceof Branch)) {
    const at = findItem(node, item.key, compare);
    return node[at]?.key === item.key ? replaced(node, at, item) : node.toSpliced(at, 0, item);
  }
  const { children, separatorKeys } = node;
  const at = findChild(node, item.key, compare);
  const old = children[at] as Node<T>;
  const child = insert(old, item, compare);
  const length = node.length + child.length - old.length;
  if (width(child) <= nodeSizeMax)
    return new Branch(replaced(children, at, child), separatorKeys, length);
  const [left, bound, right] = split(child);
  return new Branch(
    children.toSpliced(at, 1, left, right),
    separatorKeys.toSpliced(at, 0, bound),
    length,
  );
}

function split<T extends Keyed>(node: Node<T>): [Node<T>, string, Node<T>] {
  const half = nodeSizeMax >>> 1;
  if (!(node instanceof Branch)) {
    return [node.slice(0, half), (node[half] as T).key, node.slice(half)];
  }
  const { children, separatorKeys } = node;
  const left = children.slice(0, half);
  const length = left.reduce((sum, child) => sum + child.length, 0);
  return [
    new Branch(left, separatorKeys.slice(0, half - 1), length),
    separatorKeys[half - 1] as string,
    new Branch(children.slice(half), separatorKeys.slice(half), node.length - length),
  ];
}

function remove<T extends Keyed>(node: Node<T>, key: string, compare: Comparer): Node<T> {
  if (!(node instanceof Branch)) {
    const at = findItem(node, key, compare);
    return node[at]?.key === key ? node.toSpliced(at, 1) : node;
  }
  const { children, separatorKeys } = node;
  const at = findChild(node, key, compare);
  const old = children[at] as Node<T>;
  const child = remove(old, key, compare);
  if (child === old) return node;
  const length = node.length - 1;
  if (child.length > 0) return new Branch(replaced(children, at, child), separatorKeys, length);
  return new Branch(
    children.toSpliced(at, 1),
    separatorKeys.toSpliced(Math.max(0, at - 1), 1),
    length,
  );
}

const sorterChunkMax = 1024;

/** Sorts items with distinct keys as they arrive. It is fastest if they are nearly in order. */
export class KeySorter<T extends Keyed> {
  readonly #chunks: T[][] = [[]];
  /** As in a `Branch`. */
  readonly #separatorKeys: string[] = [];

  add(item: T): void {
    const { key } = item;
    const separatorKeys = this.#separatorKeys;
    const isInLast = key >= (separatorKeys.at(-1) ?? '');
    const nth = isInLast ? separatorKeys.length : findChild({ separatorKeys }, key);
    const chunk = this.#chunks[nth] as T[];
    if ((chunk.at(-1)?.key ?? '') < key) chunk.push(item);
    else chunk.splice(findItem(chunk, key), 0, item);
    if (chunk.length < sorterChunkMax) return;
    const upper = chunk.splice(sorterChunkMax >>> 1);
    this.#chunks.splice(nth + 1, 0, upper);
    separatorKeys.splice(nth, 0, (upper[0] as T).key);
  }

  /** Removes and returns all items. */
  takeSorted(): T[] {
    this.#separatorKeys.length = 0;
    const items: T[] = [];
    for (const chunk of this.#chunks.splice(0, Number.POSITIVE_INFINITY, [])) items.push(...chunk);
    return items;
  }
}
