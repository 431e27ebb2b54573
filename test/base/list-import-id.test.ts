import { expect, test } from 'vitest';
import { isListImport } from '../../src/base/index.ts';

test.each([
  ['41:7ff7ffff', false],
  ['41:7ff80000', true],
  ['41:7fffffff', true],
  ['41:80000000', false],
  ['41:ffffffff', false],
  [0x7fff_ffff, false],
])('the tag %s marks an import of lists: %s', (tag, expected) => {
  expect(isListImport(tag)).toBe(expected);
});
