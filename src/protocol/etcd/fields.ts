// What the protobuf and JSON codecs have in common.
import { limits, truncateForMessage } from '../../base/index.ts';
import { etcdErrors, MessageError, malformed } from './errors.ts';
import type { Field, MessageType } from './schema.ts';

export type Fields = Record<string, unknown>;

export const clamp = (value: number): number =>
  Math.max(-Number.MAX_SAFE_INTEGER, Math.min(Number.MAX_SAFE_INTEGER, value));

/** Bounds the work of decoding one request. Responses are exempt, because no node decodes them. */
export class DecodeBudget {
  #fieldsLeft: number;

  constructor(type: MessageType) {
    this.#fieldsLeft = type.isResponse ? Infinity : limits.etcdRequestFieldsMax;
  }

  countField(): void {
    if (--this.#fieldsLeft < 0) throw new MessageError(etcdErrors.requestTooLarge);
  }

  /** Only transactions nest, and etcd counts each level as an operation. */
  checkDepth(depth: number): void {
    if (depth > limits.etcdRequestDepthMax) throw new MessageError(etcdErrors.tooManyOperations);
  }
}

/** Returns the name of an enum value that is given by number or name. @throws MessageError */
export function toEnumName(field: Field, value: number | string): string {
  const word = field.enumNames[typeof value === 'number' ? value : field.enumNames.indexOf(value)];
  if (word !== undefined) return word;
  if (field.name.startsWith('sort')) throw new MessageError(etcdErrors.invalidSortOption);
  const given = truncateForMessage(String(value));
  throw malformed(
    `${field.protoName} is ${given}, but must be one of ${field.enumNames.join(', ')}`,
  );
}

/** Stores a decoded value: appends it to a list, or replaces the other fields of a `oneof`. */
export function setField(type: MessageType, message: Fields, field: Field, value: unknown): void {
  if (field.isRepeated) {
    const items = message[field.name] as unknown[];
    if (items === field.defaultValue) message[field.name] = [value];
    else items.push(value);
    return;
  }
  if (field.isOneof) {
    for (const other of type.fields) if (other.isOneof) message[other.name] = other.defaultValue;
  }
  message[field.name] = value;
}

/** Returns true for a value that both encodings omit. */
export const isAbsent = (field: Field, value: unknown): boolean =>
  value === undefined ||
  value === field.defaultValue ||
  ((field.isRepeated || field.kind === 'bytes') && (value as ArrayLike<unknown>).length === 0);
