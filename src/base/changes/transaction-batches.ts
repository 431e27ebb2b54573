// How the command line and the web view write more files than one transaction holds.
import { limits } from '../limits.ts';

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
 * Yields the attempts to apply a batch in order. After a conflict, call `halve` to find its item: the
 * halves are the next attempts.
 */
export function* listAttempts<T>(
  batch: readonly T[],
): Generator<{ readonly items: readonly T[]; readonly halve: () => void }, void> {
  const stack = [batch];
  for (let next = stack.pop(); next !== undefined; next = stack.pop()) {
    const items = next;
    const middle = items.length >>> 1;
    yield { items, halve: () => void stack.push(items.slice(middle), items.slice(0, middle)) };
  }
}
