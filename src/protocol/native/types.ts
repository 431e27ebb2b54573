import type {
  BootNumber,
  LeaseId,
  LogIndex,
  LogLevel,
  NodeId,
  Revision,
  Term,
  WriteSource,
} from '../../base/index.ts';
import type { Alarm } from '../../core/health/index.ts';

/*
 * Types that the client library exposes exactly as they were decoded. Other message types are
 * derived from the tables in `requests.ts` and `replies.ts`.
 */

/**
 * A position in the Raft log. This type and `MemberChange` duplicate Raft's types, so that the
 * client library does not depend on that module.
 */
export type LogPosition = { readonly index: LogIndex; readonly term: Term };
/** The state digest that a majority of voters agreed on at `index`, under behaviour `version`. */
export type LogDigest = {
  readonly index: LogIndex;
  readonly version: number;
  readonly digest: string;
};
/**
 * The cluster time (as in entry timestamps) and the node's Unix time at the same moment, in
 * milliseconds.
 */
export type ClockPair = { readonly clusterMs: number; readonly wallMs: number };
/** A change to the cluster's membership. */
export type MemberChange =
  | { readonly kind: 'add'; readonly id: NodeId; readonly address: string }
  | { readonly kind: 'promote'; readonly id: NodeId }
  | { readonly kind: 'demote'; readonly id: NodeId; readonly park: boolean }
  | { readonly kind: 'remove'; readonly id: NodeId }
  | {
      readonly kind: 'replace';
      readonly out: NodeId;
      readonly in: NodeId;
      readonly keep: boolean;
      /** With `keep`, whether `out` is parked. It is by default. */
      readonly park?: boolean | undefined;
    }
  | { readonly kind: 'setAddress'; readonly id: NodeId; readonly address: string };

/** A condition for a transaction's first branch. Paths are not yet validated. */
export type NativeCompare =
  | {
      readonly kind: 'changed' | 'created';
      readonly path: string;
      readonly relation: NativeRelation;
      readonly revision: number;
    }
  | {
      readonly kind: 'value';
      readonly path: string;
      readonly relation: NativeRelation;
      readonly body: Uint8Array;
    }
  | {
      readonly kind: 'lease';
      readonly path: string;
      readonly lease: LeaseId;
      readonly equal: boolean;
    }
  | { readonly kind: 'exists'; readonly path: string; readonly exists: boolean };

export type NativeRelation = 'equal' | 'unequal' | 'less' | 'greater';

/** Maps comparison operators to relations. */
export const relations = {
  '=': 'equal',
  '!=': 'unequal',
  '<': 'less',
  '>': 'greater',
} as const satisfies Readonly<Record<string, NativeRelation>>;

/** An operation in a transaction. `rev` is the guard, and paths are not yet validated. */
export type NativeOperation =
  | {
      readonly kind: 'set';
      readonly path: string;
      readonly body: Uint8Array;
      readonly rev: number;
      /** 0 for no lease. */
      readonly lease: LeaseId;
      readonly ttlMs?: number | undefined;
    }
  | { readonly kind: 'delete'; readonly path: string; readonly rev: number }
  | {
      readonly kind: 'create';
      readonly prefix: string;
      readonly body: Uint8Array;
      readonly lease: LeaseId;
      readonly ttlMs?: number | undefined;
    }
  | {
      readonly kind: 'count';
      readonly path: string;
      readonly delta: number;
      readonly rev: number;
      /** Applies to a missing file and, with `isWindow`, also to a permanent one. */
      readonly ttlMs?: number | undefined;
      readonly isWindow?: boolean | undefined;
    }
  | { readonly kind: 'get'; readonly path: string };

/** The author and time of a write. */
export type WrittenBy = {
  /**
   * The name under which the client authenticated: `operator`, a name from `doozer access`, or
   * `user:NAME` for an etcd user. Empty if it presented no secret.
   */
  readonly name: string;
  /** The client's address, without the port. */
  readonly address: string;
  /** Unix time in milliseconds on the node that received the write, truncated to whole seconds. */
  readonly time: number;
};

