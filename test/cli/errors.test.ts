import { expect, it } from 'vitest';
import { ClusterError } from '../../src/base/index.ts';
import { errorText, formatErrorLine } from '../../src/cli/kit/output/errors.ts';
import { ambiguousTimeError } from '../../src/core/watch/index.ts';

it('suggests "doozer status" after a timeout', () => {
  const error = new ClusterError('ERR_TIMEOUT', 'Cannot set "/a": no answer');
  expect(errorText(error, true)).toContain('no answer; "doozer status" shows');
});

it.each([
  ['ERR_BAD_PATH', 'BAD_PATH: the reason'],
  ['ERR_IS_DIRECTORY', 'ISDIR: the reason; "doozer find" lists its contents'],
  ['ERR_REV_MISMATCH', 'REV_MISMATCH'],
  ['ERR_COMPACTED', 'TOO_LATE'],
] as const)('writes %s to a pipe as "%s"', (code, line) => {
  expect(errorText(new ClusterError(code, 'the reason'), false)).toBe(line);
});

it.each([true, false])(
  'prints each candidate of an ambiguous time on its own line',
  (isTerminal) => {
    const before = { text: 'set /a', wallMs: 0 };
    const candidates = [5, 9].map((revision) => ({ revision, before, after: null }));
    expect(formatErrorLine(ambiguousTimeError(0, candidates), isTerminal).split('\n')).toEqual([
      expect.stringMatching(/^Error: .*is ambiguous/),
      expect.stringMatching(/^ {2}doozer:5 {2}after set \/a \([^)]*\)$/),
      expect.stringMatching(/^ {2}doozer:9 {2}after set \/a \([^)]*\)$/),
    ]);
  },
);
