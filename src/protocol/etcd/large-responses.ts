// Encodes a KV response with many keys in steps, so that it does not hold the event loop.
import { BinaryWriter, WireType } from '@bufbuild/protobuf/wire';
import { utf8 } from '../../base/index.ts';
import type { Scan } from '../../core/tree/index.ts';
import { type Fields, isAbsent } from './fields.ts';
import { encodeJson } from './json-encoder.ts';
import { keyValue } from './messages.ts';
import { encodeProtobuf } from './protobuf-encoder.ts';
import type { Field, MessageType } from './schema.ts';
import type { Init, KeyValue } from './types.ts';

const batchBytesMax = 128 * 1024;
/** Encoding a key's numbers takes about as long as copying this many bytes. */
const keyOverheadBytes = 256;
const batchCost = 256;

/** Returns the parts of the protobuf encoding. Their concatenation is the message. */
export function* scanProtobufParts(type: MessageType, message: unknown): Scan<Uint8Array[]> {
  const { scalars, nested } = splitFields(type, message as Fields);
  const parts = [encodeProtobuf(type, scalars)];
  for (const [field, items] of nested) {
    if (field.isRepeated && field.type() === keyValue) {
      for (const batch of toBatches(items)) {
        parts.push(encodeProtobuf(type, { [field.name]: batch }));
        yield batchCost;
      }
      continue;
    }
    for (const item of items) {
      const inner = yield* scanProtobufParts(field.type(), item);
      const length = inner.reduce((sum, part) => sum + part.length, 0);
      const prefix = new BinaryWriter().tag(field.number, WireType.LengthDelimited).uint32(length);
      parts.push(prefix.finish(), ...inner);
      yield 1;
    }
  }
  return parts;
}

/** Returns the parts of the JSON encoding, in UTF-8. */
export function* scanJsonParts(type: MessageType, message: unknown): Scan<Uint8Array[]> {
  const { scalars, nested } = splitFields(type, message as Fields);
  const opening = encodeJson(type, scalars).slice(0, -1);
  const parts = [utf8(opening)];
  for (const [field, items] of nested) {
    const comma = parts.length === 1 && opening === '{' ? '' : ',';
    parts.push(utf8(`${comma}"${field.protoName}":${field.isRepeated ? '[' : ''}`));
    const start = parts.length;
    const isKeys = field.type() === keyValue;
    for (const item of isKeys ? toBatches(items) : items) {
      if (parts.length > start) parts.push(utf8(','));
      if (isKeys)
        parts.push(utf8((item as KeyValue[]).map((kv) => encodeJson(keyValue, kv)).join(',')));
      else parts.push(...(yield* scanJsonParts(field.type(), item)));
      yield isKeys ? batchCost : 1;
    }
    if (field.isRepeated) parts.push(utf8(']'));
  }
  parts.push(utf8('}'));
  return parts;
}

/** Separates the fields that contain messages from the others. */
function splitFields(type: MessageType, message: Fields) {
  const scalars: Fields = {};
  const nested: [Field, readonly unknown[]][] = [];
  for (const field of type.fields) {
    const value = message[field.name];
    if (isAbsent(field, value)) continue;
    if (field.kind !== 'message') scalars[field.name] = value;
    else nested.push([field, field.isRepeated ? (value as unknown[]) : [value]]);
  }
  return { scalars, nested };
}

function* toBatches(kvs: readonly unknown[]): Generator<readonly unknown[]> {
  let [start, bytes] = [0, 0];
  for (let i = 0; i < kvs.length; i++) {
    const { key, value } = kvs[i] as Init<KeyValue>;
    bytes += keyOverheadBytes + (key?.length ?? 0) + (value?.length ?? 0);
    if (bytes < batchBytesMax && i < kvs.length - 1) continue;
    yield kvs.slice(start, i + 1);
    [start, bytes] = [i + 1, 0];
  }
}
