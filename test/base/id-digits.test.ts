import { expect, test } from 'vitest';
import { createChangeNonce, formatChangeId, parseIdDigits } from '../../src/base/index.ts';

test.each([
  ['41:7ff7ffff', false],
  ['41:7ff80000', true],
  ['41:7fffffff', true],
  ['41:80000000', false],
  ['41:ffffffff', false],
])('the id %s marks an import of release 0.6.0: %s', (id, isImportOf060) => {
  expect(parseIdDigits(id)).toMatchObject({ isImportOf060, isListImport: false });
});

test.each([0, 0xfffefff, 0xffff000, 0x7fffffff])(
  'only an import of lists gets their mark from %i',
  (random) => {
    const ids = ['listImport', 'command'].map((meaning) =>
      formatChangeId(41, createChangeNonce(meaning, random)),
    );
    expect(ids.map(parseIdDigits)).toMatchObject([
      { isCommand: true, isListImport: true },
      { isCommand: true, isListImport: false },
    ]);
  },
);
