import type { NodeId, Term } from '../../../base/index.ts';
import type { KnownStarts, RevertRecord } from '../../../protocol/index.ts';

/**
 * Whether the cluster has the entries that were committed on a node.
 *
 * - `continued`: a member has reported its starts, and nothing suggests that a peer was reverted.
 * - `contested`: a revert may have made the cluster lose some.
 * - `otherHistory`: the cluster has continued without some that may have been committed.
 */
export type OwnEntries = 'continued' | 'unknown' | 'contested' | 'otherHistory';

/** How a node recovers when its data directory is an outdated copy. */
export type OlderCopyPlan =
  /** The cluster does not need this node, so it leaves and rejoins under a new id. */
  | { readonly kind: 'leave' }
  /**
   * The original node is running elsewhere, so this node takes a new id and does not remove the
   * original.
   */
  | { readonly kind: 'yield' }
  /**
   * The cluster needs this node. It resumes under its id, marked as possibly missing entries that it
   * acknowledged.
   */
  | {
      readonly kind: 'resume';
      readonly term: Term;
      readonly knownStarts: KnownStarts;
      readonly reverts: RevertRecord;
      /** True if the log conflicts with the leader's, so that the node must continue without it. */
      readonly isLogSetAside: boolean;
    }
  /**
   * The node waits until these members are reachable. `null` means that there is no other voter, so
   * an operator must decide.
   */
  | { readonly kind: 'wait'; readonly awaitedMembers: readonly NodeId[] | null };
