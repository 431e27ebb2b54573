// Encodes and decodes a proto2 message by a table of its fields. An absent field is `null`.
import { BinaryReader, BinaryWriter, WireType } from '@bufbuild/protobuf/wire';
import { decodeUtf8Range } from '../../base/index.ts';

type FieldType = 'int32' | 'int64' | 'string' | 'bytes';
type Value = number | string | Uint8Array | null;

/** The fields by number, in the order in which they are written. A `null` name is read and dropped. */
export type Fields<M> = ReadonlyMap<number, readonly [name: keyof M | null, type: FieldType]>;

/** The maximum nesting of skipped groups. Real clients send no groups. */
const groupDepthMax = 32;
const safeMax = Number.MAX_SAFE_INTEGER;
/** Created on first use, so that a node without legacy clients does not load the library. */
let writer: BinaryWriter | undefined;

export function encodeFields<M extends Record<keyof M, Value>>(
  fields: Fields<M>,
  message: M,
): Uint8Array {
  writer ??= new BinaryWriter();
  for (const [number, [name]] of fields) {
    const value: Value = name === null ? null : message[name];
    if (value === null) continue;
    writer.tag(number, typeof value === 'number' ? WireType.Varint : WireType.LengthDelimited);
    if (typeof value === 'string') writer.string(value);
    else if (typeof value !== 'number') writer.bytes(value);
    // The bytes are the same, but `int64` is slower.
    else if (value === (value | 0)) writer.int32(value);
    else writer.int64(value);
  }
  return writer.finish();
}

/** Returns `null` if the message is malformed. Its byte fields are views of `bytes`. */
export function decodeFields<M>(fields: Fields<M>, empty: M, bytes: Uint8Array): M | null {
  const reader = new BinaryReader(bytes);
  const message: Record<keyof M, unknown> = { ...empty };
  try {
    while (reader.pos < reader.len) {
      const [number, wireType] = reader.tag();
      const field = fields.get(number);
      if (field === undefined) skipField(reader, number, wireType, 0);
      else {
        const value = readValue(reader, field[1], wireType);
        if (field[0] !== null) message[field[0]] = value;
      }
    }
  } catch {
    return null;
  }
  return message as M;
}

function readValue(reader: BinaryReader, type: FieldType, wireType: WireType): Value {
  const isNumber = type === 'int32' || type === 'int64';
  if (wireType !== (isNumber ? WireType.Varint : WireType.LengthDelimited))
    throw new Error('a field has the wrong wire type');
  if (type === 'int32') return reader.int32();
  if (type === 'int64') return Math.min(safeMax, Math.max(-safeMax, Number(reader.int64())));
  const bytes = readBytes(reader);
  return type === 'bytes' ? bytes : decodeUtf8Range(bytes, 0, bytes.length);
}

/** The library alone would read a length of 2^32 + 1 as 1. */
function readBytes(reader: BinaryReader): Uint8Array {
  const start = reader.pos;
  const bytes = reader.bytes();
  const isLong = reader.pos - bytes.length - start > 4;
  if (!isLong) return bytes;
  reader.pos = start;
  if (Number(reader.uint64()) !== bytes.length) throw new Error('a length exceeds 32 bits');
  reader.pos += bytes.length;
  return bytes;
}

/** The library's `skip` would accept such a length too, and a varint of any size. */
function skipField(reader: BinaryReader, number: number, wireType: WireType, depth: number): void {
  if (wireType === WireType.Varint) reader.uint64();
  else if (wireType === WireType.LengthDelimited) readBytes(reader);
  else if (wireType !== WireType.StartGroup) reader.skip(wireType);
  else if (depth === groupDepthMax) throw new Error('groups are nested too deeply');
  else
    for (
      let tag = reader.tag();
      tag[0] !== number || tag[1] !== WireType.EndGroup;
      tag = reader.tag()
    )
      skipField(reader, ...tag, depth + 1);
}
