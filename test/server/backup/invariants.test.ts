import { expect, test } from 'vitest';
import { nodeId, soleMembership } from '../../../src/base/index.ts';
import { encodeEntry } from '../../../src/protocol/index.ts';
import { noHash } from '../../../src/server/backup/entries.ts';
import { storeIncrement } from '../../../src/server/backup/increment.ts';
import { findPrunable } from '../../../src/server/backup/pruning/retention.ts';

const dayMs = 86_400_000;

test('B1: retention does not select the full copy that the retained log starts from', () => {
  // NaN cannot come from a real object name. It breaks the comparison of indexes here, to simulate
  // a bug.
  const full = {
    prefix: 'a',
    objectNames: ['a'],
    index: NaN,
    isComplete: true,
    wallMs: 0,
    storedAtMs: 0,
  };
  const keep = { everyMs: dayMs, dailyMs: 0 };
  const when = { nowMs: 9 * dayMs, ages: { byPrefix: new Map([['a', 9 * dayMs]]), endMs: dayMs } };
  expect(() =>
    findPrunable({ increments: [], fullCopies: [full] } as never, keep, when, null),
  ).toThrow('B1: ');
});

test.each([5, 7])(
  'B2: an increment that starts at entry %i is rejected when the stored log ends at entry 5',
  async (index) => {
    const membership = soleMembership(nodeId('A'.repeat(16)), 'a:1');
    const entry = encodeEntry({ index, term: 1, time: 0, kind: 'membership', membership } as never);
    const end = { lastEntry: { index: 5, term: 1, hash: noHash } };
    const upload = storeIncrement({} as never, end as never, { entries: [entry] } as never, []);
    await expect(upload).rejects.toThrow('B2: ');
  },
);
