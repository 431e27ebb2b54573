import { expect, it } from 'vitest';
import { decodeTextFile } from '../../src/base/index.ts';

const text = 'a: é\nb: 2\n';
const windows = text.replaceAll('\n', '\r\n');

it.each([
  ['UTF-8', Buffer.from(text)],
  ['a byte order mark and CRLF', Buffer.from(`\ufeff${windows}`)],
  ['a byte order mark on each line', Buffer.from('\ufeffa: é\n\ufeffb: 2\n')],
  ['CR', Buffer.from(text.replaceAll('\n', '\r'))],
  ['a final Ctrl-Z', Buffer.from(`${windows}\x1a`)],
  ['UTF-16LE', Buffer.from(`\ufeff${windows}`, 'utf16le')],
  ['UTF-16BE', Buffer.from(`\ufeff${windows}`, 'utf16le').swap16()],
])('decodes %s', (_, bytes) => {
  expect(decodeTextFile(bytes)).toEqual({ kind: 'text', text });
});

it.each([
  [Buffer.from('a: 1\nb: é\n', 'latin1'), 2, 'Windows-1252'],
  [Buffer.concat([Buffer.from('a=1\n'), Buffer.from('b=2\n', 'utf16le')]), 2, 'mixes encodings'],
  [Buffer.from('\ufeffab', 'utf16le').subarray(0, 5), 1, 'damaged UTF-16'],
  [Buffer.from('a: 1', 'utf16le'), 1, 'UTF-16 without a byte order mark'],
  [Buffer.from('a: 1', 'utf16le').swap16(), 1, 'UTF-16 without a byte order mark'],
])('names the line and the cause for invalid text (%#)', (bytes, line, cause) => {
  expect(decodeTextFile(bytes)).toEqual({
    kind: 'invalid',
    line,
    reason: expect.stringContaining(cause),
  });
});
