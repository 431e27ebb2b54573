import { decodeUtf8Range } from '../../base/index.ts';

const wire = { varint: 0, fixed64: 1, bytes: 2, groupStart: 3, groupEnd: 4, fixed32: 5 } as const;
const safeMax = Number.MAX_SAFE_INTEGER;

/**
 * The maximum nesting of skipped groups. Deeper nesting is an error; real clients send no groups.
 */
const groupDepthMax = 32;

/**
 * A minimal proto2 reader for the two message types of the legacy protocol. After a decoding error,
 * `isMalformed` stays true and further results are meaningless.
 */
export class ProtoReader {
  isMalformed = false;
  readonly #bytes: Uint8Array;
  readonly #end: number;
  #offset = 0;
  /** The last varint, as two 32-bit words. */
  #varintLow = 0;
  #varintHigh = 0;
  #wireType = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
    this.#end = bytes.length;
  }

  /** Returns the next field's number, or 0 at the end or after an error. */
  nextFieldNumber(): number {
    if (this.isMalformed || this.#offset >= this.#end) return 0;
    this.#varint();
    const number = (this.#varintLow >>> 3) | 0;
    this.#wireType = this.#varintLow & 7;
    if (number === 0 || this.#varintHigh !== 0) this.isMalformed = true;
    return this.isMalformed ? 0 : number;
  }

  /**
   * Reads an int32 or enum. Longer varints are truncated to 32 bits, so the 5-byte and 10-byte
   * encodings are equivalent.
   */
  int32(): number {
    if (this.#wireType !== wire.varint) this.isMalformed = true;
    else this.#varint();
    return this.#varintLow | 0;
  }

  /** Reads an int64, clamped to +-(2^53 - 1). */
  int64(): number {
    if (this.#wireType !== wire.varint) this.isMalformed = true;
    else this.#varint();
    const value = (this.#varintHigh | 0) * 2 ** 32 + (this.#varintLow >>> 0);
    return Math.min(safeMax, Math.max(-safeMax, value));
  }

  /** Returns a view, not a copy. */
  bytes(): Uint8Array {
    const from = this.#skipDelimited();
    return this.#bytes.subarray(from, this.#offset);
  }

  string(): string {
    const from = this.#skipDelimited();
    return decodeUtf8Range(this.#bytes, from, this.#offset - from);
  }

  /** Skips an unknown field. */
  skip(number: number): void {
    const open: number[] = [];
    let current = number;
    for (;;) {
      if (this.#wireType === wire.groupStart) {
        open.push(current);
        if (open.length > groupDepthMax) this.isMalformed = true;
      } else if (this.#wireType === wire.groupEnd) {
        if (open.pop() !== current) this.isMalformed = true;
      } else {
        this.#skipValue();
      }
      if (open.length === 0 || this.isMalformed) return;
      current = this.nextFieldNumber();
      // The message ended inside a group.
      if (current === 0) this.isMalformed = true;
    }
  }

  #skipValue(): void {
    switch (this.#wireType) {
      case wire.varint:
        return this.#varint();
      case wire.fixed64:
        return this.#advance(8);
      case wire.bytes:
        this.#skipDelimited();
        return;
      case wire.fixed32:
        return this.#advance(4);
      default:
        this.isMalformed = true;
    }
  }

  /** Skips a length-delimited field and returns the offset of its contents. */
  #skipDelimited(): number {
    if (this.#wireType !== wire.bytes) this.isMalformed = true;
    else this.#varint();
    if (this.#varintHigh !== 0) this.isMalformed = true;
    const from = this.#offset;
    this.#advance(this.#varintLow >>> 0);
    return this.isMalformed ? this.#offset : from;
  }

  #advance(count: number): void {
    if (count > this.#end - this.#offset) this.isMalformed = true;
    else if (!this.isMalformed) this.#offset += count;
  }

  /**
   * Reads a varint of up to ten bytes. Bits above the 64th are dropped, as in the legacy doozerd.
   */
  #varint(): void {
    const bytes = this.#bytes;
    let low = 0;
    let high = 0;
    for (let shift = 0; shift < 70; shift += 7) {
      if (this.#offset >= this.#end) break;
      const byte = bytes[this.#offset++] ?? 0;
      const bits = byte & 0x7f;
      if (shift < 28) low |= bits << shift;
      else if (shift === 28) {
        low |= bits << 28;
        high = bits >>> 4;
      } else high |= bits << (shift - 32);
      if (byte < 0x80) {
        this.#varintLow = low;
        this.#varintHigh = high;
        return;
      }
    }
    this.isMalformed = true;
  }
}
