// Implements `doozer watch --debounce`.

/** A burst is cut off after this many delays, so that continuous changes still cause runs. */
export const burstDelaysMax = 10;

/** Yields the last item of each burst. A burst ends when no item has followed for `delayMs`. */
export async function* lastOfEachBurst<Item>(
  items: AsyncIterator<Item>,
  delayMs: number,
): AsyncGenerator<Item> {
  let next = items.next();
  for (let first = await next; first.done !== true; first = await next) {
    const endMs = performance.now() + burstDelaysMax * delayMs;
    let last = first.value;
    for (;;) {
      next = items.next();
      const leftMs = endMs - performance.now();
      const result = await within(Math.max(0, Math.min(delayMs, leftMs)), next);
      if (result === null || leftMs <= 0) break;
      if (result.done === true) return;
      last = result.value;
    }
    yield last;
  }
}

async function within<T>(ms: number, promise: Promise<T>): Promise<T | null> {
  let timer: NodeJS.Timeout | undefined;
  const timeout = new Promise<null>((resolve) => {
    timer = setTimeout(resolve, ms, null);
  });
  try {
    return await Promise.race([promise, timeout]);
  } finally {
    clearTimeout(timer);
  }
}
