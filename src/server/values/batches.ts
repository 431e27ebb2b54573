const batchBytes = 1024 * 1024;
const batchItemsMax = 4096;

export const isBatchFull = (itemCount: number, bytes: number): boolean =>
  bytes >= batchBytes || itemCount >= batchItemsMax;

/** Divides `items` into batches whose values are worth one read or one message. */
export function* batchByBytes<T>(
  items: Iterable<T>,
  getLength: (item: T) => number,
): Generator<T[]> {
  let [batch, bytes]: [T[], number] = [[], 0];
  for (const item of items) {
    batch.push(item);
    bytes += getLength(item);
    if (!isBatchFull(batch.length, bytes)) continue;
    yield batch;
    [batch, bytes] = [[], 0];
  }
  if (batch.length > 0) yield batch;
}

export const sumLengths = (values: readonly { readonly length: number }[]): number =>
  values.reduce((sum, { length }) => sum + length, 0);