/** An event in the native protocol. `path` is `/` for a nop. */
export type NativeEvent = {
  readonly kind: 'set' | 'delete' | 'nop';
  readonly path: string;
  readonly body: Uint8Array;
  readonly revision: Revision;
  /**
   * The file's previous value, or `null` if the file did not exist or the value was not requested
   * or is unknown.
   */
  readonly previous: Uint8Array | null;
  /** `null` if the cluster made the change itself or the author is unknown. */
  readonly by?: WrittenBy | null;
  /** For a `set`, the file's lease, or 0 for none. Absent if the node does not report it. */
  readonly lease?: LeaseId;
};

/**
 * A file. `revision` and `by` describe its last write, `created` is the revision that created it,
 * and `lease` is 0 if it has none.
 */
export type NativeFile = {
  readonly path: string;
  readonly body: Uint8Array;
  readonly revision: Revision;
  readonly created: Revision;
  readonly lease: LeaseId;
  readonly by?: WrittenBy | null;
  /** etcd's create revision, if the file is an etcd key with a lease. */
  readonly etcdCreated?: number;
};

/**
 * The result of one operation in a transaction. The path of a `create` is its prefix plus
 * `revision`.
 */
export type NativeResult =
  | { readonly kind: 'written'; readonly revision: Revision }
  | {
      readonly kind: 'counted';
      readonly revision: Revision;
      readonly value: number;
      /** The time until the counter expires, if the count had a `ttlMs` and the counter is not permanent. */
      readonly leftMs?: number | undefined;
    }
  | {
      readonly kind: 'read';
      readonly file: Omit<NativeFile, 'path' | 'by' | 'etcdCreated'> | null;
    };

/** Whether a node belongs to a cluster. */
export type NodeHome = {
  readonly nodeId: NodeId;
  /** False if the node has no data and has never joined a cluster. */
  readonly belongs: boolean;
  /**
   * The sorted addresses with which the node would bootstrap a cluster. Empty if none are
   * configured.
   */
  readonly seeds: readonly string[];
  /** Describes the restored etcd snapshot from which it would bootstrap, if there is one. */
  readonly etcdSnapshot?: string;
  /** A digest of that snapshot's keys, users and roles. */
  readonly etcdDigest?: string;
  /** The seed that it has chosen to bootstrap. Empty if it has not voted, and absent if it does not vote. */
  readonly seedVote?: string;
  /** Present if the node has a `--seed-count`. */
  readonly seedReport?: SeedReport;
};

/** What a node has found behind seeds that stand for several nodes. */
export type SeedReport = {
  /** The node's advertised address. */
  readonly address: string;
  /** Its `--seed-count`. */
  readonly count: number;
  /** The advertised addresses of the nodes that it last reached, including its own. */
  readonly nodes: readonly string[];
  /** True if those nodes are enough, are all empty, and have stayed the same for a while. */
  readonly isSettled: boolean;
  /** The node that it has chosen to bootstrap the cluster. */
  readonly vote: NodeId | null;
};

/** A node's lifecycle state and Raft status, for operators and tools. */
export type NodeReport = {
  readonly nodeId: NodeId;
  readonly boot: BootNumber;
  readonly address: string;
  /** The version of doozerd. */
  readonly version: string;
  /** `joining`, `ready`, `draining`, `stopped`. */
  readonly life: string;
  /** `follower`, `preCandidate`, `candidate`, `leader`. */
  readonly role: string;
  readonly leader: NodeId | null;
  readonly term: Term;
  readonly commitIndex: LogIndex;
  readonly appliedIndex: LogIndex;
  readonly revision: Revision;
};

