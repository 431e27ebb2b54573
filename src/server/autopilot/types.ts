import type { NodeId } from '../../base/index.ts';
import type { MembershipChange } from '../../core/raft/index.ts';
import type { Command } from '../../core/tree/index.ts';
import type { Timing } from '../node/index.ts';

/** A voter slot: the file `/ctl/cal/<name>`, which is either empty or contains a member's id. */
export type Slot = { readonly name: string; readonly holder: NodeId | null };

/** The leader's view of another voter or learner. */
export type OtherMember = {
  readonly id: NodeId;
  /**
   * The time since the member's last message, or since it became a member if it has sent none.
   * Excludes the leader's own stalls. `null` if unknown, which never counts as unresponsive.
   */
  readonly silentMs: number | null;
  /** True if the member has replied to the leader within an election timeout. */
  readonly isResponsive: boolean;
  /** How long the member has been continuously caught up, or 0 if it is lagging. */
  readonly caughtUpForMs: number;
  /** True if the member has no link to a voter that the leader reaches. */
  readonly lacksLinks: boolean;
};

/**
 * The input for a membership decision. Captured on the leader after it has applied its own no-op
 * entry.
 */
export type MembershipView = {
  readonly self: NodeId;
  readonly voters: readonly NodeId[];
  /** In the order in which they attached. */
  readonly learners: readonly NodeId[];
  readonly parked: readonly NodeId[];
  readonly otherMembers: ReadonlyMap<NodeId, OtherMember>;
  readonly slots: readonly Slot[];
  readonly leadingForMs: number;
  /** The time since the voters last changed. Adding or removing a learner does not reset it. */
  readonly sinceVoterChangeMs: number;
  /** The time since any change of the membership, including one of an address. */
  readonly sinceChangeMs: number;
  /** How many leadership transfers this node has attempted. */
  readonly transferAttempts: number;
  /** Members that the membership controller marked as down in /ctl/node/ID/state. */
  readonly markedDown: ReadonlySet<NodeId>;
};

export type ControllerOptions = {
  /** The --member-timeout flag. 0 disables the removal of unresponsive members. */
  readonly silenceMs: number;
  /** The --min-voters flag. Unresponsive voters are not removed below this count. */
  readonly minVoters: number;
  /** How long a learner must stay caught up before it is promoted. */
  readonly promoteAfterMs: number;
  /** The number of voters with which the seeds bootstrap a cluster. */
  readonly seedCount?: number;
  /** The cluster's timing, if it differs from the default. */
  readonly timing?: Timing;
};

/** One step towards the desired membership. `reason` is a human-readable reason for the log. */
export type MembershipDecision =
  | { readonly kind: 'change'; readonly change: MembershipChange; readonly reason: string }
  | { readonly kind: 'writeRoster'; readonly command: Command; readonly reason: string }
  /** Transfer leadership first; the next leader completes the change. */
  | { readonly kind: 'transfer'; readonly to: NodeId | null; readonly reason: string }
  /** The unresponsive voter cannot be removed, so mark it as down for operators to see. */
  | { readonly kind: 'markDown'; readonly id: NodeId; readonly reason: string }
  | { readonly kind: 'clearMark'; readonly id: NodeId; readonly reason: string };
