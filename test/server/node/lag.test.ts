import { expect, test } from 'vitest';
import { LagTracker } from '../../../src/server/node/peers/lag.ts';

const view = (commitIndex, last, matched, role = 'leader') => ({
  role,
  commitIndex,
  lastPosition: { index: last, term: 1 },
  followerProgress: matched.map((index, i) => ({ id: `N${i}`, matched: index })),
});

test('a member with a small constant delay has little lag, while a stopped member accumulates lag', () => {
  const lag = new LagTracker();
  // Ten entries every 50 ms. One member receives them slightly later, and the other stops after 500
  // ms.
  for (let ms = 0; ms <= 5000; ms += 50) {
    lag.sample(view(ms / 5, ms / 5 + 10, [ms / 5 - 10, Math.min(ms, 500) / 5]), ms);
  }
  expect(lag.behindMs('N0', 5000)).toBeLessThanOrEqual(200);
  expect(lag.behindMs('N1', 5000)).toBeGreaterThanOrEqual(4400);
  expect(lag.commitLag(5000).waitingMs).toBeLessThanOrEqual(200);
  expect(lag.commitLag(5000).sinceCommitMs).toBe(0);
});

test('reports stalled commits, and resets when the node is no longer leader', () => {
  const lag = new LagTracker();
  lag.sample(view(10, 10, [10]), 0);
  lag.sample(view(10, 11, [10]), 1000);
  lag.sample(view(10, 12, [10]), 9000);
  expect(lag.commitLag(9000)).toEqual({ waitingMs: 9000, sinceCommitMs: 9000 });
  lag.sample(view(10, 12, [], 'follower'), 9050);
  expect([lag.commitLag(9050), lag.behindMs('N0', 9050)]).toEqual([null, null]);
});
