import type { BootNumber, LogIndex, Term } from '../../base/index.ts';
import type {
  Entry,
  HardState,
  PersistRequest,
  Position,
  SnapshotMeta,
} from '../../core/raft/index.ts';
import type { DiskMaintenance } from './disk-maintenance.ts';

/** The state recovered from disk at startup. All of it is durable. */
export type RecoveredState = {
  /** The last durable term and vote. */
  readonly hardState: HardState;
  /** The boot number of this start, already incremented on disk. */
  readonly bootNumber: BootNumber;
  /** The latest intact snapshot. If there is none, this has index 0 and an empty membership. */
  readonly snapshot: SnapshotMeta;
  /**
   * Set if the entries after the snapshot, up to this one, were left on disk. They are committed, and
   * `LogStore.read` returns them. `entries` is then not empty.
   */
  readonly replayThrough?: SnapshotMeta | undefined;
  /** Consecutive entries that follow `replayThrough`, or else `snapshot`. */
  readonly entries: readonly Entry[];
  /** The last of `entries` that is known to be committed, if any. Later ones may be committed too. */
  readonly commitIndex?: LogIndex | undefined;
  /**
   * A position that the node may have acknowledged but can no longer read from its log, or `null`.
   */
  readonly suspect: Position | null;
};

/** The position after which to read. */
export type LogReadStart = {
  /** The index before the first entry to return. */
  readonly index: LogIndex;
  /** The expected term at `index`, or `null` to accept any. */
  readonly term: Term | null;
};

/**
 * The result of a log read: consecutive entries following the position `after`, as encoded by
 * `encodeEntry`.
 */
export type LogReadResult =
  | { readonly kind: 'entries'; readonly entries: readonly Uint8Array[] }
  /** The requested position is before the start of the log. */
  | { readonly kind: 'compacted' }
  /** The log has a different entry at the requested position. */
  | { readonly kind: 'diverged' };

/**
 * The durable log of one node. It has a single writer, and only `read` may overlap with other
 * calls.
 */
export type LogStore = {
  /**
   * Makes `batch` durable.
   *
   * The write order is: snapshot (as the new base of the log), hard state, truncation, entries.
   * Once the promise resolves, all of it survives a power failure. A single sync covers all
   * entries.
   *
   * @throws ERR_DISK_FAILED on an I/O error. The node must stop, because the state on disk is
   * unknown.
   */
  readonly save: (batch: PersistRequest) => Promise<void>;
  /**
   * Records, without a sync, that the saved entries up to `index` are committed. It must not overlap
   * with `save`. Absent on a node without a disk.
   *
   * @throws ERR_DISK_FAILED, like `save`.
   */
  readonly recordCommit?: (index: LogIndex) => Promise<void>;
  /**
   * Allows the segments up to `through` to be removed. A durable snapshot must cover those entries.
   */
  readonly compact: (through: LogIndex) => Promise<void>;
  /**
   * Reads the entries after `after`, up to and including `through`. Returns about `bytesMax` bytes
   * or a single larger entry, and no entries if `after` is at or beyond `through`.
   *
   * `through` must be both committed and locally durable (Raft's `durableIndex`), because committed
   * entries may still have to replace a stale tail of this log. Reads may run concurrently at any
   * time and never put the log into a failed state. Absent on a node without a disk.
   *
   * @param isReplay  reads in larger steps, and returns whole syncs even if they exceed `bytesMax`.
   */
  readonly read?: (
    after: LogReadStart,
    through: LogIndex,
    bytesMax: number,
    isReplay?: boolean,
  ) => Promise<LogReadResult>;
  /** Estimates the size of the entries between two indexes. Returns `null` if `read` would not find them. */
  readonly estimateBytes?: (after: LogIndex, through: LogIndex) => number | null;
  /** Waits for pending operations and closes the files. No method may be called afterwards. */
  readonly stop: () => Promise<void>;
  /** Disk maintenance. Absent on a node without a disk. */
  readonly diskMaintenance?: DiskMaintenance;
};

/** A snapshot that is being written. It is not visible until `finish`. */
export type SnapshotSink = {
  /**
   * Appends bytes. Calls must not overlap, and the buffer must not be modified until the promise
   * settles.
   */
  readonly write: (bytes: Uint8Array) => Promise<void>;
  /** Syncs the file, renames it and syncs its directory, then removes older snapshots. */
  readonly finish: () => Promise<void>;
  /** Abandons the snapshot and removes the partial data. */
  readonly abort: () => Promise<void>;
};

/**
 * A durable snapshot, open for reading. It stays readable until closed, even if a newer one
 * replaces it.
 */
export type SnapshotSource = {
  /** The log position and membership of the snapshot. */
  readonly meta: SnapshotMeta;
  /** Size of the encoded state. */
  readonly sizeBytes: number;
  /**
   * Reads `length` bytes at `position`, or fewer at the end.
   *
   * @throws ERR_DISK_CORRUPT if the bytes cannot be read.
   */
  readonly read: (position: number, length: number) => Promise<Uint8Array>;
  /** Closes the snapshot. */
  readonly close: () => Promise<void>;
};

/** The durable snapshots of one node. */
export type SnapshotStore = {
  /** Starts writing a snapshot of the state at `meta`. Only one may be written at a time. */
  readonly begin: (meta: SnapshotMeta) => Promise<SnapshotSink>;
  /**
   * Opens the latest durable snapshot in the portable format, which includes all values. Returns
   * `null` if there is none.
   */
  readonly openLatest: () => Promise<SnapshotSource | null>;
  /** Like `openLatest`, but a value may be a reference. Absent on a node without a disk. */
  readonly openStored?: () => Promise<SnapshotSource | null>;
  /** Returns true if the store has no other snapshot than the one at `index`. */
  readonly hasOnly?: (index: LogIndex) => boolean;
  /**
   * Starts saving a diverged state for later diagnosis. The store never uses it as a snapshot.
   * Returns `null` if the limit of such files has been reached. Absent if the store does not
   * support this.
   */
  readonly beginDivergedDump?: (meta: SnapshotMeta) => Promise<SnapshotSink | null>;
};
