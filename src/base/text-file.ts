// Decodes text files as editors save them, for the parsers of import and configuration files.
import { decodeUtf8 } from './bytes.ts';
import { decodeText } from './text.ts';

export type DecodedTextFile =
  | { readonly kind: 'text'; readonly text: string }
  /** `reason` completes a sentence such as "FILE, line 3: ...". */
  | { readonly kind: 'invalid'; readonly line: number; readonly reason: string };

/**
 * Decodes UTF-8, or UTF-16 with a byte order mark. In the result, every line ends with a line feed
 * alone, and the Ctrl-Z that `copy` appends on Windows is removed. Other encodings are rejected,
 * because a guess could silently change the text.
 */
export function decodeTextFile(bytes: Uint8Array): DecodedTextFile {
  const decoded = decodeText(bytes);
  if (decoded === null)
    return reject(
      decodeUtf8(bytes),
      '\ufffd',
      'the text is not UTF-8, and may be Windows-1252 ("ANSI") or damaged UTF-16; save the file as UTF-8',
    );
  // Joining files leaves a byte order mark at the start of a later line.
  const text = decoded.replace(/\r{1,2}\n|\r/g, '\n').replace(/^\ufeff+/gm, '');
  if (text.includes('\0'))
    return reject(
      text,
      '\0',
      'the file contains a NUL byte, so it is binary, mixes encodings, or is UTF-16 without a byte order mark; save it as UTF-8',
    );
  return { kind: 'text', text: text.endsWith('\x1a') ? text.slice(0, -1) : text };
}

const reject = (text: string, character: string, reason: string): DecodedTextFile => ({
  kind: 'invalid',
  line: text.slice(0, text.indexOf(character)).split('\n').length,
  reason,
});
