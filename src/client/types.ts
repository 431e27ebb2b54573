import type { Lineage, LogIndex, Membership, NodeId, Prng } from '../base/index.ts';
import type { Clock, Dial, Logger } from '../io/interfaces/index.ts';
import type {
  ClockPair,
  LogDigest,
  LogPosition,
  NodeHealth,
  NodeReport,
} from '../protocol/native/index.ts';
import type { CallOptions } from './common/index.ts';
import type { PrivateFiles } from './config/index.ts';
import type { Calendar, TestClock } from './jobs/index.ts';
import type { LockContext } from './locks/index.ts';
import type { OwnAddresses } from './services/index.ts';
import type { Diagnostics } from './transport/index.ts';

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
  /** Looks for a test cluster by its id and addresses. */
  readonly findTestClock?: (names: readonly string[]) => TestClock | undefined;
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

/** The identity and membership of a cluster. */
export type Members = {
  readonly clusterName: string;
  /** `null` if the node has never joined a cluster. */
  readonly lineage: Lineage | null;
  readonly membership: Membership;
  /** The log position of the entry that set this membership. */
  readonly membershipAt: LogPosition;
};
