// Collections for items that live about as long as a request.
//
// V8 replaces the table of a `Map` or `Set` after a few deletions. The old table keeps its items and
// links to the new one. Once one table is in the old generation, all later ones and their items
// therefore survive until a full collection. Copying the collection now and then ends that chain.

/** Copying must cost little per deletion. */
const isCopyDue = (deletionCount: number, size: number): boolean => deletionCount > 16 + 4 * size;

export class ShortLivedMap<K, V> {
  #map = new Map<K, V>();
  #deletionCount = 0;

  get size(): number {
    return this.#map.size;
  }

  get(key: K): V | undefined {
    return this.#map.get(key);
  }

  set(key: K, value: V): void {
    this.#map.set(key, value);
  }

  delete(key: K): boolean {
    if (!this.#map.delete(key)) return false;
    if (isCopyDue(++this.#deletionCount, this.#map.size)) {
      this.#map = new Map(this.#map);
      this.#deletionCount = 0;
    }
    return true;
  }

  /** Skips the items that are deleted during the iteration, and may omit those that are added. */
  *values(): Generator<V, void> {
    const map = this.#map;
    for (const [key, value] of map) if (map === this.#map || this.#map.has(key)) yield value;
  }
}

export class ShortLivedSet<T> {
  readonly #map = new ShortLivedMap<T, T>();

  get size(): number {
    return this.#map.size;
  }

  add(item: T): void {
    this.#map.set(item, item);
  }

  delete(item: T): boolean {
    return this.#map.delete(item);
  }

  /** See `ShortLivedMap.values`. */
  [Symbol.iterator](): Iterator<T> {
    return this.#map.values();
  }
}
