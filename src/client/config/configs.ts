// Implements `Namespace.configs`.
import { documentEndings, formatOfDocument } from '../../core/documents/index.ts';
import { checkString, type EventOptions, type WaitOptions } from '../common/index.ts';
import { Documents } from './documents.ts';
import { openFollower } from './follower.ts';
import { type ConfigStatus, createHandle } from './handle.ts';
import type { ConfigsChange } from './live-values.ts';
import { type ConfigDeps, type ConfigOptions, checkConfigArguments } from './options.ts';
import type { InvalidValueError, Schema } from './schema.ts';

/**
 * The last valid value of each document that matches a glob, by the part of its path that `*` matches. The
 * map is updated in place, and stays during an outage and after `close`.
 */
export type Configs<Value> = ReadonlyMap<string, Value> & {
  /** The documents that are stored in an invalid form, by name. Each keeps its last valid value, if it had one. */
  readonly errors: ReadonlyMap<string, InvalidValueError>;
  /**
   * Returns the revision of a document's last write, for `ifRevision`, or 0 if it does not exist. For one of
   * `errors`, that write is newer than its value.
   */
  readonly getRevision: (name: string) => number;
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
export async function openConfigs<Value>(
  deps: ConfigDeps,
  glob: string,
  schema: Schema<Value>,
  given: ConfigOptions,
): Promise<Configs<Value>> {
  const action = checkDocumentGlob(glob);
  const options = checkConfigArguments(action, schema, given);
  const follower = await openFollower<Value>(deps, {
    action,
    path: glob,
    options,
    createSubject: (context) => new Documents(context, schema),
  });
  const { errors, outcomes, values } = follower.live;
  // The handle is the map itself, so that whatever takes a `Map` takes it too.
  const target = Object.defineProperties(values, {
    errors: { value: errors },
    getRevision: { value: (name: string) => outcomes.get(name)?.entry.revision ?? 0 },
  }) as typeof values & Pick<Configs<Value>, 'errors' | 'getRevision'>;
  return createHandle(target, follower, { toItem: (changes) => changes, getResult: () => {} });
}
