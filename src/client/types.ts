import type { Lineage, LogIndex, Membership, NodeId, Prng } from '../base/index.ts';
import type { Clock, Dial, Logger } from '../io/interfaces/index.ts';
import type {
  ClockPair,
  LogDigest,
  LogPosition,
  NodeHealth,
  NodeReport,
  WrittenBy,
} from '../protocol/native/index.ts';
import type { FileContent } from './bodies.ts';

/** What a client reaches the world through. */
export type ClientParts = {
  readonly dial: Dial;
  readonly clock: Clock;
  /** Shuffles addresses and spreads pauses. */
  readonly prng: Prng;
  readonly logger?: Logger;
  /** Called once, when the client is closed. */
  readonly closed?: () => void;
  /** Tells the programmer of a mistake that is no error. */
  readonly warn?: (text: string) => void;
};

/** Which cluster a client is of, and how patient it is. */
export type ClientOptions = {
  /** host:port of nodes; one is enough, since the others are learnt from it. */
  readonly addresses: readonly string[];
  /**
   * host:port of nodes that are used rather than others as long as one of them answers, such as replicas nearby; when none did,
   * the client comes back within 10 s. Default: none.
   */
  readonly prefer?: readonly string[];
  /** Only these addresses, whatever members the cluster names: to reach one certain node. Default `false`. */
  readonly onlyThese?: boolean;
  /** The cluster meant; a node of another one is not talked to. Default: whichever is there. */
  readonly clusterName?: string | null;
  /** The cluster and its epoch, where they are known: a node of another one or of an earlier epoch is not talked to. */
  readonly lineage?: Lineage | null;
  /** Default: none. */
  readonly secret?: string;
  /**
   * How long a request may take, finding a node included. Default 5,500 ms: a node's own bound and a bit. It restarts
   * while a large message is moving over a slow link, for up to two minutes.
   */
  readonly requestTimeoutMs?: number;
  /** How long one attempt to connect to one address may take, longer when all addresses were too slow. Default 1,500 ms. */
  readonly connectTimeoutMs?: number;
  /**
   * How long the session of this client outlives its last keep-alive, so that writes are repeated
   * without harm: as long as it may be cut off. Default 30,000 ms. `null`: no session; a write whose
   * answer is lost is ERR_OUTCOME_UNKNOWN.
   */
  readonly sessionLengthMs?: number | null;
  /** Name and version of the program, as `doozer clients` shows them. Default: that of its script. */
  readonly client?: string;
};

/** Bounds of one request. */
export type CallOptions = {
  /** Gives up when aborted, with ERR_CANCELLED. */
  readonly signal?: AbortSignal;
  /** Instead of the client's `requestTimeoutMs`. A fixed deadline, also on a slow link. */
  readonly timeoutMs?: number;
};

/**
 * Bounds of a read, and which state is read. Default: the newest, which holds everything acknowledged to
 * anybody before the call. Of the three others at most one may be given.
 */
export type ReadOptions = CallOptions & {
  /** The state after this revision; waited for if it is still to come. */
  readonly revision?: number;
  /**
   * Whatever the node that is asked has, without asking the others; only never a state before what this
   * client has seen. Also answers while there is no majority.
   */
  readonly local?: boolean;
  /** As `local`, once the node has come to this revision. */
  readonly atLeast?: number;
};

/** Which state a listing reads, and where it starts. */
export type ListOptions = ReadOptions & {
  /** Start after this name (`list`) or path (`walk`), which need not exist. It resumes an interrupted listing. */
  readonly after?: string | undefined;
};

/** What a read saw, and when that was. */
export type Reading = {
  /** `null`: there is none. */
  readonly file: FileContent | null;
  /** The revision of the state that was read. */
  readonly at: number;
  /**
   * Of a `local` or `atLeast` read: for how long the node has not heard of a leader or, if it
   * leads itself, of a majority. The state may be older by what was on its way to the node, and by the time
   * in which a leader that is cut off gives up. `null`: it knows of no leader, has not caught up with it since
   * it started, or it was no such read.
   */
  readonly ageMs: number | null;
};

/** What is at a path. */
export type FileStat =
  | {
      readonly kind: 'file';
      readonly revision: number;
      readonly size: number;
      readonly created: number;
      /** 0: none. */
      readonly lease: number;
      /** As in `FileContent`. */
      readonly by?: WrittenBy | null;
    }
  /** `count`: names in it. */
  | { readonly kind: 'directory'; readonly count: number };

