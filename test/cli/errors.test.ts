import { expect, it } from 'vitest';
import { ClusterError } from '../../src/base/index.ts';
import { errorText } from '../../src/cli/output/errors.ts';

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
