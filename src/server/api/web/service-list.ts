import { compareText, limits } from '../../../base/index.ts';
import type { Scan, View } from '../../../core/tree/index.ts';
import type { ListChanges, Listing, RemainingRows } from './messages.ts';
import { RowWindow } from './row-window.ts';
import type { ServiceCache } from './service-cache.ts';

/**
 * The first services, or the first instances of one service, kept up to date for all pages that
 * show them.
 */
export class ServiceList {
  readonly id: string;
  /** `null` for the list of all services. */
  readonly #service: string | null;
  readonly #services: ServiceCache;
  readonly #max: number;
  readonly #rows: RowWindow;
  /** The version of `#services` from which the rows were built, or `null` if they are invalid. */
  #version: number | null = null;
  #count = 0;

  constructor(id: string, service: string | null, pages: number, services: ServiceCache) {
    this.id = id;
    this.#service = service;
    this.#services = services;
    this.#max = pages * limits.webRows;
    this.#rows = new RowWindow(this.#max, compareText);
  }

  get dirty(): boolean {
    return this.#services.isLoaded && this.#version !== this.#services.getVersion(this.#service);
  }

  invalidate(): void {
    this.#version = null;
  }

  /** Returns the message for the pages, or `null` if nothing changed. */
  *update(view: View): Scan<ListChanges | Listing | null> {
    const isFirst = this.#version === null;
    this.#version = this.#services.getVersion(this.#service);
    const { rows, count } =
      this.#service === null
        ? this.#services.services(this.#max)
        : this.#services.instances(view, this.#service, this.#max);
    yield rows.length;
    const countChanged = count !== this.#count;
    this.#count = count;
    const names = new Set(rows.map(({ name }) => name));
    const last = count > rows.length ? rows.at(-1)?.name : undefined;
    for (const { name } of this.#rows.all) {
      const isBeyond = last !== undefined && name > last;
      if (!names.has(name) && !isBeyond) this.#rows.remove(name);
    }
    for (const row of rows) {
      const before = this.#rows.get(row.name);
      if (before !== row && JSON.stringify(before) !== JSON.stringify(row)) this.#rows.put(row);
    }
    this.#rows.trim();
    const changes = this.#rows.changes(this.id, view.revision, this.#more, countChanged);
    return isFirst ? this.listing(view.revision) : changes;
  }

  /** Returns the full listing as of the last update. */
  listing(revision: number): Listing {
    return this.#rows.listing(this.id, revision, this.#more);
  }

  get #more(): RemainingRows {
    return this.#services.isLoaded ? this.#count - this.#rows.size : 'looking';
  }
}
