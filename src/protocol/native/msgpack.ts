import { ClusterError, decodeUtf8Range, limits } from '../../base/index.ts';

/*
 * Messages are nested msgpack arrays of nil, booleans, integers, strings and binary. The decoder is
 * hand-written because its input is untrusted: it rejects other types before allocating anything,
 * and checks every length against the remaining bytes.
 */

/**
 * Decodes one message, value by value. Binary values are views of the message, so they keep its
 * buffer alive.
 *
 * @throws ERR_BAD_FRAME from every method, with the message type and byte offset.
 */
export class Unpacker {
  readonly #bytes: Uint8Array;
  /** Caches `bytes.buffer` and `bytes.byteOffset`, whose getters are slow. */
  readonly #buffer: ArrayBufferLike;
  readonly #bufferByteOffset: number;
  readonly #inputName: string;
  #readOffset = 0;
  #valuesLeftInList = 1;

  constructor(bytes: Uint8Array, inputName: string) {
    this.#bytes = bytes;
    this.#buffer = bytes.buffer;
    this.#bufferByteOffset = bytes.byteOffset;
    this.#inputName = inputName;
    const { nodeFrameBytesMax } = limits;
    if (bytes.length > nodeFrameBytesMax)
      this.fail(`${bytes.length} bytes exceed the limit of ${nodeFrameBytesMax}`);
  }

  fail(reason: string): never {
    throw new ClusterError(
      'ERR_BAD_FRAME',
      `Cannot read ${this.#inputName} at byte ${this.#readOffset}: ${reason}`,
    );
  }

  /** The number of values remaining in the current list. */
  get valuesLeftInList(): number {
    return this.#valuesLeftInList;
  }

  get bytes(): Uint8Array {
    return this.#bytes;
  }

  /** The offset of the next value in `bytes`. */
  get offset(): number {
    return this.#readOffset;
  }

  /** Consumes the next value, which the caller has decoded itself, and which ends at `end`. */
  consumeValue(end: number): void {
    this.#valuesLeftInList--;
    this.#readOffset = end;
  }

