import type { Added } from './added.ts';

/** A part of a listing, from some offset on, as of revision `at`. */
export type Page<T> = {
  readonly at: number;
  readonly ageMs: number | null;
  readonly items: readonly T[];
  /** Items follow these. */
  readonly more: boolean;
};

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
  fetch: (offset: number, at: number | null) => Promise<Page<T>>,
): Listing<T> {
  let first: Pick<Page<T>, 'at' | 'ageMs'> | null = null;
  async function* all(): AsyncGenerator<T, undefined, undefined> {
    let offset = 0;
    while (true) {
      const page = await fetch(offset, first?.at ?? null);
      first ??= { at: page.at, ageMs: page.ageMs };
      yield* page.items;
      offset += page.items.length;
      if (!page.more || page.items.length === 0) return undefined;
    }
  }
  const items = all();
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
