import { expect, test } from 'vitest';
import { parseIni } from '../../../src/io/object-store/shared-files.ts';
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

// With quadratic matching this line takes far longer than the timeout of a test.
test('an AWS profile with a long run of spaces is parsed quickly', () => {
  const profile = parseIni(`[default]\nnote${' '.repeat(500_000)}x\nregion = eu-west-1`);
  expect([...(profile.get('default') ?? [])]).toEqual([['region', 'eu-west-1']]);
});
