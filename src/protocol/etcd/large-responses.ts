// Encodes a response with many keys or events in steps, so that it does not hold the event loop.
import { BinaryWriter, WireType } from '@bufbuild/protobuf/wire';
import { utf8 } from '../../base/index.ts';
import type { Scan } from '../../core/tree/index.ts';
import { type Fields, isAbsent } from './fields.ts';
import { encodeJson } from './json-encoder.ts';
import { keyValue, watchEvent } from './messages.ts';
import { encodeProtobuf } from './protobuf-encoder.ts';
import type { Field, MessageType } from './schema.ts';
import type { Init, KeyValue, WatchEvent } from './types.ts';

const batchBytesMax = 128 * 1024;
/** Encoding a key's numbers takes about as long as copying this many bytes. */
const keyOverheadBytes = 256;
const batchCost = 256;

/** Returns the parts of the protobuf encoding. Their concatenation is the message. */
export function* scanProtobufParts(type: MessageType, message: unknown): Scan<Uint8Array[]> {
  const { scalars, nested } = splitFields(type, message as Fields);
  const parts = [encodeProtobuf(type, scalars)];
  for (const [field, items] of nested) {
    if (isBatched(field)) {
      for (const batch of toBatches(field, items)) {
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
    const inBatches = isBatched(field);
    for (const item of inBatches ? toBatches(field, items) : items) {
      if (parts.length > start) parts.push(utf8(','));
      if (inBatches) parts.push(utf8(encodeJsonItems(field.type(), item as Fields[])));
      else parts.push(...(yield* scanJsonParts(field.type(), item)));
      yield inBatches ? batchCost : 1;
    }
    if (field.isRepeated) parts.push(utf8(']'));
  }
  parts.push(utf8('}'));
  return parts;
}

const encodeJsonItems = (type: MessageType, items: readonly Fields[]): string =>
  items.map((item) => encodeJson(type, item)).join(',');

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

const isBatched = (field: Field): boolean =>
  field.isRepeated && (field.type() === keyValue || field.type() === watchEvent);

const weighKey = (kv: Init<KeyValue> | null | undefined): number =>
  kv ? keyOverheadBytes + (kv.key?.length ?? 0) + (kv.value?.length ?? 0) : 0;

const weighEvent = ({ kv, prevKv }: Init<WatchEvent>): number => weighKey(kv) + weighKey(prevKv);

function* toBatches(field: Field, items: readonly unknown[]): Generator<readonly unknown[]> {
  const weigh = field.type() === keyValue ? weighKey : weighEvent;
  let [start, bytes] = [0, 0];
  for (let i = 0; i < items.length; i++) {
    bytes += weigh(items[i] as never);
    if (bytes < batchBytesMax && i < items.length - 1) continue;
    yield items.slice(start, i + 1);
    [start, bytes] = [i + 1, 0];
  }
}
