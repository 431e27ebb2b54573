// Scans that read values, which may be on disk.
import { decodeAsciiRange, limits } from '../../../base/index.ts';
import { isLoaded } from '../storage/stored.ts';
import type { File } from '../types.ts';
import type { EtcdKeyValue } from './key-value.ts';
import { scanSort } from './sort.ts';

/** The values that a scan reads in its next step, and the memory that this step needs. */
export type ValueBatch = { readonly files: readonly File[]; readonly bytes: number };

/** A `Scan` that may also yield a batch, which the caller keeps loaded during the next step. */
export type ValueScan<T> = Generator<number | ValueBatch, T, undefined>;

const batchKeysMax = 1024;

/** Calls `test` for each key while its `neededFile` is loaded. Returns false as soon as `test` does. */
export function* scanEveryValue<T extends Pick<EtcdKeyValue, 'file'>>(
  kvs: readonly T[],
  test: (kv: T) => boolean,
  neededFile: (kv: T) => File | null | undefined = ({ file }) => file,
): ValueScan<boolean> {
  let [start, bytes] = [0, 0];
  for (let end = 1; end <= kvs.length; end++) {
    bytes += (kvs[end - 1] as T).file?.length ?? 0;
    const isFull = bytes >= limits.etcdResponsePartBytes || end - start === batchKeysMax;
    if (!isFull && end < kvs.length) continue;
    const batch = kvs.slice(start, end);
    const files = batch.flatMap((kv) => neededFile(kv) ?? []);
    if (!files.every(isLoaded)) yield { files, bytes };
    if (!batch.every(test)) return false;
    yield 1 + (batch.length >>> 2) + (bytes >>> 10);
    [start, bytes] = [end, 0];
  }
  return true;
}

/** Places a value relative to a pivot: by where it first differs, and then by the bytes from there on. */
type SortKey = { readonly kv: EtcdKeyValue; readonly distance: number; readonly excerpt: string };

const excerptBytes = 32;

function toSortKey(kv: EtcdKeyValue, pivot: Uint8Array): SortKey {
  const { value } = kv;
  const shared = Math.min(value.length, pivot.length);
  let at = 0;
  while (at < shared && value[at] === pivot[at]) at++;
  const side = Math.sign((value[at] ?? -1) - (pivot[at] ?? -1));
  const excerpt = decodeAsciiRange(value, at, Math.min(excerptBytes, value.length - at));
  return { kv, distance: side * (pivot.length + 1 - at), excerpt };
}

const compareSortKeys = (a: SortKey, b: SortKey): number =>
  a.distance - b.distance || Number(a.excerpt > b.excerpt) - Number(a.excerpt < b.excerpt);

/**
 * Sorts `kvs` by value, stably and in place, without holding all values in memory. It sorts short
 * excerpts, and reads again only the values that those leave tied.
 */
export function* scanSortByValue(kvs: EtcdKeyValue[], sign: number): ValueScan<EtcdKeyValue[]> {
  const tiedSpans: [number, number][] = kvs.length > 1 ? [[0, kvs.length]] : [];
  for (let span = tiedSpans.pop(); span !== undefined; span = tiedSpans.pop()) {
    const [from, to] = span;
    const keys = yield* scanSortKeys(kvs.slice(from, to));
    const sorted = yield* scanSort(keys, (a, b) => sign * compareSortKeys(a, b));
    let start = 0;
    for (const [i, key] of sorted.entries()) {
      kvs[from + i] = key.kv;
      if (i % batchKeysMax === 0) yield 64;
      const next = sorted[i + 1];
      if (next !== undefined && compareSortKeys(key, next) === 0) continue;
      if (i > start && key.excerpt.length === excerptBytes)
        tiedSpans.push([from + start, from + i + 1]);
      start = i + 1;
    }
  }
  return kvs;
}

function* scanSortKeys(kvs: readonly EtcdKeyValue[]): ValueScan<SortKey[]> {
  const middle = kvs[kvs.length >>> 1] as EtcdKeyValue;
  const keys: SortKey[] = [];
  let pivot: Uint8Array | null = null;
  yield* scanEveryValue([middle].concat(kvs), (kv) => {
    if (pivot === null) pivot = kv.value;
    else keys.push(toSortKey(kv, pivot));
    return true;
  });
  return keys;
}
