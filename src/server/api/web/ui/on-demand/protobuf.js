// Decodes protobuf into plain objects. A field that the schemas lack is shown under its number.
import { decodeText } from '../format.js';
import { BinaryReader, WireType } from './vendor/protobuf/wire/binary-encoding.js';

/**
 * A field without a shape is always encoded, so its zero value means that it is not set.
 * @typedef {[name: string, type: string, shape?: 'optional' | 'list' | 'map']} Field
 * @typedef {Record<string, any>} Message
 * @typedef {object} Schemas
 * @property {(type: string) => Record<number, Field> | undefined} getFields
 * @property {(type: string, message: Message) => unknown} simplify
 */

const depthMax = 40;

/** Returns the fields of a message in their encoded order. Throws if it is malformed. @param {Uint8Array} bytes */
export function readFields(bytes) {
  const reader = new BinaryReader(bytes);
  /** @type {[number, bigint | Uint8Array][]} */
  const fields = [];
  while (reader.pos < reader.len) {
    const [number, type] = reader.tag();
    if (type === WireType.Varint) fields.push([number, BigInt(reader.int64())]);
    else if (type === WireType.Bit64) fields.push([number, BigInt(reader.fixed64())]);
    else if (type === WireType.Bit32) fields.push([number, BigInt(reader.fixed32())]);
    else if (type === WireType.LengthDelimited) fields.push([number, reader.bytes()]);
    else throw new Error(`field ${number} has the unsupported wire type ${type}`);
  }
  return fields;
}

/**
 * @param {Schemas} schemas @param {string} type @param {bigint | Uint8Array} value @param {number} depth
 * @returns {unknown}
 */
function decodeValue(schemas, type, value, depth) {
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

/** @param {Schemas} schemas @param {Record<number, Field>} fields @param {Uint8Array} bytes */
export function decodeMessage(schemas, fields, bytes, depth = 0) {
  /** @type {Message} */
  const message = {};
  for (const [number, encoded] of readFields(bytes)) {
    const [name, type, shape] = fields[number] ?? [`field ${number}`, 'unknown', 'optional'];
    if (shape === 'map' && typeof encoded !== 'bigint') {
      /** @type {Record<number, Field>} */
      const entryFields = { 1: ['key', 'string'], 2: ['value', type] };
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
