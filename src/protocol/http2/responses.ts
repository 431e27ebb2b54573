// Encodes response headers and trailers. The blocks never use the dynamic table, so they can be
// encoded in advance and sent in any order.
import { concatBytes, limits, utf8 } from '../../base/index.ts';

export const grpcCodes = { ok: 0, resourceExhausted: 8, unimplemented: 12, internal: 13 } as const;

/** The header block that ends a call, in its two forms. */
export type EncodedStatus = {
  /** Follows the response headers and messages. */
  readonly trailers: Uint8Array;
  /** The whole response of a call that has sent no message. */
  readonly trailersOnly: Uint8Array;
};

/** Encodes a string with its length, without Huffman coding. */
function encodeString(text: string): Uint8Array {
  const bytes = utf8(text);
  const prefix = [Math.min(bytes.length, 0x7f)];
  if (bytes.length >= 0x7f) {
    let rest = bytes.length - 0x7f;
    for (; rest >= 0x80; rest >>= 7) prefix.push((rest & 0x7f) | 0x80);
    prefix.push(rest);
  }
  return concatBytes([Uint8Array.from(prefix), bytes]);
}

export const encodeField = (name: string, value: string): Uint8Array =>
  concatBytes([Uint8Array.of(0), encodeString(name), encodeString(value)]);

/** `:status: 200` and the name `content-type` come from the static table. */
export const responseHeaders = concatBytes([
  Uint8Array.of(0x88, 0x0f, 0x10),
  encodeString('application/grpc'),
]);

/** Percent-encodes a status message, and truncates it at a character to fit the limit. */
function encodeStatusMessage(message: string): string {
  let encoded = '';
  for (const char of message) {
    const isPlain = char >= ' ' && char <= '~' && char !== '%';
    const next = isPlain ? char : Array.from(utf8(char), escapeByte).join('');
    if (encoded.length + next.length > limits.grpcStatusBytesMax) break;
    encoded += next;
  }
  // A header value must not start or end with a space.
  return encoded.replace(/^ | $/g, '%20');
}

const escapeByte = (byte: number): string => `%${byte.toString(16).toUpperCase().padStart(2, '0')}`;

/** Encodes a status. `headers` replaces the usual response headers, and `extra` adds trailers. */
export function encodeStatus(
  code: number,
  message: string,
  { headers = responseHeaders, extra = [] }: { headers?: Uint8Array; extra?: Uint8Array[] } = {},
): EncodedStatus {
  const fields = [encodeField('grpc-status', String(code)), ...extra];
  if (message !== '') fields.push(encodeField('grpc-message', encodeStatusMessage(message)));
  const trailersOnly = concatBytes([headers, ...fields]);
  return { trailers: trailersOnly.subarray(headers.length), trailersOnly };
}

const okStatus = encodeStatus(grpcCodes.ok, '');

/** An overloaded node sends the same error many times, so the latest one is cached. */
let latest = { code: grpcCodes.ok as number, message: '', status: okStatus };

export function toStatus(code: number, message: string): EncodedStatus {
  if (code === grpcCodes.ok && message === '') return okStatus;
  if (code !== latest.code || message !== latest.message) {
    latest = { code, message, status: encodeStatus(code, message) };
  }
  return latest.status;
}

/** Encodes the response to a request that is not a valid gRPC call. */
export const encodeHttpError = (
  httpStatus: number,
  code: number,
  message: string,
  extra: Uint8Array[] = [],
): EncodedStatus =>
  encodeStatus(code, message, { headers: encodeField(':status', String(httpStatus)), extra });

export const encodeHttpHead = (
  status: number,
  headers: Readonly<Record<string, string | number>>,
): Uint8Array =>
  concatBytes(
    Object.entries({ ':status': status, ...headers }).map(([name, value]) =>
      encodeField(name, String(value)),
    ),
  );
