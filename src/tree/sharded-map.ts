import type { Path } from '../paths/index.ts';
import { hashOf } from './hash.ts';

/** So many entries are kept in one `Map`, and no path is hashed. */
export const unshardedMax = 60_000;
const shardCount = 256;

/**
 * A `Map` that never copies much at once. V8 copies all of one that is full, if only of deleted entries, and every node
 * would do so at the same write: a cluster with millions of files would stand still for as long as an election timeout.
 */
export class ShardedMap<V> {
  readonly #first = new Map<Path, V>();
  /** Once the first was full: each write moves one of its entries into a shard. */
  #divided: { readonly shards: Map<Path, V>[]; readonly rest: Iterator<[Path, V]> } | null = null;
  #size = 0;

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
    if (this.#size > unshardedMax && this.#first.size > 0) this.#moveOne();
  }

  delete(path: Path): void {
    if (this.#mapOf(path).delete(path)) this.#size--;
  }

  /** In no particular order. */
  *[Symbol.iterator](): Generator<[Path, V], void> {
    yield* this.#first;
    for (const shard of this.#divided?.shards ?? []) yield* shard;
  }

  #mapOf(path: Path): Map<Path, V> {
    const first = this.#first;
    if (this.#divided === null || (first.size > 0 && first.has(path))) return first;
    return this.#divided.shards[hashOf(path) & (shardCount - 1)] as Map<Path, V>;
  }

  #moveOne(): void {
    this.#divided ??= {
      shards: Array.from({ length: shardCount }, () => new Map<Path, V>()),
      rest: this.#first.entries(),
    };
    const [path, value] = this.#divided.rest.next().value as [Path, V];
    this.#first.delete(path);
    this.#mapOf(path).set(path, value);
  }
}
