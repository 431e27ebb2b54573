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
export class ShardedMap<V> {
  readonly #initialMap = new Map<Path, V>();
  /** Set once the first map is full. Each write then moves a few of its entries into shards. */
  #sharded: {
    readonly shards: Map<Path, V>[];
    readonly unmovedEntries: Iterator<[Path, V]>;
  } | null = null;
  #size = 0;

  get size(): number {
    return this.#size;
  }

  get(path: Path): V | undefined {
    return this.#mapFor(path).get(path);
  }

  has(path: Path): boolean {
    return this.#mapFor(path).has(path);
  }

  set(path: Path, value: V): void {
    const map = this.#mapFor(path);
    const before = map.size;
    this.#size += map.set(path, value).size - before;
    if (this.#size <= unshardedMax) return;
    for (let i = 0; i < movesPerWrite && this.#initialMap.size > 0; i++) this.#moveEntryToShard();
  }

  delete(path: Path): void {
    if (this.#mapFor(path).delete(path)) this.#size--;
  }

  /** Iterates in no particular order. */
  *[Symbol.iterator](): Generator<[Path, V], void> {
    yield* this.#initialMap;
    for (const shard of this.#sharded?.shards ?? []) yield* shard;
  }

  #mapFor(path: Path): Map<Path, V> {
    const first = this.#initialMap;
    if (this.#sharded === null || (first.size > 0 && first.has(path))) return first;
    return this.#sharded.shards[hashPath(path) & (shardCount - 1)] as Map<Path, V>;
  }

  #moveEntryToShard(): void {
    this.#sharded ??= {
      shards: Array.from({ length: shardCount }, () => new Map<Path, V>()),
      unmovedEntries: this.#initialMap.entries(),
    };
    const [path, value] = this.#sharded.unmovedEntries.next().value as [Path, V];
    this.#initialMap.delete(path);
    this.#mapFor(path).set(path, value);
  }
}
