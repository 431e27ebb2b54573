import { assert, isBytes, utf8 } from '../../base/index.ts';
import { isRecyclable, OutputBuffer } from '../output-buffer.ts';
import type { Packer } from './packer.ts';

/** A longer string is encoded faster by native code than by a loop. */
const loopedLengthMax = 128;
/** Space for the fields that follow a binary value, so that they do not move a large one again. */
const trailingBytes = 256;

const float = new DataView(new ArrayBuffer(8));
const floatBytes = new Uint8Array(float.buffer);

/**
 * Writes the same bytes as msgpackr, directly into the output. Building arrays for msgpackr makes a
 * page of files 2.5 times as expensive to encode.
 */
export class ReplyWriter extends OutputBuffer implements Packer {
  version = 0;

  /**
   * Makes room for `length` more bytes, so that a large message is not copied as it grows. Returns
   * their offset in `bytes`.
   */
  reserve(length: number): number {
    this.writeOffset = this.reserveAndAdvance(length);
    return this.writeOffset;
  }

  /** Adds the bytes up to `offset`, which the caller has reserved and written, to the message. */
  advanceTo(offset: number): void {
    this.writeOffset = offset;
  }

  null(): void {
    this.writeByte(0xc0);
  }

  flag(value: boolean): void {
    assert(typeof value === 'boolean', 'expected a boolean');
    this.writeByte(value ? 0xc3 : 0xc2);
  }

  /** Numbers that do not fit into 32 bits are written as floats. */
  number(value: number): void {
    assert(typeof value === 'number', 'expected a number');
    if (value >>> 0 === value) {
      if (value < 0x80) this.writeByte(value);
      else this.#writeUnsigned(0xcc, value);
    } else if (value >> 0 === value) {
      if (value >= -0x20) this.writeByte(value);
      else if (value >= -0x80) this.#writeTypeAndInt8(0xd0, value);
      else if (value >= -0x8000) this.#writeTypeAndInt16(0xd1, value);
      else this.#writeTypeAndInt32(0xd2, value);
    } else {
      float.setFloat64(0, value);
      this.writeByte(0xcb);
      this.writeBytes(floatBytes);
    }
  }

  text(value: string): void {
    assert(typeof value === 'string', 'expected a string');
    if (value.length <= loopedLengthMax) {
      const at = this.reserve(2 + value.length);
      const end = putAscii(this.bytes, at, value);
      if (end >= 0) return this.advanceTo(end);
    }
    const bytes = utf8(value);
    this.#writeTextHeader(bytes.length);
    this.writeBytes(bytes);
  }

  binary(value: Uint8Array): void {
    assert(isBytes(value), 'expected a Uint8Array');
    const { length } = value;
    this.reserve(length + trailingBytes);
    this.#writeUnsigned(0xc4, length);
    this.writeBytes(value);
  }

  writeRecordTag(item: number | string): void {
    if (typeof item === 'string') this.text(item);
    else this.number(item);
  }

  beginList(length: number): void {
    if (length < 0x10) this.writeByte(0x90 + length);
    else if (length < 0x10000) this.#writeTypeAndInt16(0xdc, length);
    else this.#writeTypeAndInt32(0xdd, length);
  }

  #writeTextHeader(length: number): void {
    if (length < 0x20) this.writeByte(0xa0 + length);
    else this.#writeUnsigned(0xd9, length);
  }

  #writeUnsigned(type: number, value: number): void {
    const at = this.reserve(5);
    this.writeOffset = putSized(this.bytes, at, type, value);
  }

  #writeTypeAndInt8(type: number, value: number): void {
    const at = this.reserveAndAdvance(2);
    const { bytes } = this;
    bytes[at] = type;
    bytes[at + 1] = value;
  }

  #writeTypeAndInt16(type: number, value: number): void {
    const at = this.reserveAndAdvance(3);
    const { bytes } = this;
    bytes[at] = type;
    bytes[at + 1] = value >> 8;
    bytes[at + 2] = value;
  }

  #writeTypeAndInt32(type: number, value: number): void {
    const at = this.reserveAndAdvance(5);
    const { bytes } = this;
    bytes[at] = type;
    bytes[at + 1] = value >> 24;
    bytes[at + 2] = value >> 16;
    bytes[at + 3] = value >> 8;
    bytes[at + 4] = value;
  }
}

/** Stores a string and returns the offset after it, or -1 unless the string is short and ASCII. */
export function putAscii(bytes: Uint8Array, at: number, text: string): number {
  const { length } = text;
  if (length > loopedLengthMax) return -1;
  let start = at + 1;
  if (length < 0x20) bytes[at] = 0xa0 + length;
  else start = putSized(bytes, at, 0xd9, length);
  let union = 0;
  for (let i = 0; i < length; i++) {
    const code = text.charCodeAt(i);
    union |= code;
    bytes[start + i] = code;
  }
  return union < 0x80 ? start + length : -1;
}

/**
 * Stores a type and an unsigned number, and returns the offset after them. `type` is that of the
 * 8-bit form. The types of the 16-bit and 32-bit forms follow it.
 */
export function putSized(bytes: Uint8Array, at: number, type: number, value: number): number {
  if (value < 0x100) {
    bytes[at] = type;
    bytes[at + 1] = value;
    return at + 2;
  }
  if (value < 0x10000) {
    bytes[at] = type + 1;
    bytes[at + 1] = value >> 8;
    bytes[at + 2] = value;
    return at + 3;
  }
  bytes[at] = type + 2;
  bytes[at + 1] = value >> 24;
  bytes[at + 2] = value >> 16;
  bytes[at + 3] = value >> 8;
  bytes[at + 4] = value;
  return at + 5;
}

const writer = new ReplyWriter();

/** Like `pack`, for replies. `write` must not call this function. */
export function packReplies(version: number, write: (to: ReplyWriter) => void): Uint8Array {
  writer.version = version;
  write(writer.beginMessage());
  return writer.endMessage();
}

/**
 * Returns a function that lets a later message reuse the memory of `message`, or `undefined` if it
 * cannot be reused. The message must not be read after that call.
 */
export const getRecycler = (message: Uint8Array): (() => void) | undefined =>
  isRecyclable(message) ? () => writer.recycle(message) : undefined;