/** A lease or session in a listing. */
export type LeaseEntry = {
  readonly id: number;
  readonly kind: 'lease' | 'session' | 'etcd';
  /** The name under which the client that requested it authenticated. Empty if it has none. */
  readonly owner: string;
  /** That client's IP address. Empty if the cluster did not record it. */
  readonly address: string;
  readonly lengthMs: number;
  /** The number of attached files that the caller may read, and the path of the first. */
  readonly files: number;
  readonly firstPath: string | null;
  /** The id in the etcd API, in hexadecimal, or `null` unless the kind is `etcd`. */
  readonly etcdId: string | null;
};

/** The memory that a file or a directory uses. */
export type UsageEntry = {
  readonly path: string;
  readonly isDirectory: boolean;
  readonly files: number;
  /** The total size of the files' values. */
  readonly valueBytes: number;
  /** The bytes that count towards the quotas: values, paths and overhead. */
  readonly bytes: number;
  /** The part of `bytes` that counts only towards the disk quota, if the cluster has one. */
  readonly diskOnlyBytes: number;
};

/** The quota of a directory, and what it holds. A maximum is `null` if it is not set. */
export type QuotaEntry = {
  readonly path: string;
  readonly filesMax: number | null;
  readonly bytesMax: number | null;
  readonly files: number;
  /** The sizes of the paths and values, and 400 bytes for each file. */
  readonly bytes: number;
};

/** Selects the changes to the files that match `glob`, after a point in the past. */
export type HistoryQuery = {
  readonly glob: string;
  /**
   * The meaning of `after`. A `time` is in Unix milliseconds, and stands for the start of its second.
   * `oldest` ignores `after`, and starts where the history does.
   */
  readonly unit: 'revision' | 'etcdRevision' | 'time' | 'oldest';
  readonly after: number;
  /** If true, each change includes the body that it replaced. */
  readonly includesBodies: boolean;
  /**
   * If true, the page may start in the older part of the history, which omits counters, files with a
   * lease and `/ctl`. See `HistoryPage.completeAfter`.
   */
  readonly allowsGaps?: boolean | undefined;
  /**
   * With `allowsGaps`, the page may also start where versions of a selected busy file are missing. Otherwise
   * the history of all files counts as compacted up to the last such gap. See `HistoryPage.busy`.
   */
  readonly allowsBusyGaps?: boolean | undefined;
};

/** The selected changes with a revision above `after` and up to `through`, in order. */
export type HistoryPage = {
  readonly after: number;
  readonly through: number;
  readonly changes: readonly PastChange[];
  /** No change after this revision is omitted. It exceeds `after` only with `allowsGaps`. */
  readonly completeAfter: number;
  /** The author that the node would record for this client. */
  readonly reader: Omit<WrittenBy, 'time'>;
  /** The expiries up to this one have passed. Later ones may have, too. Absent from the nodes of 0.11.0. */
  readonly passedExpiry?: number | undefined;
  /**
   * Present only with `allowsBusyGaps`, if versions of selected files are missing after `after`. A gap
   * named `...` stands for the files that came and went in its directory.
   */
  readonly busy?:
    | {
        /** Each file lacks writes from revision `first` to `last`, which may be beyond this page. */
        readonly gaps: readonly {
          readonly path: string;
          readonly first: number;
          readonly last: number;
        }[];
        /** One missing write for each change with an id and each file, on the page that has its revision. */
        readonly writes: readonly {
          readonly path: string;
          readonly revision: number;
          readonly changeId: string;
          readonly by: WrittenBy | null;
        }[];
      }
    | undefined;
};

