import { expect, test } from 'vitest';
import { limits } from '../../../src/base/index.ts';
import { decideSeedPromotion } from '../../../src/server/autopilot/seed-policy.ts';

test.each([
  ['both are ready', { b: 1000, c: 1000 }, 3, ['b', 'c']],
  ['one has not attached', { b: 1000 }, 3, null],
  ['one was absent from the bootstrap', { b: 1000 }, 2, ['b']],
  ['one never attaches', { b: limits.seedAttachWaitMs }, 3, ['b']],
  ['one is catching up', { b: limits.seedAttachWaitMs, c: 0 }, 3, null],
  ['one never catches up', { b: limits.seedCatchUpWaitMs, c: 0 }, 3, ['b']],
  ['there are more spares than slots', { b: 1000, c: 1000, d: 1000 }, 3, ['b', 'c']],
])('the promotion of two seeds if %s', (_, caughtUpMsById, expectedCount, promoted) => {
  const view = {
    voters: ['a'],
    learners: Object.keys(caughtUpMsById),
    parked: [],
    slots: ['a', null, null].map((holder) => ({ holder })),
    otherMembers: new Map(
      Object.entries(caughtUpMsById).map(([id, caughtUpForMs]) => [
        id,
        { isResponsive: true, caughtUpForMs },
      ]),
    ),
  };
  const decision = decideSeedPromotion(
    view,
    { promoteAfterMs: 1000 },
    { expectedCount, requiredCount: 1 },
  );
  expect(decision && [decision.change.id, ...decision.change.along]).toEqual(promoted);
});
