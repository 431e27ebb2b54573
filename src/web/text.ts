// Converts between a file's bytes and the text in the editor. That text has no byte order mark and
// only LF line endings, so both are restored from the original.

import { diffArrays } from 'diff';
import { errorMessage } from '../base/index.ts';
import { binaryCharacter, decodeText } from './format.ts';

const bom = '\ufeff';
const lineEnding = /\r\n|\r|\n/g;
const diffMsMax = 300;

/** Decodes a body without dropping its byte order mark. Returns `null` if it is binary. */
export function decodeExactly(bytes: Uint8Array): string | null {
  const text = decodeText(bytes, false);
  const hasBom = bytes[0] === 0xef && bytes[1] === 0xbb && bytes[2] === 0xbf;
  return text !== null && hasBom ? bom + text : text;
}

export const toEditorText = (original: string): string =>
  original.replace(/^\ufeff/, '').replace(lineEnding, '\n');

/** Returns the line endings in a text, and the most frequent one. */
function findEndings(text: string) {
  const all = text.match(lineEnding) ?? [];
  const count = (ending: string) => all.filter((each) => each === ending).length;
  const [usual = '\n'] = ['\n', '\r\n', '\r'].sort((a, b) => count(b) - count(a));
  return { all, usual, isMixed: count(usual) < all.length };
}

/** Describes what saving preserves although the editor does not show it. */
export function describeEncoding(original: string): string {
  const { usual, isMixed } = findEndings(original);
  const endings = isMixed ? 'mixed' : usual === '\r\n' ? 'CRLF' : usual === '\r' ? 'CR' : '';
  const parts = [
    endings && `${endings} line endings`,
    original.startsWith(bom) && 'byte order mark',
  ];
  const kept = parts.filter(Boolean).join(' and ');
  return kept && `Saving keeps the ${kept}.`;
}

/** Returns a warning if saving the editor's text would make the file binary, and otherwise `null`. */
export function describeControlCharacter(text: string): string | null {
  const at = text.search(binaryCharacter);
  if (at === -1) return null;
  const line = text.slice(0, at).split('\n').length;
  const code = text.charCodeAt(at).toString(16).toUpperCase().padStart(4, '0');
  return `Line ${line} contains the control character U+${code}. Remove it, or this page will treat the file as binary and cannot edit it again.`;
}

/** Encodes the editor's text. Kept and edited lines keep their own ending, and new ones get the usual one. */
export function fromEditorText(text: string, original: string): Uint8Array<ArrayBuffer> {
  const { all, usual, isMixed } = findEndings(original);
  const lines = text.split('\n');
  const endings: string[] = [];
  if (isMixed) {
    const before = toEditorText(original).split('\n');
    let [from, to, removedCount] = [0, 0, 0];
    const changes = diffArrays(before, lines, { timeout: diffMsMax }) ?? [];
    for (const { added, removed, count } of changes) {
      const keptCount = removed ? 0 : added ? Math.min(count, removedCount) : count;
      const keptFrom = added ? from - removedCount : from;
      for (let i = 0; i < keptCount; i++) endings[to + i] = all[keptFrom + i] ?? usual;
      removedCount = removed ? count : 0;
      if (!added) from += count;
      if (!removed) to += count;
    }
    // A CR and the LF of an empty line after it would become one line ending.
    for (const [i, line] of lines.entries()) {
      const followsCr = i > 0 && (endings[i - 1] ?? usual) === '\r';
      if (line === '' && followsCr && (endings[i] ?? usual) === '\n') endings[i] = '\r\n';
    }
  }
  const body = lines.map((line, i) => (i < lines.length - 1 ? line + (endings[i] ?? usual) : line));
  return new TextEncoder().encode((original.startsWith(bom) ? bom : '') + body.join(''));
}

/** Returns the reason why a text is not JSON, or `null` if it is. */
export function findJsonError(text: string): string | null {
  try {
    JSON.parse(text);
    return null;
  } catch (error) {
    return errorMessage(error);
  }
}

/**
 * Returns true if a file is meant to be JSON. A leading bracket is not enough, because INI files
 * start with one too.
 */
export const expectsJson = (path: string, original: string, text: string): boolean =>
  /\.json=$/i.test(path) ||
  (/^\s*[[{]/.test(original) && findJsonError(toEditorText(original)) === null) ||
  /^\s*(\{(?!\{)|\[\s*[[{"])/.test(text);
