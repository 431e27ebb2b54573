import { expect, it } from 'vitest';
import { ClusterError } from '../../src/base/index.ts';
import { errorText } from '../../src/cli/errors.ts';

it('suggests "doozer status" after a timeout', () => {
  const error = new ClusterError('ERR_TIMEOUT', 'Cannot set "/a": no answer');
  expect(errorText(error, true)).toContain('no answer; "doozer status" tells');
});
