// Decodes text files as editors save them, for the parsers of import and configuration files.
import { decodeText } from './text.ts';

export type DecodedTextFile =
  | { readonly kind: 'text'; readonly text: string }
  /** `reason` completes a sentence such as "FILE, line 3: ...". */
  | { readonly kind: 'invalid'; readonly line: number; readonly reason: string };

const lineFeed = 0x0a;

/**
 * Decodes UTF-8 or UTF-16, with or without a byte order mark. In the result, every line ends with a
 * line feed alone, and the Ctrl-Z that `copy` appends on Windows is removed. Other encodings are
 * rejected, because guessing a code page would silently change the text.
 */
export function decodeTextFile(bytes: Uint8Array): DecodedTextFile {
  const marked = addMissingMark(bytes);
  const decoded = decodeText(marked);
  if (decoded === null) {
    return (marked[0] ?? 0) >= 0xfe
      ? invalid(1, 'the file is not valid UTF-16; save it as UTF-8')
      : invalid(
          firstInvalidLine(bytes),
          'the text is not UTF-8, and may be Windows-1252 ("ANSI"); save the file as UTF-8',
        );
  }
  // Joining files leaves a byte order mark at the start of a later line.
  const text = decoded.replace(/\r{1,2}\n|\r/g, '\n').replace(/^\ufeff+/gm, '');
  const nul = text.indexOf('\0');
  if (nul >= 0) {
    const reason =
      'the file contains a NUL byte, so it is binary or mixes encodings; save it as UTF-8';
    return invalid(text.slice(0, nul).split('\n').length, reason);
  }
  return { kind: 'text', text: text.endsWith('\x1a') ? text.slice(0, -1) : text };
}

const invalid = (line: number, reason: string): DecodedTextFile => ({
  kind: 'invalid',
  line,
  reason,
});

/** Recognises UTF-16 without a byte order mark by the zero byte in its first character. */
function addMissingMark(bytes: Uint8Array): Uint8Array {
  if (bytes.length < 2 || (bytes[0] === 0) === (bytes[1] === 0)) return bytes;
  const marked = new Uint8Array(bytes.length + 2);
  marked.set(bytes[0] === 0 ? [0xfe, 0xff] : [0xff, 0xfe]);
  marked.set(bytes, 2);
  return marked;
}

function firstInvalidLine(bytes: Uint8Array): number {
  let line = 1;
  for (let start = 0; ; line++) {
    const end = bytes.indexOf(lineFeed, start);
    if (end < 0 || decodeText(bytes.subarray(start, end)) === null) return line;
    start = end + 1;
  }
}
