import { describe, expect, test } from 'vitest';
import { sameMembership } from '../../sim/checkers/same-membership.ts';
import {
  AssertionError,
  emptyMembership,
  isJoint,
  isLearner,
  isMember,
  isVoter,
  listMembers,
  type Membership,
  type NodeId,
  nodeId,
  soleMembership,
  toFinalMembership,
} from '../../src/base/index.ts';

const node = (letter: string): NodeId => nodeId(letter.repeat(16));
const [a, b, c, d, e] = ['A', 'B', 'C', 'D', 'E'].map(node) as [
  NodeId,
  NodeId,
  NodeId,
  NodeId,
  NodeId,
];
const addressesOf = (...ids: NodeId[]): Map<NodeId, string> =>
  new Map(ids.map((id) => [id, `10.0.0.${id.charCodeAt(0)}:8046`]));

const final: Membership = {
  voters: [a, b, c],
  outgoing: null,
  learners: [d],
  learnersNext: [],
  parked: [d],
  addresses: addressesOf(a, b, c, d),
};

/** D replaces C, B becomes a parked learner, and E remains a learner. */
const joint: Membership = {
  voters: [a, d],
  outgoing: [a, b, c],
  learners: [e],
  learnersNext: [b],
  parked: [b, c],
  addresses: addressesOf(a, b, c, d, e),
};

describe('member roles', () => {
  test('both sets of a joint membership are voters, and learners are not', () => {
    expect([a, b, c, d, e].map((id) => isVoter(joint, id))).toEqual([
      true,
      true,
      true,
      true,
      false,
    ]);
    expect([a, b, c, d, e].map((id) => isVoter(final, id))).toEqual([
      true,
      true,
      true,
      false,
      false,
    ]);
  });

  test('a demoted voter becomes a learner only in the final membership', () => {
    expect(isLearner(joint, e)).toBe(true);
    expect(isLearner(joint, b)).toBe(false);
    expect(isLearner(toFinalMembership(joint), b)).toBe(true);
  });

  test('lists each member once, voters first', () => {
    expect(listMembers(joint)).toEqual([a, d, b, c, e]);
    expect(listMembers(final)).toEqual([a, b, c, d]);
    expect(listMembers(emptyMembership)).toEqual([]);
  });

  test('isMember() agrees with the list of members', () => {
    for (const m of [
      final,
      joint,
      toFinalMembership(joint),
      soleMembership(a, 'x:1'),
      emptyMembership,
    ]) {
      const members = new Set(listMembers(m));
      for (const id of [a, b, c, d, e]) expect(isMember(m, id)).toBe(members.has(id));
    }
  });

  test('a new cluster has one voter, and the empty membership has no members', () => {
    const sole = soleMembership(a, '127.0.0.1:8046');
    expect(sole.voters).toEqual([a]);
    expect(sole.addresses.get(a)).toBe('127.0.0.1:8046');
    expect(isJoint(sole)).toBe(false);
    expect(isMember(emptyMembership, a)).toBe(false);
  });
});

describe('finalising a joint membership', () => {
  test('keeps the new voters and turns the retained outgoing voters into learners', () => {
    const after = toFinalMembership(joint);
    expect(after.voters).toEqual([a, d]);
    expect(after.learners).toEqual([e, b]);
    expect(after.outgoing).toBeNull();
    expect(after.learnersNext).toEqual([]);
  });

  test('drops the address and parked status of a removed member', () => {
    const after = toFinalMembership(joint);
    expect([...after.addresses.keys()]).toEqual([a, b, d, e]);
    expect(after.parked).toEqual([b]);
    expect(isMember(after, c)).toBe(false);
  });

  test('does not modify the joint membership', () => {
    const before = structuredClone(joint);
    toFinalMembership(joint);
    expect(joint).toEqual(before);
  });

  test('throws for a membership that is not joint', () => {
    expect(() => toFinalMembership(final)).toThrow(AssertionError);
    expect(() => toFinalMembership(toFinalMembership(joint))).toThrow(
      'only a joint membership can be finalised',
    );
  });
});

describe('sameMembership()', () => {
  const changed: [string, Membership][] = [
    ['an extra voter', { ...final, voters: [a, b, c, e] }],
    ['voters in another order', { ...final, voters: [b, a, c] }],
    ['a joint membership', { ...final, outgoing: [a, b, c] }],
    ['a missing learner', { ...final, learners: [] }],
    ['a future learner', { ...final, learnersNext: [e] }],
    ['an unparked learner', { ...final, parked: [] }],
    ['another address', { ...final, addresses: new Map([...final.addresses, [d, 'other:1']]) }],
    ['a missing address', { ...final, addresses: addressesOf(a, b, c) }],
  ];

  test('is true for a copy', () => {
    expect(sameMembership(final, structuredClone(final))).toBe(true);
    expect(sameMembership(joint, structuredClone(joint))).toBe(true);
    expect(sameMembership(emptyMembership, emptyMembership)).toBe(true);
  });

  test('ignores the order of the addresses', () => {
    const turned = new Map([...final.addresses].reverse());
    expect(sameMembership(final, { ...final, addresses: turned })).toBe(true);
  });

  test.each(changed)('detects %s in either argument', (_what, other) => {
    expect(sameMembership(final, other)).toBe(false);
    expect(sameMembership(other, final)).toBe(false);
  });

  test('distinguishes an empty outgoing set from null', () => {
    expect(sameMembership({ ...final, outgoing: [] }, final)).toBe(false);
  });
});
