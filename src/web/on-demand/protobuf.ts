// Decodes protobuf into plain objects. A field that the schemas lack is shown under its number.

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
const wireTypes = { varint: 0, fixed64: 1, bytes: 2, fixed32: 5 } as const;

/** Returns the fields of a message in their encoded order. Throws if it is malformed. */
export function readFields(bytes: Uint8Array) {
  let at = 0;
  const readBytes = (length: number): Uint8Array => {
    if (length > bytes.length - at) throw new Error('the message is truncated');
    at += length;
    return bytes.subarray(at - length, at);
  };
  const readFixed = (length: number): bigint =>
    readBytes(length).reduceRight((value, byte) => (value << 8n) | BigInt(byte), 0n);
  const readVarint = (): bigint => {
    for (let value = 0n, shift = 0n; shift < 70n; shift += 7n) {
      const byte = readFixed(1);
      value |= (byte & 0x7fn) << shift;
      if (byte < 0x80n) return value;
    }
    throw new Error('a number is too long');
  };
  const fields: [number, bigint | Uint8Array][] = [];
  while (at < bytes.length) {
    const tag = readVarint();
    const [number, type] = [Number(tag >> 3n), Number(tag & 7n)];
    if (number === 0 || number >= 2 ** 29) throw new Error('a field has an invalid number');
    if (type === wireTypes.varint) fields.push([number, BigInt.asIntN(64, readVarint())]);
    else if (type === wireTypes.fixed64) fields.push([number, readFixed(8)]);
    else if (type === wireTypes.fixed32) fields.push([number, readFixed(4)]);
    else if (type === wireTypes.bytes) fields.push([number, readBytes(Number(readVarint()))]);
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
