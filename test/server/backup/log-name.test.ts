import { expect, test } from 'vitest';
import { parseIncrementName } from '../../../src/server/backup/names.ts';

const nameWith = (last) => `C/1/log/0000000000000001-${last}-001700000000040-6b6b6b6b6b6b6b6b`;

test('an object whose last index is not a safe integer is not an increment', () => {
  expect(parseIncrementName(nameWith('0000000000000004'))).toMatchObject({
    firstIndex: 1,
    lastIndex: 4,
  });
  expect(parseIncrementName(nameWith('9801000000000004'))).toBeNull();
});
