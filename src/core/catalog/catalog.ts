import { limits } from '../../base/index.ts';
import type { Endpoint, ListedInstance } from '../services/index.ts';
import { type CatalogEntry, listEntries } from './entries.ts';
import type { CatalogSelection } from './query.ts';
import { type JsonBody, render } from './render.ts';

/** A server's copy of the registry. */
export type CatalogSource = {
  serviceNames(): Iterable<string>;
  instances(service: string): readonly ListedInstance[];
  /** Returns the same array for as long as the service is unchanged, or `null` if it is missing. */
  endpoints(service: string): readonly Endpoint[] | null;
};

/** Selects the services that a client may see. Clients with the same object share results. */
export type ServiceFilter = (service: string) => boolean;

export type CatalogResult = Readonly<Pick<JsonBody, 'chunks' | 'byteCount' | 'hash'>>;

type CachedResult = {
  readonly result: CatalogResult;
  /** The entries of each service from which the result was rendered. */
  readonly sourceEntries: readonly (readonly CatalogEntry[])[];
  /** The value of `Catalog.nextLogicalTime` when the comparison with the source started. */
  readonly checkedAtLogicalTime: number;
};

/** The approximate memory of a cached result, apart from its key and body. */
const overheadBytes = 1024;
const getSize = (key: string, { sourceEntries, result }: CachedResult): number =>
  overheadBytes + key.length + result.byteCount + 8 * sourceEntries.length;

/** Computes the results of queries, and caches them until their services change. */
export class Catalog {
  readonly #source: CatalogSource;
  readonly #entriesByEndpoints = new WeakMap<readonly Endpoint[], readonly CatalogEntry[]>();
  readonly #filterIds = new WeakMap<ServiceFilter, number>();
  /** In order of last use. */
  readonly #cachedResults = new Map<string, CachedResult>();
  readonly #cacheBytesMax: number;
  #cachedBytes = 0;
  #logicalTime = 0;

  constructor(source: CatalogSource, cacheBytesMax: number = limits.catalogCacheBytesMax) {
    this.#cacheBytesMax = cacheBytesMax;
    this.#source = source;
  }

  /** Returns a logical time, which increases with every call. */
  nextLogicalTime(): number {
    return ++this.#logicalTime;
  }

  /**
   * Returns a result that includes all changes before the logical time `since`. Requests that queue
   * behind each other therefore share one result, even if the service keeps changing. Yields after
   * each small amount of work.
   *
   * @throws CatalogError
   */
  *evaluate(
    selection: CatalogSelection,
    filter: ServiceFilter | null,
    since: number,
  ): Generator<void, CatalogResult> {
    const key = `${this.#getFilterId(filter)} ${JSON.stringify(selection)}`;
    const cached = this.#cachedResults.get(key);
    if (cached !== undefined && cached.checkedAtLogicalTime > since) return cached.result;
    const checkedAtLogicalTime = this.nextLogicalTime();
    const sourceEntries: (readonly CatalogEntry[])[] = [];
    for (const name of this.#selectNames(selection)) {
      if (filter === null || filter(name)) sourceEntries.push(yield* this.#getEntries(name));
      yield;
    }
    const isUnchanged =
      cached?.sourceEntries.length === sourceEntries.length &&
      sourceEntries.every((entries, i) => entries === cached.sourceEntries[i]);
    const result = isUnchanged ? cached.result : yield* render(selection, sourceEntries);
    this.#store(key, { result, sourceEntries, checkedAtLogicalTime });
    return result;
  }

  /** Frees the cached results. */
  clearCache(): void {
    this.#cachedResults.clear();
    this.#cachedBytes = 0;
  }

  #selectNames({ format, service }: CatalogSelection): readonly string[] {
    if (format === 'agent' || format === 'datacenters') return [];
    return service === null ? [...this.#source.serviceNames()].sort() : [service];
  }

  *#getEntries(service: string): Generator<void, readonly CatalogEntry[]> {
    const endpoints = this.#source.endpoints(service);
    if (endpoints === null) return noEntries;
    const entries =
      this.#entriesByEndpoints.get(endpoints) ??
      (yield* listEntries(service, this.#source.instances(service), endpoints));
    this.#entriesByEndpoints.set(endpoints, entries);
    return entries;
  }

  #getFilterId(filter: ServiceFilter | null): number {
    if (filter === null) return 0;
    const id = this.#filterIds.get(filter) ?? this.nextLogicalTime();
    this.#filterIds.set(filter, id);
    return id;
  }

  #store(key: string, cached: CachedResult): void {
    this.#evict(key);
    this.#cachedResults.set(key, cached);
    this.#cachedBytes += getSize(key, cached);
    if (this.#cachedBytes <= this.#cacheBytesMax) return;
    for (const oldest of this.#cachedResults.keys()) {
      if (oldest === key || this.#cachedBytes <= this.#cacheBytesMax) break;
      this.#evict(oldest);
    }
  }

  #evict(key: string): void {
    const cached = this.#cachedResults.get(key);
    if (cached !== undefined) this.#cachedBytes -= getSize(key, cached);
    this.#cachedResults.delete(key);
  }
}

const noEntries: readonly CatalogEntry[] = [];
