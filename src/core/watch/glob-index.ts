import type { Glob, Path } from '../paths/index.ts';

/** Lengths of the substrings that serve as keys, longest first. */
const gramLengths = [8, 4, 2, 1] as const;

type Bucket<T> = {
  readonly items: Set<T>;
  /**
   * The number of the last look-up that returned this bucket. It avoids duplicates when a path
   * contains the same key several times.
   */
  lastLookupNumber: number;
};

/** Buckets by key, with the number of items per key length, so that look-ups skip unused lengths. */
class BucketTable<K, T> {
  readonly buckets = new Map<K, Bucket<T>>();
  readonly itemCountByKeyLength = new Map<number, number>();

  countItems(key: K): number {
    return this.buckets.get(key)?.items.size ?? 0;
  }

  add(key: K, length: number, item: T): () => void {
    const { buckets, itemCountByKeyLength } = this;
    const bucket = buckets.get(key) ?? { items: new Set<T>(), lastLookupNumber: 0 };
    buckets.set(key, bucket);
    bucket.items.add(item);
    itemCountByKeyLength.set(length, (itemCountByKeyLength.get(length) ?? 0) + 1);
    return () => {
      bucket.items.delete(item);
      if (bucket.items.size === 0) buckets.delete(key);
      const count = itemCountByKeyLength.get(length) ?? 0;
      if (count > 1) itemCountByKeyLength.set(length, count - 1);
      else itemCountByKeyLength.delete(length);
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
  readonly #byExactPath = new BucketTable<Path, T>();
  readonly #byPrefixHash = new BucketTable<number, T>();
  readonly #bySubstringHash = new BucketTable<number, T>();
  #lookupCount = 0;

  /** Returns a function that removes the item, to be called once. */
  add(glob: Glob, item: T): () => void {
    if (glob.exactPath !== null) return this.#byExactPath.add(glob.exactPath, 0, item);
    let key = 0;
    for (let i = 0; i < glob.literalPrefix.length; i++)
      key = extendHash(key, glob.literalPrefix.charCodeAt(i));
    let best = {
      table: this.#byPrefixHash,
      key,
      length: glob.literalPrefix.length,
      load: this.#byPrefixHash.countItems(key),
    };
    // Try the last literal first, because it tends to be the most specific.
    for (const literal of glob.text.split(/[*?]+/).reverse()) {
      if (best.load === 0) break;
      const length = gramLengths.find((each) => each <= literal.length) ?? 1;
      forEachGram(literal, length, (gram) => {
        const load = this.#bySubstringHash.countItems(gram);
        if (load < best.load) best = { table: this.#bySubstringHash, key: gram, length, load };
      });
    }
    return best.table.add(best.key, best.length, item);
  }

  /** Returns disjoint sets that contain each item whose glob matches `path`, and usually few others. */
  candidates(path: Path): ReadonlySet<T>[] {
    const found: ReadonlySet<T>[] = [];
    const visit = ++this.#lookupCount;
    const collect = (bucket: Bucket<T> | undefined): void => {
      if (bucket === undefined || bucket.lastLookupNumber === visit) return;
      bucket.lastLookupNumber = visit;
      found.push(bucket.items);
    };
    collect(this.#byExactPath.buckets.get(path));
    const heads = this.#byPrefixHash;
    for (
      let i = 0, key = 0, left = heads.itemCountByKeyLength.size;
      left > 0 && i < path.length;
      i++
    ) {
      key = extendHash(key, path.charCodeAt(i));
      if (!heads.itemCountByKeyLength.has(i + 1)) continue;
      left--;
      collect(heads.buckets.get(key));
    }
    for (const length of this.#bySubstringHash.itemCountByKeyLength.keys()) {
      forEachGram(path, length, (gram) => collect(this.#bySubstringHash.buckets.get(gram)));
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
