import type { Glob, Path } from '../paths/index.ts';

/** Lengths of the substrings that serve as keys, longest first. */
const gramLengths = [8, 4, 2, 1] as const;

type Bucket<T> = {
  readonly items: Set<T>;
  /**
   * The number of the last look-up that returned this bucket. It avoids duplicates when a path
   * contains the same key several times.
   */
  visit: number;
};

/** Buckets by key, with the number of items per key length, so that look-ups skip unused lengths. */
class Table<K, T> {
  readonly buckets = new Map<K, Bucket<T>>();
  readonly lengths = new Map<number, number>();

  load(key: K): number {
    return this.buckets.get(key)?.items.size ?? 0;
  }

  add(key: K, length: number, item: T): () => void {
    const { buckets, lengths } = this;
    const bucket = buckets.get(key) ?? { items: new Set<T>(), visit: 0 };
    buckets.set(key, bucket);
    bucket.items.add(item);
    lengths.set(length, (lengths.get(length) ?? 0) + 1);
    return () => {
      bucket.items.delete(item);
      if (bucket.items.size === 0) buckets.delete(key);
      const count = lengths.get(length) ?? 0;
      if (count > 1) lengths.set(length, count - 1);
      else lengths.delete(length);
    };
  }
}

/**
 * Finds the globs that could match a path without testing all of them. Each glob is filed under one
 * key that all its matches have: the whole path if it has no wildcard, otherwise its head or a
 * short substring of its literal text, whichever has the fewest globs so far. Globs that differ in
 * any literal part therefore spread over different keys.
 */
export class GlobIndex<T> {
  readonly #exact = new Table<Path, T>();
  readonly #heads = new Table<number, T>();
  readonly #grams = new Table<number, T>();
  #visits = 0;

  /** Returns a function that removes the item, to be called once. */
  add(glob: Glob, item: T): () => void {
    if (glob.exact !== null) return this.#exact.add(glob.exact, 0, item);
    let key = 0;
    for (let i = 0; i < glob.head.length; i++) key = extendHash(key, glob.head.charCodeAt(i));
    let best = { table: this.#heads, key, length: glob.head.length, load: this.#heads.load(key) };
    // Try the last literal first, because it tends to be the most specific.
    for (const literal of glob.text.split(/[*?]+/).reverse()) {
      if (best.load === 0) break;
      const length = gramLengths.find((each) => each <= literal.length) ?? 1;
      forEachGram(literal, length, (gram) => {
        const load = this.#grams.load(gram);
        if (load < best.load) best = { table: this.#grams, key: gram, length, load };
      });
    }
    return best.table.add(best.key, best.length, item);
  }

  /** Returns disjoint sets that contain each item whose glob matches `path`, and usually few others. */
  candidates(path: Path): ReadonlySet<T>[] {
    const found: ReadonlySet<T>[] = [];
    const visit = ++this.#visits;
    const collect = (bucket: Bucket<T> | undefined): void => {
      if (bucket === undefined || bucket.visit === visit) return;
      bucket.visit = visit;
      found.push(bucket.items);
    };
    collect(this.#exact.buckets.get(path));
    const heads = this.#heads;
    for (let i = 0, key = 0, left = heads.lengths.size; left > 0 && i < path.length; i++) {
      key = extendHash(key, path.charCodeAt(i));
      if (!heads.lengths.has(i + 1)) continue;
      left--;
      collect(heads.buckets.get(key));
    }
    for (const length of this.#grams.lengths.keys()) {
      forEachGram(path, length, (gram) => collect(this.#grams.buckets.get(gram)));
    }
    return found;
  }
}

/** Keys have 30 bits, which V8 stores unboxed. A collision only adds candidates. */
const keyMask = 0x3fffffff;

const extendHash = (hash: number, code: number): number =>
  (Math.imul(hash, 0x01000193) + code) & keyMask;

/** Calls `visit` with the key of every substring of `text` that has `length` characters. */
function forEachGram(text: string, length: number, visit: (key: number) => void): void {
  const mask = length >= 4 ? 0xfffffff : (1 << (7 * length)) - 1;
  // Pack the last four characters into one number and the four before them into another, at seven
  // bits per character.
  let last = 0;
  let before = 0;
  for (let i = 0; i < text.length; i++) {
    if (length > 4) before = ((before << 7) | (last >>> 21)) & mask;
    last = ((last << 7) | text.charCodeAt(i)) & mask;
    if (i + 1 >= length) visit((Math.imul(before, 0x2545f491) ^ last) & keyMask);
  }
}
