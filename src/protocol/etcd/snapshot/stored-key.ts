// Decodes the records of the bucket `key`, of which a database has millions.
import { decodeAsciiRange, noBytes } from '../../../base/index.ts';
import { keyValue } from '../messages.ts';
import type { TakeBytes } from '../protobuf-decoder.ts';
import type { KeyValue } from '../types.ts';
import { decodeRecord } from './snapshot-format.ts';

const tags = { key: 10, createRevision: 16, modRevision: 24, version: 32, value: 42, lease: 48 };
/** A varint of this length is a safe integer. */
const numberBytesMax = 7;
const leaseBytesMax = 10;

/** Like `decodeRecord`, but several times as fast for the field order that etcd writes. */
export const decodeStoredKey = (bytes: Uint8Array, takeBytes: TakeBytes): KeyValue =>
  new OrderedFields(bytes).read(takeBytes) ?? decodeRecord(keyValue, bytes, takeBytes);

class OrderedFields {
  readonly #bytes: Uint8Array;
  /** Beyond the end after a field that is truncated or too long. */
  #at = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
  }

  /** Returns `null` if the record has any other form. */
  read(takeBytes: TakeBytes): KeyValue | null {
    const bytes = this.#bytes;
    const keyLength = this.#readNumber(tags.key);
    const keyAt = this.#skip(keyLength);
    const createRevision = this.#readNumber(tags.createRevision);
    const modRevision = this.#readNumber(tags.modRevision);
    const version = this.#readNumber(tags.version);
    const valueLength = this.#readNumber(tags.value);
    const valueAt = this.#skip(valueLength);
    const lease = this.#readLease();
    if (this.#at !== bytes.length) return null;
    const key = decodeAsciiRange(bytes, keyAt, keyLength);
    const value = valueLength === 0 ? noBytes : takeBytes(bytes, valueAt, valueAt + valueLength);
    return { key, createRevision, modRevision, version, value, lease };
  }

  #skip(length: number): number {
    const from = this.#at;
    this.#at += length;
    return from;
  }

  /** Returns 0 if the next field has another tag. */
  #readNumber(tag: number): number {
    if (this.#at >= this.#bytes.length || this.#bytes[this.#at] !== tag) return 0;
    this.#at++;
    return this.#readVarint(numberBytesMax);
  }

  #readVarint(bytesMax: number): number {
    let value = 0;
    for (let count = 0, factor = 1; count < bytesMax; count++, factor *= 128) {
      const byte = this.#bytes[this.#at++] ?? 0;
      value += (byte & 0x7f) * factor;
      if (byte < 0x80) return value;
    }
    this.#at = this.#bytes.length + 1;
    return 0;
  }

  #readLease(): bigint {
    const bytes = this.#bytes;
    if (this.#at >= bytes.length || bytes[this.#at] !== tags.lease) return 0n;
    const from = ++this.#at;
    this.#readVarint(leaseBytesMax);
    let id = 0n;
    for (let at = this.#at - 1; at >= from && at < bytes.length; at--)
      id = (id << 7n) | BigInt((bytes[at] as number) & 0x7f);
    return BigInt.asIntN(64, id);
  }
}
