import { limits } from '../../base/index.ts';
import {
  checkDuration,
  checkFunction,
  checkInteger,
  checkLeaseLength,
  checkString,
} from '../arguments/arguments.ts';
import { captureOptions, shareRules } from '../arguments/options.ts';
import { checkAbsolute } from '../arguments/path-prefix.ts';
import { defaultLengthMs } from '../locks/queue.ts';
import type { Job, ShardTask, ShareOptions } from './types.ts';

/** Returns a copy of the options. @throws TypeError or RangeError. */
export function checkShareArguments(
  path: string,
  count: number,
  task: ShardTask,
  given: ShareOptions,
): Job['options'] {
  const options = captureOptions(given, shareRules);
  const { lengthMs = defaultLengthMs, name, onRetry } = options;
  checkString(path, 'path');
  checkAbsolute(path);
  if (checkInteger(count, 'number of shards') < 1 || count > limits.shardsMax)
    throw new RangeError(
      `The number of shards must be from 1 to ${limits.shardsMax}, not ${count}`,
    );
  checkFunction(task, 'task');
  if (onRetry !== undefined) checkFunction(onRetry, 'onRetry option');
  if (name !== undefined && checkString(name, 'name', limits.shareNameLengthMax) === '""')
    throw new TypeError('The name is empty; pass one that only this worker has, or omit it');
  for (const key of ['restartMs', 'stopTimeoutMs', 'progressTimeoutMs'] as const)
    if (options[key] !== undefined) checkDuration(options[key], key);
  if (options.restartMs !== undefined && name === undefined)
    throw new TypeError('"restartMs" needs a "name", by which the restarted worker is recognised');
  return { ...options, lengthMs: checkLeaseLength(lengthMs, 'lengthMs') };
}
