import type { Lineage } from '../../base/index.ts';
import type { Position } from '../../core/raft/index.ts';
import type { BackupProgress, ClockPair, Increment } from '../../protocol/index.ts';

/** What a node tells of its log; see the client library's `entries`. */
export type LogAnswer = {
  readonly outcome: 'entries' | 'compacted' | 'diverged';
  readonly entries: readonly Uint8Array[];
  readonly committed: Position;
  readonly digests: Increment['digests'];
  readonly clock: ClockPair | null;
  readonly clusterName: string;
  /** `null`: the node is in no cluster yet. */
  readonly lineage: Lineage | null;
  readonly leads: boolean;
};

/** The node beside which a copier works. Both throw as the client library does. */
export type NodeLog = {
  readonly entries: (
    after: Position & { readonly epochId: string },
    options: { readonly waitMs: number; readonly signal: AbortSignal },
  ) => Promise<LogAnswer>;
  /** Its newest snapshot, in pieces. */
  readonly state: (options: {
    readonly signal: AbortSignal;
  }) => Promise<{ readonly pieces: AsyncIterable<Uint8Array> }>;
};

/** How copying is. */
export type CopyReport = {
  /** `standby`: another one copies. `stopped`: the cluster has a successor. */
  readonly state: 'starting' | 'standby' | 'copying' | 'failing' | 'stopped';
  /** The last entry that is known to be stored, and when it was committed. */
  readonly index: number;
  readonly wallMs: number | null;
  /** For how long something committed has not been stored; 0: all is. */
  readonly behindMs: number;
  /** What is in the way, and what to do. */
  readonly trouble: string | null;
  /** A successor of this cluster has begun, at this address. `why`: what that means, and what to do. */
  readonly successor: {
    readonly epoch: number;
    readonly address: string;
    readonly why: string;
  } | null;
  /** For the node's key guard and for the other members; `null` before the first contact with the store. */
  readonly progress: BackupProgress | null;
};

/** A copier that has just been started, or cannot ask, does not know whether the cluster has a successor. */
export const knowsSuccessor = ({ state, successor }: CopyReport): boolean =>
  successor !== null || state === 'copying' || state === 'standby';

/** Whether what is stored can be restored: the newest state is, now and then. */
export type ProofReport = {
  /** When it last could, by the store's clock; `null`: it was not tried yet. */
  readonly atMs: number | null;
  /** How long it took; `null`: a copier beside another node did it. */
  readonly tookMs: number | null;
  /** When it last failed; `null`: it has not since then. */
  readonly failedMs: number | null;
  /** Why it failed, or that it is too long ago. */
  readonly trouble: string | null;
};

/** How a copier is. */
export type CopierReport = CopyReport & { readonly proof: ProofReport };
