// Numbers, times and bytes as people read them.

/** @param {number} value */
export const grouped = (value) => String(value).replace(/\B(?=(\d{3})+$)/g, '\u202f');

/** @param {number} count @param {string} one @param {string} [many] */
export const counted = (count, one, many = `${one}s`) =>
  `${grouped(count)} ${count === 1 ? one : many}`;

/** @param {number} bytes */
export function size(bytes) {
  if (bytes < 1024) return `${bytes} B`;
  const units = ['KiB', 'MiB', 'GiB', 'TiB'];
  let [value, unit] = [bytes / 1024, 0];
  while (value >= 1024 && unit < units.length - 1) [value, unit] = [value / 1024, unit + 1];
  return `${value < 10 ? value.toFixed(1) : Math.round(value)} ${units[unit]}`;
}

/** How long something takes, or how old it is. @param {number} ms */
export function span(ms) {
  const seconds = Math.max(0, ms) / 1000;
  if (seconds < 10) return `${seconds.toFixed(1)} s`;
  if (seconds < 120) return `${Math.round(seconds)} s`;
  if (seconds < 7200) return `${Math.round(seconds / 60)} min`;
  if (seconds < 172_800) return `${Math.round(seconds / 3600)} h`;
  return `${Math.round(seconds / 86_400)} d`;
}

/** The time of day, so many ms ago. @param {number} agoMs */
export function clockTime(agoMs) {
  const at = new Date(Date.now() - agoMs);
  return [at.getHours(), at.getMinutes(), at.getSeconds()]
    .map((part) => String(part).padStart(2, '0'))
    .join(':');
}

/** @param {number | null} ms */
export const millis = (ms) =>
  ms === null ? '-' : `${ms < 10 ? ms.toFixed(1) : Math.round(ms)} ms`;

/** The bytes that a node sent as characters. @param {string} characters */
export function bytesOf(characters) {
  const bytes = new Uint8Array(characters.length);
  for (let i = 0; i < characters.length; i++) bytes[i] = characters.charCodeAt(i);
  return bytes;
}

/** As UTF-8, or `null` when it is none, or holds what nobody can read. @param {Uint8Array} bytes @param {boolean} cut */
export function textOf(bytes, cut) {
  try {
    // The last character may have been cut in two.
    const text = new TextDecoder('utf-8', { fatal: true }).decode(bytes, { stream: cut });
    return /[\u0000-\u0008\u000e-\u001f\u007f]/.test(text) ? null : text;
  } catch {
    return null;
  }
}

/** Texts, empty lists and objects, blanks, and signs. What else there is are numbers and words. */
const jsonParts = /"[^"\\]*(?:\\.[^"\\]*)*"|[[{]\s*[\]}]|\s+|[[\]{},:]/g;
const indentMax = 100;

/**
 * Set out in lines, or `null` when it is no JSON. Values stay as they are written: JavaScript would round long numbers.
 * @param {string | null} text
 */
export function jsonOf(text) {
  if (text === null || !/^\s*[[{"\d-tfn]/.test(text)) return null;
  try {
    JSON.parse(text);
  } catch {
    return null;
  }
  let depth = 0;
  const line = (/** @type {number} */ deeper) => {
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

const bytesALine = 16;

/** Sixteen bytes a line: where, hexadecimal, as characters. @param {Uint8Array} bytes */
export function hexOf(bytes) {
  const lines = [];
  for (let at = 0; at < bytes.length; at += bytesALine) {
    const line = [...bytes.subarray(at, at + bytesALine)];
    const hex = line.map((byte) => byte.toString(16).padStart(2, '0')).join(' ');
    const shown = line.map((byte) => (byte >= 32 && byte < 127 ? String.fromCharCode(byte) : '.'));
    lines.push(
      `${at.toString(16).padStart(6, '0')}  ${hex.padEnd(bytesALine * 3 - 1)}  ${shown.join('')}`,
    );
  }
  return lines.join('\n');
}
