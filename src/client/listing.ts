import { comparePaths, type Path } from '../core/paths/index.ts';
import type { Added } from './added.ts';
import { bindMethods } from './bind-methods.ts';

/** A part of a listing, from some offset on, as of revision `at`. */
export type Page<T> = {
  readonly at: number;
  readonly ageMs: number | null;
  readonly items: readonly T[];
  /** Items may follow these, even if this page is empty. */
  readonly more: boolean;
};

/** Where a page starts: after the item with this name or path, or, for an older node, at `offset`. */
export type PagePosition = { readonly offset: number; readonly after: string | null };

/** Items asked for at a time. The node may send fewer. */
export const pageLimit = 1000;

/** The items of a listing as they are wanted, all of one revision. */
export type Listing<T> = AsyncIterableIterator<T, undefined> & {
  /** The revision that is listed: a watch from the next one on misses nothing. `null` before the first item. */
  readonly at: number | null;
  /** As for a single read. */
  readonly ageMs: number | null;
} & Added<{
    /** All items that are left. */
    readonly toArray: () => Promise<T[]>;
  }>;

/**
 * Every item of a listing, read page by page as they are wanted. All are of one revision, that of the first
 * page, however long it takes.
 */
export function listing<T>(
  fetch: (position: PagePosition, at: number | null) => Promise<Page<T>>,
  keyOf: (item: T) => string,
  start: string | null,
): Listing<T> {
  let first: Pick<Page<T>, 'at' | 'ageMs'> | null = null;
  async function* all(): AsyncGenerator<T, undefined, undefined> {
    let offset = 0;
    let after = start;
    while (true) {
      const page: Page<T> = await fetch({ offset, after }, first?.at ?? null);
      first ??= { at: page.at, ageMs: page.ageMs };
      for (const item of page.items) {
        const key = keyOf(item);
        // An older node ignores `after`, and may start before it.
        if (start !== null && after !== null && comparePaths(key as Path, after as Path) <= 0)
          continue;
        after = key;
        yield item;
      }
      offset += page.items.length;
      if (!page.more) return undefined;
    }
  }
  const items = all();
  bindMethods(items, ['next', 'return', 'throw']);
  return Object.defineProperties(items, {
    at: { get: () => first?.at ?? null },
    ageMs: { get: () => first?.ageMs ?? null },
    toArray: {
      value: async () => {
        const found: T[] = [];
        for await (const item of items) found.push(item);
        return found;
      },
    },
  }) as AsyncGenerator<T, undefined, undefined> & Listing<T>;
}
