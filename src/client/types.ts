import type { ClusterError, Lineage, LogIndex, Membership, NodeId, Prng } from '../base/index.ts';
import type { Clock, Dial, Logger } from '../io/interfaces/index.ts';
import type {
  ClockPair,
  LogDigest,
  LogPosition,
  NodeHealth,
  NodeReport,
  WrittenBy,
} from '../protocol/native/index.ts';
import type { FileContent } from './data/bodies.ts';
import type { Calendar } from './schedule/due.ts';
import type { OwnAddresses } from './services/instance-address.ts';

/** The dependencies of a client: network, clock and randomness. */
export type ClientDeps = {
  readonly dial: Dial;
  readonly clock: Clock;
  /** Shuffles addresses and adds jitter to delays. */
  readonly prng: Prng;
  readonly logger?: Logger;
  /** Called once, when the client is closed. */
  readonly closed?: () => void;
  readonly diagnostics?: Diagnostics;
  /** Without it, a holder must not call `close`, and a nested `withLock` is not detected. */
  readonly lockContext?: LockContext;
  /** Without it, `schedule` rejects, and jobs record the time of `clock`. */
  readonly calendar?: Calendar;
  /** Without it, `register` publishes a wildcard address as it is. */
  readonly ownAddresses?: OwnAddresses;
  /** Without it, a program that has read a registration's `lost` signal counts as listening to it. */
  readonly hasAbortListener?: (signal: AbortSignal) => boolean;
  /** Says how to give a secret. It is appended to a denial if the client has none. */
  readonly secretAdvice?: string;
  /** Without it, `config` ignores its `cacheFile`. */
  readonly privateFiles?: PrivateFiles;
  /** `PID.START`, of up to 18 characters. It shows which calls of `config` are in one process. */
  readonly processId?: string;
  /** The host name and the pid, which `doozer locks` shows. */
  readonly processName?: string;
};

/** Carries the holders of locks through asynchronous calls, as Node's `AsyncLocalStorage` does. */
export type LockContext = {
  run<T>(holders: readonly object[], work: () => T): T;
  getStore(): readonly object[] | undefined;
};

/** Local files that only this user may read. */
export type PrivateFiles = {
  /** Resolves with `null` if the file does not exist. */
  readonly read: (file: string) => Promise<string | null>;
  /** Replaces the file atomically and durably, and creates its directory if necessary. */
  readonly replace: (file: string, text: string) => Promise<void>;
  readonly toBase64: (bytes: Uint8Array) => string;
  readonly fromBase64: (text: string) => Uint8Array;
};

/** Observes the requests and connections of a client. Its functions must not throw. */
export type Diagnostics = {
  /** Must call `send` once and return its outcome. */
  readonly request: <Reply>(request: object, send: () => Promise<Reply>) => Promise<Reply>;
  readonly connected: (address: string) => void;
  readonly disconnected: (address: string, reason: ClusterError) => void;
};

/** The cluster that a client connects to, and its timeouts. */
export type ClientOptions = {
  /**
   * Node addresses as host:port. One is enough, because the client discovers the others from it.
   */
  readonly addresses: readonly string[];
  /**
   * Addresses (host:port) of nodes to use whenever one of them is reachable, such as nearby
   * replicas. After a failover, the client tries to switch back every 10 s. Empty by default.
   */
  readonly prefer?: readonly string[];
  /**
   * Uses only the given addresses and ignores discovered members, for example to reach one specific
   * node. Defaults to `false`.
   */
  readonly onlyThese?: boolean;
  /**
   * The expected cluster name. The client does not use nodes of another cluster. By default any
   * name is accepted.
   */
  readonly clusterName?: string | null;
  /**
   * The expected cluster id and epoch, if known. The client does not use nodes of another cluster
   * or an earlier epoch.
   */
  readonly lineage?: Lineage | null;
  /** The secret to authenticate with. Defaults to the `sk` of the URI, if there is one. */
  readonly secret?: string;
  /**
   * The timeout of a request, including the time to find a node. Defaults to 5,500 ms, slightly
   * more than a node's own timeout. It restarts while a large message is moving over a slow link,
   * for up to two minutes.
   */
  readonly requestTimeoutMs?: number;
  /**
   * The timeout for connecting to one address. It grows if all addresses were too slow. Defaults to
   * 1,500 ms.
   */
  readonly connectTimeoutMs?: number;
  /**
   * How long the client's session lasts after its last keep-alive. The session makes writes safe to
   * retry, so this is the longest outage that they can survive. Defaults to 30,000 ms. With `null`
   * there is no session, and a write whose response is lost fails with ERR_OUTCOME_UNKNOWN.
   */
  readonly sessionLengthMs?: number | null;
  /**
   * The program's name and version, as shown by `doozer clients`. Defaults to the name of its
   * script.
   */
  readonly client?: string;
  /**
   * Makes `connect` resolve without waiting for a node, so that a program can start while the cluster
   * is down. The client emits `disconnected` with the reason if it finds none, and keeps trying. A name
   * is still looked up in its boot cluster first. Defaults to `false`.
   */
  readonly background?: boolean;
  /**
   * Makes requests fail at once with ERR_UNREACHABLE while every address is unreachable, instead of
   * waiting for their timeout. `open`, a write that may have taken effect, and calls that outlast an
   * outage, such as `follow`, still wait. Defaults to `false`.
   */
  readonly failFast?: boolean;
};