/** A write or deletion in the history. */
export type PastChange = {
  readonly kind: 'set' | 'delete';
  readonly path: string;
  readonly revision: number;
  /** True if the written file has a lease or an expiry. */
  readonly isLeased: boolean;
  /** With `isLeased`: the expiry, which a write can pass as its `lease`, or 0 for a lease. Absent from the nodes of 0.11.0. */
  readonly expiry?: number | undefined;
  readonly by: WrittenBy | null;
  /** The replaced or deleted file, if there was one. `body` is `null` unless it was requested. */
  readonly previous: {
    /** May be an estimate for an etcd key that was replaced before the node restarted. */
    readonly created: number;
    readonly isLeased: boolean;
    readonly expiry?: number | undefined;
    readonly body: Uint8Array | null;
    /** The revision that wrote it. 0 if it is unknown. */
    readonly revision?: number | undefined;
  } | null;
  /**
   * The request that made the change. `tag` is the id of its command or bulk call, or else a number
   * for its connection. Absent for the cluster's own changes, and in the data of early releases.
   */
  readonly source?: WriteSource | undefined;
};

/** A client connection, as reported by its node. */
export type ConnectionReport = {
  /** The client's numeric address, without the port. */
  readonly address: string;
  readonly port: number;
  /**
   * `native`, `doozer` (the legacy protocol), `http`, `web` for the web view, `etcd` (gRPC) or
   * `etcd-json`. Empty if the client has sent nothing yet.
   */
  readonly protocol: string;
  /** The program name that the client reported, truncated. Empty if it reported none. */
  readonly program: string;
  /**
   * The name under which the client authenticated: `operator`, a name from `doozer access`, or
   * `user:NAME` for an etcd user. Empty if it has none.
   */
  readonly name: string;
  /** How long the connection has been open. */
  readonly openMs: number;
  /** The number of requests received on the connection, excluding pings. */
  readonly requests: number;
  /** The number of active waits and watches. */
  readonly waits: number;
  /** Bytes queued on the node that the client has not read yet. */
  readonly unsentBytes: number;
};

/** A member, as reported by one node. */
export type MemberHealth = {
  readonly id: NodeId;
  readonly address: string;
  /**
   * `parked` is a spare that an operator demoted. It is promoted automatically only if it is
   * assigned to a slot.
   */
  readonly part: 'voter' | 'spare' | 'parked';
  /** The member's slot according to this node's tree, or `null` if it has none. */
  readonly slot: string | null;
  /**
   * The time since the last message from the member, or else since this node started or the member
   * was added. 0 for this node, and `null` if unknown.
   */
  readonly silentMs: number | null;
  /**
   * The last index known to be in the member's log. Only the leader knows this for other members.
   */
  readonly matchedIndex: LogIndex | null;
  /**
   * How long the member has been missing committed entries, and (`flow`) its replication mode. Only
   * the leader knows these for other members.
   */
  readonly behindMs: number | null;
  readonly flow: 'probe' | 'replicate' | 'snapshot' | null;
  /** The voters to which the member has no link, if there are any. Only the leader knows this. */
  readonly unlinked?: readonly NodeId[] | undefined;
};

/** The status of the cluster's backup, as reported by the process that uploads it on one node. */
export type BackupHealth = {
  /** The location of the backup store. */
  readonly store: string;
  /** The fingerprint of the encryption key, or `null` if the backup is not encrypted. */
  readonly keyFingerprint: string | null;
  /**
   * `standby` means that another node is copying. `stopped` means that the cluster has a successor
   * and accepts no writes.
   */
  readonly state: 'starting' | 'standby' | 'copying' | 'failing' | 'stopped';
  /**
   * The commit time of the latest stored change in Unix milliseconds, or `null` if this node does
   * not know it.
   */
  readonly newestMs: number | null;
  /**
   * How long committed changes have been, or may have been, missing from the store. 0 if all are
   * stored.
   */
  readonly behindMs: number;
  /** The current error and how to resolve it. */
  readonly trouble: string | null;
  /**
   * The time of the last successful restore test, its duration (`restoreMs`), and the reason for a
   * failed one (`proofTrouble`). Each is `null` if there is none or this node does not know it.
   */
  readonly provedMs: number | null;
  readonly restoreMs: number | null;
  readonly proofTrouble: string | null;
  /** Set if the backup works, but its set-up cannot survive some failure. */
  readonly warning?: string | undefined;
};

