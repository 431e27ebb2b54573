import {
  type ClusterTime,
  emptyMembership,
  type Lineage,
  type LogIndex,
  limits,
  type Membership,
  noIndex,
  noRevision,
  noTerm,
  noTime,
  type Revision,
  type Term,
} from '../../base/index.ts';
import type { Path } from '../paths/index.ts';
import type { EtcdState } from './etcd/state.ts';
import { estimateLeaseRetainedBytes, type Lease } from './lease.ts';
import { LeaseCounts } from './lease-counts.ts';
import { DirectoryQuotas } from './quotas/directory-quotas.ts';
import { QueueTotals } from './quotas/queues.ts';
import { noReservedTotals, type ReservedTotals } from './quotas/reserve.ts';
import { zeroDigest } from './snapshot/digest.ts';
import { Directories } from './storage/directories.ts';
import { FileMap } from './storage/file-map.ts';
import { PathMap } from './storage/path-map.ts';
import { bodyLength } from './storage/stored.ts';
import type { Digest, Event, File, TreeLimits } from './types.ts';

/**
 * The replicated state at one applied index. It is immutable and cheap to retain: `apply` returns a
 * new state that shares most of its data.
 */
export type TreeState = {
  /** The number of operations applied to the tree. T1: no file has a higher revision. */
  readonly revision: Revision;
  /** The index of the last applied entry. Each change increases it by exactly 1. */
  readonly appliedIndex: LogIndex;
  readonly appliedTerm: Term;
  /** The highest entry timestamp so far. T5: it never decreases. */
  readonly clusterTime: ClusterTime;
  /**
   * The time that `clusterTime` has not counted, because no leader ran. Their sum is the expiry time, by
   * which files expire. It never decreases, and is 0 before `realTtlVersion`.
   */
  readonly uncountedMs: number;
  readonly files: FileMap;
  readonly directories: Directories;
  /** The sum of the digests of all files. */
  readonly filesDigest: Digest;
  /**
   * The event at `revision`, or `null` at revision 0. It is part of the state so that a node that
   * starts from a snapshot can serve a watch from the current revision.
   */
  readonly lastEvent: Event | null;
  /** The cluster's identity, or `null` until the `found` command bootstraps it. */
  readonly lineage: Lineage | null;
  readonly name: string;
  readonly limits: TreeLimits;
  /** Selects the rules that `apply` follows. 0 until the `found` command. */
  readonly behaviourVersion: number;
  /** The last final membership. */
  readonly membership: Membership;
  /** The last applied membership, joint or final. */
  readonly membershipInForce: Membership;
  /**
   * Leases and sessions, keyed by `leaseKey`. T4: every file's lease is an expiry, or is in this
   * map and lists the file.
   */
  readonly leases: PathMap<Lease>;
  /** The sum of the digests of all leases and their saved replies. */
  readonly leasesDigest: Digest;
  readonly leaseCounts: LeaseCounts;
  /** The number of files whose `lease` is an expiry. */
  readonly expiringFileCount: number;
  readonly reserved: ReservedTotals;
  readonly queues: QueueTotals;
  /** The sums of `fileUsage` and `leaseUsage`. */
  readonly fileBytes: number;
  readonly leaseBytes: number;
  /** The part of `fileBytes` that a node with a data directory keeps on disk. */
  readonly largeValueBytes: number;
  /** Each has its file in /ctl/quota. Empty before `directoryQuotasVersion`. */
  readonly quotas: DirectoryQuotas;
  /** The index of the files under /etcd, or `null` until the etcd API is enabled. */
  readonly etcd: EtcdState | null;
};

/** The tree at one revision. */
export type UnfilteredView = Pick<TreeState, 'revision' | 'files' | 'directories'>;

/** The part of the tree at one revision that a reader has permission to see. */
export type View = {
  readonly revision: Revision;
  readonly files: VisibleFiles;
  readonly directories: VisibleDirectories;
  /** Leases have no history, so a view of a past revision contains the current leases. */
  readonly leases: Pick<PathMap<VisibleLease>, 'get' | 'scan'>;
  /** These are absent in a view of a past revision. */
  readonly behaviourVersion?: number | undefined;
  readonly clusterTime?: ClusterTime | undefined;
  readonly uncountedMs?: number | undefined;
  readonly quotas?: Pick<DirectoryQuotas, 'list'> | undefined;
  readonly etcd?: Pick<EtcdState, 'leasesByTreeId'> | null | undefined;
};

export type VisibleFiles = Pick<FileMap, 'get' | 'has' | 'buildIndexes' | 'scanIndexed'> & {
  /**
   * See `PathMap.scan`. The scan may end at the first path that does not start with `within`. It
   * also yields paths that the reader may not see, to report its position, so the caller must check
   * each path with `get` or `has`.
   */
  readonly scan: (from: Path, isAfter: boolean, within: string) => Iterable<Path | null>;
  /** See `PathMap.scanEntries`. Only a reader that may see every file has it. */
  readonly scanEntries?: FileMap['scanEntries'];
};

export type VisibleDirectories = Pick<Directories, 'buildIndexes'> & {
  /**
   * Returns the number of names in a directory. Returns `unknown` if the reader may see only some
   * or none of them, in which case a scan is needed (`scanStat`, `scanIsDirectory`).
   */
  readonly get: (path: Path) => number | 'unknown' | undefined;
};

export type VisibleLease = Omit<Lease, 'files'> & {
  readonly files: { readonly size: number; readonly entries: () => Iterable<[Path, true]> };
};

/** The default limits of a new cluster. */
export const defaultTreeLimits: TreeLimits = {
  valueBytesMax: limits.valueBytesMax,
  pathBytesMax: limits.pathBytesMax,
  transactionOperationsMax: limits.transactionOperationsMax,
  transactionBytesMax: limits.transactionBytesMax,
  leasesMax: limits.leasesMax,
  leaseFilesMax: limits.leaseFilesMax,
  leaseLengthMsMin: limits.leaseLengthMsMin,
  leaseLengthMsMax: limits.leaseLengthMsMax,
  sessionWindowMax: limits.sessionWindowMax,
  sessionReplyBytesMax: limits.sessionReplyBytesMax,
};

/** The state before the first entry. */
export function emptyTree(): TreeState {
  return {
    revision: noRevision,
    appliedIndex: noIndex,
    appliedTerm: noTerm,
    clusterTime: noTime,
    uncountedMs: 0,
    files: new FileMap(PathMap.empty<File>(bodyLength)),
    directories: Directories.empty(),
    filesDigest: zeroDigest,
    lastEvent: null,
    lineage: null,
    name: '',
    limits: defaultTreeLimits,
    behaviourVersion: 0,
    membership: emptyMembership,
    membershipInForce: emptyMembership,
    leases: PathMap.empty(estimateLeaseRetainedBytes),
    leasesDigest: zeroDigest,
    leaseCounts: new LeaseCounts(),
    expiringFileCount: 0,
    reserved: noReservedTotals,
    queues: new QueueTotals(),
    fileBytes: 0,
    largeValueBytes: 0,
    leaseBytes: 0,
    quotas: new DirectoryQuotas(),
    etcd: null,
  };
}
