import { ClusterError, errorMessage, limits, utf8 } from '../base/index.ts';
import { decodeRequests, encodeRequests, type NativeRequest } from '../protocol/native/index.ts';
import { sessionless } from './session.ts';

/* Wrong arguments are refused before anything is sent: they certainly did nothing. */

/** What a frame needs beside path and body. */
export const frameOverheadBytes = 1024;

/** Longer than any path may be, and short enough for a message full of them. */
const textMax = 5000;

/**
 * `text`, quoted for a message.
 *
 * @throws ERR_TOO_LARGE: a node would close the connection, on which others wait as well, and so would the next one.
 */
export function aText(text: string, name: string, max = textMax): string {
  if (typeof text !== 'string')
    throw new TypeError(`The ${name} must be a text, not ${typeof text}`);
  if (text.length <= max) return JSON.stringify(text);
  throw tooLarge(`Cannot take this ${name}`, `it has ${text.length} characters`);
}

export function aWhole(n: unknown, name: string): number {
  if (Number.isSafeInteger(n)) return n as number;
  throw new RangeError(`The ${name} must be a whole number within 2^53, not ${String(n)}`);
}

/** The longest time a timer holds, some 24 days. */
const longestMs = 2 ** 31 - 1;

/** `ms`, if a timer can take so long. @throws RangeError. */
export function aTime(ms: number, name: string): number {
  if (typeof ms === 'number' && ms > 0 && ms <= longestMs) return ms;
  throw new RangeError(`The ${name} must be above 0 and at most ${longestMs}, not ${String(ms)}`);
}

/**
 * Whether a node will be able to read `request`, whose parts the caller made. It would close the connection, on which
 * others wait as well, and so would the next one.
 */
export function checkReadable(action: string, request: object): void {
  try {
    decodeRequests(encodeRequests([{ ...request, ...sessionless, tag: 1 } as NativeRequest]));
  } catch (error) {
    throw new TypeError(`${action}: ${errorMessage(error)}`, { cause: error });
  }
}

/** Returns a copy of `body` as bytes. A request is encoded later, and again for each retry. */
export function aBody(body: Uint8Array | string): Uint8Array {
  if (typeof body === 'string') return utf8(body);
  if (!(body instanceof Uint8Array)) throw new TypeError('A body is bytes or text');
  return new Uint8Array(body);
}

/** Refused before anything is sent. */
export const tooLarge = (action: string, reason: string): ClusterError =>
  new ClusterError('ERR_TOO_LARGE', `${action}: ${reason}`);

/** How long a lease or session lives without a keep-alive. */
export function aLeaseLength(lengthMs: number, name: string): number {
  const { leaseLengthMsMax: max, leaseLengthMsMin: min } = limits;
  if (aWhole(lengthMs, name) >= min && lengthMs <= max) return lengthMs;
  throw new RangeError(`The ${name} must be from ${min} to ${max}, not ${lengthMs}`);
}

/** About how many bytes a write of `body` takes to send. @throws ERR_TOO_LARGE when no message holds it. */
export function sizeOf(action: string, path: string, body: Uint8Array): number {
  const size = body.length + path.length * 3 + frameOverheadBytes;
  if (size <= limits.frameBytesMax / 2) return size;
  throw tooLarge(action, `${body.length} bytes fit no message`);
}
