import { limits } from '../../base/index.ts';
import type { Endpoint, ListedInstance } from '../services/index.ts';
import { type Entry, listEntries } from './entries.ts';
import type { Selection } from './query.ts';
import { type Body, render } from './render.ts';

/** A server's copy of the registry. */
export type CatalogSource = {
  names(): Iterable<string>;
  instances(service: string): readonly ListedInstance[];
  /** Returns the same array for as long as the service is unchanged, or `null` if it is missing. */
  endpoints(service: string): readonly Endpoint[] | null;
};

/** Selects the services that a client may see. Clients with the same object share results. */
export type ServiceFilter = (service: string) => boolean;

export type CatalogResult = Readonly<Pick<Body, 'chunks' | 'bytes' | 'hash'>>;

type CachedResult = {
  readonly result: CatalogResult;
  /** The entries of each service from which the result was rendered. */
  readonly inputs: readonly (readonly Entry[])[];
  /** The value of `Catalog.now` when the comparison with the source started. */
  readonly checkedAt: number;
};

/** The approximate memory of a cached result, apart from its key and body. */
const overheadBytes = 1024;
const getSize = (key: string, { inputs, result }: CachedResult): number =>
  overheadBytes + key.length + result.bytes + 8 * inputs.length;

/** Computes the results of queries, and caches them until their services change. */
export class Catalog {
  readonly #source: CatalogSource;
  readonly #entries = new WeakMap<readonly Endpoint[], readonly Entry[]>();
  readonly #filterIds = new WeakMap<ServiceFilter, number>();
  /** In order of last use. */
  readonly #results = new Map<string, CachedResult>();
  #cachedBytes = 0;
  #counter = 0;

  constructor(source: CatalogSource) {
    this.#source = source;
  }

  /** Returns a logical time, which increases with every call. */
  now(): number {
    return ++this.#counter;
  }

  /**
   * Returns a result that includes all changes before the logical time `since`. Requests that queue
   * behind each other therefore share one result, even if the service keeps changing. Yields after
   * each small amount of work.
   *
   * @throws CatalogError
   */
  *evaluate(
    selection: Selection,
    filter: ServiceFilter | null,
    since: number,
  ): Generator<void, CatalogResult> {
    const key = `${this.#getFilterId(filter)} ${JSON.stringify(selection)}`;
    const cached = this.#results.get(key);
    if (cached !== undefined && cached.checkedAt > since) return cached.result;
    const checkedAt = this.now();
    const inputs: (readonly Entry[])[] = [];
    for (const name of this.#selectNames(selection)) {
      if (filter === null || filter(name)) inputs.push(yield* this.#getEntries(name));
      yield;
    }
    const isUnchanged =
      cached?.inputs.length === inputs.length &&
      inputs.every((entries, i) => entries === cached.inputs[i]);
    const result = isUnchanged ? cached.result : yield* render(selection, inputs);
    this.#store(key, { result, inputs, checkedAt });
    return result;
  }

  /** Frees the cached results. */
  clear(): void {
    this.#results.clear();
    this.#cachedBytes = 0;
  }

  #selectNames({ format, service }: Selection): readonly string[] {
    if (format === 'agent' || format === 'datacenters') return [];
    return service === null ? [...this.#source.names()].sort() : [service];
  }

  *#getEntries(service: string): Generator<void, readonly Entry[]> {
    const endpoints = this.#source.endpoints(service);
    if (endpoints === null) return noEntries;
    const entries =
      this.#entries.get(endpoints) ??
      (yield* listEntries(service, this.#source.instances(service), endpoints));
    this.#entries.set(endpoints, entries);
    return entries;
  }

  #getFilterId(filter: ServiceFilter | null): number {
    if (filter === null) return 0;
    const id = this.#filterIds.get(filter) ?? this.now();
    this.#filterIds.set(filter, id);
    return id;
  }

  #store(key: string, cached: CachedResult): void {
    this.#evict(key);
    this.#results.set(key, cached);
    this.#cachedBytes += getSize(key, cached);
    if (this.#cachedBytes <= limits.catalogCacheBytesMax) return;
    for (const oldest of this.#results.keys()) {
      if (oldest === key || this.#cachedBytes <= limits.catalogCacheBytesMax) break;
      this.#evict(oldest);
    }
  }

  #evict(key: string): void {
    const cached = this.#results.get(key);
    if (cached !== undefined) this.#cachedBytes -= getSize(key, cached);
    this.#results.delete(key);
  }
}

const noEntries: readonly Entry[] = [];
