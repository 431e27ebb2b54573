import type { Path } from '../../paths/index.ts';
import { hashPath } from '../snapshot/hash.ts';

/** Up to this size, all entries are in one `Map` and paths are not hashed. */
export const unshardedMax = 60_000;
const shardCount = 256;
/** Until the first map is empty, a lookup has to search two maps. */
const movesPerWrite = 8;

/**
 * A `Map` that never rehashes many entries at once. V8 copies a whole `Map` when it fills up, even
 * with deleted entries, and every node would do so on the same write. With millions of files the
 * cluster would stall for as long as an election timeout.
 */
export class ShardedMap<V, K extends string = Path> {
  readonly #initialMap = new Map<K, V>();
  /** Set once the first map is full. Each write then moves a few of its entries into shards. */
  #sharded: {
    readonly shards: Map<K, V>[];
    readonly unmovedEntries: Iterator<[K, V]>;
  } | null = null;
  #size = 0;

  get size(): number {
    return this.#size;
  }

  get(path: K): V | undefined {
    return this.#mapFor(path).get(path);
  }

  /**
   * Looks up each path whose element of `values` is `undefined`. The lookups mostly wait for memory,
   * and in a loop of their own the processor overlaps those waits.
   */
  fillMissing(paths: readonly K[], values: (V | undefined)[]): void {
    const maps = paths.map((path, i) => (values[i] === undefined ? this.#mapFor(path) : null));
    for (let i = 0; i < paths.length; i++) values[i] ??= maps[i]?.get(paths[i] as K);
  }

  has(path: K): boolean {
    return this.#mapFor(path).has(path);
  }

  set(path: K, value: V): void {
    const map = this.#mapFor(path);
    const before = map.size;
    this.#size += map.set(path, value).size - before;
    // The moves continue even if the map shrinks, because their iterator retains the outgrown tables.
    if (this.#size <= unshardedMax && this.#sharded === null) return;
    for (let i = 0; i < movesPerWrite && this.#initialMap.size > 0; i++) this.#moveEntryToShard();
  }

  delete(path: K): void {
    if (this.#mapFor(path).delete(path)) this.#size--;
  }

  /** Iterates in no particular order. */
  *[Symbol.iterator](): Generator<[K, V], void> {
    yield* this.#initialMap;
    for (const shard of this.#sharded?.shards ?? []) yield* shard;
  }

  #mapFor(path: K): Map<K, V> {
    const first = this.#initialMap;
    if (this.#sharded === null || (first.size > 0 && first.has(path))) return first;
    return this.#sharded.shards[hashPath(path as string as Path) & (shardCount - 1)] as Map<K, V>;
  }

  #moveEntryToShard(): void {
    this.#sharded ??= {
      shards: Array.from({ length: shardCount }, () => new Map<K, V>()),
      unmovedEntries: this.#initialMap.entries(),
    };
    const [path, value] = this.#sharded.unmovedEntries.next().value as [K, V];
    this.#initialMap.delete(path);
    this.#mapFor(path).set(path, value);
  }
}
