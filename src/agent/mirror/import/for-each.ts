/** After a failure, starts no further item and rejects once those in flight have ended. */
export async function forEachConcurrently<T>(
  items: IterableIterator<T>,
  concurrency: number,
  handle: (item: T) => Promise<void>,
): Promise<void> {
  const errors: unknown[] = [];
  const work = async (): Promise<void> => {
    try {
      for (const item of items) {
        if (errors.length > 0) return;
        await handle(item);
      }
    } catch (error) {
      errors.push(error);
    }
  };
  await Promise.all(Array.from({ length: concurrency }, work));
  if (errors.length > 0) throw errors[0];
}
