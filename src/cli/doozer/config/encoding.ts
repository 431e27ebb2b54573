// A stored document keeps its line ends and its byte order mark. UTF-16 becomes UTF-8, which is all
// that `doozer edit` and the web view can show.
import { decodeExactUtf8, utf8 } from '../../../base/index.ts';
import { decodeDocument } from '../../../core/documents/index.ts';

/** Returns what to store for a valid local file. */
export const toStoredBody = (bytes: Uint8Array): Uint8Array =>
  decodeExactUtf8(bytes) === null ? utf8(decodeDocument(bytes)) : bytes;

/** Returns `body` with the lines in which `edited` differs from its decoded text. */
export function encodeEdit(body: Uint8Array, edited: string): Uint8Array {
  const stored = decodeExactUtf8(body);
  if (stored === null) return utf8(edited);
  const [, mark = '', rest = ''] = /^(\ufeff*)(.*)$/s.exec(stored) ?? [];
  const storedLines = rest.split(/(?<=\n|\r(?!\r?\n))/);
  const [before = [], after = []] = [decodeDocument(body), edited].map((text) =>
    text.split(/(?<=\n)/),
  );
  if (storedLines.length !== before.length) return utf8(edited);
  const shared = Math.min(before.length, after.length);
  let [head, tail] = [0, 0];
  while (head < shared && before[head] === after[head]) head++;
  while (head + tail < shared && before.at(-1 - tail) === after.at(-1 - tail)) tail++;
  const findLineEnd = (text = ''): string | undefined => /\r*\n|\r/.exec(text)?.[0];
  const lineEnd = findLineEnd(storedLines[head]) ?? findLineEnd(rest) ?? '\n';
  const changed = after
    .slice(head, after.length - tail)
    .join('')
    .replaceAll('\n', lineEnd);
  const kept = [storedLines.slice(0, head), storedLines.slice(before.length - tail)];
  return utf8(mark + kept.map((lines) => lines.join('')).join(changed));
}
