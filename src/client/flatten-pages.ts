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
        for (at = 0; at < page.length; ) yield page[at++] as T;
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
