import type { NodeId } from '../base/index.ts';
import { ClusterError, decodeAsciiRange, decodeUtf8Range, readUint32LE } from '../base/index.ts';
import { retainValue } from './slab.ts';

const twoTo32 = 2 ** 32;
const slash = 0x2f;

/**
 * Reads little-endian fields with bounds checks. Returned byte arrays are views of `bytes`, so they
 * keep the whole buffer alive.
 *
 * @throws ERR_BAD_FRAME from every method, with the description `inputName` and the byte offset.
 */
export class Reader {
  /** The whole input, for callers that inspect a skipped range directly. */
  readonly bytes: Uint8Array;
  readonly #inputName: string;
  #offset = 0;

  constructor(bytes: Uint8Array, inputName: string) {
    this.bytes = bytes;
    this.#inputName = inputName;
  }

  get offset(): number {
    return this.#offset;
  }

  get remainingBytes(): number {
    return this.bytes.length - this.#offset;
  }

  fail(reason: string, at = this.#offset): never {
    throw new ClusterError(
      'ERR_BAD_FRAME',
      `Cannot read ${this.#inputName} at byte ${at}: ${reason}`,
    );
  }

  u8(): number {
    return this.bytes[this.#advance(1)] ?? 0;
  }

  u16(): number {
    const at = this.#advance(2);
    return (this.bytes[at] ?? 0) | ((this.bytes[at + 1] ?? 0) << 8);
  }

  u32(): number {
    return readUint32LE(this.bytes, this.#advance(4));
  }

  flag(): boolean {
    const value = this.u8();
    if (value > 1) this.fail(`a flag must be 0 or 1, not ${value}`, this.#offset - 1);
    return value === 1;
  }

  /** Reads an integer from 0 to 2^53 - 1. */
  u64(): number {
    const at = this.#advance(8);
    return readU64At(this.bytes, at) ?? this.fail('a number is above 2^53 - 1', at);
  }

  /** Reads an integer within +-(2^53 - 1). */
  i64(): number {
    const at = this.#advance(8);
    const high = readUint32LE(this.bytes, at + 4) | 0;
    const low = readUint32LE(this.bytes, at);
    if (high === low >> 31) return low | 0;
    const value = high * twoTo32 + low;
    if (!Number.isSafeInteger(value)) this.fail('a number is beyond 2^53 - 1', at);
    return value;
  }

  nodeId(): NodeId {
    const at = this.#offset;
    const id = readNodeIdAt(this.bytes, this.#advance(16));
    return id ?? this.fail('a node id must be 16 characters of A-Z2-7', at);
  }

  /** Skips `length` bytes and returns the offset where they start. */
  skip(length: number): number {
    return this.#advance(length);
  }

  /** Returns a view of the next `length` bytes. */
  take(length: number): Uint8Array {
    const at = this.#advance(length);
    // Twice as fast as `subarray`, which has to look up the array's species constructor.
    return new Uint8Array(this.bytes.buffer, this.bytes.byteOffset + at, length);
  }

  /** Records have no header in this format. */
  decodeInList<T>(read: () => T): T {
    return read();
  }

  readRecordKind(): number {
    return this.u8();
  }

  /** Reads a format version and fails unless it equals `version`. */
  expectFormat(version: number): void {
    const at = this.#offset;
    const actual = this.u8();
    if (actual !== version) this.fail(`unknown format ${actual}`, at);
  }

  /** Reads the magic string that identifies a record, and fails if it differs. */
  expectMagic(letters: string): void {
    const at = this.#offset;
    if (this.ascii(letters.length) !== letters) {
      this.fail(`it does not begin with "${letters}"`, at);
    }
  }

  /** Reads `length` bytes as ASCII. */
  ascii(length: number): string {
    return decodeAsciiRange(this.bytes, this.#advance(length), length);
  }

  /** Returns a reader limited to the next `length` bytes. */
  subReader(length: number): Reader {
    return new Reader(this.take(length), this.#inputName);
  }

  /** Reads bytes with a u16 length prefix. */
  bytesWithU16Length(): Uint8Array {
    return this.take(this.u16());
  }

  /** Reads bytes with a u32 length prefix. */
  bytesWithU32Length(): Uint8Array {
    return this.take(this.u32());
  }

  /** Reads UTF-8 with a u16 length prefix. */
  text(): string {
    const length = this.u16();
    const at = this.#advance(length);
    return decodeUtf8Range(this.bytes, at, length);
  }

  /**
   * Reads a path with a u16 length prefix: `/`, or non-empty names of visible ASCII. Stricter rules
   * for names are enforced elsewhere. This check must never change, or two releases would decode
   * the same command differently.
   */
  path(mayEndInSlash: boolean): string {
    const length = this.u16();
    const from = this.#advance(length);
    const { bytes } = this;
    if (length === 0 || bytes[from] !== slash) this.fail('a path must start with a slash', from);
    let before = 0;
    for (let i = from; i < from + length; i++) {
      const byte = bytes[i] ?? 0;
      if (byte <= 0x20 || byte >= 0x7f) this.fail('a path must be visible ASCII', from);
      if (byte === slash && before === slash) this.fail('a path contains an empty name', from);
      before = byte;
    }
    if (length > 1 && before === slash && !mayEndInSlash)
      this.fail('a path contains an empty name', from);
    return decodeAsciiRange(bytes, from, length);
  }

  rest(): Uint8Array {
    return this.take(this.remainingBytes);
  }

  /** Returns the remaining bytes of a command, as `retainValue` does. */
  restForRetention(): Uint8Array {
    const from = this.#advance(this.remainingBytes);
    return retainValue(this.bytes, from, this.#offset);
  }

  /** Fails if any bytes remain. */
  expectEnd(): void {
    if (this.remainingBytes > 0) this.fail(`${this.remainingBytes} trailing bytes`);
  }

  /**
   * Returns `count`, or fails if that many items of at least `sizeMin` bytes cannot fit in the
   * remaining input.
   */
  checkItemCount(count: number, sizeMin: number): number {
    if (count * sizeMin > this.remainingBytes)
      this.fail(`${count} items cannot fit in ${this.remainingBytes} bytes`);
    return count;
  }

  #advance(length: number): number {
    const at = this.#offset;
    if (length > this.bytes.length - at) {
      this.fail(`needed ${length} bytes, only ${this.bytes.length - at} left`);
    }
    this.#offset = at + length;
    return at;
  }
}

/**
 * Reads a little-endian u64, or returns `null` if it exceeds 2^53 - 1. Small values bypass the
 * arithmetic, because V8 would treat the result as a double and box it wherever it is stored.
 */
export function readU64At(bytes: Uint8Array, at: number): number | null {
  const high = readUint32LE(bytes, at + 4);
  if (high === 0) return readUint32LE(bytes, at);
  return high > 0x1fffff ? null : high * twoTo32 + readUint32LE(bytes, at);
}

/**
 * Caches decoded ids by their last character, because every entry names one of a few nodes. This
 * only affects performance.
 */
const nodeIdCache: NodeId[] = new Array(32).fill('');

/** Reads a node id (sixteen characters of A-Z2-7), or returns `null` if it is invalid. */
export function readNodeIdAt(bytes: Uint8Array, at: number): NodeId | null {
  const slot = (bytes[at + 15] ?? 0) & 31;
  const cached = nodeIdCache[slot] as NodeId;
  if (isAsciiAt(bytes, at, 16, cached)) return cached;
  for (let i = at; i < at + 16; i++) {
    const byte = bytes[i] ?? 0;
    if (byte > 0x5a || byte < 0x32 || (byte > 0x37 && byte < 0x41)) return null;
  }
  const id = decodeAsciiRange(bytes, at, 16) as NodeId;
  nodeIdCache[slot] = id;
  return id;
}

/** Returns true if the `length` bytes at `at` equal `text`. */
export function isAsciiAt(bytes: Uint8Array, at: number, length: number, text: string): boolean {
  if (text.length !== length) return false;
  for (let i = 0; i < length; i++) if (bytes[at + i] !== text.charCodeAt(i)) return false;
  return true;
}
