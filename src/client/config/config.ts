// Implements `Namespace.config`.
import { ClusterError, limits } from '../../base/index.ts';
import { forwardAbort, onAbort, pause } from '../../io/async/index.ts';
import { checkInteger } from '../arguments/arguments.ts';
import { callRules, captureOptions, configChangesRules } from '../arguments/options.ts';
import type { PathPrefix } from '../arguments/path-prefix.ts';
import { bindMethods } from '../bind-methods.ts';
import { cancellableIterator } from '../data/cancellable-iterator.ts';
import type { CallDeps } from '../transport/call.ts';
import { withTimeout } from '../transport/with-timeout.ts';
import type { EventOptions, PrivateFiles, WaitOptions } from '../types.ts';
import { warnEachTime } from '../warnings.ts';
import { ConfigCache } from './cache.ts';
import { areEqualValues } from './equal-values.ts';
import { type ConfigClient, ConfigFeed } from './feed.ts';
import { LiveConfig, toEndError } from './live-config.ts';
import { ConfigReporter } from './reporter.ts';
import type { Schema } from './schema.ts';
import { findRevision, type Snapshot } from './snapshot.ts';
import { ConfigSource } from './source.ts';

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
   * loop, abort the signal or close the configuration. With `skipEqual`, it skips a value that equals
   * the last one yielded, as after an edited comment.
   *
   * @throws ERR_WRONG_CLUSTER or ERR_ACCESS_DENIED if the updates have ended for that reason.
   */
  readonly changes: (
    options?: EventOptions & { readonly skipEqual?: boolean },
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
  /**
   * If no majority responds within a second, starts from the connected node's copy, which may be old. For an
   * account, this works only in the first 10 s of an outage, so use `cacheFile` too.
   */
  readonly local?: boolean;
  /**
   * A local file in which to keep the last valid configuration, readable only by this user. The program
   * starts from it if the stored value is invalid, or if the cluster does not respond within two seconds.
   */
  readonly cacheFile?: string;
};

type ConfigDeps = Pick<CallDeps, 'clock' | 'connections' | 'prng'> & {
  readonly client: ConfigClient;
  readonly prefix: PathPrefix;
  readonly privateFiles: PrivateFiles | undefined;
  readonly processId: string | undefined;
};

type ConfigParts<Value> = {
  readonly deps: ConfigDeps;
  readonly path: string;
  readonly closing: AbortController;
  readonly live: LiveConfig<Value>;
  readonly feed: ConfigFeed<Value>;
  readonly reporter: ConfigReporter;
};

/** Resolves with the first value. `bounds` apply to that read only. */
export async function openConfig<Value>(
  deps: ConfigDeps,
  { path, schema }: { readonly path: string; readonly schema: Schema<Value> },
  options: ConfigOptions,
  bounds: EventOptions,
): Promise<Config<Value>> {
  const { client, clock, prefix, privateFiles } = deps;
  const fullPath = prefix.prepend(path).replace(/(?<=.)\/$/, '');
  const { cacheFile, signal } = options;
  const getClusterId = (): string | null => deps.connections.clusterId;
  const cache =
    cacheFile !== undefined && privateFiles
      ? new ConfigCache({
          disk: privateFiles,
          file: cacheFile,
          path: fullPath,
          ownPath: path,
          getClusterId,
        })
      : null;
  if (cache !== null) await cache.load();
  const closing = new AbortController();
  for (const each of [signal, bounds.signal]) if (each) forwardAbort(closing, each);
  const source = new ConfigSource(path, schema, {
    nextTurn: async () => {
      await new Promise<void>((resolve) => clock.soon(resolve));
      if (closing.signal.aborted) throw toEndError(path, closing.signal);
    },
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
    closing,
    cache,
    onError,
    onSettled: () => reporter.onStateChanged(),
  });
  const feed = new ConfigFeed({ client, clock, prefix, path, source, live, closing });
  const reporter: ConfigReporter = new ConfigReporter(deps, {
    path: fullPath,
    processId: deps.processId,
    getState: () => live.state,
    respond: (query) => feed.respond(query),
  });
  const parts = { deps, path, closing, live, feed, reporter };
  const starting = new AbortController();
  forwardAbort(starting, closing.signal);
  void feed.follow();
  const explainWait = startFallbacks(parts, options, cache, starting.signal);
  const isStarted = await live.waitUntil(() => live.current !== null && live.settled !== null);
  starting.abort();
  if (!isStarted) {
    const reason: unknown = closing.signal.reason;
    const isTimeout = reason instanceof ClusterError && reason.code === 'ERR_TIMEOUT';
    if (live.failure === null && isTimeout && live.latest?.origin !== 'cluster')
      throw new ClusterError('ERR_TIMEOUT', `${reason.message}. ${explainWait()}`);
    throw live.failure ?? toEndError(path, closing.signal);
  }
  if (live.settled?.origin !== 'cluster') {
    const origin = live.settled?.origin === 'cache' ? cacheFile : "one node's copy";
    warnEachTime(
      `The cluster does not respond, so ${path} starts from ${origin}, which may be outdated`,
    );
  }
  reporter.start();
  onAbort(closing.signal, () => reporter.stop());
  if (closing.signal.aborted) reporter.stop();
  return new OpenConfig(parts);
}

