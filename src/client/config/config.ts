// Implements `Namespace.config`.
import { limits } from '../../base/index.ts';
import type { EventOptions, WaitOptions } from '../common/index.ts';
import {
  bindMethods,
  captureOptions,
  checkString,
  configChangesRules,
  warnEachTime,
} from '../common/index.ts';
import { cancellableIterator } from '../data/index.ts';
import { withTimeout } from '../transport/index.ts';
import { areEqualValues } from './equal-values.ts';
import { ConfigFeed } from './feed.ts';
import { LiveConfig } from './live-config.ts';
import { ConfigReader } from './reader.ts';
import { ConfigReporter } from './reporter.ts';
import type { Schema } from './schema.ts';
import { hasSameFiles } from './snapshot.ts';
import { ConfigSource } from './source.ts';
import {
  awaitFirstValue,
  type ConfigDeps,
  type ConfigOptions,
  checkConfigArguments,
  isFollowing,
  prepareStart,
  type StartParts,
  waitForRevision,
} from './start.ts';

/** Which version of its configuration a program uses. */
export type ConfigStatus = {
  /** The revision at which the document, or the newest file of the directory, was written. 0 without files. */
  readonly revision: number;
  /**
   * False while the stored value is invalid or being validated, during an outage, and after `close`. An outage shows
   * within a few seconds.
   */
  readonly isCurrent: boolean;
};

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
  readonly changes: (
    options?: EventOptions & {
      /** Skips a value that equals the last one yielded, as after an edited comment. Defaults to `false`. */
      readonly skipEqual?: boolean;
    },
  ) => AsyncIterableIterator<Value, undefined>;
  /** Stops the updates. Closing the client does that too. */
  readonly close: () => void;
  /** Supports `using`, which calls `close`. */
  readonly [Symbol.dispose]: () => void;
  /** The revision of `value`, and whether it is what the cluster stores. */
  readonly status: ConfigStatus;
  /**
   * Resolves with the value once it includes every change up to `revision`, such as that of a write.
   *
   * @throws InvalidValueError if the stored value is then invalid; ERR_TIMEOUT; ERR_STOPPED after `close`.
   */
  readonly waitForRevision: (revision: number, options?: WaitOptions) => Promise<Value>;
};

type ConfigParts<Value> = StartParts & { readonly live: LiveConfig<Value> };

/** Returns the start of an error's message. @throws TypeError */
function checkConfigPath(path: string): string {
  const action = `Cannot read the configuration ${checkString(path, 'path')}`;
  if (path === '') throw new TypeError(`${action}: the path is empty; use "/" for the root`);
  if (/[*?]/.test(path))
    throw new TypeError(
      `${action}: pass a document or a directory, not a glob; for many documents, use configs`,
    );
  return action;
}

/** Resolves with the first value. */
export function openConfig<Value>(
  deps: ConfigDeps,
  path: string,
  schema: Schema<Value>,
  given: ConfigOptions,
): Promise<Config<Value>> {
  const action = checkConfigPath(path);
  const options = checkConfigArguments(action, schema, given);
  return withTimeout(deps.clock, action, options, (bounds) =>
    start(deps, { path, schema }, options, bounds),
  );
}

/** `bounds` apply to the first read only. */
async function start<Value>(
  deps: ConfigDeps,
  { path, schema }: { readonly path: string; readonly schema: Schema<Value> },
  options: ConfigOptions,
  bounds: EventOptions,
): Promise<Config<Value>> {
  const { client, clock, prefix } = deps;
  const { cache, closing, fullPath, nextTurn } = await prepareStart(deps, path, options, bounds);
  const source = new ConfigSource(path, schema, {
    nextTurn,
    // A local read is never older than the listing, and does not fail without a majority.
    isFile: async (at) =>
      client
        .stat(at, { local: true, signal: closing.signal, timeoutMs: limits.configCacheAfterMs })
        .then(
          (found) => found?.kind === 'file',
          () => false,
        ),
  });
  const onError =
    options.onError ??
    ((error: Error) => warnEachTime(`${path} keeps its last value: ${error.message}`));
  const live = new LiveConfig({
    path,
    source,
    clock,
    closing,
    cache,
    onError,
    onSettled: () => reporter.onStateChanged(),
  });
  const reader = new ConfigReader({
    client,
    clock,
    path,
    glob: source.glob,
    isOwn: source.isOwn,
    live,
    closing,
    getSettled: () => live.settled,
    hasSettledOn: (snapshot) => live.settled !== null && hasSameFiles(live.settled, snapshot),
  });
  const feed = new ConfigFeed({ client, prefix, path, source, live, reader, closing });
  const reporter: ConfigReporter = new ConfigReporter(deps, {
    path: fullPath,
    processId: deps.processId,
    getState: () => live.state,
    respond: (query) => feed.respond(query),
  });
  const parts = { deps, path, cache, closing, live, reader, reporter };
  void feed.follow();
  await awaitFirstValue(parts, options);
  return new OpenConfig(parts);
}

class OpenConfig<Value> {
  readonly #parts: ConfigParts<Value>;

  constructor(parts: ConfigParts<Value>) {
    this.#parts = parts;
    bindMethods(this, ['changes', 'close', 'waitForRevision']);
  }

  get value(): Value {
    return this.#parts.live.current?.value as Value;
  }

  get error(): Error | null {
    return this.#parts.live.error;
  }

  get status(): ConfigStatus {
    const { live } = this.#parts;
    return {
      revision: live.current?.revision ?? 0,
      isCurrent: isFollowing(this.#parts) && live.error === null,
    };
  }

  async waitForRevision(revision: number, options: WaitOptions = {}): Promise<Value> {
    const { live } = this.#parts;
    await waitForRevision(this.#parts, revision, options);
    if (live.error !== null) throw live.error;
    return this.value;
  }

  changes(
    options: EventOptions & { readonly skipEqual?: boolean } = {},
  ): AsyncIterableIterator<Value, undefined> {
    const { skipEqual = false, ...bounds } = captureOptions(options, configChangesRules);
    return cancellableIterator(bounds, ({ signal }) => this.#stream(signal, skipEqual));
  }

  close(): void {
    this.#parts.closing.abort();
  }

  [Symbol.dispose](): void {
    this.close();
  }

  async *#stream(signal: AbortSignal, skipsEqual: boolean): AsyncGenerator<Value, undefined> {
    const { closing, live } = this.#parts;
    for (let seen: typeof live.current = null; ;) {
      await live.waiters.waitUntil(() => live.current !== seen, signal);
      if (signal.aborted) return;
      if (live.failure !== null) throw live.failure;
      if (closing.signal.aborted) return;
      const isSkipped = skipsEqual && seen !== null && areEqualValues(seen.value, this.value);
      seen = live.current;
      if (!isSkipped) yield this.value;
    }
  }
}
