// How the command line and the web view write more files than one transaction holds.
import { limits } from './limits.ts';

/** What an item adds to a transaction: compares and operations, and the bytes of paths and values. */
export type TransactionShare = { readonly operationCount: number; readonly bytes: number };

/** Splits a sequence into batches that each fit in a transaction. An item that does not fit is alone. */
export class TransactionSplitter<T> {
  #batch: T[] = [];
  #operationCount = 0;
  #bytes = 0;

  /** Returns the batch before `item` if that is now complete, and otherwise an empty one. */
  add(item: T, { operationCount, bytes }: TransactionShare): T[] {
    const fits =
      this.#operationCount + operationCount <= limits.transactionOperationsMax &&
      this.#bytes + bytes <= limits.transactionBytesMax;
    const completed = fits ? [] : this.takeBatch();
    this.#batch.push(item);
    this.#operationCount += operationCount;
    this.#bytes += bytes;
    return completed;
  }

  takeBatch(): T[] {
    const batch = this.#batch;
    this.#batch = [];
    this.#operationCount = 0;
    this.#bytes = 0;
    return batch;
  }
}

/**
 * Applies the items of a batch in order, and finds those that conflict by halving it. `tryApply`
 * applies all of its items, or none and returns false.
 */
export async function applyByHalving<T>(
  batch: readonly T[],
  tryApply: (items: readonly T[]) => Promise<boolean>,
  onConflict: (item: T) => Promise<void> | void,
): Promise<void> {
  const [first] = batch;
  if (first === undefined || (await tryApply(batch))) return;
  if (batch.length === 1) return onConflict(first);
  const middle = batch.length >>> 1;
  await applyByHalving(batch.slice(0, middle), tryApply, onConflict);
  await applyByHalving(batch.slice(middle), tryApply, onConflict);
}
