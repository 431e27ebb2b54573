// Decodes protobuf into plain objects. A field that the schemas lack is shown under its number.

import { BinaryReader, WireType } from '@bufbuild/protobuf/wire';
import { decodeText } from '../format.ts';

/** A field without a shape is always encoded, so its zero value means that it is not set. */
export type Field = [name: string, type: string, shape?: 'optional' | 'list' | 'map'];

// oxlint-disable-next-line typescript/no-explicit-any -- Only the schemas know a message's fields.
export type Message = Record<string, any>;

export type Schemas = {
  readonly getFields: (type: string) => Record<number, Field> | undefined;
  readonly simplify: (type: string, message: Message) => unknown;
};

const depthMax = 40;

/** Returns the fields of a message in their encoded order. Throws if it is malformed. */
export function readFields(bytes: Uint8Array) {
  const reader = new BinaryReader(bytes);
  const readBytes = (): Uint8Array => {
    // The library's `bytes` would read a length of 2^32 + 1 as 1.
    const length = Number(reader.uint64());
    reader.pos += length;
    if (reader.pos > reader.len) throw new Error('the message is truncated');
    return bytes.subarray(reader.pos - length, reader.pos);
  };
  const fields: [number, bigint | Uint8Array][] = [];
  while (reader.pos < reader.len) {
    const [number, type] = reader.tag();
    if (type === WireType.Varint) fields.push([number, BigInt(reader.int64())]);
    else if (type === WireType.Bit64) fields.push([number, BigInt(reader.fixed64())]);
    else if (type === WireType.Bit32) fields.push([number, BigInt(reader.fixed32())]);
    else if (type === WireType.LengthDelimited) fields.push([number, readBytes()]);
    else throw new Error(`field ${number} has the unsupported wire type ${type}`);
  }
  return fields;
}

function decodeValue(
  schemas: Schemas,
  type: string,
  value: bigint | Uint8Array,
  depth: number,
): unknown {
  if (typeof value === 'bigint') return type === 'bool' ? value !== 0n : value;
  if (depth > depthMax) return value;
  const fields = schemas.getFields(type);
  if (fields !== undefined)
    return schemas.simplify(type, decodeMessage(schemas, fields, value, depth + 1));
  const text = decodeText(value, false);
  // The tag of field 1 is a line feed, so a message can pass for text.
  if (type !== 'unknown' || (text !== null && !text.startsWith('\n'))) return text ?? value;
  try {
    return decodeMessage(schemas, {}, value, depth + 1);
  } catch {
    return text ?? value;
  }
}

export function decodeMessage(
  schemas: Schemas,
  fields: Record<number, Field>,
  bytes: Uint8Array,
  depth = 0,
) {
  const message: Message = {};
  for (const [number, encoded] of readFields(bytes)) {
    const [name, type, shape] = fields[number] ?? [`field ${number}`, 'unknown', 'optional'];
    if (shape === 'map' && typeof encoded !== 'bigint') {
      const entryFields: Record<number, Field> = { 1: ['key', 'string'], 2: ['value', type] };
      const { key = '', value = '' } = decodeMessage(schemas, entryFields, encoded, depth);
      // A key may be `__proto__`.
      message[name] ??= Object.create(null);
      message[name][key] = value;
      continue;
    }
    const value = decodeValue(schemas, type, encoded, depth);
    if (Array.isArray(message[name])) message[name].push(value);
    else if (name in message) message[name] = [message[name], value];
    else if (shape === 'list') message[name] = [value];
    else if (value || shape === 'optional') message[name] = value;
  }
  return message;
}
