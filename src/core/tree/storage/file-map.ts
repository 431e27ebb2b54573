import {
  comparePaths,
  createEtcdPathComparer,
  endOfSubtree,
  etcdDirectory,
  etcdKeyToPath,
  etcdPathToKey,
  isInEtcd,
  type Path,
  rootPath,
} from '../../paths/index.ts';
import { KeyTree } from '../etcd/key-tree.ts';
import type { File } from '../types.ts';
import type { EntryBatch, PathMap } from './path-map.ts';

/** An etcd key, and the map's value for its path. */
type KeyedFile<V> = { readonly key: string; readonly file: V };

/** `files` must be in walk order. */
export const createEtcdFiles = <V>(files: readonly KeyedFile<V>[]): KeyTree<KeyedFile<V>> =>
  KeyTree.fromSorted(files, createEtcdPathComparer);

const noKeys = createEtcdFiles<never>([]);
const etcdEnd = endOfSubtree(etcdDirectory);
const batchMax = 64;

const precedesEtcd = (path: Path): boolean => comparePaths(path, etcdDirectory) < 0;

/**
 * An immutable map from the paths of files. Once the etcd API is enabled, the files under /etcd are
 * stored only by their keys. The methods are those of `PathMap`.
 */
export class FileMap<V = File> {
  readonly native: PathMap<V>;
  /** In walk order. */
  readonly etcdFiles: KeyTree<KeyedFile<V>>;

  constructor(native: PathMap<V>, etcdFiles: KeyTree<KeyedFile<V>> = noKeys) {
    this.native = native;
    this.etcdFiles = etcdFiles;
  }

  get size(): number {
    return this.native.size + this.etcdFiles.size;
  }

  get(path: Path): V | undefined {
    if (this.etcdFiles.size === 0 || !isInEtcd(path)) return this.native.get(path);
    return this.etcdFiles.get(etcdPathToKey(path) ?? '')?.file;
  }

  has(path: Path): boolean {
    return this.get(path) !== undefined;
  }

  buildIndexes(): Generator<void, void> {
    return this.native.buildIndexes();
  }

  nextAfter(position: Path): Path | null {
    const next = this.native.nextAfter(position);
    if (!this.#hasKeysFrom(position) || (next !== null && precedesEtcd(next))) return next;
    return this.#pathAt(this.#rank(position, true)) ?? next;
  }

  lastBefore(position: Path): Path | null {
    const last = this.native.lastBefore(position);
    if (precedesEtcd(position) || (last !== null && !precedesEtcd(last))) return last;
    return this.#pathAt(this.#rank(position, false) - 1) ?? last;
  }

  entries(from: Path = rootPath): Generator<[Path, V], void> {
    return this.#hasKeysFrom(from) ? this.#allEntries(from) : this.native.entries(from);
  }

  scan(position: Path, isAfter: boolean): Generator<Path | null, void> {
    return this.#hasKeysFrom(position)
      ? this.#scanAll(position, isAfter)
      : this.native.scan(position, isAfter);
  }

  scanIndexed(position: Path, isAfter: boolean): Generator<Path | null, void> {
    return this.native.scanIndexed(position, isAfter);
  }

  scanEntries(position: Path, isAfter: boolean): Generator<EntryBatch<V> | null, void> {
    return this.#hasKeysFrom(position)
      ? this.#scanAllEntries(position, isAfter)
      : this.native.scanEntries(position, isAfter);
  }

  #hasKeysFrom(position: Path): boolean {
    return this.etcdFiles.size > 0 && comparePaths(position, etcdEnd) < 0;
  }

  *#allEntries(from: Path): Generator<[Path, V], void> {
    for (const entry of precedesEtcd(from) ? this.native.entries(from) : []) {
      if (!precedesEtcd(entry[0])) break;
      yield entry;
    }
    for (const { paths, values } of this.#scanKeys(from, false))
      for (let i = 0; i < paths.length; i++) yield [paths[i] as Path, values[i] as V];
    yield* this.native.entries(etcdEnd);
  }

  *#scanAll(position: Path, isAfter: boolean): Generator<Path | null, void> {
    for (const path of precedesEtcd(position) ? this.native.scan(position, isAfter) : []) {
      if (path !== null && !precedesEtcd(path)) break;
      yield path;
    }
    for (const { paths } of this.#scanKeys(position, isAfter)) yield* paths;
    yield* this.native.scan(etcdEnd, true);
  }

  *#scanAllEntries(position: Path, isAfter: boolean): Generator<EntryBatch<V> | null, void> {
    for (const batch of precedesEtcd(position) ? this.native.scanEntries(position, isAfter) : []) {
      const end = batch?.paths.findIndex((path) => !precedesEtcd(path)) ?? -1;
      if (batch === null || end < 0) {
        yield batch;
        continue;
      }
      if (end > 0) yield { paths: batch.paths.slice(0, end), values: batch.values.slice(0, end) };
      break;
    }
    yield* this.#scanKeys(position, isAfter);
    yield* this.native.scanEntries(etcdEnd, true);
  }

  /** The first batch is small, because most callers read only a few files. */
  *#scanKeys(position: Path, isAfter: boolean): Generator<EntryBatch<V>, void> {
    let at = this.#rank(position, isAfter);
    for (let count = 1; at < this.etcdFiles.size; count = Math.min(8 * count, batchMax)) {
      const files = this.etcdFiles.slice(at, at + count);
      at += count;
      yield {
        paths: files.map(({ key }) => etcdKeyToPath(key)),
        values: files.map(({ file }) => file),
      };
    }
  }

  /** Counts the etcd files before `position` and, if `isAfter`, at it. */
  #rank(position: Path, isAfter: boolean): number {
    if (precedesEtcd(position)) return 0;
    const orderMax = isAfter ? 0 : -1;
    return this.etcdFiles.countWhile(
      (key) => comparePaths(etcdKeyToPath(key), position) <= orderMax,
    );
  }

  #pathAt(rank: number): Path | null {
    const [file] = this.etcdFiles.slice(rank, rank + 1);
    return file === undefined ? null : etcdKeyToPath(file.key);
  }
}
