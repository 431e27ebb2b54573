/** The part of Node's Buffer that is used here. The pure build has no declarations for it. */
interface NodeBuffer extends Uint8Array {
  toString(encoding?: 'base64' | 'latin1'): string;
}
declare const Buffer: {
  byteLength(text: string): number;
  from(text: string, encoding: 'base64' | 'latin1'): NodeBuffer;
  from(buffer: ArrayBufferLike, offset: number, length: number): NodeBuffer;
};

/** Encodes bytes, or a latin1 string. */
export const encodeBase64 = (value: Uint8Array | string): string =>
  (typeof value === 'string'
    ? Buffer.from(value, 'latin1')
    : Buffer.from(value.buffer, value.byteOffset, value.length)
  ).toString('base64');

/**
 * Decodes either base64 alphabet, with or without padding and line breaks. Returns `null` for
 * anything else, which Buffer would silently skip. The result may share memory with other buffers.
 */
export function decodeBase64(text: string): NodeBuffer | null {
  const padded = text.includes('\n') || text.includes('\r') ? text.replace(/[\r\n]+/g, '') : text;
  const padding = padded.endsWith('==') ? 2 : padded.endsWith('=') ? 1 : 0;
  const digits = padded.slice(0, padded.length - padding);
  const isComplete = padding > 0 ? padded.length % 4 === 0 : digits.length % 4 !== 1;
  const isAscii = Buffer.byteLength(digits) === digits.length;
  if (!isComplete || !isAscii) return null;
  // A skipped character shortens the result. A regular expression takes far longer than decoding.
  const bytes = Buffer.from(digits, 'base64');
  return bytes.length === Math.floor((digits.length * 3) / 4) ? bytes : null;
}
