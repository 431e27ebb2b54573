import {
  assert,
  copyBytes,
  decodeUtf8Range,
  noBytes,
  utf8,
  writeLatin1,
} from '../../../base/index.ts';

const asciiOnly = /^[^\x80-\uffff]*$/;

/** A growable byte buffer. `bytes()` returns a copy of its contents. */
export class ByteWriter {
  #buffer = new Uint8Array(256);
  #length = 0;

  get length(): number {
    return this.#length;
  }

  toBytes(): Uint8Array {
    return this.#buffer.slice(0, this.#length);
  }

  /**
   * Calls `read` with the internal buffer and the number of valid bytes, without copying. `read`
   * must not retain the buffer.
   */
  withBuffer<T>(read: (bytes: Uint8Array, length: number) => T): T {
    return read(this.#buffer, this.#length);
  }

  clear(): void {
    this.#length = 0;
  }

  byte(value: number): void {
    this.#reserve(1);
    this.#buffer[this.#length++] = value;
  }

  /** Writes the low 32 bits, little-endian. */
  int32(value: number): void {
    this.#reserve(4);
    for (let i = 0; i < 4; i++) this.#buffer[this.#length++] = value >>> (8 * i);
  }

  /** Writes a non-negative safe integer as an unsigned LEB128 varint. */
  varint(value: number): void {
    assert(
      Number.isSafeInteger(value) && value >= 0,
      'a varint must be a non-negative safe integer',
    );
    let rest = value;
    while (rest > 127) {
      this.byte((rest % 128) + 128);
      rest = Math.floor(rest / 128);
    }
    this.byte(rest);
  }

  raw(bytes: Uint8Array, from = 0, to = bytes.length): void {
    this.#reserve(to - from);
    copyBytes(bytes, from, to, this.#buffer, this.#length);
    this.#length += to - from;
  }

  /** Writes the length in bytes, then the string as UTF-8. */
  text(text: string): void {
    // Almost all strings are ASCII and need no temporary buffer.
    if (!asciiOnly.test(text)) return this.#writeNonAscii(text);
    this.varint(text.length);
    this.latin1(text);
  }

  /** Writes one byte per character, without a length. */
  latin1(text: string): void {
    this.#reserve(text.length);
    writeLatin1(text, this.#buffer, this.#length);
    this.#length += text.length;
  }

  #writeNonAscii(text: string): void {
    const bytes = utf8(text);
    this.varint(bytes.length);
    this.raw(bytes);
  }

  /**
   * Starts a record by reserving its 4-byte little-endian length prefix. @returns the offset to
   * pass to `endRecord`.
   */
  beginRecord(): number {
    this.#reserve(4);
    this.#length += 4;
    return this.#length;
  }

  /** Fills in the length prefix that `beginRecord` reserved, and adds `flags` to it. */
  endRecord(from: number, flags = 0): void {
    const length = this.#length - from + flags;
    for (let i = 0; i < 4; i++) this.#buffer[from - 4 + i] = (length >>> (8 * i)) & 255;
  }

  /** Removes and returns the first `length` bytes. */
  takeFirstBytes(length: number): Uint8Array {
    assert(length <= this.#length, 'cannot take more bytes than were written');
    const bytes = this.#buffer.slice(0, length);
    this.#buffer.copyWithin(0, length, this.#length);
    this.#length -= length;
    return bytes;
  }

  #reserve(more: number): void {
    if (this.#length + more <= this.#buffer.length) return;
    const larger = new Uint8Array(2 * (this.#length + more));
    larger.set(this.#buffer.subarray(0, this.#length));
    this.#buffer = larger;
  }
}

/**
 * Reads the output of `ByteWriter`, one record at a time. On malformed input it calls `fail` with
 * the reason and the byte offset. `fail` must throw.
 */
export class ByteReader {
  readonly #fail: (reason: string, at: number) => never;
  #bytes: Uint8Array = noBytes;
  #offset = 0;
  #end = 0;

  constructor(fail: (reason: string, at: number) => never) {
    this.#fail = fail;
  }

  /** Starts reading the record in `bytes` from `at` to `end`. */
  beginRecord(bytes: Uint8Array, at: number, end: number): void {
    assert(at <= end && end <= bytes.length, 'a record must lie within its buffer');
    this.#bytes = bytes;
    this.#offset = at;
    this.#end = end;
  }

  get offset(): number {
    return this.#offset;
  }

  /** The number of unread bytes in the record. */
  get remainingBytes(): number {
    return this.#end - this.#offset;
  }

  fail(reason: string): never {
    return this.#fail(reason, this.#offset);
  }

  byte(): number {
    if (this.#offset === this.#end) return this.fail('truncated record');
    return this.#bytes[this.#offset++] ?? 0;
  }

  varint(): number {
    let value = 0;
    let scale = 1;
    for (;;) {
      const byte = this.byte();
      value += (byte & 127) * scale;
      if (!Number.isSafeInteger(value)) return this.fail('number too large');
      if (byte < 128) {
        if (byte === 0 && scale > 1) return this.fail('overlong number encoding');
        return value;
      }
      scale *= 128;
      if (scale > 2 ** 53) return this.fail('number too large');
    }
  }

  text(): string {
    const length = this.varint();
    return decodeUtf8Range(this.#bytes, this.skip(length), length);
  }

  /** Skips `length` bytes and returns the offset where they start. */
  skip(length: number): number {
    if (length > this.remainingBytes) return this.fail('truncated record');
    const from = this.#offset;
    this.#offset += length;
    return from;
  }

  /** Returns a copy of the next `length` bytes. */
  raw(length: number): Uint8Array {
    const from = this.skip(length);
    const copy = new Uint8Array(length);
    copyBytes(this.#bytes, from, from + length, copy, 0);
    return copy;
  }

  /** Returns a copy of the rest of the record. */
  rest(): Uint8Array {
    return this.remainingBytes === 0 ? noBytes : this.raw(this.remainingBytes);
  }

  /** Returns a view of the rest of the record. The view keeps the whole underlying buffer alive. */
  restAsView(): Uint8Array {
    const { buffer, byteOffset } = this.#bytes;
    const { remainingBytes } = this;
    return new Uint8Array(buffer, byteOffset + this.skip(remainingBytes), remainingBytes);
  }

  expectRecordEnd(): void {
    if (this.#offset !== this.#end) this.fail('record too long');
  }
}
