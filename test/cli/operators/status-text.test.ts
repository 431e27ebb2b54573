import { expect, test } from 'vitest';
import { groupProblems } from '../../../src/operations/status/read-status.ts';

test('reports a problem that several nodes share only once', () => {
  const alarm = { name: 'backup-behind', cause: 'no store', next: 'mount it', forMs: null };
  const other = { ...alarm, cause: 'no key', at: null };
  expect(
    groupProblems([{ ...alarm, at: 'n0:1' }, other, { ...alarm, at: 'n1:1' }]).map(({ at }) => at),
  ).toEqual([['n0:1', 'n1:1'], []]);
});
