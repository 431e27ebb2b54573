/** A node with more items or children than this is split. */
const nodeSizeMax = 32;
/** The history retains a copy of a node for most changes, so full nodes would cost more memory. */
const builtNodeSize = 16;

const binaryKey = /[^ -~]/;

type Keyed = { readonly key: string };

/** Negative if `other` precedes the key of one search. `null` compares their bytes, without a call. */
type Comparer = ((other: string) => number) | null;
type Order = ((key: string) => NonNullable<Comparer>) | null;

/** No node is empty, except the root of an empty tree. */
type Node<T> = readonly T[] | Branch<T>;

/**
 * Identifies a series of writes whose intermediate trees are not retained. Each write modifies the
 * branches that the earlier ones copied. Branches refer to this object, so it must be empty.
 */
export type WriteBatch = Record<string, never>;

/** Where a key is in one tree, or would be inserted. */
type Position<T> = {
  readonly item: T | undefined;
  /** The index in each node, from the root to the leaf. */
  readonly indexes: readonly number[];
  /** The nearest keys or separators on either side, if the key is missing. */
  readonly lowerKey: string | undefined;
  readonly upperKey: string | undefined;
};

class Branch<T> {
  children: Node<T>[];
  /** Separator `i` is above the keys of child `i`, and at most the first key of child `i + 1`. */
  separatorKeys: readonly string[];
  /** The number of items in the subtree. */
  length: number;
  /** Only the writes of this batch may modify the branch. */
  readonly batch: WriteBatch | null;

  constructor(
    children: Node<T>[],
    separatorKeys: readonly string[],
    length: number,
    batch: WriteBatch | null = null,
  ) {
    this.children = children;
    this.separatorKeys = separatorKeys;
    this.length = length;
    this.batch = batch;
  }
}

/**
 * An immutable set of items, sorted by key: a B+ tree in which a write copies one node per level.
 * Branches store their sizes, so counting a range takes logarithmic time. Deletes remove empty
 * nodes but do not merge small ones, which never makes the tree deeper. Only the intermediate
 * trees of a `WriteBatch` change.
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

  /** Like `get`, but also returns the position, so that `withAt` needs no second search. */
  locate(key: string): Position<T> {
    const order = this.#order;
    if (order === null) return locate(this.#root, key, null);
    if (binaryKey.test(key)) return locate(this.#root, key, order(key));
    // Comparing bytes takes less than half as long, and usually leads a text key to the same position.
    const guess = locate(this.#root, key, null);
    if (guess.item !== undefined) return guess;
    const { lowerKey, upperKey } = guess;
    const isCorrect =
      (lowerKey === undefined || order(key)(lowerKey) <= 0) &&
      (upperKey === undefined || order(key)(upperKey) > 0);
    return isCorrect ? guess : locate(this.#root, key, order(key));
  }

  /**
   * Returns a tree with `item`, which replaces any item with the same key. It invalidates the other
   * trees that were derived since the first write of `batch`.
   */
  with(item: T, batch: WriteBatch | null = null): KeyTree<T> {
    return this.withAt(this.locate(item.key), item, batch);
  }

  /** Like `with`, given the position of the item's key in this tree. */
  withAt(position: Position<T>, item: T, batch: WriteBatch | null): KeyTree<T> {
    const root = insert(this.#root, 0, position, item, batch);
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

/** `Array.prototype.with` takes a third longer. */
function replaced<T>(items: readonly T[], at: number, item: T): T[] {
  const copy = items.slice();
  copy[at] = item;
  return copy;
}

function locate<T extends Keyed>(root: Node<T>, key: string, compare: Comparer): Position<T> {
  // An empty array would grow to 17 elements at once.
  const indexes = [0, 0, 0, 0, 0];
  let lowerKey: string | undefined;
  let upperKey: string | undefined;
  let node = root;
  let depth = 0;
  while (node instanceof Branch) {
    const { children, separatorKeys } = node;
    const at = findChild(node, key, compare);
    if (at > 0) lowerKey = separatorKeys[at - 1];
    if (at < separatorKeys.length) upperKey = separatorKeys[at];
    indexes[depth++] = at;
    node = children[at] as Node<T>;
  }
  const at = findItem(node, key, compare);
  if (at > 0) lowerKey = (node[at - 1] as T).key;
  if (at < node.length) upperKey = (node[at] as T).key;
  indexes[depth] = at;
  return { item: upperKey === key ? node[at] : undefined, indexes, lowerKey, upperKey };
}

/** The result may be too wide by one, and the caller must then split it. */
function insert<T extends Keyed>(
  node: Node<T>,
  depth: number,
  position: Position<T>,
  item: T,
  batch: WriteBatch | null,
): Node<T> {
  const at = position.indexes[depth] as number;
  const isNew = position.item === undefined;
  if (!(node instanceof Branch))
    return isNew ? node.toSpliced(at, 0, item) : replaced(node, at, item);
  const { children, separatorKeys, length } = node;
  const child = insert(children[at] as Node<T>, depth + 1, position, item, batch);
  const isCopied = batch !== null && node.batch === batch;
  const branch = isCopied ? node : new Branch(children.slice(), separatorKeys, length, batch);
  if (isNew) branch.length++;
  if (width(child) <= nodeSizeMax) branch.children[at] = child;
  else {
    const [left, bound, right] = split(child);
    branch.children = children.toSpliced(at, 1, left, right);
    branch.separatorKeys = separatorKeys.toSpliced(at, 0, bound);
  }
  return branch;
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
  if (child.length > 0) {
    // Otherwise the separator would keep the deleted key in memory.
    const isSeparator = at > 0 && separatorKeys[at - 1] === key;
    const separators = isSeparator ? separatorKeys.with(at - 1, firstKey(child)) : separatorKeys;
    return new Branch(replaced(children, at, child), separators, length);
  }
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
