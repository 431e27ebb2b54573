import type {
  BootNumber,
  ChangeLabel,
  ClusterTime,
  ErrorCode,
  KeyForm,
  KeySet,
  LeaseId,
  Lineage,
  LogIndex,
  Membership,
  NodeId,
  Revision,
  SessionId,
  Term,
} from '../../base/index.ts';
import type { Path } from '../paths/index.ts';
import type { EtcdAction, EtcdOutcome } from './etcd/types.ts';

/**
 * The precondition of a write, as in the legacy protocol: -1 is unconditional, 0 requires the file
 * to be absent, and r requires a revision of at most r. Any safe integer is valid, but -2 and lower
 * never match a file or a missing path.
 */
export type GuardRevision = number;

/**
 * A write, either as a command or within a transaction. Each write that changes a file takes one
 * revision.
 */
export type Write =
  | {
      readonly kind: 'set';
      readonly path: Path;
      readonly body: Uint8Array;
      readonly guard: GuardRevision;
      /** The lease to attach the file to. By default the file has no lease and does not expire. */
      readonly lease?: LeaseId;
      /** Gives the file an expiry this long after the entry's expiry time, instead of a lease. */
      readonly ttlMs?: number;
    }
  | { readonly kind: 'delete'; readonly path: Path; readonly guard: GuardRevision }
  /**
   * Creates a file named `prefix` plus its creation revision in 16 digits. Names are therefore
   * unique, and walk order matches creation order. The prefix may end with a slash.
   */
  | {
      readonly kind: 'create';
      readonly prefix: string;
      readonly body: Uint8Array;
      readonly lease?: LeaseId;
      readonly ttlMs?: number;
    }
  /**
   * Adds `delta` to a file that contains a decimal integer. A missing file counts as 0. The write
   * is rejected unless the result is a safe integer. The file keeps its lease.
   */
  | {
      readonly kind: 'count';
      readonly path: Path;
      readonly delta: number;
      readonly guard: GuardRevision;
      /** Applies to a missing file and, with `isWindow`, also to a permanent one. */
      readonly ttlMs?: number;
      readonly isWindow?: boolean;
    };

/** How the stored value must compare to the given one. */
export type Relation = 'equal' | 'unequal' | 'less' | 'greater';

/**
 * A condition for a transaction's `ifTrue` branch. A missing file has revisions of 0, no lease and
 * no value.
 */
export type Compare =
  | {
      readonly kind: 'changed' | 'created';
      readonly path: Path;
      readonly relation: Relation;
      readonly revision: number;
    }
  | {
      readonly kind: 'value';
      readonly path: Path;
      /** Values are compared lexicographically by byte. A missing file only satisfies `unequal`. */
      readonly relation: Relation;
      readonly body: Uint8Array;
    }
  | {
      readonly kind: 'lease';
      readonly path: Path;
      readonly lease: LeaseId;
      readonly equal: boolean;
    }
  | { readonly kind: 'exists'; readonly path: Path; readonly exists: boolean };

export type Operation = Write | { readonly kind: 'get'; readonly path: Path };

export type Count = Extract<Write, { kind: 'count' }>;

