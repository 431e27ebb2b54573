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
  readonly #offset: number;
  readonly #what: string;
  #at = 0;
  #left = 1;

  constructor(bytes: Uint8Array, what: string) {
    this.#bytes = bytes;
    this.#buffer = bytes.buffer;
    this.#offset = bytes.byteOffset;
    this.#what = what;
    const { frameBytesMax } = limits;
    if (bytes.length > frameBytesMax)
      this.fail(`${bytes.length} bytes exceed the limit of ${frameBytesMax}`);
  }

  fail(reason: string): never {
    throw new ClusterError(
      'ERR_BAD_FRAME',
      `Cannot read ${this.#what} at byte ${this.#at}: ${reason}`,
    );
  }

  /** The number of values remaining in the current list. */
  get left(): number {
    return this.#left;
  }

  /** Returns true and consumes the next value if it is nil. */
  isNull(): boolean {
    if (this.#left === 0 || this.#bytes[this.#at] !== 0xc0) return false;
    this.#type();
    return true;
  }

  flag(): boolean {
    const type = this.#type();
    return type === 0xc3 || (type !== 0xc2 && this.#failType('true or false', type));
  }

  /** Reads an integer from 0 to 2^53 - 1. */
  whole(): number {
    const value = this.signed();
    return value >= 0 ? value : this.fail(`expected a non-negative number, not ${value}`);
  }

  /** Reads a safe integer in any msgpack width, including floats. */
  signed(): number {
    const type = this.#type();
    if (type < 0x80) return type;
    if (type >= 0xe0) return type - 0x100;
    const value = this.#number(type);
    // Adding 0 turns the float -0 into 0.
    return Number.isSafeInteger(value)
      ? value + 0
      : this.fail('expected an integer within 2^53 - 1');
  }

  text(): string {
    const type = this.#type();
    const length = this.#textLength(type) ?? this.#failType('a string', type);
    return decodeUtf8Range(this.#bytes, this.#skip(length), length);
  }

  /** Like `text`, but returns `likely` itself if that is the value, which saves creating a string. */
  textLike(likely: string): string {
    const { length } = likely;
    const bytes = this.#bytes;
    const at = this.#at + 1;
    if (this.#left === 0 || length >= 0x20 || bytes[at - 1] !== 0xa0 + length) return this.text();
    for (let i = 0; i < length; i++) {
      const code = likely.charCodeAt(i);
      if (code > 0x7f || bytes[at + i] !== code) return this.text();
    }
    this.#left--;
    this.#at = at + length;
    return likely;
  }

  binary(): Uint8Array {
    const type = this.#type();
    const length = this.#bytesLength(type) ?? this.#failType('bytes', type);
    const at = this.#skip(length);
    return new Uint8Array(this.#buffer, this.#offset + at, length);
  }

  kind(): number {
    return this.whole();
  }

  /** Decodes the next list with `read`, which must consume all of its values. */
  list<T>(read: () => T, lengthMax = Infinity): T {
    const length = this.#openList(lengthMax);
    const outer = this.#left;
    this.#left = length;
    const value = read();
    if (this.#left > 0) this.fail(`a list has ${this.#left} extra values`);
    this.#left = outer;
    return value;
  }

  /** Skips the remaining values of the current list. */
  skipRest(): void {
    while (this.#left > 0) {
      this.#skipShortValues();
      if (this.#left === 0) return;
      const type = this.#type();
      const items = this.#listLength(type);
      // Flatten nested lists by adding their items to the remaining count.
      if (items !== null) this.#left += items;
      else if (type >= 0x80 && type < 0xe0 && type !== 0xc0 && type !== 0xc2 && type !== 0xc3) {
        const length = this.#textLength(type) ?? this.#bytesLength(type);
        if (length === null) this.#number(type);
        else this.#skip(length);
      }
    }
  }

  /** The fast path of `skipRest`: a message can hold millions of values whose first byte gives their size. */
  #skipShortValues(): void {
    const bytes = this.#bytes;
    let at = this.#at;
    let left = this.#left;
    for (; left > 0 && at + 32 < bytes.length; left--) {
      const type = bytes[at] as number;
      if (type < 0x80 || type >= 0xe0 || type === 0xc0 || type === 0xc2 || type === 0xc3) at++;
      else if (type >= 0xa0 && type < 0xc0) at += 1 + (type & 0x1f);
      else if (type >= 0x90 && type < 0xa0) {
        left += type & 0x0f;
        at++;
      } else break;
    }
    this.#at = at;
    this.#left = left;
  }

  /** Enters the list that is the whole message and returns its length. The caller reads the items, then calls `end`. */
  enterList(lengthMax: number): number {
    this.#left = this.#openList(lengthMax);
    return this.#left;
  }

  #openList(lengthMax: number): number {
    const type = this.#type();
    const length = this.#listLength(type) ?? this.#failType('a list', type);
    if (length > lengthMax)
      this.fail(`a list of ${length} items exceeds the limit of ${lengthMax}`);
    return length;
  }

  /** Fails unless the message ends here. */
  end(): void {
    const { length } = this.#bytes;
    if (this.#at < length) this.fail(`${length - this.#at} trailing bytes`);
  }

  #type(): number {
    if (this.#left === 0) this.fail('a list has too few values');
    this.#left -= 1;
    return this.#bytes[this.#skip(1)] ?? 0;
  }

  #failType(expected: string, type: number): never {
    this.#at -= 1;
    return this.fail(`expected ${expected}, not type 0x${type.toString(16)}`);
  }

  #textLength(type: number): number | null {
    if (type >= 0xa0 && type < 0xc0) return type & 0x1f;
    return type >= 0xd9 && type <= 0xdb ? this.#integer(1 << (type - 0xd9), 0) : null;
  }

  #bytesLength(type: number): number | null {
    return type >= 0xc4 && type <= 0xc6 ? this.#integer(1 << (type - 0xc4), 0) : null;
  }

  #listLength(type: number): number | null {
    if (type >= 0x90 && type < 0xa0) return type & 0x0f;
    return type === 0xdc || type === 0xdd ? this.#integer(type === 0xdc ? 2 : 4, 0) : null;
  }

  #number(type: number): number {
    if (type >= 0xcc && type <= 0xcf) return this.#integer(1 << (type - 0xcc), 0);
    if (type >= 0xd0 && type <= 0xd3) {
      const negative = (this.#bytes[this.#at] ?? 0) > 0x7f;
      return this.#integer(1 << (type - 0xd0), negative ? -1 : 0);
    }
    if (type !== 0xca && type !== 0xcb) this.#failType('an integer', type);
    const width = type === 0xca ? 4 : 8;
    const at = this.#skip(width);
    const view = new DataView(this.#buffer, this.#offset + at, width);
    return width === 4 ? view.getFloat32(0) : view.getFloat64(0);
  }

  /**
   * Reads `width` big-endian bytes. `signExtension` is -1 for a negative number and 0 otherwise.
   */
  #integer(width: number, signExtension: number): number {
    const at = this.#skip(width);
    let value = signExtension;
    for (let i = at; i < at + width; i++) value = value * 0x100 + (this.#bytes[i] ?? 0);
    return value;
  }

  #skip(length: number): number {
    const at = this.#at;
    const left = this.#bytes.length - at;
    if (length > left) this.fail(`needed ${length} bytes, only ${left} left`);
    this.#at = at + length;
    return at;
  }
}