/** The timeout and cancellation signal of one request. */
export type CallOptions = {
  /** Cancels the request, which then fails with ERR_CANCELLED. */
  readonly signal?: AbortSignal;
  /** Overrides the client's `requestTimeoutMs`. This deadline is fixed, even on a slow link. */
  readonly timeoutMs?: number;
};

/**
 * The options of a read. By default a read is linearizable: it sees every write that was
 * acknowledged to any client before the call. Pass at most one of `revision`, `local` and
 * `atLeast`.
 */
export type ReadOptions = CallOptions & {
  /** Reads the state as of this revision, and waits for it if it is in the future. */
  readonly revision?: number;
  /**
   * Reads the connected node's own state without consulting the other nodes, so it also works
   * without a majority, unless the node has restarted and may lack writes to the path. The state
   * may be stale, but is never older than `floor`.
   */
  readonly local?: boolean;
  /** Like `local`, but waits until the node has reached this revision. */
  readonly atLeast?: number;
};

/** The options of `Namespace.list` and `Namespace.walk`: which state to read, and which part of it. */
export type ListOptions = ReadOptions & {
  /** Start after this name (`list`) or path (`walk`), which need not exist. It resumes an interrupted listing. */
  readonly after?: string | undefined;
  /** The maximum number of items. By default there is no limit. */
  readonly limit?: number | undefined;
};

/** The options of `Client.drain`. */
export type DrainOptions = {
  /** The longest time to wait. Defaults to the client's `requestTimeoutMs`. */
  readonly timeoutMs?: number;
};

/** The options of `Client.close`. */
export type CloseOptions = {
  /** Calls `Client.drain` first, and emits a warning if that times out. Defaults to `false`. */
  readonly drain?: boolean;
  /** Releases the locks of `withLock` and `lead` although their functions still run. Defaults to `false`. */
  readonly force?: boolean;
  /** The longest time to drain. Defaults to the client's `requestTimeoutMs`. */
  readonly timeoutMs?: number;
};

/** The result of `Namespace.read`: the file, and the revision at which it was read. */
export type Reading = {
  /** The file, or `null` if it does not exist. */
  readonly file: FileContent | null;
  /** The revision of the state that was read. */
  readonly at: number;
  /**
   * For a `local` or `atLeast` read, the time since the node's state was last known to be current.
   * It also grows on a lagging follower that hears from the leader. The state may be older than
   * that by the network delay, and by the time that a partitioned leader takes to step down. `null`
   * for other reads, and if the node cannot tell, as on a member without a leader.
   */
  readonly ageMs: number | null;
};

/** The metadata of a file or directory. */
export type FileStat =
  | {
      readonly kind: 'file';
      readonly revision: number;
      readonly size: number;
      readonly created: number;
      /** See `FileContent.lease`. */
      readonly lease: number;
      /** For a file with a `ttl`: about how many milliseconds it has left. */
      readonly leftMs?: number;
      /** See `FileContent.by`. */
      readonly by?: WrittenBy | null;
    }
  /** `count` is the number of entries in the directory. */
  | { readonly kind: 'directory'; readonly count: number };

/** The path and revision of a newly created file. */
export type Created = { readonly path: string; readonly revision: number };

/** The new value of a counter, and the revision of the write. */
export type Counted = { readonly value: number; readonly revision: number };

/** The result of `Namespace.countInWindow`. */
export type CountedInWindow = Counted & {
  /** The milliseconds until the counter expires. For a counter with a lease, this may be too high. */
  readonly leftMs: number;
};

/** The options of `Namespace.countInWindow`: the window's length, from 1 s to 366 days, as in `'10m'` or in milliseconds. */
export type WindowOptions = CallOptions &
  (
    | {
        /** The length of the window, from 1 s to 366 days, such as `'10m'`. */
        readonly ttl: string;
      }
    | {
        /** In place of `ttl`, in milliseconds. */
        readonly ttlMs: number;
      }
  );

/** The options of `Namespace.count`. */
export type CountOptions = CallOptions & {
  /** A guard, as for `Namespace.set`. Defaults to -1, which is unconditional. */
  readonly guard?: number;
  /**
   * If this call creates the counter, deletes it after this time, such as `'30s'` or `'10m'`. Later
   * counts do not extend it. From 1 s to 366 days.
   */
  readonly ttl?: string;
  /** Like `ttl`, in milliseconds. */
  readonly ttlMs?: number;
};

