// A data directory is *reverted* if an earlier copy has replaced it, as after the restore of a volume or a `cp`.
import type { NodeId, Term } from '../../../base/index.ts';
import type { KnownStarts, RevertRecord } from '../../../protocol/index.ts';

/**
 * The state of a node's own data directory. It only ever moves down this list (N5).
 *
 * - `waiting`: it has restarted, and takes no part in Raft until its peers have confirmed its start.
 * - `active`: it takes part.
 * - `reverted`: its directory lacks what it has done since the copy was made.
 * - `separated`: it and a majority have run in separate copies of the cluster, so it may have writes that they lack.
 * - `overruled`: the other voters have continued without entries that may have been committed here.
 *
 * In the last three, the node has stopped serving, and recovers with the other members.
 */
export const standings = ['waiting', 'active', 'reverted', 'separated', 'overruled'] as const;
export type Standing = (typeof standings)[number];

export const hasStopped = (standing: Standing): boolean =>
  standing !== 'waiting' && standing !== 'active';

/**
 * Whether the cluster has the entries that were committed on a node.
 *
 * - `continued`: a member has reported its starts, and nothing suggests that a peer was reverted.
 * - `contested`: a revert may have made the cluster lose some.
 * - `otherHistory`: the cluster has continued without some that may have been committed.
 */
export type OwnEntries = 'continued' | 'unknown' | 'contested' | 'otherHistory';

/** How a node recovers once it has stopped serving. */
export type RecoveryPlan =
  /** The cluster does not need this node, so it leaves and rejoins under a new id. */
  | { readonly kind: 'leave' }
  /** The original node is running elsewhere, so this node takes a new id and does not remove the original. */
  | { readonly kind: 'yield' }
  /** The cluster needs this node. It resumes under its id, marked as possibly missing entries that it acknowledged. */
  | {
      readonly kind: 'resume';
      readonly term: Term;
      readonly knownStarts: KnownStarts;
      readonly reverts: RevertRecord;
      /** True if the log conflicts with the leader's, so that the node must continue without it. */
      readonly isLogSetAside: boolean;
    }
  /** The node waits until these members are reachable. `null` means that there is no other voter, so an operator must decide. */
  | { readonly kind: 'wait'; readonly awaitedMembers: readonly NodeId[] | null };
