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
} from '../base/index.ts';
import type { Path } from '../paths/index.ts';
import { noDigest } from './digest.ts';
import { Directories } from './directories.ts';
import { lengthOf } from './kept.ts';
import { type Lease, weighLease } from './lease.ts';
import { PathMap } from './path-map.ts';
import type { Digest, Event, File, TreeLimits } from './types.ts';

/**
 * Everything that all nodes share at one applied index. Immutable and free to keep: `apply` answers
 * with another one that shares most of it.
 */
export type TreeState = {
  /** How many operations the tree has taken. T1: no file was changed later. */
  readonly revision: Revision;
  /** The last entry taken in; grows by exactly one with each change. */
  readonly appliedIndex: LogIndex;
  readonly appliedTerm: Term;
  /** The highest stamp so far. T5: never falls. */
  readonly clusterTime: ClusterTime;
  readonly files: PathMap<File>;
  readonly directories: Directories;
  /** The sum of the digests of all files. */
  readonly filesDigest: Digest;
  /**
   * What happened at `revision`; `null` while that is 0. Kept with the state, so that a node that
   * begins with a snapshot can answer a watch that asks from the current revision on.
   */
  readonly lastEvent: Event | null;
  /** Which cluster this is; `null` until its `found` command. */
  readonly lineage: Lineage | null;
  readonly name: string;
  readonly limits: TreeLimits;
  /** Which rules `apply` follows. 0 until the `found` command. */
  readonly behaviourVersion: number;
  /** The last final membership. */
  readonly membership: Membership;
  /** The last one applied, joint or final. */
  readonly membershipInForce: Membership;
  /** By `leaseKey`; sessions are among them. T4: every file's lease is here, and knows it. */
  readonly leases: PathMap<Lease>;
  /** The sum of the digests of all leases and of all answers in them. */
  readonly leasesDigest: Digest;
  /** The sums of `fileUsage` and `leaseUsage`. */
  readonly fileBytes: number;
  readonly leaseBytes: number;
};

/** The tree at one revision. */
export type WholeView = Pick<TreeState, 'revision' | 'files' | 'directories'>;

/** The tree at one revision, as far as a reader may see it. */
export type View = {
  readonly revision: Revision;
  readonly files: SeenFiles;
  readonly directories: SeenDirectories;
  /** They have no revisions: a view of the past has the newest. */
  readonly leases: Pick<PathMap<SeenLease>, 'get'>;
};

export type SeenFiles = Pick<PathMap<File>, 'get' | 'has' | 'index'> & {
  /**
   * See `PathMap.scan`. It may end at the first path that does not start with `within`. It also yields
   * hidden paths, as positions: show a path only if `get` or `has` finds it.
   */
  readonly scan: (place: Path, isAfter: boolean, within: string) => Iterable<Path | null>;
};

export type SeenDirectories = Pick<Directories, 'index'> & {
  /**
   * Returns the number of names in a directory. `unknown`: the reader may see only part of it, perhaps
   * nothing, which takes a scan to find out (`scanStat`, `scanIsDirectory`).
   */
  readonly get: (path: Path) => number | 'unknown' | undefined;
};

export type SeenLease = Omit<Lease, 'files'> & {
  readonly files: { readonly size: number; readonly entries: () => Iterable<[Path, true]> };
};

/** The bounds of a new cluster, unless its founder says otherwise. */
export const usualLimits: TreeLimits = {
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
    files: PathMap.empty<File>(lengthOf),
    directories: Directories.empty(),
    filesDigest: noDigest,
    lastEvent: null,
    lineage: null,
    name: '',
    limits: usualLimits,
    behaviourVersion: 0,
    membership: emptyMembership,
    membershipInForce: emptyMembership,
    leases: PathMap.empty(weighLease),
    leasesDigest: noDigest,
    fileBytes: 0,
    leaseBytes: 0,
  };
}
