// Tests the detection of clusters that cannot elect a leader after losing one during a membership
// change.
import { expect, test } from 'vitest';
import { isBlockedByMembershipChange } from '../../sim/blocked.ts';
import type { Machine } from '../../sim/machine.ts';
import type { Membership } from '../../src/base/index.ts';
import { id, members } from './checkers-support.ts';

/**
 * Fakes a machine with the given last entry and membership. `committed` is the last membership that
 * it applied.
 */
const machine = (
  letter: string,
  last: readonly [index: number, term: number],
  membership: Membership,
  committed = members('ABE', { learners: 'C' }),
  suspect = null,
): Machine => {
  const raft = { lastPosition: { index: last[0], term: last[1] }, membership, suspect };
  const node = { status: () => ({ raft, membership: committed }) };
  return { nodeId: id(letter), isUp: true, node } as unknown as Machine;
};

const before = members('ABE', { learners: 'C' });
const joint = members('ABEC', { outgoing: 'ABE' });

test('reports that elections are blocked when a node with a newer log does not know of its uncommitted promotion', () => {
  const core = [
    machine('A', [40, 3], before),
    machine('E', [55, 3], joint),
    machine('C', [55, 4], before),
  ];
  expect(isBlockedByMembershipChange(core)).toBe(true);
});

test('reports that elections are not blocked if a node can win with the joint membership or with a newer log', () => {
  const behind = machine('C', [50, 3], before);
  const promoted = machine('E', [55, 3], joint);
  expect(isBlockedByMembershipChange([machine('A', [40, 3], before), promoted, behind])).toBe(
    false,
  );
  const newer = machine('A', [56, 4], before);
  expect(isBlockedByMembershipChange([newer, promoted, machine('C', [55, 4], before)])).toBe(false);
});

test('lets a voter of the last committed membership campaign although a later one excludes it', () => {
  const leaves = members('BE', { outgoing: 'BE' });
  const core = [
    machine('A', [60, 5], leaves),
    machine('B', [50, 3], before),
    machine('E', [50, 3], before),
  ];
  expect(isBlockedByMembershipChange(core)).toBe(false);
});

test('reports that elections are not blocked when no membership change is in progress, even if voters are missing', () => {
  expect(isBlockedByMembershipChange([machine('A', [40, 3], before)])).toBe(false);
});

test('after a rollback made voters forget a membership change, reports that elections are blocked only if one of them suspects data loss', () => {
  const intact = machine('B', [77, 3], before);
  const suspectVoter = machine('E', [77, 3], before, before, { index: 130, term: 3 });
  const newer = machine('F', [130, 3], members('BEC', { learners: 'F' }));
  expect(isBlockedByMembershipChange([intact, suspectVoter, newer], true)).toBe(true);
  expect(isBlockedByMembershipChange([intact, machine('E', [77, 3], before), newer], true)).toBe(
    false,
  );
  expect(
    isBlockedByMembershipChange([intact, suspectVoter, machine('A', [70, 3], before)], true),
  ).toBe(false);
});
