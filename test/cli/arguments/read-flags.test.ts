import { expect, test } from 'vitest';
import { readFlags } from '../../../src/cli/arguments/flags.ts';
import {
  leaseFlag,
  revisionFlag,
  tagFlag,
  yesFlag,
} from '../../../src/cli/arguments/shared-flags.ts';

const table = [revisionFlag, leaseFlag, tagFlag, yesFlag];
const read = (line: string) =>
  readFlags(table, { given: line.split(' ').map((pair) => pair.split('=')) });

test('parses the last value of a flag, and keeps every value of a repeatable one', () => {
  expect(read('r=x r=5 tag=a tag=b yes=true')).toMatchObject({ r: 5, tag: ['a', 'b'], yes: true });
});

test('gives an absent flag the empty value of its kind', () => {
  expect(read('r=1')).toMatchObject({ lease: null, tag: [], yes: false });
});

test('reports the first invalid flag of the table, by its long name', () => {
  expect(() => read('lease=0 r=x')).toThrow(
    'invalid value "x" for --revision: expected an integer',
  );
});
