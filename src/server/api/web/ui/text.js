// Converts between a file's bytes and the text in the editor. A text area has no byte order mark and
// only LF line endings, so both are restored from the original.
import { decodeText } from './format.js';
import { diffArrays } from './vendor/diff/array.js';

const bom = '\ufeff';
const lineEnding = /\r\n|\r|\n/g;
const diffMsMax = 300;

/**
 * Decodes a body without dropping its byte order mark. Returns `null` if it is binary.
 * @param {Uint8Array} bytes
 */
export function decodeExactly(bytes) {
  const text = decodeText(bytes, false);
  const hasBom = bytes[0] === 0xef && bytes[1] === 0xbb && bytes[2] === 0xbf;
  return text !== null && hasBom ? bom + text : text;
}

/** @param {string} original */
export const toEditorText = (original) => original.replace(/^\ufeff/, '').replace(lineEnding, '\n');

/** Returns the line endings in a text, and the most frequent one. @param {string} text */
function findEndings(text) {
  const all = text.match(lineEnding) ?? [];
  const count = (/** @type {string} */ ending) => all.filter((each) => each === ending).length;
  const [usual = '\n'] = ['\n', '\r\n', '\r'].sort((a, b) => count(b) - count(a));
  return { all, usual, isMixed: count(usual) < all.length };
}

/** Describes what saving preserves although the editor does not show it. @param {string} original */
export function describeEncoding(original) {
  const { usual, isMixed } = findEndings(original);
  const endings = isMixed ? 'mixed' : usual === '\r\n' ? 'CRLF' : usual === '\r' ? 'CR' : '';
  const parts = [
    endings && `${endings} line endings`,
    original.startsWith(bom) && 'byte order mark',
  ];
  const kept = parts.filter(Boolean).join(' and ');
  return kept && `Saving keeps the ${kept}.`;
}

/**
 * Encodes the editor's text. Unchanged lines keep their own ending, and other lines get the usual one.
 * @param {string} text
 * @param {string} original
 */
export function fromEditorText(text, original) {
  const { all, usual, isMixed } = findEndings(original);
  const lines = text.split('\n');
  /** @type {string[]} */
  const endings = [];
  if (isMixed) {
    const before = toEditorText(original).split('\n');
    let [from, to] = [0, 0];
    for (const { added, removed, count } of diffArrays(before, lines, { timeout: diffMsMax }) ??
      []) {
      for (let i = 0; i < count && !added && !removed; i++)
        endings[to + i] = all[from + i] ?? usual;
      if (!added) from += count;
      if (!removed) to += count;
    }
  }
  const body = lines.map((line, i) => (i < lines.length - 1 ? line + (endings[i] ?? usual) : line));
  return new TextEncoder().encode((original.startsWith(bom) ? bom : '') + body.join(''));
}

/** Returns the reason why a text is not JSON, or `null` if it is. @param {string} text */
export function findJsonError(text) {
  try {
    JSON.parse(text);
    return null;
  } catch (error) {
    return /** @type {Error} */ (error).message;
  }
}

/**
 * Returns true if a file is meant to be JSON. A leading bracket is not enough, because INI files
 * start with one too.
 * @param {string} path
 * @param {string} original
 * @param {string} text
 */
export const expectsJson = (path, original, text) =>
  /\.json=?$/i.test(path) ||
  (/^\s*[[{]/.test(original) && findJsonError(toEditorText(original)) === null) ||
  /^\s*(\{(?!\{)|\[\s*[[{"])/.test(text);
