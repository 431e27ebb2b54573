/** Every JavaScript runtime has these, but the pure build has no type declarations for them. */
declare const TextEncoder: new () => { encode(text: string): Uint8Array };
declare const TextDecoder: new (label?: string) => { decode(bytes: Uint8Array): string };

type BufferMethods = {
  latin1Slice?: (this: Uint8Array, from: number, end: number) => string;
  latin1Write?: (this: Uint8Array, text: string, offset: number, length: number) => number;
};
/** Available only in Node. msgpackr relies on `latin1Slice` too. */
declare const Buffer: { prototype: BufferMethods } | undefined;
const latin1Slice = typeof Buffer === 'undefined' ? undefined : Buffer.prototype.latin1Slice;
const latin1Write = typeof Buffer === 'undefined' ? undefined : Buffer.prototype.latin1Write;
/** For a shorter string, a loop is faster than a native call. */
const nativeWriteLengthMin = 32;
/**
 * Below this length, V8 copies concatenated strings instead of building a rope, and they are cheap
 * to create.
 */
const ropeLengthMin = 13;

const encoder = new TextEncoder();
const decoder = new TextDecoder('utf-8');

export const noBytes = new Uint8Array(0);
export const utf8 = (text: string): Uint8Array => encoder.encode(text);
/** Unlike `instanceof`, also accepts arrays of another realm, as test runners create them. */
export const isBytes = (value: unknown): value is Uint8Array =>
  value instanceof Uint8Array ||
  (ArrayBuffer.isView(value) && (value as Uint8Array)[Symbol.toStringTag] === 'Uint8Array');
export const decodeUtf8 = (bytes: Uint8Array): string => decoder.decode(bytes);

/** Decodes bytes that are known to be ASCII. */
export function decodeAsciiRange(bytes: Uint8Array, from: number, length: number): string {
  const end = from + length;
  // A string built by concatenation takes twice as long to look up in a map.
  if (length >= ropeLengthMin && latin1Slice !== undefined)
    return latin1Slice.call(bytes, from, end);
  let text = '';
  for (let at = from; at < end; at++) text += String.fromCharCode(bytes[at] ?? 0);
  return text;
}

/** Writes one byte for each character of `text`, starting at `offset`. The bytes must fit. */
export function writeLatin1(text: string, into: Uint8Array, offset: number): void {
  const { length } = text;
  if (length >= nativeWriteLengthMin && latin1Write !== undefined)
    latin1Write.call(into, text, offset, length);
  else for (let i = 0; i < length; i++) into[offset + i] = text.charCodeAt(i);
}

/** Decodes UTF-8, with a fast path for short ASCII strings. */
export function decodeUtf8Range(bytes: Uint8Array, from: number, length: number): string {
  if (length > 64) return decodeUtf8(bytes.subarray(from, from + length));
  for (let i = from; i < from + length; i++) {
    if ((bytes[i] ?? 0) > 0x7f) return decodeUtf8(bytes.subarray(from, from + length));
  }
  return decodeAsciiRange(bytes, from, length);
}

/**
 * Reads an unsigned 32-bit little-endian integer. Bytes past the end read as zero, so callers must
 * check the bounds.
 */
export function readUint32LE(bytes: Uint8Array, at: number): number {
  const low = (bytes[at] ?? 0) | ((bytes[at + 1] ?? 0) << 8) | ((bytes[at + 2] ?? 0) << 16);
  return (low | ((bytes[at + 3] ?? 0) << 24)) >>> 0;
}

/** Copies `from[at, end)` into `into`, starting at `offset`. */
export function copyBytes(
  from: Uint8Array,
  at: number,
  end: number,
  into: Uint8Array,
  offset: number,
): void {
  // For a few bytes, creating a view costs more than a loop.
  if (end - at <= 32) for (let i = at; i < end; i++) into[offset + i - at] = from[i] ?? 0;
  else if (at === 0 && end === from.length) into.set(from, offset);
  else into.set(new Uint8Array(from.buffer, from.byteOffset + at, end - at), offset);
}

export function sameBytes(a: Uint8Array, b: Uint8Array): boolean {
  if (a.length !== b.length) return false;
  for (let i = 0; i < a.length; i++) if (a[i] !== b[i]) return false;
  return true;
}

export function concatBytes(parts: readonly Uint8Array[]): Uint8Array {
  const bytes = new Uint8Array(parts.reduce((sum, part) => sum + part.length, 0));
  let at = 0;
  for (const part of parts) {
    bytes.set(part, at);
    at += part.length;
  }
  return bytes;
}

/** Compares strings by code unit, which is bytewise for paths. */
export const compareText = (a: string, b: string): number => (a < b ? -1 : a > b ? 1 : 0);

const base32 = 'ABCDEFGHIJKLMNOPQRSTUVWXYZ234567';

/** Encodes bytes as unpadded RFC 4648 base32. An id of 10 bytes becomes 16 characters. */
export function encodeBase32(bytes: Uint8Array): string {
  let text = '';
  let bits = 0;
  let pending = 0;
  for (const byte of bytes) {
    pending = (pending << 8) | byte;
    bits += 8;
    while (bits >= 5) {
      bits -= 5;
      text += base32[(pending >>> bits) & 31];
    }
    pending &= (1 << bits) - 1;
  }
  return text;
}
