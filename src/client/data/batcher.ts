// Lets concurrent writes share transactions. A log entry costs the nodes far more than an operation in it.
import { ClusterError, limits } from '../../base/index.ts';
import type { Clock, Timer } from '../../io/interfaces/index.ts';
import { transactionBytes } from '../../protocol/native/index.ts';
import type { CallOptions } from '../common/index.ts';
import { isOutage, type PendingWork } from '../transport/index.ts';
import type { Compare, Decision, Operation, ResultsOf } from './transaction.ts';

/** Both leave room for what a caller adds to each transaction. */
const batchPartsMax = limits.transactionOperationsMax - 2;
const batchBytesMax = limits.transactionBytesMax / 4;
/** A write waits at most this long for the reply to earlier ones. */
const waitMsMax = 20;

/** Removes as many items from the front as fit in one transaction, and at least one. `toParts` may end it with `null`. */
export function takeBatch<Item>(
  items: Item[],
  toParts: (item: Item) => readonly (Compare | Operation)[] | null,
): Item[] {
  let [count, partCount, bytes] = [0, 0, 0];
  for (const item of items) {
    const parts = toParts(item);
    if (parts === null) break;
    partCount += parts.length;
    bytes += transactionBytes(parts);
    if (count > 0 && (partCount > batchPartsMax || bytes > batchBytesMax)) break;
    count++;
  }
  return items.splice(0, count);
}

/** A transaction without `ifFalse`. */
export type Write<Operations extends readonly Operation[] = readonly Operation[]> = {
  readonly compares: readonly Compare[];
  readonly ifTrue: Operations;
};

type PendingWrite = Write & {
  readonly result: PromiseWithResolvers<ResultsOf<readonly Operation[]> | null>;
};

type BatcherDeps = {
  readonly clock: Pick<Clock, 'after' | 'soon'>;
  readonly transact: (transaction: Write, options: CallOptions) => Promise<Decision>;
  /** With this, a write never overtakes one that had to be repeated because of another's compare. */
  readonly keepsOrder?: true;
  readonly pendingWork?: PendingWork;
};

/**
 * Sends the writes of one turn of the event loop together. While a transaction is in flight, further writes wait for
 * its reply. Each write has the result that it would have had alone.
 */
export class Batcher {
  readonly #deps: BatcherDeps;
  readonly #pending: PendingWrite[] = [];
  #inFlightCount = 0;
  #timer: Timer | null = null;
  /** Set while a batch is out that later writes must not overtake. */
  #isBlocked = false;

  constructor(deps: BatcherDeps) {
    this.#deps = deps;
  }

  /** Returns the results of the operations, or `null` if a compare has failed. With `options`, it is sent alone. */
  write<const Operations extends readonly Operation[]>(
    { compares, ifTrue }: Write<Operations>,
    options?: CallOptions,
  ): Promise<ResultsOf<Operations> | null> {
    const write: PendingWrite = { compares, ifTrue, result: Promise.withResolvers() };
    if (options !== undefined) {
      this.#flush();
      void this.#send([write], options);
    } else if (this.#pending.push(write) === 1) this.#schedule();
    return write.result.promise as Promise<ResultsOf<Operations> | null>;
  }

  #schedule(): void {
    const { clock, pendingWork } = this.#deps;
    if (this.#inFlightCount > 0) {
      this.#timer ??= clock.after(waitMsMax, () => this.#flush());
      return;
    }
    pendingWork?.begin();
    clock.soon(() => {
      this.#flush();
      pendingWork?.end();
    });
  }

  /** After an error, no batch blocks another, or an outage would cost a timeout for each. */
  #flush(isAfterError = false): void {
    const mayBlock = this.#deps.keepsOrder === true && !isAfterError;
    this.#timer?.cancel();
    this.#timer = null;
    while (this.#pending.length > 0 && !this.#isBlocked) {
      const batch = this.#takeBatch();
      const blocks =
        mayBlock && batch.length > 1 && batch.some(({ compares }) => compares.length > 0);
      this.#isBlocked = blocks;
      this.#inFlightCount++;
      void this.#send(batch, {}, (hasFailed) => {
        if (blocks) this.#isBlocked = false;
        if (--this.#inFlightCount === 0 || blocks) this.#flush(hasFailed);
      });
    }
  }

  /** All compares precede all operations, so a write that compares an earlier one's file needs a transaction of its own. */
  #takeBatch(): PendingWrite[] {
    const written = new Set<string>();
    return takeBatch(this.#pending, ({ compares, ifTrue }) => {
      if (compares.some(({ path }) => written.has(path))) return null;
      for (const operation of ifTrue) if ('path' in operation) written.add(operation.path);
      return [...compares, ...ifTrue];
    });
  }

  /** If the transaction is refused, each write is sent again alone. `onReply` runs before any caller continues. */
  async #send(
    writes: readonly PendingWrite[],
    options: CallOptions,
    onReply: (hasFailed: boolean) => void = () => {},
  ): Promise<void> {
    const compares = writes.flatMap((write) => write.compares);
    const ifTrue = writes.flatMap((write) => write.ifTrue);
    try {
      const { results, succeeded } = await this.#deps.transact({ compares, ifTrue }, options);
      if (succeeded || writes.length === 1) {
        let at = 0;
        for (const { ifTrue: own, result } of writes) {
          result.resolve(succeeded ? results.slice(at, at + own.length) : null);
          at += own.length;
        }
        return onReply(false);
      }
    } catch (error) {
      if (writes.length === 1 || !isRefusal(error)) {
        for (const { result } of writes) result.reject(error);
        return onReply(true);
      }
    }
    for (const write of writes) void this.#send([write], options);
    onReply(false);
  }
}

const isRefusal = (error: unknown): boolean =>
  error instanceof ClusterError &&
  error.effect === 'none' &&
  !isOutage(error) &&
  error.code !== 'ERR_OVERLOADED';
