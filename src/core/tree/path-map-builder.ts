import { assert } from '../../base/index.ts';
import { comparePaths, type Path } from '../paths/index.ts';
import { PathMap } from './path-map.ts';
import { ShardedMap } from './sharded-map.ts';
import { chunkPathsMax, SortedPaths } from './sorted-paths.ts';
import type { Weigh } from './undo.ts';

/**
 * Builds a map from paths that arrive in walk order, which avoids searching for insertion points.
 */
export class PathMapBuilder<V> {
  readonly #values = new ShardedMap<V>();
  readonly #chunks: Path[][] = [];
  #chunk: Path[] = [];
  #last: Path | null = null;

  get size(): number {
    return this.#values.size;
  }

  /** The greatest path so far. */
  get last(): Path | null {
    return this.#last;
  }

  add(path: Path, value: V): void {
    assert(
      this.#last === null || comparePaths(this.#last, path) < 0,
      'paths must be added in walk order',
    );
    this.#last = path;
    this.#values.set(path, value);
    if (this.#chunk.length === chunkPathsMax) this.#endChunk();
    this.#chunk.push(path);
  }

  /** Replaces the value of a path that was already added. */
  replace(path: Path, value: V): void {
    assert(this.#values.has(path), 'cannot replace a path that was not added');
    this.#values.set(path, value);
  }

  /** Returns the map. No paths may be added afterwards. */
  finish(weigh?: Weigh<V>): PathMap<V> {
    if (this.#chunk.length > 0) this.#endChunk();
    return PathMap.of(this.#values, new SortedPaths(this.#chunks), null, weigh);
  }

  #endChunk(): void {
    // Copying drops the spare capacity that `push` leaves in an array.
    this.#chunks.push(this.#chunk.slice());
    this.#chunk = [];
  }
}
