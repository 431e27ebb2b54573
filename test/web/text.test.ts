import { expect, test } from 'vitest';
import { decodeUtf8 } from '../../src/base/index.ts';
import { fromEditorText } from '../../src/web/text.ts';

test.each([
  ['an edited line keeps its ending', 'a\r\nb\nc\rd', 'XYa\nb\nc\nd', 'XYa\r\nb\nc\rd'],
  ['a new line gets the usual ending', 'a\r\nb\nc\n', 'a\nX\nb\nc\n', 'a\r\nX\nb\nc\n'],
  ['an emptied line after a CR remains', 'a\rb\nc\n', 'a\n\nc\n', 'a\r\r\nc\n'],
])('with mixed line endings, %s', (_, original, edited, saved) => {
  expect(decodeUtf8(fromEditorText(edited, original))).toBe(saved);
});
