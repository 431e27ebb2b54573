import { decodeAsciiRange } from '../base/index.ts';
import { type Author, internAuthor } from '../core/tree/index.ts';
import { isAsciiAt, type Reader } from './reader.ts';
import type { Writer } from './writer.ts';

/* An author is encoded as its name and address, each as ASCII with a u8 length prefix. */

/** Longer than any client name or host address. */
const lengthMax = 255;

export function putAuthor(to: Writer, { name, address }: Author): void {
  putShort(to, name);
  putShort(to, address);
}

function putShort(to: Writer, text: string): void {
  const short = text.length > lengthMax ? text.slice(0, lengthMax) : text;
  to.u8(short.length);
  to.ascii(short);
}

/**
 * Caches decoded authors by a hash of their last bytes, so that repeated writes by one client
 * allocate no strings.
 */
const authorCache: Author[] = new Array(256).fill({ name: '', address: '' });

export function readAuthor(from: Reader): Author {
  const { bytes } = from;
  const nameLength = from.u8();
  const nameAt = from.skip(nameLength);
  const addressLength = from.u8();
  const addressAt = from.skip(addressLength);
  const end = addressAt + addressLength;
  const slot = ((bytes[end - 1] ?? 0) * 31 + (bytes[end - 2] ?? 0) * 7 + nameLength) & 255;
  const last = authorCache[slot] as Author;
  const isLast =
    isAsciiAt(bytes, addressAt, addressLength, last.address) &&
    isAsciiAt(bytes, nameAt, nameLength, last.name);
  if (isLast) return last;
  const author = internAuthor(
    decodeAsciiRange(bytes, nameAt, nameLength),
    decodeAsciiRange(bytes, addressAt, addressLength),
  );
  authorCache[slot] = author;
  return author;
}
