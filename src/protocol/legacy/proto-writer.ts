import { OutputBuffer } from '../output-buffer.ts';
import { encodeUtf8 } from '../writer.ts';

/** Writes proto2 messages, each with a 4-byte big-endian length prefix. */
export class ProtoWriter extends OutputBuffer {
  /** The number of bytes written before the current frame. */
  #frameStart = 0;

  beginFrame(): void {
    this.#frameStart = this.length;
    this.reserveAndAdvance(4);
  }

  endFrame(): void {
    const at = this.messageStart + this.#frameStart;
    const length = this.writeOffset - at - 4;
    for (let i = 0; i < 4; i++) this.bytes[at + i] = length >>> (24 - 8 * i);
  }

  /* `null` fields are omitted. */

  number(field: number, value: number | null): void {
    if (value === null) return;
    this.#varint(field * 8);
    if (value >= 0) this.#varint(value);
    else this.#negativeVarint(value);
  }

  text(field: number, value: string | null): void {
    if (value !== null) this.binary(field, encodeUtf8(value));
  }

  binary(field: number, value: Uint8Array | null): void {
    if (value === null) return;
    this.#varint(field * 8 + 2);
    this.#varint(value.length);
    this.writeBytes(value);
  }

  #varint(value: number): void {
    let left = value;
    while (left >= 128) {
      this.writeByte((left % 128) | 128);
      left = Math.floor(left / 128);
    }
    this.writeByte(left);
  }

  /** Writes a 64-bit two's complement value. proto2 encodes a negative int32 as an int64. */
  #negativeVarint(value: number): void {
    let low = value >>> 0;
    let high = Math.floor(value / 2 ** 32) >>> 0;
    for (let i = 0; i < 9; i++) {
      this.writeByte((low & 0x7f) | 0x80);
      low = ((low >>> 7) | (high << 25)) >>> 0;
      high >>>= 7;
    }
    this.writeByte(1);
  }
}
