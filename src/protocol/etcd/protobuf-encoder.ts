import { BinaryWriter, WireType } from '@bufbuild/protobuf/wire';
import { type Fields, isAbsent } from './fields.ts';
import { hotEncoders } from './hot-responses.ts';
import type { Field, MessageType } from './schema.ts';
import type { Init } from './types.ts';

/**
 * Encodes a message after `headroom` zero bytes, which the caller can fill with a prefix. Small
 * results share a buffer, so they should not be retained for long.
 */
export function encodeProtobuf<T>(
  type: MessageType<T>,
  message: NoInfer<Init<T>>,
  headroom = 0,
): Uint8Array {
  const encode = hotEncoders.get(type);
  if (encode !== undefined) return encode(message as never, headroom);
  const writer = new BinaryWriter().raw(new Uint8Array(headroom));
  writeMessage(writer, type, message as Fields);
  return writer.finish();
}

function writeMessage(writer: BinaryWriter, type: MessageType, message: Fields): void {
  for (const field of type.fields) {
    const value = message[field.name];
    if (isAbsent(field, value)) continue;
    if (!field.isRepeated) writeField(writer, field, value);
    else for (const item of value as readonly unknown[]) writeField(writer, field, item);
  }
}

function writeField(writer: BinaryWriter, field: Field, value: unknown): BinaryWriter {
  const { number } = field;
  switch (field.kind) {
    case 'bool':
      return writer.tag(number, WireType.Varint).bool(value as boolean);
    case 'enum':
      return writer.tag(number, WireType.Varint).int32(field.enumNames.indexOf(value as string));
    case 'id':
    case 'int64':
      return writer.tag(number, WireType.Varint).int64(value as number | bigint);
    case 'unsignedId':
    case 'uint32':
    case 'uint64':
      return writer.tag(number, WireType.Varint).uint64(value as number | bigint);
    case 'key':
      return writer.tag(number, WireType.LengthDelimited).bytes(encodeLatin1(value as string));
    case 'bytes':
      return writer.tag(number, WireType.LengthDelimited).bytes(value as Uint8Array);
    case 'string':
      return writer.tag(number, WireType.LengthDelimited).string(value as string);
    case 'message':
      writer.tag(number, WireType.LengthDelimited).fork();
      writeMessage(writer, field.type(), value as Fields);
      return writer.join();
  }
}

function encodeLatin1(text: string): Uint8Array {
  const bytes = new Uint8Array(text.length);
  for (let i = 0; i < text.length; i++) bytes[i] = text.charCodeAt(i);
  return bytes;
}
