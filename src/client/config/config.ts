// Implements `Namespace.config`.
import { ClusterError, errorMessage, truncateForMessage } from '../../base/index.ts';
import { forwardAbort, offAbort, onAbort } from '../../io/async/index.ts';
import type { Clock } from '../../io/interfaces/index.ts';
import { captureOptions, loopRules } from '../arguments/options.ts';
import { bindMethods } from '../bind-methods.ts';
import { cancellableIterator } from '../data/cancellable-iterator.ts';
import type { FollowedFiles } from '../data/follow.ts';
import type { EventOptions, FileStat, ReadOptions, WaitOptions } from '../types.ts';
import { warnEachTime } from '../warnings.ts';
import type { Schema } from './schema.ts';
import { ConfigSource } from './source.ts';

/** A document or a directory as a validated object, which is kept current. */
export type Config<Value> = {
  /** The last valid value. It stays during an outage, after an invalid update and after `close`. */
  readonly value: Value;
  /** Why `value` is not what the cluster stores, or `null`. An outage is not such an error. */
  readonly error: Error | null;
  /**
   * Yields the current value, and the latest one after each valid update. Ends when you leave the
   * loop, abort the signal or close the configuration.
   *
   * @throws ERR_WRONG_CLUSTER or ERR_ACCESS_DENIED if the updates have ended for that reason.
   */
  readonly changes: (options?: EventOptions) => AsyncIterableIterator<Value, undefined>;
  /** Stops the updates. Closing the client does that too. */
  readonly close: () => void;
  /** Supports `using`, which calls `close`. */
  readonly [Symbol.dispose]: () => void;
};

/**
 * The options of `Namespace.config`. `timeoutMs` applies to the first read; aborting `signal` later
 * also stops the updates.
 */
export type ConfigOptions = WaitOptions & {
  /**
   * Receives the `InvalidValueError` of each invalid update, and the error that ends the updates.
   * By default these are process warnings.
   */
  readonly onError?: (error: Error) => void;
};

type ConfigClient = {
  follow(glob: string, options: EventOptions): AsyncIterableIterator<FollowedFiles, undefined>;
  stat(path: string, options: ReadOptions): Promise<FileStat | null>;
};

/** Resolves with the first value. `bounds` apply to that read only. */
export async function openConfig<Value>(
  client: ConfigClient,
  clock: Clock,
  { path, schema }: { readonly path: string; readonly schema: Schema<Value> },
  { onError, signal }: ConfigOptions,
  bounds: EventOptions,
): Promise<Config<Value>> {
  const closing = new AbortController();
  for (const each of [signal, bounds.signal]) if (each) forwardAbort(closing, each);
  const nextTurn = async (): Promise<void> => {
    await new Promise<void>((resolve) => clock.soon(resolve));
    if (closing.signal.aborted) throw toEndError(path, closing.signal);
  };
  const source = new ConfigSource(path, schema, {
    nextTurn,
    isFile: (at) => isFile(client, at, closing.signal),
  });
  const report =
    onError ?? ((error) => warnEachTime(`${path} keeps its last value: ${error.message}`));
  try {
    const updates = client.follow(source.glob, { signal: closing.signal });
    const { value: files } = await updates.next();
    if (files === undefined) throw toEndError(path, closing.signal);
    const config = new LiveConfig<Value>(await source.parse(files), closing);
    void config.applyUpdates(updates, source, report);
    return config;
  } catch (error) {
    closing.abort();
    throw error;
  }
}

/** A local read is never older than the listing, and does not fail without a majority. */
const isFile = async (client: ConfigClient, path: string, signal: AbortSignal): Promise<boolean> =>
  (await client.stat(path, { local: true, signal }).catch(() => null))?.kind === 'file';

function toEndError(path: string, { aborted, reason }: AbortSignal): ClusterError {
  const action = `Cannot read the configuration "${truncateForMessage(path)}"`;
  return aborted
    ? new ClusterError('ERR_CANCELLED', `${action}: cancelled`, { cause: reason, effect: 'none' })
    : new ClusterError('ERR_STOPPED', `${action}: this client is closed`);
}

class LiveConfig<Value> implements Config<Value> {
  readonly #closing: AbortController;
  #value: Value;
  #error: Error | null = null;
  /** The error that ended the updates. */
  #failure: Error | null = null;
  #updateCount = 0;
  /** Aborted and replaced by each valid update. */
  #updated = new AbortController();

  constructor(value: Value, closing: AbortController) {
    this.#value = value;
    this.#closing = closing;
    bindMethods(this, ['changes', 'close']);
  }

  get value(): Value {
    return this.#value;
  }

  get error(): Error | null {
    return this.#error;
  }

  changes(options: EventOptions = {}): AsyncIterableIterator<Value, undefined> {
    return cancellableIterator(captureOptions(options, loopRules), ({ signal }) =>
      this.#stream(signal),
    );
  }

  close(): void {
    this.#closing.abort();
  }

  [Symbol.dispose](): void {
    this.close();
  }

  async *#stream(signal: AbortSignal): AsyncGenerator<Value, undefined> {
    for (let yieldedCount = -1; !signal.aborted; ) {
      if (this.#failure !== null) throw this.#failure;
      if (this.#closing.signal.aborted) return;
      if (yieldedCount === this.#updateCount) {
        await waitForAny([signal, this.#closing.signal, this.#updated.signal]);
      } else {
        yieldedCount = this.#updateCount;
        yield this.#value;
      }
    }
  }

  async applyUpdates(
    updates: AsyncIterable<FollowedFiles>,
    source: ConfigSource<Value>,
    report: (error: Error) => void,
  ): Promise<void> {
    const fail = (cause: unknown): Error => {
      const error = cause instanceof Error ? cause : new Error(errorMessage(cause), { cause });
      this.#error = error;
      // An exception in the program's listener is its own, and must not end the updates.
      void Promise.resolve(error).then(report);
      return error;
    };
    // Changes that arrive during a validation are skipped, except for the latest.
    let waiting: FollowedFiles | null = null;
    let parsing: Promise<void> | null = null;
    const parseLatest = async (): Promise<void> => {
      for (let files = waiting; files !== null; files = waiting) {
        waiting = null;
        await source.parse(files).then(
          (value) => this.#update(value),
          (error: unknown) => this.#closing.signal.aborted || fail(error),
        );
      }
      parsing = null;
    };
    try {
      for await (const files of updates) {
        if (!source.isAffected(files)) continue;
        waiting = files;
        parsing ??= parseLatest();
      }
    } catch (error) {
      await parsing;
      this.#failure = fail(error);
    }
    this.close();
  }

  #update(value: Value): void {
    if (this.#closing.signal.aborted) return;
    this.#value = value;
    this.#error = null;
    this.#updateCount++;
    this.#updated.abort();
    this.#updated = new AbortController();
  }
}

const waitForAny = (signals: readonly AbortSignal[]): Promise<void> =>
  new Promise((resolve) => {
    const finish = (): void => {
      for (const signal of signals) offAbort(signal, finish);
      resolve();
    };
    for (const signal of signals) onAbort(signal, finish);
  });
