import { noBytes } from '../../base/index.ts';

const sharedBufferBytes = 64 * 1024;
const words = new DataView(new ArrayBuffer(8));

/**
 * Writes protobuf from the last byte to the first, so that the length of a nested message is known
 * when its prefix is written and no value is copied twice. Write fields in descending order. Field
 * numbers must be below 16. Zero and empty scalars are omitted.
 */
export class ReverseWriter {
  /** The offset of the first byte written so far. */
  writeOffset = 0;
  #messageEndOffset = 0;
  #bytes = noBytes;
  /** Caches `#bytes.buffer`, which is a slow getter. */
  #buffer = noBytes.buffer;

  /** Starts a message of at most `bytesMax` bytes. */
  begin(bytesMax: number): void {
    if (bytesMax > this.writeOffset)
      this.#switchBuffer(new Uint8Array(Math.max(bytesMax, sharedBufferBytes)));
    this.#messageEndOffset = this.writeOffset;
  }

  end(headroom: number): Uint8Array {
    this.writeOffset -= headroom;
    const message = this.bytesWrittenSince(this.#messageEndOffset);
    // Do not retain a large buffer for the sake of its unused part.
    if (this.#bytes.length > sharedBufferBytes) this.#switchBuffer(noBytes);
    return message;
  }

  /** Returns the bytes written since `at` was `end`. */
  bytesWrittenSince(end: number): Uint8Array {
    return new Uint8Array(this.#buffer, this.writeOffset, end - this.writeOffset);
  }

  raw(bytes: Uint8Array): void {
    this.writeOffset -= bytes.length;
    this.#bytes.set(bytes, this.writeOffset);
  }

  /** Turns the bytes written since `at` was `end` into a length-delimited field. */
  wrapAsField(field: number, end: number): void {
    this.#varint32(end - this.writeOffset);
    this.#bytes[--this.writeOffset] = field * 8 + 2;
  }

  writeBytesField(field: number, value: Uint8Array | undefined): void {
    if (value === undefined || value.length === 0) return;
    const end = this.writeOffset;
    this.raw(value);
    this.wrapAsField(field, end);
  }

  writeLatin1Field(field: number, value: string | undefined): void {
    if (!value) return;
    const bytes = this.#bytes;
    const end = this.writeOffset;
    const start = end - value.length;
    for (let i = 0; i < value.length; i++) bytes[start + i] = value.charCodeAt(i);
    this.writeOffset = start;
    this.wrapAsField(field, end);
  }

  writeBoolField(field: number, value: boolean | undefined): void {
    if (value) this.writeNumberField(field, 1);
  }

  writeNumberField(field: number, value: number | undefined): void {
    if (!value) return;
    if (value >>> 0 === value) this.#varint32(value);
    else this.#varint64(value >>> 0, Math.floor(value / 2 ** 32) >>> 0);
    this.#bytes[--this.writeOffset] = field * 8;
  }

  writeBigintField(field: number, value: bigint | undefined): void {
    if (!value) return;
    words.setBigUint64(0, value);
    const high = words.getUint32(0);
    if (high === 0) this.#varint32(words.getUint32(4));
    else this.#varint64(words.getUint32(4), high);
    this.#bytes[--this.writeOffset] = field * 8;
  }

  #varint32(value: number): void {
    const bytes = this.#bytes;
    this.writeOffset -= value < 0x80 ? 1 : ((38 - Math.clz32(value)) / 7) | 0;
    let at = this.writeOffset;
    let left = value;
    for (; left > 0x7f; left >>>= 7) bytes[at++] = left | 0x80;
    bytes[at] = left;
  }

  /** `high` must not be 0. */
  #varint64(low: number, high: number): void {
    const bytes = this.#bytes;
    const upper = high >>> 3;
    if (upper > 0) this.#varint32(upper);
    bytes[--this.writeOffset] = (low >>> 28) | ((high & 7) << 4) | (upper > 0 ? 0x80 : 0);
    for (let shift = 21; shift >= 0; shift -= 7) bytes[--this.writeOffset] = (low >>> shift) | 0x80;
  }

  #switchBuffer(bytes: Uint8Array<ArrayBuffer>): void {
    this.#bytes = bytes;
    this.#buffer = bytes.buffer;
    this.writeOffset = bytes.length;
  }
}
