// Implements `Namespace.configs`.
import { limits } from '../../../base/index.ts';
import { documentEndings, formatOfDocument } from '../../../core/documents/index.ts';
import type { EventOptions, WaitOptions } from '../../common/index.ts';
import {
  captureOptions,
  checkString,
  configChangesRules,
  warnEachTime,
} from '../../common/index.ts';
import { cancellableIterator, getFollowedRevision } from '../../data/index.ts';
import { withTimeout } from '../../transport/index.ts';
import type { ConfigStatus } from '../config.ts';
import { areEqualValues } from '../equal-values.ts';
import { ConfigReader, toEndError } from '../reader.ts';
import { ConfigReporter } from '../reporter.ts';
import { InvalidValueError, type Schema } from '../schema.ts';
import {
  awaitFirstValue,
  type ConfigDeps,
  type ConfigOptions,
  checkConfigArguments,
  isFollowing,
  prepareStart,
  type StartParts,
  waitForRevision,
} from '../start.ts';
import { CacheWriter } from './cache-writer.ts';
import { DocumentSchema } from './document-schema.ts';
import { type ConfigsChange, LiveDocuments } from './live-documents.ts';
import { DocumentsResponder } from './responder.ts';

/**
 * The last valid value of each document that matches a glob, by the part of its path that `*` matches. The
 * map is updated in place, and stays during an outage and after `close`.
 */
export type Configs<Value> = ReadonlyMap<string, Value> & {
  /** The documents that are stored in an invalid form, by name. Each keeps its last valid value, if it had one. */
  readonly errors: ReadonlyMap<string, InvalidValueError>;
  /** The error that has ended the updates, or `null`. An outage is not such an error. */
  readonly error: Error | null;
  /**
   * Yields every document as new, and then the differences since the last result. Ends when you leave the
   * loop, abort the signal or close the map.
   *
   * @throws ERR_WRONG_CLUSTER or ERR_ACCESS_DENIED if the updates have ended for that reason.
   */
  readonly changes: (
    options?: EventOptions & {
      /** Omits a document whose value equals its previous one. Defaults to `false`. */
      readonly skipEqual?: boolean;
    },
  ) => AsyncIterableIterator<readonly ConfigsChange<Value>[], undefined>;
  /** Stops the updates. Closing the client does that too. */
  readonly close: () => void;
  /** Supports `using`, which calls `close`. */
  readonly [Symbol.dispose]: () => void;
  /** The newest revision among the values, and whether they follow the cluster. `errors` do not affect `isCurrent`. */
  readonly status: ConfigStatus;
  /**
   * Resolves once the map and its `errors` include every change up to `revision`, such as that of a write.
   *
   * @throws ERR_TIMEOUT; ERR_STOPPED after `close`.
   */
  readonly waitForRevision: (revision: number, options?: WaitOptions) => Promise<void>;
};

/** Returns the start of an error's message. @throws TypeError unless every match of `glob` is a document with its own name. */
function checkDocumentGlob(glob: string): string {
  const action = `Cannot read the configurations ${checkString(glob, 'glob')}`;
  if (!/^[^*?]*\*[^*?]*$/.test(glob))
    throw new TypeError(
      `${action}: the glob needs exactly one "*" and no "?", as in /tenants/*.yaml`,
    );
  if (formatOfDocument(glob) === null)
    throw new TypeError(`${action}: the glob must end in ${documentEndings}`);
  return action;
}

/** Resolves once every document has been validated. */
export function openConfigs<Value>(
  deps: ConfigDeps,
  glob: string,
  schema: Schema<Value>,
  given: ConfigOptions,
): Promise<Configs<Value>> {
  const action = checkDocumentGlob(glob);
  const options = checkConfigArguments(action, schema, given);
  return withTimeout(deps.clock, action, options, (bounds) =>
    start(deps, { glob, schema }, options, bounds),
  );
}

/** `bounds` apply to the first read only. */
async function start<Value>(
  deps: ConfigDeps,
  { glob, schema: given }: { readonly glob: string; readonly schema: Schema<Value> },
  options: ConfigOptions,
  bounds: EventOptions,
): Promise<Configs<Value>> {
  const { client, clock, prefix, processId } = deps;
  const { cache, closing, fullPath, nextTurn } = await prepareStart(deps, glob, options, bounds);
  const schema = new DocumentSchema(glob, given, nextTurn, clock);
  const live: LiveDocuments<Value> = new LiveDocuments({
    schema,
    closing,
    documentsMax: limits.configDocumentsMax,
    listCached: () => cache?.snapshot?.files ?? [],
    onSettled: async (errors) => {
      const saving = live.settled?.origin === 'cluster' ? cacheWriter?.save() : undefined;
      if (!live.hasValue) await saving;
      reporter.onStateChanged();
      // The program's listener may refer to the result of `configs`, so it runs after that has resolved.
      if (errors.length > 0) clock.soon(() => reportErrors(glob, errors, options));
    },
  });
  const cacheWriter = cache && new CacheWriter(cache, clock, closing.signal, live.validFiles);
  const createReader = (path?: string): ConfigReader =>
    new ConfigReader({
      client,
      clock,
      path: glob,
      glob: path ?? glob,
      isOwn: () => true,
      closing,
      live,
      getSettled: () => (path === undefined ? live.settled : live.getSettled(path)),
      hasSettledOn: ({ files }) => live.hasSettledOn(files, path),
    });
  const responder = new DocumentsResponder({ prefix, schema, live, createReader });
  const reporter: ConfigReporter = new ConfigReporter(deps, {
    path: fullPath,
    processId,
    getState: () => live.state,
    respond: (query) => responder.respond(query),
  });
  const parts = { deps, path: glob, cache, closing, live, reader: createReader(), reporter };
  void follow(parts, options);
  await awaitFirstValue(parts, options);
  return createHandle(parts);
}

