import { escapeControls, utf8 } from '../base/index.ts';
import { exactText } from './output.ts';

/*
 * Bytes between quotes: text as it is, and \" \\ \n \r \t, and \xNN for a byte that is no text. What
 * is printed can be read again.
 */

const named: Readonly<Record<string, string>> = { n: '\n', r: '\r', t: '\t', '"': '"', '\\': '\\' };
const names: Readonly<Record<string, string>> = {
  '\n': '\\n',
  '\r': '\\r',
  '\t': '\\t',
  '"': '\\"',
  '\\': '\\\\',
};

/** What text processors make of a quote, for a regular expression's brackets. */
export const typographicQuotes = '\\u2018-\\u201f\\u2039\\u203a\\u00ab\\u00bb\\uff02';

export type Unquoted =
  | { readonly kind: 'bytes'; readonly bytes: Uint8Array; readonly end: number }
  /** `at`: where it is wrong. */
  | { readonly kind: 'wrong'; readonly at: number; readonly reason: string };

/** Reads what stands between the quote at `start` and the next one. `end`: behind that. */
export function unquote(line: string, start: number): Unquoted {
  let close = start + 1;
  while (close < line.length && line[close] !== '"') close += line[close] === '\\' ? 2 : 1;
  // A UTF-16 code unit takes at most three bytes.
  const bytes = Buffer.allocUnsafe(3 * (close - start));
  let length = 0;
  let plainFrom = start + 1;
  let at = plainFrom;
  while (at < line.length) {
    const character = line.charAt(at);
    if (character === '"') {
      length += bytes.write(line.slice(plainFrom, at), length);
      return { kind: 'bytes', bytes: Buffer.from(bytes.subarray(0, length)), end: at + 1 };
    }
    if (character !== '\\') {
      at += 1;
      continue;
    }
    if (at > plainFrom) length += bytes.write(line.slice(plainFrom, at), length);
    const escaped = /^(?:x([0-9a-fA-F]{2})|([nrt"\\]))/.exec(line.slice(at + 1, at + 4));
    if (escaped === null) {
      const reason = 'after a backslash there may be n, r, t, a quote, a backslash, or xNN';
      return { kind: 'wrong', at, reason };
    }
    const [text, hex, name = ''] = escaped;
    bytes[length++] =
      hex === undefined ? (named[name] ?? '').charCodeAt(0) : Number.parseInt(hex, 16);
    at += 1 + text.length;
    plainFrom = at;
  }
  return { kind: 'wrong', at: line.length, reason: 'the closing quote is missing' };
}

/** The other way. Bytes that are no text are written one by one. */
export function quote(bytes: Uint8Array): string {
  const text = exactText(bytes);
  const escaped = (one: string): string => {
    if (text === null) return hexOf(one.charCodeAt(0));
    return escapeControls(one) === one ? one : Array.from(utf8(one), hexOf).join('');
  };
  const cache = new Map(Object.entries(names));
  const cached = (one: string): string => {
    if (!cache.has(one)) cache.set(one, escaped(one));
    return cache.get(one) ?? one;
  };
  const plain = text ?? Buffer.from(bytes).toString('latin1');
  return `"${plain.replaceAll(/["\\]|[^ -~]/g, cached)}"`;
}

const hexOf = (byte: number): string => `\\x${byte.toString(16).padStart(2, '0')}`;
