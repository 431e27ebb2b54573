import { expect, test } from 'vitest';
import {
  createChangeNonce,
  formatChangeId,
  isCommand,
  isImportOf060,
  isListImport,
} from '../../src/base/index.ts';

test.each([
  ['41:7ff7ffff', false],
  ['41:7ff80000', true],
  ['41:7fffffff', true],
  ['41:80000000', false],
  ['41:ffffffff', false],
  [0x7fff_ffff, false],
])('the tag %s marks an import of release 0.6.0: %s', (tag, expected) => {
  expect([isImportOf060(tag), isListImport(tag)]).toEqual([expected, false]);
});

test.each([0, 0xfffefff, 0xffff000, 0x7fffffff])(
  'only an import of lists gets their mark from %i',
  (random) => {
    const tags = ['listImport', 'command'].map((purpose) =>
      formatChangeId(41, createChangeNonce(purpose, random)),
    );
    expect(tags.map(isListImport)).toEqual([true, false]);
    expect(tags.map(isCommand)).toEqual([true, true]);
  },
);
