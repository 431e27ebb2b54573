import { expect, test } from 'vitest';
import { computeFailureTolerance } from '../../../src/core/health/failure-tolerance.ts';

const listSubsets = (items) =>
  items.reduce((sets, item) => sets.flatMap((set) => [set, [...set, item]]), [[]]);

const listOrders = (items) =>
  items.length === 0
    ? [[]]
    : items.flatMap((first, i) =>
        listOrders(items.toSpliced(i, 1)).map((rest) => [first, ...rest]),
      );

test.each([2, 3, 4, 5])(
  'agrees with all elections among %i voters, for any missing links',
  (count) => {
    const voters = [...Array(count).keys()];
    const quorum = (count >> 1) + 1;
    const links = voters.flatMap((a) => voters.filter((b) => a < b).map((b) => [a, b]));
    // Each order ranks the survivors by their logs. A voter votes only for a log that is not shorter.
    const elections = listSubsets(voters).flatMap(listOrders);
    for (const missing of listSubsets(links)) {
      const reaches = (a, b) =>
        !missing.some(([x, y]) => (x === a && y === b) || (x === b && y === a));
      const wins = (voter, i, order) =>
        order.slice(i).filter((it) => reaches(voter, it)).length >= quorum;
      const fatal = elections
        .filter((order) => !order.some(wins))
        .map(({ length }) => count - length);
      const expected = Math.max(0, Math.min(...fatal) - 1);
      expect(computeFailureTolerance(count, quorum, missing), missing.join(' ')).toBe(expected);
    }
  },
);

test('handles the largest cluster', () => {
  expect(computeFailureTolerance(15, 8, [[13, 14]])).toBe(6);
});
