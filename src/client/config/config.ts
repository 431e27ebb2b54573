// Implements `Namespace.config`.

import { checkString, type EventOptions, type WaitOptions } from '../common/index.ts';
import { openFollower } from './follower.ts';
import { type ConfigStatus, createHandle } from './handle.ts';
import { type ConfigDeps, type ConfigOptions, checkConfigArguments } from './options.ts';
import type { Schema } from './schema.ts';
import { SingleConfig, singleName } from './single.ts';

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
export async function openConfig<Value>(
  deps: ConfigDeps,
  path: string,
  schema: Schema<Value>,
  given: ConfigOptions,
): Promise<Config<Value>> {
  const action = checkConfigPath(path);
  const options = checkConfigArguments(action, schema, given);
  const follower = await openFollower<Value>(deps, {
    action,
    path,
    options,
    createSubject: (context) => new SingleConfig(context, schema),
  });
  const getValue = (): Value => follower.live.values.get(singleName) as Value;
  const target = Object.defineProperty({} as { readonly value: Value }, 'value', {
    get: getValue,
    configurable: true,
  });
  return createHandle(target, follower, { toItem: getValue, getResult: getValue });
}