  /** Returns true and consumes the next value if it is nil. */
  consumeNull(): boolean {
    if (this.#valuesLeftInList === 0 || this.#bytes[this.#readOffset] !== 0xc0) return false;
    this.#readTypeByte();
    return true;
  }

  flag(): boolean {
    const type = this.#readTypeByte();
    return type === 0xc3 || (type !== 0xc2 && this.#failType('true or false', type));
  }

  /** Reads an integer from 0 to 2^53 - 1. */
  unsignedInteger(): number {
    const value = this.signedInteger();
    return value >= 0 ? value : this.fail(`expected a non-negative number, not ${value}`);
  }

  /** Reads a safe integer in any msgpack width, including floats. */
  signedInteger(): number {
    const type = this.#readTypeByte();
    if (type < 0x80) return type;
    if (type >= 0xe0) return type - 0x100;
    const value = this.#readNumber(type);
    // Adding 0 turns the float -0 into 0.
    return Number.isSafeInteger(value)
      ? value + 0
      : this.fail('expected an integer within 2^53 - 1');
  }

  text(): string {
    const type = this.#readTypeByte();
    const length = this.#readTextLength(type) ?? this.#failType('a string', type);
    return decodeUtf8Range(this.#bytes, this.#skip(length), length);
  }

  /** Like `text`, but returns `likely` itself if that is the value, which saves creating a string. */
  readTextReusingIfEqual(likely: string): string {
    const { length } = likely;
    const bytes = this.#bytes;
    const at = this.#readOffset + 1;
    if (this.#valuesLeftInList === 0 || length >= 0x20 || bytes[at - 1] !== 0xa0 + length)
      return this.text();
    for (let i = 0; i < length; i++) {
      const code = likely.charCodeAt(i);
      if (code > 0x7f || bytes[at + i] !== code) return this.text();
    }
    this.#valuesLeftInList--;
    this.#readOffset = at + length;
    return likely;
  }

  binary(): Uint8Array {
    const type = this.#readTypeByte();
    const length = this.#readBinaryLength(type) ?? this.#failType('bytes', type);
    const at = this.#skip(length);
    return new Uint8Array(this.#buffer, this.#bufferByteOffset + at, length);
  }

  readRecordKind(): number {
    return this.unsignedInteger();
  }

  /** Decodes the next list with `read`, which must consume all of its values. */
  decodeInList<T>(read: () => T, lengthMax = Infinity): T {
    const length = this.#readListHeader(lengthMax);
    const outer = this.#valuesLeftInList;
    this.#valuesLeftInList = length;
    const value = read();
    if (this.#valuesLeftInList > 0) this.fail(`a list has ${this.#valuesLeftInList} extra values`);
    this.#valuesLeftInList = outer;
    return value;
  }

  /** Skips the remaining values of the current list. */
  skipRestOfList(): void {
    while (this.#valuesLeftInList > 0) {
      this.#skipShortValues();
      if (this.#valuesLeftInList === 0) return;
      const type = this.#readTypeByte();
      const items = this.#readListLength(type);
      // Flatten nested lists by adding their items to the remaining count.
      if (items !== null) this.#valuesLeftInList += items;
      else if (type >= 0x80 && type < 0xe0 && type !== 0xc0 && type !== 0xc2 && type !== 0xc3) {
        const length = this.#readTextLength(type) ?? this.#readBinaryLength(type);
        if (length === null) this.#readNumber(type);
        else this.#skip(length);
      }
    }
  }

  /** The fast path of `skipRestOfList`: a message can hold millions of values whose first byte gives their size. */
  #skipShortValues(): void {
    const bytes = this.#bytes;
    let at = this.#readOffset;
    let left = this.#valuesLeftInList;
    for (; left > 0 && at + 32 < bytes.length; left--) {
      const type = bytes[at] as number;
      if (type < 0x80 || type >= 0xe0 || type === 0xc0 || type === 0xc2 || type === 0xc3) at++;
      else if (type >= 0xa0 && type < 0xc0) at += 1 + (type & 0x1f);
      else if (type >= 0x90 && type < 0xa0) {
        left += type & 0x0f;
        at++;
      } else break;
    }
    this.#readOffset = at;
    this.#valuesLeftInList = left;
  }

  /**
   * Enters the list that is the whole message and returns its length. The caller reads the items,
   * then calls `expectEnd`.
   */
  enterRootList(lengthMax: number): number {
    this.#valuesLeftInList = this.#readListHeader(lengthMax);
    return this.#valuesLeftInList;
  }

  #readListHeader(lengthMax: number): number {
    const type = this.#readTypeByte();
    const length = this.#readListLength(type) ?? this.#failType('a list', type);
    if (length > lengthMax)
      this.fail(`a list of ${length} items exceeds the limit of ${lengthMax}`);
    return length;
  }

  /** Fails unless the message ends here. */
  expectEnd(): void {
    const { length } = this.#bytes;
    if (this.#readOffset < length) this.fail(`${length - this.#readOffset} trailing bytes`);
  }

  #readTypeByte(): number {
    if (this.#valuesLeftInList === 0) this.fail('a list has too few values');
    this.#valuesLeftInList -= 1;
    return this.#bytes[this.#skip(1)] ?? 0;
  }

  #failType(expected: string, type: number): never {
    this.#readOffset -= 1;
    return this.fail(`expected ${expected}, not type 0x${type.toString(16)}`);
  }

  #readTextLength(type: number): number | null {
    if (type >= 0xa0 && type < 0xc0) return type & 0x1f;
    return type >= 0xd9 && type <= 0xdb ? this.#readInteger(1 << (type - 0xd9), 0) : null;
  }

  #readBinaryLength(type: number): number | null {
    return type >= 0xc4 && type <= 0xc6 ? this.#readInteger(1 << (type - 0xc4), 0) : null;
  }

  #readListLength(type: number): number | null {
    if (type >= 0x90 && type < 0xa0) return type & 0x0f;
    return type === 0xdc || type === 0xdd ? this.#readInteger(type === 0xdc ? 2 : 4, 0) : null;
  }

  #readNumber(type: number): number {
    if (type >= 0xcc && type <= 0xcf) return this.#readInteger(1 << (type - 0xcc), 0);
    if (type >= 0xd0 && type <= 0xd3) {
      const negative = (this.#bytes[this.#readOffset] ?? 0) > 0x7f;
      return this.#readInteger(1 << (type - 0xd0), negative ? -1 : 0);
    }
    if (type !== 0xca && type !== 0xcb) this.#failType('an integer', type);
    const width = type === 0xca ? 4 : 8;
    const at = this.#skip(width);
    const view = new DataView(this.#buffer, this.#bufferByteOffset + at, width);
    return width === 4 ? view.getFloat32(0) : view.getFloat64(0);
  }

  /**
   * Reads `width` big-endian bytes. `signExtension` is -1 for a negative number and 0 otherwise.
   */
  #readInteger(width: number, signExtension: number): number {
    const at = this.#skip(width);
    let value = signExtension;
    for (let i = at; i < at + width; i++) value = value * 0x100 + (this.#bytes[i] ?? 0);
    return value;
  }

  #skip(length: number): number {
    const at = this.#readOffset;
    const left = this.#bytes.length - at;
    if (length > left) this.fail(`needed ${length} bytes, only ${left} left`);
    this.#readOffset = at + length;
    return at;
  }
}
