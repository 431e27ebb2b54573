/** One page of a listing, as of revision `at`. */
export type Page<T> = {
  readonly at: number;
  readonly ageMs: number | null;
  readonly items: readonly T[];
  /** Items may follow these, even if this page is empty. */
  readonly more: boolean;
};

/** Where a page starts: after the item with this name or path. */
export type PagePosition = {
  readonly offset: 0;
  readonly after: string | null;
  readonly limit: number;
};

/** The number of items requested per page. The node may send fewer. */
export const pageLimit = 1000;

/**
 * An async iterator over the items of a listing. All items are as of one revision, and pages are
 * fetched on demand.
 */
export type Listing<T> = AsyncIterableIterator<T, undefined> & {
  /**
   * The revision of the listing, or `null` before the first page arrives. A watch from the next
   * revision misses no change.
   */
  readonly at: number | null;
  /** The age of the state that was read; see `Reading.ageMs`. */
  readonly ageMs: number | null;
  /** Returns all remaining items. */
  readonly toArray: () => Promise<T[]>;
};

/**
 * Creates a listing that fetches pages on demand. Every page is read at the revision of the first.
 */
export function createListing<T>(
  fetch: (position: PagePosition, at: number | null) => Promise<Page<T>>,
  keyOf: (item: T) => string,
  start: string | null,
  limit: number,
): Listing<T> {
  let first: Pick<Page<T>, 'at' | 'ageMs'> | null = null;
  async function* pages(): AsyncGenerator<readonly T[], undefined, undefined> {
    let after = start;
    let left = limit;
    while (true) {
      const position = { offset: 0, after, limit: Math.min(left, pageLimit) } as const;
      const page: Page<T> = await fetch(position, first?.at ?? null);
      first ??= { at: page.at, ageMs: page.ageMs };
      const items = page.items.slice(0, left);
      const last = items.at(-1);
      if (last !== undefined) after = keyOf(last);
      yield items;
      left -= items.length;
      if (left === 0 || !page.more) return undefined;
    }
  }
  const items = flattenPages(pages());
  return Object.defineProperties(items, {
    at: { get: () => first?.at ?? null },
    ageMs: { get: () => first?.ageMs ?? null },
    toArray: {
      value: async () => {
        const collected: T[] = [];
        for await (const item of items) collected.push(item);
        return collected;
      },
    },
  }) as AsyncGenerator<T, undefined, undefined> & Listing<T>;
}

/**
 * Returns an async generator of the items of `pages`. Its methods work without their receiver.
 *
 * Resuming an async generator costs as much as decoding a file, so `next` takes an item directly
 * from the current page unless an earlier call is still pending.
 */
export function flattenPages<T>(
  pages: AsyncIterable<readonly T[]>,
): AsyncGenerator<T, undefined, undefined> {
  let page: readonly T[] = [];
  let at = 0;
  let pendingCalls = 0;
  async function* all(): AsyncGenerator<T, undefined, undefined> {
    try {
      for await (page of pages) {
        for (at = 0; at < page.length;) yield page[at++] as T;
      }
      return undefined;
    } finally {
      page = [];
    }
  }
  const items = all();
  const generator = Object.getPrototypeOf(items) as typeof items;
  const track = async <Result>(call: Promise<Result>): Promise<Result> => {
    pendingCalls++;
    try {
      return await call;
    } finally {
      pendingCalls--;
    }
  };
  const methods: Pick<typeof items, 'next' | 'return' | 'throw'> = {
    next: () =>
      pendingCalls === 0 && at < page.length
        ? Promise.resolve({ value: page[at++] as T, done: false })
        : track(generator.next.call(items)),
    return: (value) => track(generator.return.call(items, value)),
    throw: (error) => track(generator.throw.call(items, error)),
  };
  for (const [name, value] of Object.entries(methods)) {
    Object.defineProperty(items, name, { value, writable: true, configurable: true });
  }
  return items;
}
