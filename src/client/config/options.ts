import {
  captureOptions,
  checkFunction,
  checkString,
  configRules,
  type WaitOptions,
} from '../common/index.ts';
import type { PathPrefix } from '../data/index.ts';
import type { CallDeps } from '../transport/index.ts';
import type { PrivateFiles } from './private-files.ts';
import type { ConfigClient } from './reader.ts';
import { isSchema } from './schema.ts';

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
