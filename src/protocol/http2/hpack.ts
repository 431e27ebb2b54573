import { decodeAsciiRange, limits, noBytes } from '../../base/index.ts';
import { ConnectionError, http2Errors } from './frames.ts';
import { createField, type HeaderField } from './header-field.ts';
import { decodeHuffman } from './huffman.ts';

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
  readonly #table: HeaderField[] = [];
  #tableBytes = 0;
  #capacity = tableBytesMax;
  #bytes: Uint8Array = noBytes;
  #at = 0;
  #end = 0;

  /**
   * Returns the fields, or `null` if they exceed the limit on headers. The table stays usable in
   * that case. Throws `ConnectionError` for an invalid block.
   */
  decode(bytes: Uint8Array, from: number, to: number): HeaderField[] | null {
    this.#bytes = bytes;
    this.#at = from;
    this.#end = to;
    const fields: HeaderField[] = [];
    let size = 0;
    while (this.#at < to) {
      const first = bytes[this.#at] ?? 0;
      if ((first & 0xe0) === 0x20) {
        if (size > 0) throw invalid('a table size update follows a field');
        this.#resize(this.#integer(0x1f));
        continue;
      }
      const field = this.#field(first);
      size += field.size;
      if (size <= limits.http2HeaderBytesMax) fields.push(field);
    }
    this.#bytes = noBytes;
    return size <= limits.http2HeaderBytesMax ? fields : null;
  }

  #field(first: number): HeaderField {
    if (first & 0x80) return this.#lookUp(this.#integer(0x7f));
    if ((first & 0x40) === 0) return this.#literal(this.#integer(0x0f));
    const field = this.#literal(this.#integer(0x3f));
    this.#table.push(field);
    this.#tableBytes += field.size;
    this.#evict();
    return field;
  }

  #literal(nameIndex: number): HeaderField {
    if (nameIndex === 0) return createField(this.#string(), this.#string());
    const { name, hasValidName } = this.#lookUp(nameIndex);
    return createField(name, this.#string(), hasValidName);
  }

  #lookUp(index: number): HeaderField {
    const field =
      index <= staticTable.length
        ? staticTable[index - 1]
        : this.#table[this.#table.length + staticTable.length - index];
    if (field === undefined) throw invalid(`index ${index} is not in the table`);
    return field;
  }

  #resize(capacity: number): void {
    if (capacity > tableBytesMax) throw invalid(`table size ${capacity} exceeds ${tableBytesMax}`);
    this.#capacity = capacity;
    this.#evict();
  }

  #evict(): void {
    while (this.#tableBytes > this.#capacity) this.#tableBytes -= this.#table.shift()?.size ?? 0;
  }

  /** Reads an integer that starts in the bits of `mask`. */
  #integer(mask: number): number {
    let value = this.#byte() & mask;
    if (value < mask) return value;
    for (let shift = 0; shift <= 21; shift += 7) {
      const byte = this.#byte();
      value += (byte & 0x7f) << shift;
      if (byte < 0x80) return value;
    }
    throw invalid('an integer is too long');
  }

  #byte(): number {
    if (this.#at === this.#end) throw invalid('it ends inside a field');
    return this.#bytes[this.#at++] ?? 0;
  }

  #string(): string {
    const isHuffman = (this.#bytes[this.#at] ?? 0) >= 0x80;
    const length = this.#integer(0x7f);
    const from = this.#at;
    if (length > this.#end - from) throw invalid('it ends inside a string');
    this.#at += length;
    if (!isHuffman) return decodeAsciiRange(this.#bytes, from, length);
    const text = decodeHuffman(this.#bytes, from, this.#at);
    if (text === null) throw invalid('a string has an invalid Huffman coding');
    return text;
  }
}