/** A client or node that has presented an old secret. */
export type OldSecretUser = {
  /** The name and version that it reported, or empty. */
  readonly program: string;
  readonly address: string;
  /** The number of currently open connections. */
  readonly connections: number;
  /** The time since it was last connected. */
  readonly agoMs: number;
};

/** A previous read-write or read-only secret that the node still accepts. */
export type OldSecret = {
  readonly secret: 'rw' | 'ro';
  /** The most recent users of this secret since the node started. */
  readonly users: readonly OldSecretUser[];
};

/** A node's health, in addition to its `NodeReport`. */
export type NodeHealth = {
  readonly clusterName: string;
  readonly uptimeMs: number;
  readonly logLevel: LogLevel;
  /** The newest native protocol version that the node supports. */
  readonly protocol: number;
  /** True while a membership change is in progress. */
  readonly changePending: boolean;
  /** True if the node has a state that it may serve. */
  readonly serves: boolean;
  readonly members: readonly MemberHealth[];
  /** The names of the unoccupied slots. */
  readonly emptySlots: readonly string[];
  readonly alarms: readonly Alarm[];
  /** Free disk space, and (`dataBytes`) the size of the data directory. `null` if unknown. */
  readonly diskFreeBytes: number | null;
  readonly dataBytes: number | null;
  /**
   * How long an entry has been waiting to commit, and (`sinceCommitMs`) the time since the last
   * commit. Only the leader reports these.
   */
  readonly uncommittedMs: number | null;
  readonly sinceCommitMs: number | null;
  /**
   * The mean duration of recent log syncs, or `null` if there were none or they are not measured.
   */
  readonly syncMs: number | null;
  /** The node's wall clock, in Unix milliseconds. */
  readonly clockMs: number | null;
  /** `null` if this node has no backup configured. */
  readonly backup: BackupHealth | null;
  /**
   * True if all members support a newer behaviour version than the cluster uses, so `finishUpgrade`
   * should be called.
   */
  readonly upgradeWaits: boolean | null;
  /** `null` if the node is a member rather than a replica. */
  readonly replica: ReplicaHealth | null;
  /** Up to 100 of the replicas that are currently reading this node's log. */
  readonly replicas: readonly ReplicaReader[] | null;
  /** `null` if the node accepts no old secrets, or the caller is not an operator. */
  readonly oldSecrets: readonly OldSecret[] | null;
  /** The size of the data that counts towards the memory quota. */
  readonly memory: MemoryHealth | null;
  /** The etcd revisions that can be read, and the size of that history. `null` unless the etcd API is enabled. */
  readonly etcd: {
    readonly revision: number;
    readonly compactRevision: number;
    readonly historyBytes: number;
    readonly historyBytesMax: number;
  } | null;
  /** The size of all data, including the values on disk. `null` if the memory quota counts those too. */
  readonly disk: MemoryHealth | null;
  /** When the oldest etcd revision was written, in Unix milliseconds. `null` unless the history is at a limit. */
  readonly etcdHistoryCutoffMs: number | null;
  /**
   * How much the node's history retains for an undo. `changes` is `null` unless `--history` is a
   * number of revisions, or under ten minutes, which gives 0.
   */
  readonly historyCapacity: { readonly bytes: number; readonly changes: number | null } | null;
  /** The program that runs the node: `doozerd` or `doozer-etcd`. */
  readonly program: string | null;
  /** The factor by which a long election timeout stretches the node's other timeouts. */
  readonly timeoutScale: number | null;
  /** `null` without a data directory. */
  readonly directoryUsage: DirectoryUsage | null;
  /** `null` unless the cluster mirrors a running etcd. */
  readonly etcdMirror: {
    /** etcd's endpoints, separated by commas. */
    readonly source: string;
    /** The revisions that etcd had reported and the mirror lacks. */
    readonly lagRevisions: number;
    /** The time since the mirror was last known to be complete. */
    readonly lagMs: number;
    /** Why the mirror is not being updated, if that is known. */
    readonly problem: string | null;
  } | null;
  /** `null` unless the node runs with `--tls-optional` or `--secret-optional`. */
  readonly optionalSecurity: {
    readonly acceptsPlaintext: boolean;
    readonly acceptsAnonymous: boolean;
    /** The addresses of the peers that are linked without TLS or without the secret. */
    readonly peers: readonly string[];
  } | null;
  /** The programs on this node that reject their stored configuration. */
  readonly configRejections: number | null;
  /** What a client without a secret may do with the files. */
  readonly anonymousAccess: 'none' | 'read' | 'write' | null;
  /** The replicas that have started and not stopped cleanly, connected or not. `null` on a replica. */
  readonly recordedReplicas: readonly ReplicaRecord[] | null;
};

