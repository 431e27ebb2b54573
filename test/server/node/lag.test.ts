import { expect, test } from 'vitest';
import { Lag } from '../../../src/server/node/lag.ts';

const view = (commitIndex, last, matched, role = 'leader') => ({
  role,
  commitIndex,
  last: { index: last, term: 1 },
  progress: matched.map((index, i) => ({ id: `N${i}`, matched: index })),
});

test('who takes every entry a little late is not behind; who has stopped is, from then on', () => {
  const lag = new Lag();
  // Ten entries each 50 ms: one member has them a moment later, the other none after 500 ms.
  for (let ms = 0; ms <= 5000; ms += 50) {
    lag.look(view(ms / 5, ms / 5 + 10, [ms / 5 - 10, Math.min(ms, 500) / 5]), ms);
  }
  expect(lag.behindMs('N0', 5000)).toBeLessThanOrEqual(200);
  expect(lag.behindMs('N1', 5000)).toBeGreaterThanOrEqual(4400);
  expect(lag.commits(5000).waitingMs).toBeLessThanOrEqual(200);
  expect(lag.commits(5000).sinceMs).toBe(0);
});

test('nothing is committed any more, and then this node leads no more', () => {
  const lag = new Lag();
  lag.look(view(10, 10, [10]), 0);
  lag.look(view(10, 11, [10]), 1000);
  lag.look(view(10, 12, [10]), 9000);
  expect(lag.commits(9000)).toEqual({ waitingMs: 9000, sinceMs: 9000 });
  lag.look(view(10, 12, [], 'follower'), 9050);
  expect([lag.commits(9050), lag.behindMs('N0', 9050)]).toEqual([null, null]);
});
