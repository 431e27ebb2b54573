// Connects a subject to the cluster: starts it, passes on every change, and reports to the program and to its node.
import { forwardAbort, onAbort } from '../../io/async/index.ts';
import type { ConfigQuery, ConfigState, ConfigVerdict } from '../../protocol/native/index.ts';
import { type EventOptions, warnEachTime } from '../common/index.ts';
import { getFollowedRevision } from '../data/index.ts';
import { withTimeout } from '../transport/index.ts';
import { ConfigCache } from './cache/cache.ts';
import { LiveValues } from './live-values.ts';
import type { ConfigDeps, ConfigOptions } from './options.ts';
import { ConfigReader, toEndError, toFixedPart } from './reader.ts';
import { ConfigReporter } from './reporter.ts';
import { awaitStart } from './start.ts';
import type { Subject } from './subject.ts';
import type { Scheduler } from './validation.ts';

/** The surroundings of one call of `config` or `configs`. */
export type Context = ConfigDeps &
  Scheduler & {
    /** The path or glob, as the program gave it. */
    readonly path: string;
    readonly cache: ConfigCache | null;
    /** Aborted when the updates end, for any reason. */
    readonly closing: AbortController;
  };

/** A subject that also words its state, for the operator and for the program. */
export type ReportedSubject<Value> = Subject<Value> & {
  readonly getState: (live: LiveValues<Value>) => ConfigState;
  /** Returns the program's verdict on the offered or the stored files. */
  readonly respond: (
    query: ConfigQuery,
    live: LiveValues<Value>,
    reader: ConfigReader,
  ) => Promise<ConfigVerdict>;
  /** Returns the warning for a program without `onError`. */
  readonly describeErrors: (errors: readonly Error[]) => string;
};

export type Follower<Value> = Pick<Context, 'cache' | 'client' | 'clock' | 'closing' | 'path'> & {
  readonly live: LiveValues<Value>;
  readonly reader: ConfigReader;
  readonly reporter: ConfigReporter;
};

type Call<Value> = {
  /** The start of an error's message. */
  readonly action: string;
  readonly path: string;
  readonly options: ConfigOptions;
  readonly createSubject: (context: Context) => ReportedSubject<Value>;
};

/** Resolves once the program can start. */
export function openFollower<Value>(deps: ConfigDeps, call: Call<Value>): Promise<Follower<Value>> {
  return withTimeout(deps.clock, call.action, call.options, async (bounds) =>
    start(await createContext(deps, call, bounds), call),
  );
}

const toFullPath = ({ prefix }: ConfigDeps, path: string): string =>
  prefix.prepend(path).replace(/(?<=.)\/$/, '');

/** Loads the cache. `bounds` apply to the first read only. */
async function createContext<Value>(
  deps: ConfigDeps,
  { options: { cacheFile, signal }, path }: Call<Value>,
  bounds: EventOptions,
): Promise<Context> {
  const { client, clock, connections, prefix, privateFiles, prng, processId } = deps;
  const cache =
    cacheFile !== undefined && privateFiles
      ? new ConfigCache({
          disk: privateFiles,
          file: cacheFile,
          prng,
          path: toFullPath(deps, path),
          ownPath: toFixedPart(path),
          getClusterId: () => connections.clusterId,
        })
      : null;
  await cache?.load();
  const closing = new AbortController();
  for (const each of [signal, bounds.signal]) if (each) forwardAbort(closing, each);
  const nextTurn = async (): Promise<void> => {
    await new Promise<void>((resolve) => clock.soon(resolve));
    if (closing.signal.aborted) throw toEndError(path, closing.signal);
  };
  return {
    cache,
    client,
    clock,
    closing,
    connections,
    nextTurn,
    path,
    prefix,
    privateFiles,
    prng,
    processId,
  };
}

async function start<Value>(
  context: Context,
  { createSubject, options }: Call<Value>,
): Promise<Follower<Value>> {
  const { cache, client, clock, closing, nextTurn, path, prng, processId } = context;
  const subject = createSubject(context);
  const opened = Promise.withResolvers<void>();
  const report = (errors: readonly Error[], getWarning: () => string): void => {
    const { onError } = options;
    if (onError === undefined) return warnEachTime(getWarning());
    // An exception in the program's listener is its own, and must neither end the updates nor hide other errors.
    for (const error of errors) void opened.promise.then(() => onError(error));
  };
  const live: LiveValues<Value> = new LiveValues({
    cache,
    clock,
    closing,
    nextTurn,
    subject,
    onSettled: (errors) => {
      reporter.onStateChanged();
      if (errors.length > 0) report(errors, () => subject.describeErrors(errors));
    },
  });
  const reader = new ConfigReader({ client, clock, closing, live, path, prng, subject });
  const reporter = new ConfigReporter(context, {
    path: toFullPath(context, path),
    processId,
    getState: () => subject.getState(live),
    respond: (query) => subject.respond(query, live, reader),
  });
  const follower = { cache, client, clock, closing, live, path, reader, reporter };

  void follow(follower, subject);
  await awaitStart(follower, options);
  // The program's listener may refer to the result of the call, so it runs after that has resolved.
  clock.soon(opened.resolve);
  reporter.start();
  onAbort(closing.signal, () => {
    reporter.stop();
    const { failure } = live;
    if (failure) report([failure], () => `${path} keeps its last value: ${failure.message}`);
  });
  return follower;
}

/** Passes on every change until the follower or the client is closed. `client.follow` outlasts every temporary error. */
async function follow<Value>(
  { client, closing, live, path }: Follower<Value>,
  subject: Subject<Value>,
): Promise<void> {
  try {
    for await (const followed of client.follow(subject.glob, { signal: closing.signal })) {
      const position = { origin: 'cluster', through: getFollowedRevision(followed) } as const;
      if (live.latest?.origin !== 'cluster')
        live.accept({ ...position, files: [...followed.values()].filter(subject.isOwn) });
      else if (followed.changes.some(subject.isOwn))
        live.acceptChanges(subject.listChanges(followed), position);
    }
    if (!live.isStarted) live.end(toEndError(path, closing.signal));
    closing.abort();
  } catch (error) {
    await live.fail(error);
  }
}
