import { type LogIndex, listVoters, type Membership, type NodeId } from '../../../base/index.ts';
import { hasQuorum } from '../../../core/raft/index.ts';
import type { DigestPoint, DigestReport } from '../../../protocol/index.ts';

/** The digests that a node reports for its tree. */
type ReportedDigests = Pick<DigestReport, 'node' | 'points'>;

/** The voters grouped by the digest they report, at one index and behaviour version. */
type DigestSplit = {
  readonly index: LogIndex;
  readonly votersByDigest: ReadonlyMap<string, readonly NodeId[]>;
};

/**
 * A strict majority of all voters agrees on a digest at `index`, and this node has a different one.
 */
export type Divergence = {
  readonly index: LogIndex;
  readonly ownDigest: string;
  readonly majorityDigest: string;
  /** The voters in the majority. */
  readonly majorityVoters: readonly NodeId[];
};

/**
 * The result of comparing the digests of all nodes. Every field is `null` or empty if they agree.
 */
export type DigestComparison = {
  /**
   * Set if this node's digest differs from the majority's, with the latest index at which it does.
   * The node then stops serving and fetches another node's state.
   */
  readonly ownDivergence: Divergence | null;
  /** Other members whose reported digests differ from the majority's. */
  readonly divergedPeers: readonly NodeId[];
  /** Set if the voters disagree and no majority agrees at any of the disputed indexes. */
  readonly dispute: DigestSplit | null;
};

/**
 * Compares the digests that nodes report. Only digests with the same index and behaviour version
 * are compared, so a lagging node is never mistaken for a diverged one.
 *
 * A decision needs a strict majority of *all* voters to agree at one index (both majorities in a
 * joint membership), because the leader or half of the cluster could be wrong. `membership` comes
 * from the Raft log, since the tree itself may be corrupt.
 */
export function compareDigests(
  self: NodeId,
  membership: Membership,
  reports: readonly ReportedDigests[],
): DigestComparison {
  const voters = new Set(listVoters(membership));
  let ownDivergence: Divergence | null = null;
  let dispute: DigestSplit | null = null;
  const outvoted = new Set<NodeId>();
  let isDecided = false;
  for (const { index, nodesByDigest } of groupByPoint(reports)) {
    if (nodesByDigest.size < 2) continue;
    const majorityDigest = findMajority(membership, nodesByDigest);
    if (majorityDigest === null) {
      const split = splitVoters(voters, index, nodesByDigest);
      if (split.votersByDigest.size > 1) dispute ??= split;
      continue;
    }
    isDecided = true;
    const majorityVoters = (nodesByDigest.get(majorityDigest) ?? []).filter((id) => voters.has(id));
    for (const [digest, holders] of nodesByDigest) {
      if (digest === majorityDigest) continue;
      for (const id of holders) {
        if (id !== self) outvoted.add(id);
        else ownDivergence ??= { index, ownDigest: digest, majorityDigest, majorityVoters };
      }
    }
  }
  return {
    ownDivergence,
    divergedPeers: [...outvoted].sort(),
    dispute: isDecided ? null : dispute,
  };
}

/** Returns the digests on which a strict majority of all voters agrees, latest first. */
export function findAgreedDigests(
  membership: Membership,
  reports: readonly ReportedDigests[],
): readonly DigestPoint[] {
  return groupByPoint(reports).flatMap(({ index, behaviourVersion, nodesByDigest }) => {
    const digest = findMajority(membership, nodesByDigest);
    return digest === null ? [] : [{ index, version: behaviourVersion, digest }];
  });
}

type DigestGroups = {
  index: LogIndex;
  behaviourVersion: number;
  nodesByDigest: Map<string, NodeId[]>;
};

function groupByPoint(reports: readonly ReportedDigests[]): readonly DigestGroups[] {
  const splits = new Map<string, DigestGroups>();
  for (const { node, points } of reports) {
    for (const { index, version: behaviourVersion, digest } of points) {
      const key = `${index} ${behaviourVersion}`;
      const split = splits.get(key) ?? {
        index,
        behaviourVersion,
        nodesByDigest: new Map<string, NodeId[]>(),
      };
      splits.set(key, split);
      split.nodesByDigest.set(digest, [...(split.nodesByDigest.get(digest) ?? []), node]);
    }
  }
  return [...splits.values()].sort((a, b) => b.index - a.index);
}

/** Returns the digest that a strict majority of all voters reports, or `null`. */
function findMajority(
  membership: Membership,
  groups: DigestSplit['votersByDigest'],
): string | null {
  for (const [digest, holders] of groups) {
    if (hasQuorum(membership, (id) => holders.includes(id))) return digest;
  }
  return null;
}

/** Restricts the groups to voters, since a learner's digest cannot cause a dispute. */
function splitVoters(
  voters: ReadonlySet<NodeId>,
  index: LogIndex,
  groups: DigestSplit['votersByDigest'],
): DigestSplit {
  const ofVoters = new Map<string, readonly NodeId[]>();
  for (const [digest, holders] of groups) {
    const votingHolders = holders.filter((id) => voters.has(id)).sort();
    if (votingHolders.length > 0) ofVoters.set(digest, votingHolders);
  }
  return { index, votersByDigest: ofVoters };
}
