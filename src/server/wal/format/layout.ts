// The layout of a data directory. The format is specified in wal-format.md in the docs.
import { valuesDirectory } from '../../values/index.ts';

/** File and directory names, relative to the data directory. */
export const dataDirNames = {
  lock: 'lock',
  identity: 'node',
  hardState: 'state',
  /**
   * The boot history of this node and its peers, used to detect a data directory that was restored
   * from a reverted directory.
   */
  starts: 'starts',
  /** The reverts that may have made the cluster lose acknowledged entries. */
  reverts: 'reverts',
  /** Relates the expiry time to this machine's wall clock. */
  clock: 'clock',
  /** An empty file that marks data which may have acknowledged writes that the cluster lacks. */
  unmerged: 'unmerged',
  log: 'log',
  snapshots: 'snapshots',
  values: valuesDirectory,
  /** The recent events before the snapshot. */
  history: 'history',
  /** See `stagingPath`. */
  staging: 'staging',
  /** Copies of corrupt files, retained for diagnosis. */
  damaged: 'damaged',
  rejoin: 'rejoin',
  /** An operation that has started to replace the node's data. */
  intent: 'unfinished',
  seedVote: 'seed-vote',
  /** Another history or a successor that the backup store has had. */
  conflict: 'conflict',
  /** An empty file that marks a replica's directory. */
  replica: 'replica',
  /** Earlier contents of this directory, in numbered subdirectories. */
  aside: 'aside',
  /** Space reserved for use when the disk is full. */
  reserve: 'reserve',
  /** Space reserved for a start on a full disk. A running node never uses it. */
  startReserve: 'reserve.start',
  /** Space reserved for overwrites on a copy-on-write file system. */
  headroom: 'headroom',
} as const;

/** Empty files that record which protections the node has had. */
export const securityMarks = {
  secret: 'needs-secret',
  tls: 'needs-tls',
  backup: 'needs-backup',
} as const;

/**
 * Returns the temporary path for a top-level file that a running node replaces regularly. `cp -r` fails
 * if a file vanishes after it has listed the directory. At the top level, it may copy the whole log in
 * between, but in a directory of their own, it reaches these files at once.
 */
export const stagingPath = (name: string): string => `${dataDirNames.staging}/${name}.part`;

const padded = (n: number, digits: number): string => String(n).padStart(digits, '0');

export const segmentPath = (number: number): string =>
  `${dataDirNames.log}/${padded(number, 8)}.seg`;

/** Returns the number in a segment's file name, or `null` for any other file. */
export function parseSegmentNumber(name: string): number | null {
  const [, digits] = /^(\d{8,16})\.seg$/.exec(name) ?? [];
  return digits === undefined ? null : Number(digits);
}

/** The next segment, which has no number yet. It has the `.part` name until it is durable. */
export const preparedSegmentPath = `${dataDirNames.log}/prepared`;

/** An empty file that exists until the previous holder of the lock can no longer write to the log. */
export const takeoverMarkerPath = `${dataDirNames.lock}.takeover`;
export const takeoverCopyPath = stagingPath('copy');
export const partialSegmentPath = `${dataDirNames.log}/prepared.part`;
/** A temporary copy of the tail of the log, written during startup. */
export const tailCopyPath = `${dataDirNames.log}/again`;

export const snapshotPath = (index: number, term: number): string =>
  `${dataDirNames.snapshots}/${padded(index, 16)}-${padded(term, 16)}.snap`;
export const isSnapshotName = (name: string): boolean => /^\d{16}-\d{16}\.snap$/.test(name);
/** Returns the path at which a tree that differs from the majority's is saved for diagnosis. */
export const divergedStatePath = (index: number, term: number): string =>
  `${dataDirNames.damaged}/state-${padded(index, 16)}-${padded(term, 16)}.snap`;
export const isDivergedStateName = (name: string): boolean => name.startsWith('state-');
export const snapshotPartPath = `${dataDirNames.snapshots}/next.part`;

/**
 * A segment file contains two copies of its header, a ring buffer with one slot for each recent
 * sync, and then the records.
 */
export const headerCopyOffsets = [0, 2048] as const;
export const headerBytes = 4096;
/**
 * The offset of the next-segment marker, which records that a following segment exists. It is in
 * the header's last sector.
 */
export const nextMarkerOffset = 3584;
export const nextMarkerBytes = 512;
export const ringSlots = 16;
/**
 * Each slot in the ring of recent syncs has its own disk sector, so that writing one slot cannot
 * tear another.
 */
export const ringSlotBytes = 512;
export const ringSlotOffset = (sync: number): number =>
  headerBytes + (sync % ringSlots) * ringSlotBytes;
export const recordsOffset = headerBytes + ringSlots * ringSlotBytes;

/**
 * The minimum segment size, which leaves space for a few records after the header and the ring of
 * recent syncs.
 */
export const segmentBytesMin = recordsOffset + 4096;
