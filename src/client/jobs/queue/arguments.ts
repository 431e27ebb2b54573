// Validates the arguments of a queue's methods.
import {
  errorMessage,
  limits,
  parseLongDuration,
  truncateForMessage,
} from '../../../base/index.ts';
import { escapeName } from '../../../core/paths/index.ts';
import {
  callRules,
  captureOptions,
  checkInteger,
  checkString,
  type OptionRules,
  onceRules,
} from '../../common/index.ts';
import type { AddOptions, WorkOptions } from './types.ts';

export const addingRules = {
  names: ['group', 'jobId', 'delay', 'delayMs'],
} as const satisfies OptionRules;

export const addRules = {
  names: [...addingRules.names, ...callRules.names],
} as const satisfies OptionRules;

const workRules = {
  names: [
    'concurrency',
    'groupConcurrency',
    'inSequence',
    'attempts',
    'backoffMs',
    'backoffMaxMs',
    ...onceRules.names,
  ],
} as const satisfies OptionRules;

export type WorkSettings = Required<
  Pick<WorkOptions, 'attempts' | 'backoffMaxMs' | 'backoffMs' | 'concurrency' | 'inSequence'>
> & {
  readonly groupConcurrency: number | null;
};

export function parseWorkOptions(given: WorkOptions): [WorkOptions, WorkSettings] {
  const options = captureOptions(given, workRules);
  const { attempts = 40, backoffMs = 1000, concurrency = 1, inSequence = false } = options;
  const { backoffMaxMs = Math.max(backoffMs, 3_600_000), groupConcurrency = null } = options;
  checkRange('concurrency', concurrency, 1, limits.queueConcurrencyMax);
  checkRange('attempts', attempts, 1);
  checkRange('backoffMs', backoffMs, 0, limits.queueDelayMsMax);
  checkRange('backoffMaxMs', backoffMaxMs, backoffMs, limits.queueDelayMsMax);
  if (groupConcurrency !== null) checkRange('groupConcurrency', groupConcurrency, 1);
  if (inSequence && (groupConcurrency ?? 1) !== 1)
    throw new TypeError(
      `"inSequence" runs one job of a group at a time, so omit "groupConcurrency: ${groupConcurrency}"`,
    );
  const retries = { attempts, backoffMaxMs, backoffMs };
  return [
    options,
    { ...retries, concurrency, inSequence, groupConcurrency: inSequence ? 1 : groupConcurrency },
  ];
}

function checkRange(name: string, value: number, min: number, max?: number): void {
  if (checkInteger(value, name) >= min && value <= (max ?? value)) return;
  const range = max === undefined ? `at least ${min}` : `from ${min} to ${max}`;
  throw new RangeError(`The ${name} must be ${range}, not ${value}`);
}

export const isDelay = (ms: unknown): ms is number =>
  typeof ms === 'number' && ms >= 0 && ms <= limits.queueDelayMsMax;

/** Returns whole milliseconds. A negative `delayMs` is a time that has passed. */
export function parseDelay({ delay, delayMs }: Pick<AddOptions, 'delay' | 'delayMs'>): number {
  if (delay !== undefined && delayMs !== undefined)
    throw new TypeError('Pass only one of "delay", "delayMs"');
  const given: unknown = delay === undefined ? (delayMs ?? 0) : delay;
  const shown = typeof given === 'string' ? `"${truncateForMessage(given)}"` : String(given);
  const ms = delay === undefined ? given : typeof delay === 'string' && parseLongDuration(delay);
  if (typeof ms !== 'number' || Number.isNaN(ms))
    throw new TypeError(
      `Pass a duration with a unit as "delay", such as "10m", or a number as "delayMs", not ${shown}`,
    );
  if (ms > limits.queueDelayMsMax)
    throw new RangeError(`A delay may be at most 366 days, not ${shown}`);
  return Math.max(0, Math.ceil(ms));
}

/** Returns the stored form of a group or an id. */
export function toName(text: string, option: 'group' | 'jobId'): string {
  checkString(text, option);
  // With an unset variable, all jobs would count as one.
  if (text === '' && option === 'jobId')
    throw new TypeError('The jobId is empty; pass an id, or omit the option');
  const name = escapeName(text);
  if (name === null)
    throw new TypeError(`The ${option} has an unpaired surrogate; pass well-formed text`);
  if (name.length <= limits.queueNameLengthMax) return name;
  throw new RangeError(
    `The ${option} has ${name.length} characters after encodeName(), and the limit is ${limits.queueNameLengthMax}; pass a hash of it`,
  );
}

/** @throws TypeError for data that a worker would receive without some of its content. */
export function toJson(action: string, data: unknown): string {
  try {
    const text = JSON.stringify(data, rejectLossy) as string | undefined;
    if (text !== undefined) return text;
  } catch (cause) {
    throw new TypeError(`${action}: its data is not JSON: ${errorMessage(cause)}`, { cause });
  }
  throw new TypeError(`${action}: its data is undefined; pass null for a job without data`);
}

function rejectLossy(this: Record<string, unknown>, key: string, value: unknown): unknown {
  const what = describeLoss(this[key], value, Array.isArray(this));
  if (what === null) return value;
  const where = key === '' ? 'it' : `"${truncateForMessage(key)}"`;
  throw new TypeError(
    `${where} is ${what}; convert it to a string, a finite number, an array or a plain object`,
  );
}

/** `value` is what the `toJSON` of `original` has returned. */
function describeLoss(original: unknown, value: unknown, isElement: boolean): string | null {
  if (ArrayBuffer.isView(original)) return 'binary';
  if (value === undefined) return isElement ? 'undefined' : null;
  // oxlint-disable-next-line no-restricted-globals -- It reads no clock.
  if (value === null) return original instanceof Date ? 'an invalid date' : null;
  if (typeof value === 'number') return Number.isFinite(value) ? null : String(value);
  if (typeof value === 'string' || typeof value === 'boolean') return null;
  const tag = Object.prototype.toString.call(value).slice('[object '.length, -1);
  return tag === 'Object' || tag === 'Array' ? null : `of type ${tag}`;
}
