import { isRecord, limits, truncateForMessage } from '../../../base/index.ts';
import { compileGlob } from '../../../core/paths/index.ts';
import {
  captureOptions,
  checkDuration,
  checkFunction,
  checkInteger,
  checkString,
  eachRules,
  shareRules,
} from '../../common/index.ts';
import { defaultLengthMs } from '../../locks/index.ts';
import { checkJobArguments } from '../runner.ts';
import type { Job, ShardTask, ShareOptions } from './types.ts';

/** Returns a copy of the options. @throws TypeError or RangeError. */
export function checkShareArguments(
  path: string,
  shards: number | { readonly each: string },
  task: ShardTask,
  given: ShareOptions<number | string>,
): Pick<Job, 'each' | 'options'> & { readonly count: number } {
  const options = captureOptions(given, shareRules);
  const { lengthMs = defaultLengthMs, convert, name } = options;
  checkJobArguments(path, task, options);
  const division = isRecord(shards)
    ? { count: limits.shardsMax, each: checkEach(shards) }
    : { count: checkCount(shards), each: null };
  if (convert !== undefined) checkFunction(convert, 'convert option');
  if (name !== undefined && checkString(name, 'name', limits.shareNameLengthMax) === '""')
    throw new TypeError('The name is empty; pass one that only this worker has, or omit it');
  for (const key of ['restartMs', 'stopTimeoutMs', 'progressTimeoutMs'] as const)
    if (options[key] !== undefined) checkDuration(options[key], key);
  if (options.restartMs !== undefined && name === undefined)
    throw new TypeError('"restartMs" needs a "name", by which the restarted worker is recognised');
  return { ...division, options: { ...options, lengthMs } };
}

function checkCount(count: number): number {
  if (checkInteger(count, 'number of shards') >= 1 && count <= limits.shardsMax) return count;
  throw new RangeError(`The number of shards must be from 1 to ${limits.shardsMax}, not ${count}`);
}

function checkEach(files: { readonly each: string }): string {
  const { each } = captureOptions(files, eachRules);
  const quoted = checkString(each, 'glob of "each"');
  if (/^\/[^*?]*\*[^*?]*$/.test(each) && compileGlob(each) !== null) return each;
  throw new TypeError(
    `"each" must be an absolute glob with one "*", which matches the shard's name, such as "/tenants/*", not ${truncateForMessage(quoted)}`,
  );
}
