/** Sorts after every key, because keys are latin1 strings. */
export const afterAllKeys = '\u0100';

/** A node of a treap that is ordered by start and end. */
type RangeNode<T> = {
  readonly start: string;
  readonly end: string;
  readonly value: T;
  readonly priority: number;
  /** The highest end in this subtree. A search skips the subtree if its key is not below that. */
  endMax: string;
  left: RangeNode<T> | null;
  right: RangeNode<T> | null;
};

type Subtree<T> = RangeNode<T> | null;

/**
 * Maps single keys and half-open key ranges to values, and finds those that contain a key without
 * testing each one. An `end` of `null` means the single key `start`.
 */
export class RangeIndex<T> {
  readonly #valueBySingleKey = new Map<string, T>();
  readonly #random: () => number;
  #root: Subtree<T> = null;

  /** @param random  returns the priorities that keep the tree balanced, whatever ranges clients choose. */
  constructor(random: () => number) {
    this.#random = random;
  }

  get(start: string, end: string | null): T | undefined {
    if (end === null) return this.#valueBySingleKey.get(start);
    let node = this.#root;
    while (node !== null && (node.start !== start || node.end !== end)) {
      node = isBefore(start, end, node) ? node.left : node.right;
    }
    return node?.value;
  }

  /** Adds a range that is not in the index yet. */
  add(start: string, end: string | null, value: T): void {
    if (end === null) {
      this.#valueBySingleKey.set(start, value);
      return;
    }
    const priority = this.#random();
    const node = { start, end, value, priority, endMax: end, left: null, right: null };
    this.#root = insert(this.#root, node);
  }

  delete(start: string, end: string | null): void {
    if (end === null) this.#valueBySingleKey.delete(start);
    else this.#root = remove(this.#root, start, end);
  }

  /** Returns the values of all keys and ranges that contain `key`. */
  findAllContaining(key: string): T[] {
    const exact = this.#valueBySingleKey.get(key);
    const found = exact === undefined ? [] : [exact];
    collect(this.#root, key, found);
    return found;
  }
}

const isBefore = <T>(start: string, end: string, node: RangeNode<T>): boolean =>
  start === node.start ? end < node.end : start < node.start;

function collect<T>(root: Subtree<T>, key: string, found: T[]): void {
  for (let node = root; node !== null && key < node.endMax; node = node.right) {
    collect(node.left, key, found);
    if (key < node.start) return;
    if (key < node.end) found.push(node.value);
  }
}

function setChildren<T>(node: RangeNode<T>, left: Subtree<T>, right: Subtree<T>): RangeNode<T> {
  node.left = left;
  node.right = right;
  node.endMax = node.end;
  if (left !== null && left.endMax > node.endMax) node.endMax = left.endMax;
  if (right !== null && right.endMax > node.endMax) node.endMax = right.endMax;
  return node;
}

function insert<T>(root: Subtree<T>, node: RangeNode<T>): RangeNode<T> {
  if (root === null) return node;
  if (isBefore(node.start, node.end, root)) {
    const child = insert(root.left, node);
    if (child.priority <= root.priority) return setChildren(root, child, root.right);
    return setChildren(child, child.left, setChildren(root, child.right, root.right));
  }
  const child = insert(root.right, node);
  if (child.priority <= root.priority) return setChildren(root, root.left, child);
  return setChildren(child, setChildren(root, root.left, child.left), child.right);
}

function remove<T>(root: Subtree<T>, start: string, end: string): Subtree<T> {
  if (root === null) return null;
  if (root.start === start && root.end === end) return merge(root.left, root.right);
  return isBefore(start, end, root)
    ? setChildren(root, remove(root.left, start, end), root.right)
    : setChildren(root, root.left, remove(root.right, start, end));
}

function merge<T>(left: Subtree<T>, right: Subtree<T>): Subtree<T> {
  if (left === null || right === null) return left ?? right;
  return left.priority > right.priority
    ? setChildren(left, left.left, merge(left.right, right))
    : setChildren(right, merge(left, right.left), right.right);
}