/**
 * Offers the other sources of a first value in turn, until `signal` is aborted. Returns a function that says why
 * there is no value yet, and what would help.
 */
function startFallbacks<Value>(
  { deps: { clock }, feed, live, path }: ConfigParts<Value>,
  { local, timeoutMs = Number.POSITIVE_INFINITY }: ConfigOptions,
  cache: ConfigCache | null,
  signal: AbortSignal,
): () => string {
  const after = (delayMs: number, task: () => unknown): void => {
    void pause(clock, delayMs, signal).then(() => signal.aborted || task());
  };
  const offer = (snapshot: Snapshot | null): void => {
    if (snapshot !== null && !signal.aborted && (live.latest?.origin ?? 'cache') === 'cache')
      live.accept(snapshot);
  };
  const localAfterMs = Math.min(limits.configLocalAfterMs, timeoutMs / 3);
  let refusal: ClusterError | null = null;
  after(localAfterMs, async () => {
    if (live.latest === null) refusal = await feed.findLocalRefusal(localAfterMs, signal);
  });
  const explainWait = (): string => {
    const options = local === true || refusal !== null ? 'cacheFile' : 'local or cacheFile';
    const advice =
      cache === null
        ? `To start during an outage, pass ${options}`
        : `The cache file ${cache.file} has no usable value`;
    return refusal === null ? advice : `A local read fails too: ${refusal.message}. ${advice}`;
  };
  if (local === true) {
    after(localAfterMs, () => {
      // The node's copy must not undo a change that this program has already used.
      const atLeast = findRevision(cache?.snapshot?.files ?? []);
      // The watch reports a lasting error.
      return feed.readLocal(atLeast, signal).then(offer, () => {});
    });
  }
  if (cache !== null)
    after(Math.min(limits.configCacheAfterMs, (2 * timeoutMs) / 3), () => offer(cache.snapshot));
  after(limits.configWaitWarningMs, () => {
    if (live.latest?.origin === 'cluster') return;
    warnEachTime(
      `config("${path}") is waiting for the cluster. ${explainWait()}; to fail, pass timeoutMs`,
    );
  });
  return explainWait;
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
    const { closing, live, reporter } = this.#parts;
    const isFollowing =
      live.settled?.origin === 'cluster' && live.settled === live.latest && !closing.signal.aborted;
    return {
      revision: live.current?.revision ?? 0,
      isCurrent: isFollowing && live.error === null && reporter.isInContact,
    };
  }

  async waitForRevision(revision: number, options: WaitOptions = {}): Promise<Value> {
    const { deps, feed, live, path } = this.#parts;
    const action = `Cannot wait for revision ${checkInteger(revision, 'revision')} of ${path}`;
    await withTimeout(deps.clock, action, captureOptions(options, callRules), ({ signal }) =>
      feed.catchUp(revision, signal),
    );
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
      await live.waitUntil(() => live.current !== seen, signal);
      if (signal.aborted) return;
      if (live.failure !== null) throw live.failure;
      if (closing.signal.aborted) return;
      const isSkipped = skipsEqual && seen !== null && areEqualValues(seen.value, this.value);
      seen = live.current;
      if (!isSkipped) yield this.value;
    }
  }
}
