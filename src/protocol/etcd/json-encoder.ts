import { encodeBase64 } from './base64.ts';
import { type EtcdError, toHttpStatus } from './errors.ts';
import { type Fields, isAbsent } from './fields.ts';
import type { Field, MessageType } from './schema.ts';
import type { Init } from './types.ts';

/** Quotes a string as Go does, which also escapes the characters that are special in HTML. */
const quote = (text: string): string =>
  JSON.stringify(text).replace(
    /[<>&\u2028\u2029]/g,
    (char) => `\\u${char.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );

/** Encodes a message as etcd's gateway does: 64-bit values as strings, and no defaults. */
export function encodeJson<T>(type: MessageType<T>, message: NoInfer<Init<T>>): string {
  let text = '';
  for (const field of type.fields) {
    const value = (message as Fields)[field.name];
    if (isAbsent(field, value)) continue;
    const json = field.isRepeated
      ? `[${(value as readonly unknown[]).map((item) => encodeValue(field, item)).join(',')}]`
      : encodeValue(field, value);
    text += `${text === '' ? '' : ','}"${field.protoName}":${json}`;
  }
  return `{${text}}`;
}

function encodeValue(field: Field, value: unknown): string {
  switch (field.kind) {
    case 'bool':
    case 'uint32':
      return String(value);
    case 'key':
    case 'bytes':
      return `"${encodeBase64(value as Uint8Array | string)}"`;
    case 'string':
      return quote(value as string);
    case 'message':
      return encodeJson(field.type(), value as Fields);
    case 'enum':
    case 'id':
    case 'unsignedId':
    case 'int64':
    case 'uint64':
      return `"${value as string | number | bigint}"`;
  }
}

/** The body of an error response, whose status is `toHttpStatus(error)`. */
export const encodeJsonError = ({ code, message }: EtcdError): string =>
  `{"error":${quote(message)},"message":${quote(message)},"code":${code}}`;

const statusTexts: Readonly<Record<number, string>> = {
  400: 'Bad Request',
  401: 'Unauthorized',
  403: 'Forbidden',
  404: 'Not Found',
  408: 'Request Timeout',
  429: 'Too Many Requests',
  500: 'Internal Server Error',
  501: 'Not Implemented',
  503: 'Service Unavailable',
  504: 'Gateway Timeout',
};

/** The last chunk of a stream that fails. */
export function encodeJsonStreamError(error: EtcdError): string {
  const status = toHttpStatus(error);
  const codes = `"grpc_code":${error.code},"http_code":${status}`;
  return `{"error":{${codes},"message":${quote(error.message)},"http_status":"${statusTexts[status]}"}}`;
}
