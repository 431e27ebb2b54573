// @slow
// Enumerates the views of the removal policy for up to seven voters.
import { expect, test } from 'vitest';
import { decideMembershipStep } from '../../../src/server/autopilot/index.ts';

const silenceMs = 5000;
const states = {
  up: { silentMs: 20, isResponsive: true, caughtUpForMs: 60_000 },
  lagging: { silentMs: 20, isResponsive: true, caughtUpForMs: 0 },
  flapping: { silentMs: silenceMs - 1, isResponsive: false, caughtUpForMs: 0 },
  dead: { silentMs: silenceMs, isResponsive: false, caughtUpForMs: 0 },
};
const spareSets = [[], ['lagging'], ['flapping', 'up'], ['up', 'up', 'up']];

const listCombinations = (length) =>
  length === 0
    ? [[]]
    : listCombinations(length - 1).flatMap((rest) =>
        ['up', 'flapping', 'dead'].map((state) => [...rest, state]),
      );

const listCases = (voterCount) =>
  listCombinations(voterCount - 1).flatMap((followers) =>
    spareSets.flatMap((spares) =>
      Array.from({ length: 2 * voterCount }, (_, i) => ({
        voters: ['up', ...followers].map((state, n) => `${state} voter ${n}`),
        learners: spares.map((state, n) => `${state} spare ${n}`),
        minVoters: 1 + (i >> 1),
        isCoolingDown: i % 2 === 1,
      })),
    ),
  );

const count = (ids, state) => ids.filter((id) => id.startsWith(state)).length;
const hasMajority = (voters) => 2 * count(voters, 'up') > voters.length;

/** Applies the policy's changes until it has no more. Each starts the cool-down. */
function settle({ voters, learners, minVoters, isCoolingDown }) {
  const others = [...voters.slice(1), ...learners];
  const view = {
    self: voters[0],
    voters,
    learners,
    parked: [],
    otherMembers: new Map(others.map((id) => [id, { id, ...states[id.split(' ')[0]] }])),
    slots: voters.map((holder, i) => ({ name: `${i}`, holder })),
    leadingForMs: silenceMs,
    sinceVoterChangeMs: isCoolingDown ? silenceMs - 1 : silenceMs,
    markedDown: new Set(),
  };
  const change = decideMembershipStep(view, { silenceMs, minVoters, promoteAfterMs: 1000 })?.change;
  if (change === undefined) return voters;
  return settle({
    voters: voters.flatMap((id) => (id === (change.out ?? change.id) ? (change.in ?? []) : id)),
    learners: learners.filter((id) => id !== change.in),
    minVoters,
    isCoolingDown: true,
  });
}

const rules = {
  'nothing changes without a majority': ({ voters }, after) =>
    hasMajority(voters) ? hasMajority(after) : after === voters,
  'only voters that have timed out leave': ({ voters }, after) =>
    voters.every((id) => id.startsWith('dead') || after.includes(id)),
  'only ready spares enter': ({ voters }, after) =>
    after.every((id) => id.startsWith('up') || voters.includes(id)),
  'no ready spare waits beside a dead voter': ({ voters, learners }, after) =>
    !hasMajority(voters) ||
    count(after, 'up spare') === Math.min(count(learners, 'up'), count(voters, 'dead')),
  'only a stable cluster without a spare shrinks, by one voter': (before, after) => {
    const { voters, learners, minVoters, isCoolingDown } = before;
    const isStable = hasMajority(voters) && !isCoolingDown && count(voters, 'flapping') === 0;
    const isNeeded = count(voters, 'dead') > 0 && count(learners, 'up') === 0;
    return (
      voters.length - after.length === Number(isStable && isNeeded && voters.length > minVoters)
    );
  },
};

test.each([1, 2, 3, 4, 5, 6, 7])('every view of %i voters follows the removal rules', (voters) => {
  const violations = listCases(voters).flatMap((before) => {
    const after = settle(before);
    return Object.keys(rules).flatMap((rule) =>
      rules[rule](before, after) ? [] : { rule, before, after },
    );
  });
  expect(violations.slice(0, 3)).toEqual([]);
});
