import { expect, test } from 'vitest';
import { describeSoleVoterLoss } from '../../../src/server/wal/recovery/start-rules.ts';
import { at, entry, me, metaAt, other } from './support.ts';

test('lost entries prevent a start only if the node is the sole voter', () => {
  const log = { snapshot: metaAt(1, 1), replayThrough: null, entries: [entry(2, 1, 'x')] };
  const describeLoss = (id, suspect) => describeSoleVoterLoss(id, { ...log, suspect } as never);
  expect(describeLoss(me, at(3, 1))).toEqual(
    expect.stringContaining('up to index 3 of term 1 but its log ends at index 2'),
  );
  expect(describeLoss(me, null)).toBeNull();
  expect(describeLoss(other, at(3, 1))).toBeNull();
});
