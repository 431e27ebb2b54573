// The time that a majority has reached, while the membership changes.
import { expect, test } from 'vitest';
import { findAgreedTime } from '../../../../src/server/node/expiry/agreed-time.ts';

const joint = { voters: ['B', 'C', 'D'], outgoing: ['A', 'B', 'C'], learners: [] };

test.each([
  ['no majority', { A: 5000 }, null],
  ['a majority of the old voters only', { A: 5000, B: 5100 }, { timeMs: 1000, isFinal: false }],
  ['a majority of the new voters only', { C: 5000, D: 5100 }, { timeMs: 1000, isFinal: false }],
  ['both majorities', { B: 5000, C: 5100 }, { timeMs: 5000, isFinal: true }],
  [
    'majorities that differ',
    { A: 9000, B: 9000, C: 5000, D: 5000 },
    { timeMs: 5000, isFinal: true },
  ],
])('a joint membership with answers from %s', (_, times, agreed) => {
  expect(findAgreedTime(joint, (id) => times[id], 1000)).toEqual(agreed);
});
