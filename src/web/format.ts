// Formats numbers, times and bytes for display.

export const formatNumber = (value: number): string =>
  String(value).replace(/\B(?=(\d{3})+$)/g, '\u202f');

export const formatCount = (count: number, one: string, many = `${one}s`): string =>
  `${formatNumber(count)} ${count === 1 ? one : many}`;

const clockFormat = new Intl.DateTimeFormat('en-GB', { timeStyle: 'long' });

/** Formats a time in the browser's time zone, which it names, with the date unless it is today. */
export function formatTime(time: Date): string {
  const pad = (...parts: number[]) => parts.map((n) => String(n).padStart(2, '0'));
  const clock = clockFormat.format(time);
  if (time.toDateString() === new Date().toDateString()) return clock;
  return `${pad(time.getFullYear(), time.getMonth() + 1, time.getDate()).join('-')} ${clock}`;
}

export const formatTimeAgo = (agoMs: number): string => formatTime(new Date(Date.now() - agoMs));

export const formatMillis = (ms: number | null): string =>
  ms === null ? '-' : `${ms < 10 ? ms.toFixed(1) : Math.round(ms)} ms`;

/** Decodes a body that the node sent as one character per byte. */
export function decodeBody(characters: string): Uint8Array<ArrayBuffer> {
  const bytes = new Uint8Array(characters.length);
  for (let i = 0; i < characters.length; i++) bytes[i] = characters.charCodeAt(i);
  return bytes;
}

/** A control character that makes the web view treat a value as binary. */
export const binaryCharacter = /[\u0000-\u0008\u000e-\u001f\u007f]/;

/** Decodes UTF-8. Returns `null` if it is invalid or contains control characters. */
export function decodeText(bytes: Uint8Array, isTruncated: boolean): string | null {
  try {
    // A truncated body may end in the middle of a character.
    const text = new TextDecoder('utf-8', { fatal: true }).decode(bytes, { stream: isTruncated });
    return binaryCharacter.test(text) ? null : text;
  } catch {
    return null;
  }
}

/**
 * Matches strings, empty arrays and objects, whitespace and punctuation: all but numbers and
 * literals.
 */
const jsonParts = /"[^"\\]*(?:\\.[^"\\]*)*"|[[{]\s*[\]}]|\s+|[[\]{},:]/g;
const indentMax = 100;

/**
 * Pretty-prints JSON, or returns `null` if it is invalid. Values are copied verbatim, because
 * parsing would round large numbers.
 */
export function formatJson(text: string | null): string | null {
  if (text === null || !/^\s*[[{"\d-tfn]/.test(text)) return null;
  try {
    JSON.parse(text);
  } catch {
    return null;
  }
  let depth = 0;
  const line = (deeper: number) => {
    depth += deeper;
    return `\n${'  '.repeat(Math.min(depth, indentMax))}`;
  };
  return text.replace(jsonParts, (part) => {
    if (part.startsWith('"')) return part;
    if (part === ':') return ': ';
    if (part === ',') return part + line(0);
    if (part === '[' || part === '{') return part + line(1);
    if (part === ']' || part === '}') return line(-1) + part;
    return part.replace(/\s+/g, '');
  });
}

const bytesPerLine = 16;

/** Formats a hex dump with 16 bytes per line: offset, hexadecimal, ASCII. */
export function formatHex(bytes: Uint8Array): string {
  const lines = [];
  for (let at = 0; at < bytes.length; at += bytesPerLine) {
    const line = [...bytes.subarray(at, at + bytesPerLine)];
    const hex = line.map((byte) => byte.toString(16).padStart(2, '0')).join(' ');
    const shown = line.map((byte) => (byte >= 32 && byte < 127 ? String.fromCharCode(byte) : '.'));
    lines.push(
      `${at.toString(16).padStart(6, '0')}  ${hex.padEnd(bytesPerLine * 3 - 1)}  ${shown.join('')}`,
    );
  }
  return lines.join('\n');
}
