import { BinaryReader, WireType } from '@bufbuild/protobuf/wire';
import { decodeAsciiRange, decodeUtf8Range, errorMessage, noBytes } from '../../base/index.ts';
import { copyLongLived } from '../slab.ts';
import { MessageError, malformed } from './errors.ts';
import { clamp, DecodeBudget, type Fields, setField, toEnumName } from './fields.ts';
import type { Field, MessageType } from './schema.ts';

/** Returns the value of a `bytes` field, given its range in the message. */
export type TakeBytes = (bytes: Uint8Array, from: number, to: number) => Uint8Array;

/** Decodes a message. Unknown fields are skipped. @throws MessageError */
export function decodeProtobuf<T>(
  type: MessageType<T>,
  bytes: Uint8Array,
  takeBytes: TakeBytes = copyLongLived,
): T {
  // A plain view, because `slice` on a Buffer does not copy.
  const plain = new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length);
  try {
    return new ProtobufDecoder(plain, new DecodeBudget(type), takeBytes).readMessage(
      type,
      type.empty,
      plain.length,
      0,
    ) as T;
  } catch (thrown) {
    if (thrown instanceof MessageError) throw thrown;
    throw malformed(`invalid ${type.name}: ${errorMessage(thrown)}`);
  }
}

const isDelimited = ({ kind }: Field): boolean =>
  kind === 'message' || kind === 'key' || kind === 'bytes' || kind === 'string';

class ProtobufDecoder {
  readonly #bytes: Uint8Array;
  readonly #reader: BinaryReader;
  readonly #budget: DecodeBudget;
  readonly #takeBytes: TakeBytes;

  constructor(bytes: Uint8Array, budget: DecodeBudget, takeBytes: TakeBytes) {
    this.#takeBytes = takeBytes;
    this.#bytes = bytes;
    this.#reader = new BinaryReader(bytes);
    this.#budget = budget;
  }

  /** Reads the fields up to `end` into a copy of `base`. */
  readMessage(type: MessageType, base: unknown, end: number, depth: number): Fields {
    const reader = this.#reader;
    const message: Fields = { ...(base as Fields) };
    this.#budget.checkDepth(depth);
    while (reader.pos < end) {
      this.#budget.countField();
      const [number, wireType] = reader.tag();
      const field = type.byNumber[number];
      if (field === undefined) {
        // Groups do not exist in proto3, and skipping one would bypass the budget.
        if (wireType === WireType.StartGroup) throw new Error(`field ${number} is a group`);
        reader.skip(wireType);
      } else if (wireType === (isDelimited(field) ? WireType.LengthDelimited : WireType.Varint)) {
        setField(type, message, field, this.#readValue(field, message, end, depth));
      } else if (wireType === WireType.LengthDelimited && field.isRepeated) {
        this.#readPackedField(type, message, field, this.#readDelimitedEndOffset(end));
      } else throw new Error(`${field.protoName} has wire type ${wireType}`);
    }
    if (reader.pos > end) throw new Error('a field is truncated');
    return message;
  }

  #readPackedField(type: MessageType, message: Fields, field: Field, end: number): void {
    while (this.#reader.pos < end) {
      this.#budget.countField();
      setField(type, message, field, this.#readValue(field, message, end, 0));
    }
    if (this.#reader.pos > end) throw new Error(`${field.protoName} is truncated`);
  }

  #readValue(field: Field, parent: Fields, parentEnd: number, depth: number): unknown {
    const reader = this.#reader;
    switch (field.kind) {
      case 'bool':
        return reader.bool();
      case 'enum':
        return toEnumName(field, reader.int32());
      case 'id':
        return BigInt(reader.int64());
      case 'unsignedId':
        return BigInt(reader.uint64());
      case 'int64':
        return clamp(Number(reader.int64()));
      case 'uint32':
      case 'uint64':
        return clamp(Number(reader.uint64()));
      case 'message': {
        const type = field.type();
        // Protobuf merges the occurrences of a singular message.
        const base = (field.isRepeated ? null : parent[field.name]) ?? type.empty;
        return this.readMessage(type, base, this.#readDelimitedEndOffset(parentEnd), depth + 1);
      }
      case 'key':
      case 'string':
      case 'bytes': {
        const end = this.#readDelimitedEndOffset(parentEnd);
        const from = reader.pos;
        reader.pos = end;
        if (field.kind === 'key') return decodeAsciiRange(this.#bytes, from, end - from);
        if (field.kind === 'string') return decodeUtf8Range(this.#bytes, from, end - from);
        return from === end ? noBytes : this.#takeBytes(this.#bytes, from, end);
      }
    }
  }

  /** Reads a length prefix and returns the offset at which the field ends. */
  #readDelimitedEndOffset(parentEnd: number): number {
    const reader = this.#reader;
    const from = reader.pos;
    const length = reader.uint32();
    // `uint32` drops the high bits of a longer varint.
    const isOverlong = reader.pos - from >= 5 && (this.#bytes[from + 4] ?? 0) > 0x0f;
    if (isOverlong || length > parentEnd - reader.pos) throw new Error('a field is truncated');
    return reader.pos + length;
  }
}
