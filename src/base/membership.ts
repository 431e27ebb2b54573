import { assert } from './assert.ts';
import type { NodeId } from './ids.ts';

/**
 * The voters and learners as of some log index. It takes effect as soon as its entry is appended
 * (R10). A change of voters passes through a joint membership, with `outgoing` set, and then a
 * final one.
 */
export type Membership = {
  /** The voters (the new ones in a joint membership). Empty only on a node without a cluster. */
  readonly voters: readonly NodeId[];
  /** The old voters in a joint membership, or `null` in a final one. */
  readonly outgoing: readonly NodeId[] | null;
  /** Non-voting members that receive the log, in the order in which they became learners. */
  readonly learners: readonly NodeId[];
  /**
   * Outgoing voters that become learners in the final membership. Empty unless the membership is
   * joint.
   */
  readonly learnersNext: readonly NodeId[];
  /**
   * Current or future learners that an operator demoted. They are promoted automatically only if
   * their id is written to a voter slot in /ctl/cal.
   */
  readonly parked: readonly NodeId[];
  /** The host:port of exactly the members listed above. */
  readonly addresses: ReadonlyMap<NodeId, string>;
};

/** Returns all members without duplicates: voters, outgoing voters, then learners. */
export function listMembers(m: Membership): NodeId[] {
  return [...new Set([...m.voters, ...(m.outgoing ?? []), ...m.learners, ...m.learnersNext])];
}

/** Returns true for a current or outgoing voter. */
export const isVoter = (m: Membership, id: NodeId): boolean =>
  m.voters.includes(id) || (m.outgoing?.includes(id) ?? false);

/** Returns the current and outgoing voters without duplicates. */
export const listVoters = (m: Pick<Membership, 'voters' | 'outgoing'>): NodeId[] => [
  ...new Set([...m.voters, ...(m.outgoing ?? [])]),
];

export const majority = (count: number): number => Math.floor(count / 2) + 1;

export const isLearner = (m: Membership, id: NodeId): boolean => m.learners.includes(id);
export const isMember = (m: Membership, id: NodeId): boolean => m.addresses.has(id);
export const isJoint = (m: Membership): boolean => m.outgoing !== null;

/** Creates the membership of a new cluster, in which every member is a voter. */
export const firstMembership = (addresses: ReadonlyMap<NodeId, string>): Membership => ({
  voters: [...addresses.keys()],
  outgoing: null,
  learners: [],
  learnersNext: [],
  parked: [],
  addresses,
});

/** Creates the membership of a new single-node cluster. */
export const soleMembership = (id: NodeId, address: string): Membership =>
  firstMembership(new Map([[id, address]]));

/** The membership of a node that has not joined a cluster. */
export const emptyMembership: Membership = {
  voters: [],
  outgoing: null,
  learners: [],
  learnersNext: [],
  parked: [],
  addresses: new Map(),
};

/** Returns the final membership that follows the joint membership `m`. */
export function toFinalMembership(m: Membership): Membership {
  assert(m.outgoing !== null, 'only a joint membership can be finalised');
  const learners = [...m.learners, ...m.learnersNext];
  const stays = new Set([...m.voters, ...learners]);
  return {
    voters: m.voters,
    outgoing: null,
    learners,
    learnersNext: [],
    parked: m.parked.filter((id) => stays.has(id)),
    addresses: new Map([...m.addresses].filter(([id]) => stays.has(id))),
  };
}