type Parts<Value> = StartParts & { readonly live: LiveDocuments<Value> };

function reportErrors(
  glob: string,
  errors: readonly InvalidValueError[],
  { onError }: ConfigOptions,
): void {
  if (onError === undefined) {
    const { message } = new InvalidValueError(errors.flatMap(({ issues }) => issues));
    warnEachTime(`An invalid document of ${glob} keeps its last value, or is absent: ${message}`);
    return;
  }
  // An exception in the program's listener is its own, and must not hide the other errors.
  for (const error of errors) void Promise.resolve(error).then(onError);
}

/** Passes on every change until the map or the client is closed. */
async function follow<Value>(
  { closing, deps, live, path }: Parts<Value>,
  options: ConfigOptions,
): Promise<void> {
  try {
    for await (const followed of deps.client.follow(path, { signal: closing.signal })) {
      const through = getFollowedRevision(followed);
      if (live.latest?.origin === 'cluster') live.acceptChanges(followed.changes, through);
      else live.accept({ files: [...followed.values()], through, origin: 'cluster' });
    }
    if (!live.hasValue) live.failure ??= toEndError(path, closing.signal);
    closing.abort();
  } catch (error) {
    await live.fail(error);
    if (!live.hasValue || live.failure === null) return;
    const warn = ({ message }: Error): void =>
      warnEachTime(`${path} keeps its last values: ${message}`);
    void Promise.resolve(live.failure).then(options.onError ?? warn);
  }
}

/** The handle is the map itself, so that whatever takes a `Map` takes it too. */
function createHandle<Value>(parts: Parts<Value>): Configs<Value> {
  const { closing, live } = parts;
  const close = (): void => closing.abort();
  const changes: Configs<Value>['changes'] = (options = {}) => {
    const { skipEqual = false, ...bounds } = captureOptions(options, configChangesRules);
    return cancellableIterator(bounds, ({ signal }) => streamChanges(parts, signal, skipEqual));
  };
  const wait: Configs<Value>['waitForRevision'] = (revision, options = {}) =>
    waitForRevision(parts, revision, options);
  const method = (value: unknown): PropertyDescriptor => ({
    value,
    writable: true,
    configurable: true,
  });
  return Object.defineProperties(live.values, {
    errors: { value: live.errors },
    error: { get: () => live.failure },
    status: {
      get: (): ConfigStatus => ({ revision: live.revision, isCurrent: isFollowing(parts) }),
    },
    changes: method(changes),
    waitForRevision: method(wait),
    close: method(close),
    [Symbol.dispose]: method(close),
  }) as Map<string, Value> & Configs<Value>;
}

/** A slow loop gets one difference for each document, so its backlog is never larger than two states. */
async function* streamChanges<Value>(
  { closing, live }: Parts<Value>,
  signal: AbortSignal,
  skipsEqual: boolean,
): AsyncGenerator<readonly ConfigsChange<Value>[], undefined> {
  const pending = new Map<string, ConfigsChange<Value>>();
  const record = (change: ConfigsChange<Value>): void => {
    const { name, value } = change;
    const { previous } = pending.get(name) ?? change;
    if (value === undefined && previous === undefined) pending.delete(name);
    else pending.set(name, { name, value, previous });
  };
  for (const [name, value] of live.values) record({ name, value, previous: undefined });
  live.listeners.add(record);
  try {
    for (let isFirst = true; ; isFirst = false) {
      await live.waiters.waitUntil(() => isFirst || pending.size > 0, signal);
      if (signal.aborted) return;
      if (live.failure !== null) throw live.failure;
      if (closing.signal.aborted) return;
      const changes = [...pending.values()].filter(
        ({ previous, value }) => !skipsEqual || !areEqualValues(previous, value),
      );
      pending.clear();
      if (isFirst || changes.length > 0) yield changes;
    }
  } finally {
    live.listeners.delete(record);
  }
}
