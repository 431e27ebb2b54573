import { decodeText, errorMessage, isRecord, truncateForMessage } from '../../base/index.ts';
import { decodeBase64 } from './base64.ts';
import { type MessageError, malformed } from './errors.ts';
import { clamp, DecodeBudget, type Fields, isAbsent, setField, toEnumName } from './fields.ts';
import type { Field, MessageType } from './schema.ts';

/**
 * Decodes the JSON form of a message. Accepts both spellings of a name, enums as names or numbers,
 * and 64-bit values as strings or numbers. Ignores unknown fields and `null`. An empty body is an
 * empty message. @throws MessageError
 */
export function decodeJson<T>(type: MessageType<T>, bytes: Uint8Array): T {
  const text = decodeText(bytes);
  if (text === null) throw malformed('the request body is not valid UTF-8');
  const exact = quoteLongIntegers(text.trim() || '{}', new DecodeBudget(type));
  let json: unknown;
  try {
    json = JSON.parse(exact);
  } catch (thrown) {
    throw malformed(`the request body is not valid JSON: ${errorMessage(thrown)}`);
  }
  return readMessage(type, json ?? {}, 'the request body') as T;
}

/**
 * Puts integers that `JSON.parse` could round in quotes, after a space so that they cannot pass as
 * base64. Also checks the size and depth before `JSON.parse` builds anything.
 */
function quoteLongIntegers(text: string, budget: DecodeBudget): string {
  const tokens = /["{}[\],]|-?\d[\d.eE+-]*/g;
  let result = '';
  let copied = 0;
  let depth = 0;
  for (let match = tokens.exec(text); match !== null; match = tokens.exec(text)) {
    const [token] = match;
    budget.countField();
    if (token === '"') tokens.lastIndex = findStringEnd(text, tokens.lastIndex);
    else if (token === '{' || token === '[') budget.checkDepth(++depth);
    else if (token === '}' || token === ']') depth--;
    else if (token.length > 15 && /^-?[1-9]\d*$/.test(token)) {
      result += `${text.slice(copied, match.index)}" ${token}"`;
      copied = tokens.lastIndex;
    }
  }
  return result + text.slice(copied);
}

/** Returns the offset after the closing quote of the string whose contents start at `from`. */
function findStringEnd(text: string, from: number): number {
  for (let at = text.indexOf('"', from); at >= 0; at = text.indexOf('"', at + 1)) {
    let backslashes = 0;
    while (text[at - 1 - backslashes] === '\\') backslashes++;
    if (backslashes % 2 === 0) return at + 1;
  }
  return text.length;
}

const mismatch = (name: string, expected: string, json: unknown): MessageError =>
  malformed(`${name} must be ${expected}, but is ${truncateForMessage(JSON.stringify(json))}`);

function readMessage(type: MessageType, json: unknown, name: string): Fields {
  if (!isRecord(json)) throw mismatch(name, 'an object', json);
  const message: Fields = { ...(type.empty as Fields) };
  for (const field of type.fields) {
    const given = json[field.jsonName] ?? json[field.protoName] ?? null;
    if (given === null) continue;
    if (field.isRepeated) {
      if (!Array.isArray(given)) throw mismatch(field.protoName, 'an array', given);
      for (const item of given) setField(type, message, field, readValue(field, item));
    } else {
      const value = readValue(field, given);
      // Some clients spell out the unused operands of a comparison as zeros.
      if (!isAbsent(field, value)) setField(type, message, field, value);
    }
  }
  return message;
}

function readValue(field: Field, json: unknown): unknown {
  const name = field.protoName;
  switch (field.kind) {
    case 'bool':
      if (typeof json !== 'boolean') throw mismatch(name, 'true or false', json);
      return json;
    case 'string':
      if (typeof json !== 'string') throw mismatch(name, 'a string', json);
      return json;
    case 'enum':
      if (typeof json === 'string' || typeof json === 'number') return toEnumName(field, json);
      throw mismatch(name, 'a name or a number', json);
    case 'key':
    case 'bytes': {
      const bytes = typeof json === 'string' ? decodeBase64(json) : null;
      // The text is not quoted, because it may be a secret.
      if (bytes === null) throw malformed(`${name} must be a string in base64`);
      return field.kind === 'key' ? bytes.toString('latin1') : new Uint8Array(bytes);
    }
    case 'id':
    case 'unsignedId':
      return readInteger(name, json, field.kind === 'id');
    case 'int64':
    case 'uint32':
    case 'uint64':
      return clamp(Number(readInteger(name, json, field.kind === 'int64')));
    case 'message':
      return readMessage(field.type(), json, name);
  }
}

function readInteger(name: string, json: unknown, isSigned: boolean): bigint {
  if (Number.isSafeInteger(json) || (typeof json === 'string' && /^ ?-?\d{1,20}$/.test(json))) {
    const value = BigInt(json as number | string);
    if (value === (isSigned ? BigInt.asIntN(64, value) : BigInt.asUintN(64, value))) return value;
  }
  throw mismatch(name, `${isSigned ? 'a' : 'an unsigned'} 64-bit integer`, json);
}
