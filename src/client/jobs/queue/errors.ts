import { isRecord, shareErrorClass } from '../../../base/index.ts';
import { captureOptions } from '../../common/index.ts';
import { isDelay, parseDelay } from './arguments.ts';
import type { AddOptions } from './types.ts';

/** Thrown by the function of a queue, it makes the job fail without further attempts. */
export class UnrecoverableError extends Error {
  override readonly name = 'UnrecoverableError';
}

/** Thrown by the function of a queue, it fails the attempt, and sets the delay before the next one. */
export class RetryLaterError extends Error {
  override readonly name = 'RetryLaterError';
  /** The delay before the next attempt. */
  readonly delayMs: number;

  constructor(
    message: string,
    options: Pick<AddOptions, 'delay' | 'delayMs'> & { readonly cause?: unknown },
  ) {
    const { cause, ...delay } = captureOptions(options, { names: ['delay', 'delayMs', 'cause'] });
    super(message, cause === undefined ? {} : { cause });
    if (delay.delay === undefined && delay.delayMs === undefined)
      throw new TypeError(`A RetryLaterError needs a delay, as in { delay: '5m' }`);
    this.delayMs = parseDelay(delay);
  }
}

shareErrorClass(UnrecoverableError, 'UnrecoverableError');
shareErrorClass(RetryLaterError, 'RetryLaterError');

/** Returns the delay that an error asks for. It goes by the name, because another copy of the library may have made it. */
export function findOwnDelay(error: unknown): number | 'never' | null {
  if (!isRecord(error)) return null;
  if (error['name'] === 'UnrecoverableError') return 'never';
  return error['name'] === 'RetryLaterError' && isDelay(error['delayMs']) ? error['delayMs'] : null;
}
