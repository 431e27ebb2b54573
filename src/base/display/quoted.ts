import { utf8 } from '../bytes.ts';
import { decodeExactUtf8, escapeControls } from '../text.ts';
import { toBinaryString } from './binary-string.ts';

/*
 * Quoting for byte strings. Text appears as is, with the escapes \" \\ \n \r \t, and \xNN for other
 * bytes. `unquote` reverses `quote`.
 */

const unescapes: Readonly<Record<string, string>> = {
  n: '\n',
  r: '\r',
  t: '\t',
  '"': '"',
  '\\': '\\',
};
const escapes: Readonly<Record<string, string>> = {
  '\n': '\\n',
  '\r': '\\r',
  '\t': '\\t',
  '"': '\\"',
  '\\': '\\\\',
};

/**
 * The quotes that word processors substitute, for use in a regular expression's character class.
 */
export const typographicQuotes = '\\u2018-\\u201f\\u2039\\u203a\\u00ab\\u00bb\\uff02';

export type UnquoteResult =
  | { readonly kind: 'bytes'; readonly bytes: Uint8Array; readonly endOffset: number }
  /** `errorOffset` is the offset of the error. */
  | { readonly kind: 'wrong'; readonly errorOffset: number; readonly reason: string };

/**
 * Parses the quoted string that opens at `start`. The result's `endOffset` is the offset after the
 * closing quote.
 */
export function unquote(line: string, start: number): UnquoteResult {
  let close = start + 1;
  while (close < line.length && line[close] !== '"') close += line[close] === '\\' ? 2 : 1;
  // A UTF-16 code unit takes at most three bytes.
  const bytes = new Uint8Array(3 * (close - start));
  let length = 0;
  const append = (text: string): number => {
    const encoded = utf8(text);
    bytes.set(encoded, length);
    return encoded.length;
  };
  let plainFrom = start + 1;
  let at = plainFrom;
  while (at < line.length) {
    const character = line.charAt(at);
    if (character === '"') {
      length += append(line.slice(plainFrom, at));
      return {
        kind: 'bytes',
        bytes: bytes.slice(0, length),
        endOffset: at + 1,
      };
    }
    if (character !== '\\') {
      at += 1;
      continue;
    }
    if (at > plainFrom) length += append(line.slice(plainFrom, at));
    const escaped = /^(?:x([0-9a-fA-F]{2})|([nrt"\\]))/.exec(line.slice(at + 1, at + 4));
    if (escaped === null) {
      const reason = 'a backslash must be followed by n, r, t, a quote, a backslash, or xNN';
      return { kind: 'wrong', errorOffset: at, reason };
    }
    const [text, hex, name = ''] = escaped;
    bytes[length++] =
      hex === undefined ? (unescapes[name] ?? '').charCodeAt(0) : Number.parseInt(hex, 16);
    at += 1 + text.length;
    plainFrom = at;
  }
  return { kind: 'wrong', errorOffset: line.length, reason: 'the closing quote is missing' };
}

/** Quotes bytes. If they are not valid UTF-8, every non-ASCII byte is escaped. */
export function quote(bytes: Uint8Array): string {
  const text = decodeExactUtf8(bytes);
  const escaped = (character: string): string => {
    if (text === null) return hexEscape(character.charCodeAt(0));
    return escapeControls(character) === character
      ? character
      : Array.from(utf8(character), hexEscape).join('');
  };
  const cache = new Map(Object.entries(escapes));
  const cached = (character: string): string => {
    if (!cache.has(character)) cache.set(character, escaped(character));
    return cache.get(character) ?? character;
  };
  const plain = text ?? toBinaryString(bytes);
  return `"${plain.replaceAll(/["\\]|[^ -~]/g, cached)}"`;
}

const hexEscape = (byte: number): string => `\\x${byte.toString(16).padStart(2, '0')}`;