export type Command =
  | Exclude<Write, Count>
  /**
   * With `lengthMs`, a missing file is created on a new single-file lease of that length. If the
   * grant or the write is rejected, neither takes effect.
   */
  | (Count & { readonly lengthMs?: number })
  /** Takes a revision without changing anything (NOP in the legacy protocol). */
  | { readonly kind: 'nop' }
  /**
   * Applies one branch atomically: if any write is rejected, the whole transaction is. Each
   * operation sees the effects of earlier ones. Writes take consecutive revisions, and a branch
   * without writes takes none.
   */
  | {
      readonly kind: 'transaction';
      readonly compares: readonly Compare[];
      readonly ifTrue: readonly Operation[];
      readonly ifFalse: readonly Operation[];
    }
  /**
   * Grants a lease whose id is this entry's index. A nonzero `window` makes it a session that
   * caches replies.
   */
  | { readonly kind: 'grant'; readonly lengthMs: number; readonly window: number }
  /**
   * Joins the queue of a lock: a `grant` of a plain lease and a `create` on that lease. If either is
   * rejected, neither takes effect.
   */
  | {
      readonly kind: 'enqueue';
      readonly prefix: string;
      readonly body: Uint8Array;
      readonly lengthMs: number;
    }
  /** Ends a lease and deletes its files in walk order, one revision each. */
  | { readonly kind: 'revoke'; readonly lease: LeaseId }
  /**
   * Ends the leases that the leader of `term` found expired. It has no effect in an entry of
   * another term, because a later leader may have renewed them.
   */
  | { readonly kind: 'expire'; readonly leases: readonly LeaseId[]; readonly term: Term }
  /**
   * Raises the deadline of each lease to at least `leftMs` after this entry's cluster time. With no
   * leases it only records that time. Like `expire`, it has no effect in an entry of another term.
   * Takes no revision.
   */
  | {
      readonly kind: 'checkpoint';
      readonly term: Term;
      readonly leases: readonly { readonly lease: LeaseId; readonly leftMs: number }[];
    }
  /**
   * Deletes those of the files whose expiry has passed. With no paths it only records the cluster time.
   * `wallSeconds` is the leader's Unix time, for the history.
   */
  | { readonly kind: 'expireFiles'; readonly wallSeconds: number; readonly paths: readonly Path[] }
  /**
   * Raises the expiry time to `timeMs`, unless it is later already. The leader measures that time when it
   * appends the entry. Takes no revision.
   */
  | { readonly kind: 'advanceTime'; readonly timeMs: number }
  /** Bootstraps a cluster: sets its identity, behaviour version, limits and initial files. */
  | {
      readonly kind: 'found';
      readonly lineage: Lineage;
      readonly name: string;
      readonly behaviourVersion: number;
      readonly limits: TreeLimits;
      /** Written in order, one revision each. */
      readonly files: readonly { readonly path: Path; readonly body: Uint8Array }[];
    }
  /**
   * Writes a member's status files, /ctl/node/<node>/<name>. It has no effect and takes no revision
   * if the node is no longer a member.
   */
  | {
      readonly kind: 'publish';
      readonly node: NodeId;
      readonly files: readonly { readonly name: string; readonly body: Uint8Array }[];
    }
  /** Switches to a newer behaviour version, which all members must support. Takes no revision. */
  | { readonly kind: 'raiseVersion'; readonly behaviourVersion: number }
  /** Issues the next keys of a space. The first request creates the space. */
  | {
      readonly kind: 'takeKeys';
      readonly space: string;
      /** `null` uses the space's existing form, or `uuid` for a new space. */
      readonly form: KeyForm | null;
      /** May be 0 only if `begin` is set. */
      readonly count: number;
      /** Random bits, used only for UUIDs. */
      readonly random: number;
      /**
       * For a new `short` space: its first number, and how many numbers to skip after a restore.
       */
      readonly start: number | null;
      readonly skip: number | null;
      /** Sets where the space continues: the epoch for `number`, or the next number for `short`. */
      readonly begin: number | null;
    }
  /**
   * Deletes files below the directory `path` in walk order, one revision each, until the step's
   * budget is used up. It never deletes a file below /ctl.
   */
  | {
      readonly kind: 'deleteTree';
      readonly path: Path;
      /** The `next` of the previous step, or `null` to start at the first file. */
      readonly from: Path | null;
      /** Files that were written after this revision are kept. `null` keeps none. */
      readonly upTo: number | null;
      /** The most files to delete, from 1 to `limits.deleteTreeStepFilesMax`. */
      readonly limit: number;
      /** Deletes nothing, and only reports the files that would be kept. */
      readonly isCheck: boolean;
    }
  /** A command of the etcd API. Its reply has the kind `etcd` even if etcd's rules reject it. */
  | { readonly kind: 'etcd'; readonly action: EtcdAction }
  /** A command that this release cannot decode. Every node rejects it in the same way. */
  | { readonly kind: 'unreadable' };

type ExpiringCount = Count & { readonly lengthMs: number };

export const isExpiringCount = (command: Command | Operation): command is ExpiringCount =>
  command.kind === 'count' && 'lengthMs' in command;

