import { expect, test } from 'vitest';
import { findText, parseXml } from '../../../src/io/object-store/xml.ts';

test('an XML entity with the name of an Object.prototype property is left unchanged', () => {
  expect(parseXml('<Key>&constructor;&amp;</Key>')?.text).toBe('&constructor;&');
});

test('XML that is nested too deeply to search is rejected', () => {
  const nested = (depth: number) =>
    parseXml(`${'<a>'.repeat(depth)}<b>x</b>${'</a>'.repeat(depth)}`);
  expect(findText(nested(20), 'b')).toBe('x');
  expect(nested(50_000)).toBeNull();
});