/** The options of `Namespace.deleteTree`. */
export type DeleteTreeOptions = CallOptions & {
  /**
   * If any file was written after this revision, the call deletes nothing and fails with
   * ERR_REV_MISMATCH. It also fails if it finds such a file while deleting, after it has deleted
   * the others. Defaults to -1, which is unconditional. An explicit guard also confirms that
   * the whole tree is meant by `/`.
   */
  readonly guard?: number;
  /** Called after each step that deleted files, with the total so far. */
  readonly onProgress?: (deleted: number) => void;
};

/** The options of `Namespace.grant`. */
export type GrantOptions = CallOptions & {
  /**
   * If `true` (the default), the client keeps the lease alive and revokes it on close. If `false`,
   * the lease lasts at least one length after its grant or the last `renew` by any client.
   */
  readonly keep?: boolean;
};

/** The state of a lease in the cluster. */
export type LeaseReport = {
  readonly lengthMs: number;
  /** The minimum remaining time without another keep-alive, counted from the call. */
  readonly leftMs: number;
  /** The paths of the attached files that this client may read, in the order of `walk`. */
  readonly paths: readonly string[];
};

/** The options of a stream, which has a cancellation signal but no timeout. */
export type EventOptions = {
  /** Ends the call when it is aborted. */
  readonly signal?: AbortSignal;
};

/**
 * The timeout and cancellation signal of a wait. Without either, it waits indefinitely, except that
 * `Keys` fails when its request times out.
 */
export type WaitOptions = EventOptions & {
  /** Fails with ERR_TIMEOUT after this time. */
  readonly timeoutMs?: number;
};

/** The options of `Namespace.watch`. */
export type WatchOptions = EventOptions & {
  /** The first revision to include. Defaults to the one after the current revision. */
  readonly from?: number;
  /** The last revision to include, after which the loop ends. By default there is no end. */
  readonly to?: number;
  /** Includes the file's previous body in each event, if the node knows it. Defaults to `false`. */
  readonly previous?: boolean;
};

/** A node that requests to join a cluster. */
export type Joiner = {
  readonly nodeId: NodeId;
  readonly address: string;
  readonly clusterName: string;
  readonly lineage: Lineage | null;
  /** The log index of the membership that the caller knows, or `null` if it knows none. */
  readonly seenAt: LogIndex | null;
};

/** A node's status report together with its health details. */
export type Health = NodeReport & NodeHealth;

/** A reader's position in the log. */
export type LogPlace = {
  /** The id of the cluster's epoch. It is empty in the first epoch. */
  readonly epochId: string;
  readonly index: number;
  readonly term: number;
};

/** The options of `Admin.entries`. */
export type EntriesOptions = CallOptions & {
  /** How long to wait if there are no entries yet, at most 30,000 ms. Defaults to 0. */
  readonly waitMs?: number;
  /**
   * The size limit of the response, which a single entry may exceed. The default and maximum is 1
   * MiB.
   */
  readonly bytesMax?: number;
  /** The host:port of the requesting replica, if the caller is one. */
  readonly replica?: string;
};

/** The entries that follow a position in one node's log. */
export type LogEntries = {
  /**
   * `compacted` means that the log starts after the position, and `diverged` that the position
   * belongs to another history.
   */
  readonly outcome: 'entries' | 'compacted' | 'diverged';
  /** Consecutive entries, encoded as in the log. Empty if none arrived in time. */
  readonly entries: readonly Uint8Array[];
  /** The last committed entry that the node has applied. */
  readonly committed: LogPosition;
  /** State digests on which a majority of the voters agreed, latest first. */
  readonly digests: readonly LogDigest[];
  /**
   * The clock readings for the time at which these entries were committed, or `null` if unknown.
   */
  readonly clock: ClockPair | null;
  /** See `Reading.ageMs`. */
  readonly ageMs: number | null;
  readonly clusterName: string;
  /** The cluster and epoch of the log, or `null` if the node has not joined a cluster yet. */
  readonly lineage: Lineage | null;
  /** True if the node believes that it is the leader. */
  readonly leads: boolean;
  /** The leader, or `null` if the node knows none. */
  readonly leader: NodeId | null;
  /**
   * The replicas that relayed the log, starting with this node. Empty for a member.
   */
  readonly via: readonly NodeId[] | null;
};

/** The latest snapshot of one node, as a stream of chunks. */
export type LogState = {
  /** The encoded metadata of the snapshot: index, term, time and membership. */
  readonly meta: Uint8Array;
  /** The total size of all chunks. */
  readonly bytes: number;
  readonly pieces: AsyncIterable<Uint8Array>;
};

/** The identity and membership of a cluster. */
export type Members = {
  readonly clusterName: string;
  /** `null` if the node has never joined a cluster. */
  readonly lineage: Lineage | null;
  readonly membership: Membership;
  /** The log position of the entry that set this membership. */
  readonly membershipAt: LogPosition;
};