/** A file in /ctl/replicas. */
export type ReplicaRecord = { readonly id: NodeId; readonly address: string };

/** The disk space of a node by its use. All parts but `heldBytes` add up to `dataBytes`. */
export type DirectoryUsage = {
  /** The snapshot, and the current values in the value files. */
  readonly liveBytes: number;
  /** The saved recent changes, and the values of the etcd history in the value files. */
  readonly historyBytes: number;
  /** The log, including the preallocated segment. */
  readonly logBytes: number;
  /** Replaced values whose space is not freed yet. */
  readonly deadBytes: number;
  /** Deleted files that are still open for readers. */
  readonly heldBytes: number;
  /** Copies of earlier data, which the node does not use. */
  readonly leftoverBytes: number;
  /** The reserves, and all other files. */
  readonly otherBytes: number;
};

/** The data's estimated usage of memory or disk space, and its quota. */
export type MemoryHealth = {
  readonly usedBytes: number;
  /**
   * The smallest quota of all members. For a replica's memory, the size at which it stops reading
   * the log.
   */
  readonly quotaBytes: number;
  /** The node that has this quota. */
  readonly limitedBy: NodeId;
};

/** A replica's replication status. */
export type ReplicaHealth = {
  /** The node that the replica reads from, or `null` if none responds. */
  readonly source: string | null;
  /** The maximum staleness of the replica's state, or `null` if unknown. */
  readonly ageMs: number | null;
};

/** A replica, as reported by the node that it reads from. */
export type ReplicaReader = {
  /** The replica's advertised address. */
  readonly address: string;
  /** The last log index that the replica has. */
  readonly index: LogIndex;
};

/** Selects a page of a node's lost values. */
export type LostValuesQuery = {
  /** Starts another attempt to repair the `lost` values, or the verification of `all` values. */
  readonly recheck: 'none' | 'lost' | 'all';
  /** The position of the first value to return. */
  readonly from: number;
};

/** Some of the values that are damaged on a node's disk, and of which it has found no copy. */
export type LostValuesPage = {
  /** True while a verification or a search for copies is in progress. */
  readonly isBusy: boolean;
  /** True until every damaged value is durably repaired, or is known to have no copy. */
  readonly isRepairing: boolean;
  /** True if the node cannot apply its next log entry without a lost value. */
  readonly blocksLog: boolean;
  /** The reasons why the repair is not finished, such as a member that has not responded. */
  readonly pending: readonly string[];
  /** The number of values on all pages. */
  readonly total: number;
  readonly values: readonly LostValue[];
};

/** The lost value of a file, or of an old version of an etcd key. */
export type LostValue = {
  readonly path: string;
  /** The file's revision, or 0 for an old version. */
  readonly changed: number;
  /** The etcd revision that replaced an old version, or `null` for a current value. */
  readonly replacedAt: number | null;
};
