import { decodeAsciiRange, limits, noBytes } from '../../base/index.ts';
import { ConnectionError, http2Errors } from './frames.ts';
import { createField, type HeaderField } from './header-field.ts';

/** RFC 7541, appendix A. The first entry has index 1. */
const staticTable = `:authority|:method=GET|:method=POST|:path=/|:path=/index.html|:scheme=http|\
:scheme=https|:status=200|:status=204|:status=206|:status=304|:status=400|:status=404|:status=500|\
accept-charset|accept-encoding=gzip, deflate|accept-language|accept-ranges|accept|\
access-control-allow-origin|age|allow|authorization|cache-control|content-disposition|\
content-encoding|content-language|content-length|content-location|content-range|content-type|\
cookie|date|etag|expect|expires|from|host|if-match|if-modified-since|if-none-match|if-range|\
if-unmodified-since|last-modified|link|location|max-forwards|proxy-authenticate|\
proxy-authorization|range|referer|refresh|retry-after|server|set-cookie|strict-transport-security|\
transfer-encoding|user-agent|vary|via|www-authenticate`
  .split('|')
  .map((entry) => {
    const [name = '', value = ''] = entry.split('=');
    return createField(name, value);
  });

/** The protocol's default size of the dynamic table, which we do not change. */
export const tableBytesMax = 4096;

const invalid = (reason: string): ConnectionError =>
  new ConnectionError(http2Errors.compression, `invalid header block: ${reason}`);

/** Decodes the header blocks of one connection, which must all be passed to it in order. */
export class HpackDecoder {
  /** The dynamic table, oldest entry first. It has at most 128 entries. */
  readonly #dynamicTable: HeaderField[] = [];
  #tableBytes = 0;
  #capacity = tableBytesMax;
  #bytes: Uint8Array = noBytes;
  #offset = 0;
  #end = 0;

  /**
   * Returns the fields, or `null` if they exceed the limit on headers. The table stays usable in
   * that case. Throws `ConnectionError` for an invalid block.
   */
  decode(bytes: Uint8Array, from: number, to: number): HeaderField[] | null {
    this.#bytes = bytes;
    this.#offset = from;
    this.#end = to;
    const fields: HeaderField[] = [];
    let size = 0;
    while (this.#offset < to) {
      const first = bytes[this.#offset] ?? 0;
      if ((first & 0xe0) === 0x20) {
        if (size > 0) throw invalid('a table size update follows a field');
        this.#resize(this.#readInteger(0x1f));
        continue;
      }
      const field = this.#readField(first);
      size += field.size;
      if (size <= limits.http2HeaderBytesMax) fields.push(field);
    }
    this.#bytes = noBytes;
    return size <= limits.http2HeaderBytesMax ? fields : null;
  }

  #readField(first: number): HeaderField {
    if (first & 0x80) return this.#lookUp(this.#readInteger(0x7f));
    if ((first & 0x40) === 0) return this.#readLiteralField(this.#readInteger(0x0f));
    const field = this.#readLiteralField(this.#readInteger(0x3f));
    this.#dynamicTable.push(field);
    this.#tableBytes += field.size;
    this.#evict();
    return field;
  }

  #readLiteralField(nameIndex: number): HeaderField {
    if (nameIndex === 0) return createField(this.#readString(), this.#readString());
    const { name, hasValidName } = this.#lookUp(nameIndex);
    return createField(name, this.#readString(), hasValidName);
  }

  #lookUp(index: number): HeaderField {
    const field =
      index <= staticTable.length
        ? staticTable[index - 1]
        : this.#dynamicTable[this.#dynamicTable.length + staticTable.length - index];
    if (field === undefined) throw invalid(`index ${index} is not in the table`);
    return field;
  }

