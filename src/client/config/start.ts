// What `config` and `configs` share: their options, and the start from the cluster, one node or a cache.
import { ClusterError, limits } from '../../base/index.ts';
import { forwardAbort, onAbort, pause } from '../../io/async/index.ts';
import type { EventOptions, WaitOptions } from '../common/index.ts';
import {
  callRules,
  captureOptions,
  checkFunction,
  checkInteger,
  checkString,
  configRules,
  warnEachTime,
} from '../common/index.ts';
import type { PathPrefix } from '../data/index.ts';
import type { CallDeps } from '../transport/index.ts';
import { withTimeout } from '../transport/index.ts';
import { ConfigCache } from './cache.ts';
import type { PrivateFiles } from './private-files.ts';
import {
  type ConfigClient,
  type ConfigReader,
  type LiveState,
  toEndError,
  toFixedPart,
} from './reader.ts';
import type { ConfigReporter } from './reporter.ts';
import { isSchema } from './schema.ts';
import { findRevision, type Snapshot } from './snapshot.ts';
import type { NextTurn } from './turns.ts';

/**
 * The options of `Namespace.config` and `configs`. `timeoutMs` applies to the first read; aborting `signal` later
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

export type ConfigDeps = Pick<CallDeps, 'clock' | 'connections' | 'prng'> & {
  readonly client: ConfigClient;
  readonly prefix: PathPrefix;
  readonly privateFiles: PrivateFiles | undefined;
  readonly processId: string | undefined;
};

export type StartParts = {
  readonly deps: ConfigDeps;
  /** The path or glob, as the program gave it. */
  readonly path: string;
  readonly cache: ConfigCache | null;
  readonly closing: AbortController;
  readonly live: LiveState;
  readonly reader: ConfigReader;
  readonly reporter: ConfigReporter;
};

/** Returns a copy of the options. @throws TypeError */
export function checkConfigArguments(
  action: string,
  schema: unknown,
  given: ConfigOptions,
): ConfigOptions {
  const options = captureOptions(given, configRules);
  if (!isSchema(schema))
    throw new TypeError(
      `${action}: pass a Standard Schema, such as z.object({ port: z.number() })`,
    );
  if (options.onError !== undefined) checkFunction(options.onError, 'onError option');
  if (options.cacheFile !== undefined && checkString(options.cacheFile, 'cacheFile option') === '')
    throw new TypeError(`${action}: the cacheFile option is empty`);
  return options;
}

/** Loads the cache, and creates the signal that ends the updates. */
export async function prepareStart(
  { clock, connections, prefix, privateFiles }: ConfigDeps,
  path: string,
  { cacheFile, signal }: ConfigOptions,
  bounds: EventOptions,
): Promise<Pick<StartParts, 'cache' | 'closing'> & { fullPath: string; nextTurn: NextTurn }> {
  const fullPath = prefix.prepend(path).replace(/(?<=.)\/$/, '');
  const cache =
    cacheFile !== undefined && privateFiles
      ? new ConfigCache({
          disk: privateFiles,
          file: cacheFile,
          path: fullPath,
          ownPath: toFixedPart(path),
          getClusterId: () => connections.clusterId,
        })
      : null;
  if (cache !== null) await cache.load();
  const closing = new AbortController();
  for (const each of [signal, bounds.signal]) if (each) forwardAbort(closing, each);
  const nextTurn = async (): Promise<void> => {
    await new Promise<void>((resolve) => clock.soon(resolve));
    if (closing.signal.aborted) throw toEndError(path, closing.signal);
  };
  return { cache, closing, fullPath, nextTurn };
}

/** Resolves once there is a value, and registers the program with its node. The watch must have started. */
export async function awaitFirstValue(parts: StartParts, options: ConfigOptions): Promise<void> {
  const { closing, live, path, reporter } = parts;
  const starting = new AbortController();
  forwardAbort(starting, closing.signal);
  const explainWait = startFallbacks(parts, options, starting.signal);
  const isStarted = await live.waiters.waitUntil(() => live.hasValue);
  starting.abort();
  if (!isStarted) {
    const reason: unknown = closing.signal.reason;
    const isTimeout = reason instanceof ClusterError && reason.code === 'ERR_TIMEOUT';
    if (live.failure === null && isTimeout && live.latest?.origin !== 'cluster')
      throw new ClusterError('ERR_TIMEOUT', `${reason.message}. ${explainWait()}`);
    throw live.failure ?? toEndError(path, closing.signal);
  }
  if (live.settled?.origin !== 'cluster') {
    const origin = live.settled?.origin === 'cache' ? options.cacheFile : "one node's copy";
    warnEachTime(
      `The cluster does not respond, so ${path} starts from ${origin}, which may be outdated`,
    );
  }
  reporter.start();
  onAbort(closing.signal, () => reporter.stop());
  if (closing.signal.aborted) reporter.stop();
}

/**
 * Offers the other sources of a first value in turn, until `signal` is aborted. Returns a function that says why
 * there is no value yet, and what would help.
 */
function startFallbacks(
  { cache, deps: { clock }, live, path, reader }: StartParts,
  { local, timeoutMs = Number.POSITIVE_INFINITY }: ConfigOptions,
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
    if (live.latest === null) refusal = await reader.findLocalRefusal(localAfterMs, signal);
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
      return reader.readLocal(atLeast, signal).then(offer, () => {});
    });
  }
  if (cache !== null)
    after(Math.min(limits.configCacheAfterMs, (2 * timeoutMs) / 3), () => offer(cache.snapshot));
  after(limits.configWaitWarningMs, () => {
    if (live.latest?.origin === 'cluster') return;
    warnEachTime(
      `${path.includes('*') ? 'configs' : 'config'}("${path}") is waiting for the cluster. ${explainWait()}; to fail, pass timeoutMs`,
    );
  });
  return explainWait;
}

/** Returns true if the latest change that the cluster is known to have has been validated. */
export const isFollowing = ({ closing, live, reporter }: StartParts): boolean =>
  live.settled?.origin === 'cluster' &&
  live.settled === live.latest &&
  !closing.signal.aborted &&
  reporter.isInContact;

export async function waitForRevision(
  { deps, path, reader }: StartParts,
  revision: number,
  options: WaitOptions,
): Promise<void> {
  const action = `Cannot wait for revision ${checkInteger(revision, 'revision')} of ${path}`;
  await withTimeout(deps.clock, action, captureOptions(options, callRules), ({ signal }) =>
    reader.catchUp(revision, signal),
  );
}
