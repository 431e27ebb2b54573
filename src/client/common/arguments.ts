import { ClusterError, isBytes, limits, timerMsMax, utf8 } from '../../base/index.ts';
import { valueBytesMaxAt } from '../../core/paths/index.ts';

/*
 * Argument validation. Invalid arguments are rejected before anything is sent, so the request has
 * no effect.
 */

/** The size of a frame without its path and body. */
export const frameOverheadBytes = 1024;

/** Longer than any valid path, yet short enough that a full batch fits in one message. */
const stringLengthMax = 5000;

/**
 * Validates a string argument and returns it quoted, for use in error messages.
 *
 * @throws ERR_TOO_LARGE if it is too long. Every node would close the connection, which other
 * requests share.
 */
export function checkString(text: string, name: string, max = stringLengthMax): string {
  if (typeof text !== 'string')
    throw new TypeError(`The ${name} must be a string, not ${typeof text}`);
  if (text.length <= max) return JSON.stringify(text);
  throw tooLargeError(`The ${name} is too long`, `it has ${text.length} characters`);
}

/** Quotes a string, which would otherwise look like a valid number. */
const formatNumberArgument = (value: unknown): string =>
  typeof value === 'string' ? `the string ${JSON.stringify(value)}` : String(value);

export function checkInteger(n: unknown, name: string): number {
  if (Number.isSafeInteger(n)) return n as number;
  throw new RangeError(`The ${name} must be a safe integer, not ${formatNumberArgument(n)}`);
}

export function checkFunction(value: unknown, name: string): void {
  if (typeof value !== 'function')
    throw new TypeError(`The ${name} must be a function, not ${typeof value}`);
}

/** Returns `ms` if it is a valid timer delay. @throws RangeError. */
export function checkDuration(ms: number, name: string): number {
  if (typeof ms === 'number' && ms > 0 && ms <= timerMsMax) return ms;
  throw new RangeError(
    `The ${name} must be above 0 and at most ${timerMsMax}, not ${formatNumberArgument(ms)}`,
  );
}

/** Returns a copy of `body` as bytes. A request is encoded later, and again for each retry. */
export function copyBody(body: Uint8Array | string): Uint8Array {
  if (typeof body === 'string') return utf8(body);
  if (!isBytes(body)) throw new TypeError('The body must be a Uint8Array or a string');
  return new Uint8Array(body);
}

export const tooLargeError = (action: string, reason: string): ClusterError =>
  new ClusterError('ERR_TOO_LARGE', `${action}: ${reason}`);

/** Validates the length of a lease or session: the time that it lasts without a keep-alive. */
export function checkLeaseLength(lengthMs: number, name: string): number {
  const { leaseLengthMsMax: max, leaseLengthMsMin: min } = limits;
  if (checkInteger(lengthMs, name) >= min && lengthMs <= max) return lengthMs;
  throw new RangeError(`The ${name} must be from ${min} to ${max}, not ${lengthMs}`);
}

/**
 * Estimates the encoded size of a write in bytes. @throws ERR_TOO_LARGE if it does not fit in a
 * message.
 */
export function estimateWriteSize(action: string, path: string, body: Uint8Array): number {
  const size = body.length + path.length * 3 + frameOverheadBytes;
  if (size <= limits.frameBytesMax / 2) return size;
  if (body.length <= valueBytesMaxAt(path) && path.length <= limits.pathBytesMax) return size;
  throw tooLargeError(action, `a body of ${body.length} bytes does not fit in a message`);
}