/** The behaviour version that added sessions, leases, transactions, sequences and counters. */
export const sessionsVersion = 2;
/** The behaviour version that added authors, lease owners and key spaces. */
export const authorsVersion = 3;
/** The behaviour version that added lease deadlines. */
export const deadlinesVersion = 4;
/** The behaviour version that added the etcd API. */
export const etcdVersion = 4;
/** The behaviour version that added the deletion of subtrees. */
export const deleteTreeVersion = 4;
/** The behaviour version that added the `enqueue` command. */
export const enqueueVersion = 4;
/** The behaviour version that added the addresses of leases, the limit of sessions, and the reserves beyond both limits. */
export const leaseReserveVersion = 5;
/** The behaviour version from which nodes keep values on disk, which earlier releases cannot read. */
export const diskValuesVersion = 5;
/** The behaviour version that lifted the limits on etcd deletes and leases, and raised those on requests. */
export const largeEtcdRequestsVersion = 5;
/** The behaviour version that added etcd's users and roles. */
export const etcdUsersVersion = 5;
/** The behaviour version from which a command records the change or the connection that sent it. */
export const changeTagsVersion = 6;
/** The behaviour version from which every member stores an etcd key once, so that it counts less. */
export const compactKeysVersion = 6;
/** The behaviour version that added mirrors of a running etcd. */
export const etcdMirrorVersion = 6;
/** The behaviour version that added the `lengthMs` of a `count`. */
export const expiringCountVersion = 7;
/** The behaviour version from which a watch can resume at the first revision of a mirror of an empty etcd. */
export const emptyMirrorVersion = 7;
/** The behaviour version from which a change records its purpose. */
export const changePurposesVersion = 8;
/** The behaviour version that added the quotas of directories. */
export const directoryQuotasVersion = 8;
/** The behaviour version that added the `ttlMs` of a write, and the `expireFiles` command. */
export const expiringFilesVersion = 9;
/** The behaviour version from which a transaction with one value may be as large as that value needs. */
export const soleWriteVersion = 9;
/** The behaviour version from which a time to live counts downtime, and no command sees an overdue file. */
export const realTtlVersion = 10;
/** The behaviour version from which locks, the records of jobs and moves may exceed the quota of a directory. */
export const quotaReserveVersion = 10;
/** Earlier behaviour versions are only replayed. A cluster raises itself to this one. */
export const oldestServedVersion = 8;
/** The highest behaviour version of the previous release, so every peer and replica supports it. */
export const previousReleaseVersion = 9;
/** The highest behaviour version that this release supports. */
export const newestVersion = 10;

/**
 * The limits that `apply` enforces. They are replicated state, so they never depend on a node's
 * flags or release.
 */
export type TreeLimits = {
  readonly valueBytesMax: number;
  readonly pathBytesMax: number;
  readonly transactionOperationsMax: number;
  readonly transactionBytesMax: number;
  readonly leasesMax: number;
  readonly leaseFilesMax: number;
  readonly leaseLengthMsMin: number;
  readonly leaseLengthMsMax: number;
  readonly sessionWindowMax: number;
  readonly sessionReplyBytesMax: number;
};

/**
 * The limits added in behaviour version 2, in the order in which snapshots and the `found` command
 * store them. Append new limits at the end.
 */
export const laterLimits = [
  'transactionOperationsMax',
  'transactionBytesMax',
  'leasesMax',
  'leaseFilesMax',
  'leaseLengthMsMin',
  'leaseLengthMsMax',
  'sessionWindowMax',
  'sessionReplyBytesMax',
] as const satisfies readonly (keyof TreeLimits)[];

/** The client that sent a command. */
export type Author = {
  /**
   * The name under which the client authenticated: `operator`, a name in /ctl/access, or `user:NAME`
   * for an etcd user. Empty if it presented no credentials.
   */
  readonly name: string;
  /** The client's address without the port, or empty if unknown. */
  readonly address: string;
};

export type Authorship = {
  /** `null` for changes made by the cluster itself, or before `authorsVersion`. */
  readonly by: Author | null;
  /**
   * Unix time on the node that received the request, or 0 if `by` is `null`. Whole seconds, because
   * V8 stores small integers without an allocation.
   */
  readonly wallSeconds: number;
};

/** Identifies a proposal, so that the proposing node recognises the entry when it applies it. */
export type Origin = { readonly node: NodeId; readonly boot: BootNumber; readonly n: number };

/** A command and its metadata, as stored in a log entry. */
export type CommandEnvelope = Authorship & {
  readonly origin: Origin;
  /** 0 if the request has no session, in which case `seq` and `ackedBelow` are unused. */
  readonly session: SessionId;
  readonly seq: number;
  readonly ackedBelow: number;
  /** Only the history uses it. Absent for the cluster's own commands, and before `changeTagsVersion`. */
  readonly changeTag?: ChangeLabel | undefined;
  readonly command: Command;
};

/** The session fields of a request. See `CommandEnvelope`. */
export type InSession = Pick<CommandEnvelope, 'session' | 'seq' | 'ackedBelow'>;

