import { decodeUtf8Range } from '../../base/index.ts';

const wire = { varint: 0, fixed64: 1, bytes: 2, groupStart: 3, groupEnd: 4, fixed32: 5 } as const;
const safeMax = Number.MAX_SAFE_INTEGER;

/**
 * The maximum nesting of skipped groups. Deeper nesting is an error; real clients send no groups.
 */
const groupDepthMax = 32;

/**
 * A minimal proto2 reader for the two message types of the legacy protocol. After a decoding error,
 * `broken` stays true and further results are meaningless.
 */
export class ProtoReader {
  broken = false;
  readonly #bytes: Uint8Array;
  readonly #end: number;
  #at = 0;
  /** The last varint, as two 32-bit words. */
  #low = 0;
  #high = 0;
  #wireType = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
    this.#end = bytes.length;
  }

  /** Returns the next field's number, or 0 at the end or after an error. */
  field(): number {
    if (this.broken || this.#at >= this.#end) return 0;
    this.#varint();
    const number = (this.#low >>> 3) | 0;
    this.#wireType = this.#low & 7;
    if (number === 0 || this.#high !== 0) this.broken = true;
    return this.broken ? 0 : number;
  }

  /**
   * Reads an int32 or enum. Longer varints are truncated to 32 bits, so the 5-byte and 10-byte
   * encodings are equivalent.
   */
  int32(): number {
    if (this.#wireType !== wire.varint) this.broken = true;
    else this.#varint();
    return this.#low | 0;
  }

  /** Reads an int64, clamped to +-(2^53 - 1). */
  int64(): number {
    if (this.#wireType !== wire.varint) this.broken = true;
    else this.#varint();
    const value = (this.#high | 0) * 2 ** 32 + (this.#low >>> 0);
    return Math.min(safeMax, Math.max(-safeMax, value));
  }

  /** Returns a view, not a copy. */
  bytes(): Uint8Array {
    const from = this.#span();
    return this.#bytes.subarray(from, this.#at);
  }

  string(): string {
    const from = this.#span();
    return decodeUtf8Range(this.#bytes, from, this.#at - from);
  }

  /** Skips an unknown field. */
  skip(number: number): void {
    const open: number[] = [];
    let current = number;
    for (;;) {
      if (this.#wireType === wire.groupStart) {
        open.push(current);
        if (open.length > groupDepthMax) this.broken = true;
      } else if (this.#wireType === wire.groupEnd) {
        if (open.pop() !== current) this.broken = true;
      } else {
        this.#skipOne();
      }
      if (open.length === 0 || this.broken) return;
      current = this.field();
      // The message ended inside a group.
      if (current === 0) this.broken = true;
    }
  }

  #skipOne(): void {
    switch (this.#wireType) {
      case wire.varint:
        return this.#varint();
      case wire.fixed64:
        return this.#advance(8);
      case wire.bytes:
        this.#span();
        return;
      case wire.fixed32:
        return this.#advance(4);
      default:
        this.broken = true;
    }
  }

  /** Skips a length-delimited field and returns the offset of its contents. */
  #span(): number {
    if (this.#wireType !== wire.bytes) this.broken = true;
    else this.#varint();
    if (this.#high !== 0) this.broken = true;
    const from = this.#at;
    this.#advance(this.#low >>> 0);
    return this.broken ? this.#at : from;
  }

  #advance(count: number): void {
    if (count > this.#end - this.#at) this.broken = true;
    else if (!this.broken) this.#at += count;
  }

  /**
   * Reads a varint of up to ten bytes. Bits above the 64th are dropped, as in the legacy doozerd.
   */
  #varint(): void {
    const bytes = this.#bytes;
    let low = 0;
    let high = 0;
    for (let shift = 0; shift < 70; shift += 7) {
      if (this.#at >= this.#end) break;
      const byte = bytes[this.#at++] ?? 0;
      const bits = byte & 0x7f;
      if (shift < 28) low |= bits << shift;
      else if (shift === 28) {
        low |= bits << 28;
        high = bits >>> 4;
      } else high |= bits << (shift - 32);
      if (byte < 0x80) {
        this.#low = low;
        this.#high = high;
        return;
      }
    }
    this.broken = true;
  }
}
