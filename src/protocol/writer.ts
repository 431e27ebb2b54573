import { assert, utf8 } from '../base/index.ts';
import { OutputBuffer } from './output-buffer.ts';

const twoTo32 = 2 ** 32;

/** Writes little-endian fields. */
export class Writer extends OutputBuffer {
  u8(value: number): void {
    this.writeByte(value);
  }

  u16(value: number): void {
    this.writeByte(value);
    this.writeByte(value >>> 8);
  }

  u32(value: number): void {
    const at = this.reserveAndAdvance(4);
    writeU32At(this.bytes, at, value);
  }

  /** Writes an integer from 0 to 2^53 - 1 as a u64. */
  u64(value: number): void {
    const at = this.reserveAndAdvance(8);
    writeU64At(this.bytes, at, value);
  }

  /** Writes a safe integer as an i64. */
  i64(value: number): void {
    assert(Number.isSafeInteger(value), 'an encoded number must be a safe integer');
    this.u32(value >>> 0);
    this.u32(Math.floor(value / twoTo32));
  }

  /** Writes an ASCII string without a length prefix. */
  ascii(text: string): void {
    let at = this.reserveAndAdvance(text.length);
    const { bytes } = this;
    for (let i = 0; i < text.length; i++) bytes[at++] = text.charCodeAt(i);
  }

  /** Writes bytes with a u16 length prefix. */
  bytesWithU16Length(bytes: Uint8Array): void {
    assert(bytes.length <= 0xffff, 'a short field cannot exceed 65535 bytes');
    this.u16(bytes.length);
    this.writeBytes(bytes);
  }

  /** Writes bytes with a u32 length prefix. */
  bytesWithU32Length(bytes: Uint8Array): void {
    this.u32(bytes.length);
    this.writeBytes(bytes);
  }

  /** Records have no header in this format. */
  beginList(): void {}

  /** Writes the kind or magic string that starts a record. */
  writeRecordTag(item: number | string): void {
    if (typeof item === 'string') this.ascii(item);
    else this.u8(item);
  }
}

let idle: Writer | null = null;

/**
 * Returns the bytes that `write` produces. The caller owns them. Reentrant: `write` may call
 * `encode`.
 */
export function encode(write: (to: Writer) => void): Uint8Array {
  const writer = idle ?? new Writer();
  idle = null;
  write(writer.beginMessage());
  idle = writer;
  return writer.endMessage();
}

/**
 * Writes a u32 byte by byte, because creating a DataView would cost as much as the rest of a small
 * message.
 */
export function writeU32At(bytes: Uint8Array, at: number, value: number): void {
  bytes[at] = value;
  bytes[at + 1] = value >>> 8;
  bytes[at + 2] = value >>> 16;
  bytes[at + 3] = value >>> 24;
}

/** Writes an integer from 0 to 2^53 - 1 as a u64. */
export function writeU64At(bytes: Uint8Array, at: number, value: number): void {
  writeU32At(bytes, at, value >>> 0);
  writeU32At(bytes, at + 4, value < twoTo32 ? 0 : Math.floor(value / twoTo32));
}

/** Encodes `text` as UTF-8. ASCII, the usual case, avoids a call into native code. */
export function encodeUtf8(text: string): Uint8Array {
  const bytes = new Uint8Array(text.length);
  for (let i = 0; i < text.length; i++) {
    const code = text.charCodeAt(i);
    if (code > 0x7f) return utf8(text);
    bytes[i] = code;
  }
  return bytes;
}