/** A committed entry, decoded for `apply`. */
export type Change = {
  readonly index: LogIndex;
  readonly term: Term;
  readonly time: ClusterTime;
  readonly body:
    | { readonly kind: 'command'; readonly envelope: CommandEnvelope }
    | { readonly kind: 'membership'; readonly membership: Membership }
    /** A leader's no-op entry. The tree records only its index, term and time. */
    | { readonly kind: 'nothing' };
};

export type Counted = {
  readonly kind: 'counted';
  readonly revision: Revision;
  readonly value: number;
  /** The time until the counter expires. Absent if it is permanent, or the count had no `ttlMs`. */
  readonly leftMs?: number;
};

/** The result of one operation in a transaction. */
export type OperationResult =
  | { readonly kind: 'written'; readonly revision: Revision }
  | Counted
  | { readonly kind: 'read'; readonly file: File | null };

/** The result of a command. `revision` is the tree's revision after the command. */
export type Reply =
  | { readonly kind: 'applied'; readonly revision: Revision }
  | Counted
  | { readonly kind: 'granted'; readonly revision: Revision; readonly lease: LeaseId }
  /**
   * `previous` is the number in the name of the closest earlier file with the same prefix, or 0 if
   * there is none. It is `null` if an unrelated file lies between them, so the client must search.
   */
  | {
      readonly kind: 'enqueued';
      readonly revision: Revision;
      readonly lease: LeaseId;
      readonly previous: number | null;
    }
  | ({ readonly kind: 'keys'; readonly revision: Revision } & KeySet)
  /**
   * A step of `deleteTree` deleted `count` files and passed `kept` newer ones. The next step starts
   * at `next`, which is `null` at the end of the subtree.
   */
  | {
      readonly kind: 'deleted';
      readonly revision: Revision;
      readonly count: number;
      readonly kept: number;
      readonly firstKept: Path | null;
      readonly next: Path | null;
    }
  /** `etcdRevision` is the etcd revision after the command, or 0 if the API is not enabled. */
  | {
      readonly kind: 'etcd';
      readonly revision: Revision;
      readonly etcdRevision: number;
      readonly outcome: EtcdOutcome;
    }
  /**
   * `succeeded` is true if all comparisons matched. There is one result per operation of the
   * branch, in order.
   */
  | {
      readonly kind: 'decided';
      readonly revision: Revision;
      readonly succeeded: boolean;
      readonly results: readonly OperationResult[];
    }
  /**
   * The command was committed but rejected, and only wrote the reason to /ctl/err at `revision`.
   * Rejections that concern only leases, the session or a directory's quota do not write that file
   * and consume no revision.
   */
  | {
      readonly kind: 'refused';
      readonly code: ErrorCode;
      readonly detail: string;
      readonly revision: Revision;
    };

/**
 * An applied change or a NOP. Each event has exactly one revision.
 *
 * Do not spread events or files: the stored classes compute some fields in getters, which
 * `...event` would drop.
 */
export type Event = Authorship & {
  readonly kind: 'set' | 'delete' | 'nop';
  /** `/` for a nop. */
  readonly path: Path;
  /** Empty unless `set`. */
  readonly body: Uint8Array;
  readonly revision: Revision;
  /**
   * The file's previous value, or `null` if it did not exist. Also `null` when unknown, which is
   * the case for the last event of a behaviour version 1 snapshot. It is excluded from the state
   * digest because only some nodes may know it.
   */
  readonly previous: Uint8Array | null;
  /** For a `set`, the file's lease. It is covered by the file's digest, not the event's. */
  readonly lease: LeaseId;
};

/**
 * A 128-bit digest in four 32-bit lanes. Digests are added and subtracted per lane, so the digest
 * of a set does not depend on insertion order.
 */
export type Digest = {
  readonly a: number;
  readonly b: number;
  readonly c: number;
  readonly d: number;
};

/** A file, with the author of its last write. */
export type File = Authorship & {
  readonly body: Uint8Array;
  /** The length of the body, if reading that has a cost. */
  readonly length?: number;
  /**
   * The revision that created the file. It increases if the file is deleted and recreated, so it
   * serves as a fencing token.
   */
  readonly created: Revision;
  /** The revision of its last write. */
  readonly changed: Revision;
  readonly lease: LeaseId;
  /**
   * The file's contribution to the tree's digest. Storing it saves an overwrite from reading the
   * old value, which is unlikely to be in the CPU cache. Files loaded from a snapshot omit it to
   * save memory.
   */
  readonly digest?: Digest | undefined;
};