  #resize(capacity: number): void {
    if (capacity > tableBytesMax) throw invalid(`table size ${capacity} exceeds ${tableBytesMax}`);
    this.#capacity = capacity;
    this.#evict();
  }

  #evict(): void {
    while (this.#tableBytes > this.#capacity)
      this.#tableBytes -= this.#dynamicTable.shift()?.size ?? 0;
  }

  /** Reads an integer that starts in the bits of `mask`. */
  #readInteger(mask: number): number {
    let value = this.#readByte() & mask;
    if (value < mask) return value;
    for (let shift = 0; shift <= 21; shift += 7) {
      const byte = this.#readByte();
      value += (byte & 0x7f) << shift;
      if (byte < 0x80) return value;
    }
    throw invalid('an integer is too long');
  }

  #readByte(): number {
    if (this.#offset === this.#end) throw invalid('it ends inside a field');
    return this.#bytes[this.#offset++] ?? 0;
  }

  #readString(): string {
    const isHuffman = (this.#bytes[this.#offset] ?? 0) >= 0x80;
    const length = this.#readInteger(0x7f);
    const from = this.#offset;
    if (length > this.#end - from) throw invalid('it ends inside a string');
    this.#offset += length;
    if (!isHuffman) return decodeAsciiRange(this.#bytes, from, length);
    const text = decodeHuffman(this.#bytes, from, this.#offset);
    if (text === null) throw invalid('a string has an invalid Huffman coding');
    return text;
  }
}

/**
 * The code length of each byte and of the end-of-string symbol (RFC 7541, appendix B). The code is
 * canonical, so the lengths determine it.
 */
const codeLengths = [
  13, 23, 28, 28, 28, 28, 28, 28, 28, 24, 30, 28, 28, 30, 28, 28, 28, 28, 28, 28, 28, 28, 30, 28,
  28, 28, 28, 28, 28, 28, 28, 28, 6, 10, 10, 12, 13, 6, 8, 11, 10, 10, 8, 11, 8, 6, 6, 6, 5, 5, 5,
  6, 6, 6, 6, 6, 6, 6, 7, 8, 15, 6, 12, 10, 13, 6, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7,
  7, 7, 7, 7, 7, 7, 8, 7, 8, 13, 19, 13, 14, 6, 15, 5, 6, 5, 6, 5, 6, 6, 6, 5, 7, 7, 6, 6, 6, 5, 6,
  7, 6, 5, 5, 6, 7, 7, 7, 7, 7, 15, 11, 14, 13, 28, 20, 22, 20, 20, 22, 22, 22, 23, 22, 23, 23, 23,
  23, 23, 24, 23, 24, 24, 22, 23, 24, 23, 23, 23, 23, 21, 22, 23, 22, 23, 23, 24, 22, 21, 20, 22,
  22, 23, 23, 21, 23, 22, 22, 24, 21, 22, 23, 23, 21, 21, 22, 21, 23, 22, 23, 23, 20, 22, 22, 22,
  23, 22, 22, 23, 26, 26, 20, 19, 22, 23, 22, 25, 26, 26, 26, 27, 27, 26, 24, 25, 19, 21, 26, 27,
  27, 26, 27, 24, 21, 21, 26, 26, 28, 27, 27, 27, 20, 24, 20, 21, 22, 21, 21, 23, 22, 22, 25, 25,
  24, 24, 26, 23, 26, 27, 26, 26, 27, 27, 27, 27, 27, 28, 27, 27, 27, 27, 27, 26, 30,
];
const endOfString = 256;
const codeLengthMin = 5;

/** The symbols in the order of their codes, and the number of codes of each length. */
const symbols = Uint16Array.from(codeLengths.keys()).sort(
  (a, b) => (codeLengths[a] ?? 0) - (codeLengths[b] ?? 0) || a - b,
);
const counts = new Uint8Array(31);
for (const length of codeLengths) counts[length] = (counts[length] ?? 0) + 1;

let scratch = new Uint8Array(0);

/** Decodes a Huffman-coded string as latin1. Returns `null` if the coding is invalid. */
function decodeHuffman(bytes: Uint8Array, from: number, to: number): string | null {
  const sizeMax = Math.ceil(((to - from) * 8) / codeLengthMin);
  if (scratch.length < sizeMax) scratch = new Uint8Array(2 * sizeMax);
  let size = 0;
  // Of the current code: its bits so far, its rank among the codes that are at least that long,
  // and the number of shorter codes.
  let length = 0;
  let rank = 0;
  let shorter = 0;
  for (let at = from; at < to; at++) {
    const byte = bytes[at] ?? 0;
    for (let bit = 7; bit >= 0; bit--) {
      rank = (rank << 1) | ((byte >> bit) & 1);
      const count = counts[++length] ?? 0;
      if (rank >= count) {
        rank -= count;
        shorter += count;
        continue;
      }
      const symbol = symbols[shorter + rank] ?? endOfString;
      if (symbol === endOfString) return null;
      scratch[size++] = symbol;
      length = rank = shorter = 0;
    }
  }
  // The padding is at most seven bits, all set.
  const mask = (1 << length) - 1;
  if (length > 7 || ((bytes[to - 1] ?? 0) & mask) !== mask) return null;
  return decodeAsciiRange(scratch, 0, size);
}
