// Waits for the first values: from the cluster or, if it does not respond, from one node or the cache.
import { ClusterError, limits } from '../../base/index.ts';
import { forwardAbort, pause } from '../../io/async/index.ts';
import type { Clock } from '../../io/interfaces/index.ts';
import { warnEachTime } from '../common/index.ts';
import type { ConfigCache } from './cache/cache.ts';
import type { ConfigOptions } from './options.ts';
import { type ConfigReader, type LiveState, toEndError } from './reader.ts';
import { findRevision, type Snapshot } from './snapshot.ts';

type StartParts = {
  readonly clock: Clock;
  readonly path: string;
  readonly cache: ConfigCache | null;
  readonly closing: AbortController;
  readonly live: LiveState;
  readonly reader: ConfigReader;
};

/** Resolves once the program can start, and warns if its values are not the stored ones. The watch must have started. */
export async function awaitStart(parts: StartParts, options: ConfigOptions): Promise<void> {
  const { closing, live, path } = parts;
  const starting = new AbortController();
  forwardAbort(starting, closing.signal);
  const explainWait = startFallbacks(parts, options, starting.signal);
  const isStarted = await live.waiters.waitUntil(() => live.isStarted);
  starting.abort();
  if (!isStarted) {
    const reason: unknown = closing.signal.reason;
    const isTimeout = reason instanceof ClusterError && reason.code === 'ERR_TIMEOUT';
    if (live.failure === null && isTimeout && live.latest?.origin !== 'cluster')
      throw new ClusterError('ERR_TIMEOUT', `${reason.message}. ${explainWait()}`);
    throw live.failure ?? toEndError(path, closing.signal);
  }
  if (live.requiredError !== null)
    warnEachTime(`${path} is invalid, so the program starts from ${options.cacheFile}`);
  else if (live.settled?.origin !== 'cluster') {
    const origin = live.settled?.origin === 'cache' ? options.cacheFile : "one node's copy";
    warnEachTime(
      `The cluster does not respond, so ${path} starts from ${origin}, which may be outdated`,
    );
  }
}

/**
 * Offers the other sources of a first value in turn, until `signal` is aborted. Returns a function that says why
 * there is no value yet, and what would help.
 */
function startFallbacks(
  { cache, clock, live, path, reader }: StartParts,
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
