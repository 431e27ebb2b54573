import type { Path } from '../paths/index.ts';
import { hashOf } from './hash.ts';

/** So many entries are kept in the first `Map`, for which no path has to be hashed. */
export const unshardedMax = 65_536;
const shardCount = 256;

/**
 * A `Map` that never copies much at once. V8 copies all of one that is full, if only of deleted entries, and every node
 * would do so at the same write: a cluster with millions of files would stand still for as long as an election timeout.
 */
export class ShardedMap<V> {
  readonly #first = new Map<Path, V>();
  /** Where new paths go once the first was full. */
  #shards: Map<Path, V>[] | null = null;
  #size = 0;
  /** A write asks for the same path several times. */
  #lastPath: Path | null = null;
  #lastMap = this.#first;

  get size(): number {
    return this.#size;
  }

  get(path: Path): V | undefined {
    return this.#mapOf(path).get(path);
  }

  has(path: Path): boolean {
    return this.#mapOf(path).has(path);
  }

  set(path: Path, value: V): void {
    const map = this.#mapOf(path);
    const before = map.size;
    this.#size += map.set(path, value).size - before;
    if (this.#size === unshardedMax) {
      this.#shards ??= Array.from({ length: shardCount }, () => new Map<Path, V>());
    }
  }

  delete(path: Path): void {
    if (this.#mapOf(path).delete(path)) this.#size--;
  }

  /** In no particular order. */
  *[Symbol.iterator](): Generator<[Path, V], void> {
    yield* this.#first;
    for (const shard of this.#shards ?? []) yield* shard;
  }

  #mapOf(path: Path): Map<Path, V> {
    if (this.#shards === null) return this.#first;
    if (path !== this.#lastPath) {
      this.#lastPath = path;
      this.#lastMap = this.#first.has(path)
        ? this.#first
        : (this.#shards[hashOf(path) & (shardCount - 1)] as Map<Path, V>);
    }
    return this.#lastMap;
  }
}
