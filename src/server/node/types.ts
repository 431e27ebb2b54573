import type {
  BootNumber,
  ClusterError,
  Lineage,
  LogIndex,
  Membership,
  NodeId,
  Revision,
} from '../../base/index.ts';
import type { Position, RaftView } from '../../core/raft/index.ts';
import type { Reply, View } from '../../core/tree/index.ts';
import type { Judgement } from './digest-judge.ts';

/** Someone who waits for a command's outcome. Exactly one of these is called, once (N2). */
export type ProposalWaiter = {
  /** Committed and applied on this node; the reply is the tree's. */
  readonly applied: (reply: Reply) => void;
  /** The code's effect says whether it may yet take effect. */
  readonly failed: (error: ClusterError) => void;
};

/** Someone who waits for a view. Exactly one of these is called, once. */
export type ViewWaiter = {
  readonly ready: (view: View) => void;
  readonly failed: (error: ClusterError) => void;
};

/** Someone who keeps leases alive, or asks. Exactly one of these is called, once. */
export type LeaseWaiter = {
  /**
   * For each lease that was asked about, in order, how long it lasts beyond the moment this node was
   * asked, in cluster time; 0: it is not there, or its end is decided.
   */
  readonly left: (leftMs: readonly number[]) => void;
  /** Nothing was renewed, as far as anybody may rely on. */
  readonly failed: (error: ClusterError) => void;
};

/** Takes the wait back; may be called at any time, also twice. */
export type Cancel = () => void;

/** Where a node is in its life; its role in consensus is another matter. */
export type NodeLife = 'joining' | 'ready' | 'draining' | 'stopped';

export type PeerStatus = {
  readonly id: NodeId;
  readonly address: string;
  /**
   * Since anything was heard of it, or since it became a member if nothing ever was; this node's own
   * stalls subtracted. `null`: not known.
   */
  readonly silentMs: number | null;
  /** For how long it has lacked something that is committed; `null`: only a leader knows. */
  readonly behindMs: number | null;
  /** Why there is no link with it, for people; `null`: there is one, or nobody knows. */
  readonly trouble: string | null;
};

export type NodeStatus = {
  readonly id: NodeId;
  readonly boot: BootNumber;
  readonly life: NodeLife;
  readonly clusterName: string;
  /** `null` until the first entries or a snapshot told. */
  readonly lineage: Lineage | null;
  readonly raft: RaftView;
  readonly appliedIndex: LogIndex;
  /** The last index that is committed, as far as this node heard; it may not have the entry yet. */
  readonly newestCommit: LogIndex;
  /**
   * For how long something has waited to be committed, 0 and a little more when all is well, and since something was;
   * `null`: this node does not lead.
   */
  readonly commits: { readonly waitingMs: number; readonly sinceMs: number } | null;
  /** The last membership that was applied here, joint or final, and where it stands. */
  readonly members: Membership;
  readonly membersAt: Position;
  readonly revision: Revision;
  /** The newest that is more than some node's word of how far it is. */
  readonly workRevision: Revision;
  /** Every other member. */
  readonly peers: readonly PeerStatus[];
  /** How long this node has led, own stalls subtracted; `null` when it does not lead. */
  readonly leadingForMs: number | null;
  /** Since the last change of membership took effect, as this node saw it. */
  readonly sinceChangeMs: number;
  readonly digests: Judgement;
  /** Its disk has no room: sets are refused while it leads. */
  readonly diskFull: boolean;
  /** `null`: no quota applies. */
  readonly memory: MemoryStatus | null;
  /** `null` unless a stalled backup is about to block `short` keys, or does. */
  readonly keysAtRisk: KeysAtRisk | null;
  /** It rejected the latest snapshot, which does not fit into its memory. */
  readonly isSnapshotTooLarge: boolean;
  /** It takes no large writes until the snapshot that it is writing is done. */
  readonly isLogFull: boolean;
  /** It takes no part yet: these members are still to say whether its data folder is the newest. `null`: it does. */
  readonly waitsFor: readonly NodeId[] | null;
  /** Others know later starts of this node than its data folder does. It takes no part until it has a new id. */
  readonly isOlderCopy: boolean;
  /** `null`: it is a member, or wants to be one. */
  readonly replica: ReplicaStatus | null;
};

export type KeysAtRisk = { readonly space: string; readonly isExhausted: boolean };

export type MemoryStatus = {
  /** The estimated size of the tree. */
  readonly usedBytes: number;
  /** The smallest quota of all members; on a replica, the size at which it stops reading the log. */
  readonly quotaBytes: number;
  /** The node whose quota that is. */
  readonly limitedBy: NodeId;
};

/** Of a node that is no member and reads the log as anybody may. */
export type ReplicaStatus = {
  /** host:port of the node that it reads from; `null`: of none now. */
  readonly source: string | null;
  /** The replicas through which the log comes, the source first; none: it comes from a member. */
  readonly via: readonly NodeId[];
};