/** The file that a create made. */
export type Created = { readonly path: string; readonly revision: number };

/** What a counter holds now. */
export type Counted = { readonly value: number; readonly revision: number };

/** Bounds of a count. */
export type CountOptions = CallOptions & {
  /** As for `Client.set`. Default -1: whatever is there. */
  readonly guard?: number;
};

/** Bounds of a grant. */
export type GrantOptions = CallOptions & {
  /**
   * Default `true`: kept alive by this client, and ended when it is closed. `false`: it lasts its length
   * from each `renew`, by whomever.
   */
  readonly keep?: boolean;
};

/** A lease as the cluster knows it. */
export type LeaseReport = {
  readonly lengthMs: number;
  /** How long it lasts at least, from the call on, if it is not kept alive. */
  readonly leftMs: number;
  /** The files that go with it, in byte order. */
  readonly paths: readonly string[];
};

/** What ends a watch: only the signal. */
export type EventOptions = { readonly signal?: AbortSignal };

/** What ends a wait; without both, nothing does. */
export type WaitOptions = EventOptions & {
  /** Gives up after this time, with ERR_TIMEOUT. */
  readonly timeoutMs?: number;
};

/** What a watch shows, and what ends it. */
export type WatchOptions = EventOptions & {
  /** The first revision wanted. Default: what comes after now. */
  readonly from?: number;
  /** The last revision wanted: the loop ends behind it. Default: there is none. */
  readonly to?: number;
  /** Each event with what the file held before it, as far as the node knows. Default `false`. */
  readonly previous?: boolean;
};

/** A node that wants to be taken in. */
export type Joiner = {
  readonly nodeId: NodeId;
  readonly address: string;
  readonly clusterName: string;
  readonly lineage: Lineage | null;
  /** The log index of the membership the asker knows; `null`: of none. */
  readonly seenAt: LogIndex | null;
};

/** How one node is: its report, and what an operator wants to see beyond that. */
export type Health = NodeReport & NodeHealth;

/** How far somebody has the log. */
export type LogPlace = {
  /** Of the cluster's epoch; empty in its first. */
  readonly epochId: string;
  readonly index: number;
  readonly term: number;
};

/** How much of the log is asked for. */
export type EntriesOptions = CallOptions & {
  /** How long to wait where there is nothing yet, 30,000 at most. Default 0. */
  readonly waitMs?: number;
  /** So many bytes, or a single larger entry. Default, and at most: 1 MiB. */
  readonly bytesMax?: number;
  /** host:port of the replica that asks. Default: nobody's. */
  readonly replica?: string;
};

/** What follows a place in the log, as one node has it. */
export type LogEntries = {
  /** `compacted`: the log begins later. `diverged`: the place is of another history. */
  readonly outcome: 'entries' | 'compacted' | 'diverged';
  /** As they stand in the log, without a gap; none when nothing came in time. */
  readonly entries: readonly Uint8Array[];
  /** The last one that the node knows to be committed, and holds. */
  readonly committed: LogPosition;
  /** What the trees of a majority of the voters held, newest first. */
  readonly digests: readonly LogDigest[];
  /** For the time at which these entries were committed; `null`: not known. */
  readonly clock: ClockPair | null;
  /** As in `Reading`. */
  readonly ageMs: number | null;
  readonly clusterName: string;
  /** The epoch that the log is of; `null`: the node is in no cluster yet. */
  readonly lineage: Lineage | null;
  /** This node leads, as far as it knows. */
  readonly leads: boolean;
  /** Who leads; `null`: it knows of nobody, or is an older node. */
  readonly leader: NodeId | null;
  /** The replicas through which the log came, this node first; of a member none. `null`: an older node. */
  readonly via: readonly NodeId[] | null;
};

/** The newest snapshot of one node. */
export type LogState = {
  /** What it stands for: index, term, time, membership. */
  readonly meta: Uint8Array;
  /** Of all pieces together. */
  readonly bytes: number;
  readonly pieces: AsyncIterable<Uint8Array>;
};

/** Who belongs to a cluster, and which cluster it is. */
export type Members = {
  readonly clusterName: string;
  /** `null`: the node was never attached to a cluster. */
  readonly lineage: Lineage | null;
  readonly membership: Membership;
  /** Where in the log that membership stands. */
  readonly membershipAt: LogPosition;
};
