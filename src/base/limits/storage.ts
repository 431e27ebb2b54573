// Limits of the data directory: its lock, the log, snapshots and free space.
import { kib, mib } from './units.ts';

export const storageLimits = {
  /** Values of at least this size may be kept on disk only. A reference to a smaller one saves little. */
  diskValueBytesMin: 256,
  /**
   * The most memory for recently written or read values that are also on disk. A node with less data
   * than this keeps all values in memory.
   */
  valueCacheBytes: 64 * mib,
  /**
   * The size of a value file is a 32nd of all of them, within these bounds, so that their number
   * grows only with the logarithm of the data.
   */
  valueFileBytesMin: 32 * mib,
  valueFileBytesMax: 1024 * mib,
  /** Values that are close together are read with one call of at most this size. */
  mergedReadBytesMax: 512 * kib,
  /** Such a call includes gaps of up to this size, which cost about as much as another call. */
  mergedReadGapBytesMax: 16 * kib,
  /** A deleted value file stays open this long, for requests that still read an older state. */
  valueFileGraceMs: 30_000,
  /** Replaces `valueFileGraceMs` while disk space is short, and then applies to slow readers too. */
  shortSpaceGraceMs: 2000,
  /** How long a read waits for the repair of a damaged value before it fails. */
  valueRepairWaitMs: 2000,
  /** How often a node checks that its value files exist and have their length. */
  valueFileCheckMs: 3000,
  /** The values that a node loads ahead of one command. The command pauses for any further ones. */
  applyValueBytesMax: 4 * mib,
  /** Diverged states that a node saves for inspection. Further ones are not saved. */
  divergedStatesMax: 4,
  /** Files in `damaged/`. Further ones are not saved. */
  damagedFilesMax: 8,
  /** Copies in `aside/` that a node retains although the cluster has all their data. */
  redundantCopiesMax: 1,
  /** Redundant files in `aside/` and `damaged/` may take this share of the free disk space. */
  leftoverPercentMax: 10,
  leftoverCheckMs: 5000,
  /** Log bytes retained in memory and on disk before the latest snapshot, for lagging followers. */
  catchUpLogBytes: 8 * mib,
  /** A restarted node reads its log in chunks of this size, or `catchUpLogBytes` if that is less. */
  replayChunkBytes: 4 * mib,
  /** A node writes a snapshot after this many log bytes. */
  snapshotEveryBytes: 64 * mib,
  /** When a burst of writes ends, a log of this size is replaced by a snapshot, to speed up a restart. */
  burstLogBytesMin: 16 * mib,
  /** A node with a small tree writes a snapshot after this many changes, which a restart replays in about a second. */
  replayChangesMin: 10_000,
  /** Such a snapshot starts at least this long after the previous one, so that it hardly slows a busy node. */
  replaySnapshotGapMs: 5000,
  /**
   * An alarm is raised if syncs of the log repeatedly take this long. A leader sends no heartbeat
   * during a sync, so two such syncs plus the heartbeat interval add up to the shortest election
   * timeout.
   */
  slowSyncMs: 200,
  /**
   * The holder of a data directory lock verifies and renews it every `lockRenewMs`, and writes only
   * within `lockValidMs` of verifying it. Another process takes over after `lockStaleMs` without a
   * renewal, then waits `lockSettleMs` for the old holder to stop writing.
   */
  lockRenewMs: 500,
  lockValidMs: 1500,
  lockStaleMs: 4000,
  lockSettleMs: 3000,
  /** The size of a WAL segment. */
  segmentBytes: 64 * mib,
  /** While the log's syncs have at least this mean size, it avoids filling new segments with zeros. */
  largeSyncBytes: 32 * kib,
  /** The default and maximum of `--log-kept`: extra log that a node retains for followers and feed readers. */
  logReadableBytes: 1024 * mib,
  logReadableBytesMax: 1024 * 1024 * mib,
  /**
   * Space reserved in the data directory for the next segment or a snapshot when the disk fills up.
   */
  diskReserveBytes: 8 * mib,
  /** Space reserved for a start on a full disk. */
  startReserveBytes: mib,
  /** Preallocation leaves this much free for the lock and other small files. */
  smallFilesBytes: 256 * kib,
  /**
   * A leader rejects `set` requests when its free disk space falls below `diskLowBytes`, and
   * accepts them again once the space reaches `diskClearBytes`.
   */
  diskLowBytes: 4 * mib,
  diskClearBytes: 12 * mib,
  /** The alarm `disk-low` is raised below this much free space, which is two log segments. */
  diskAlarmBytes: 128 * mib,
  /** How often free disk space is checked. */
  diskCheckMs: 1000,
  /**
   * How often a leader with a full disk retries transferring leadership to a voter with free space.
   */
  diskTransferMs: 30_000,
  /** The delay before retrying a snapshot that ran out of disk space. */
  diskRetryMs: 5000,
  /** How often a running node verifies that its files still exist and are complete. */
  fileCheckMs: 2000,
  /** A damaged file that is not rewritten after this time raises an alarm. */
  fileRepairMs: 20_000,
  /** The part of `stopMs` for which a stopping node waits for repairs. It then reports a failure. */
  stopRepairMs: 5000,
  /** The scrubber reads old segments and snapshots in chunks of this size, pausing after each. */
  scrubSliceBytes: 64 * kib,
  scrubPauseMs: 20,
  /** The delay between scrub passes. */
  scrubPassIntervalMs: 600_000,
  /** How many of its most recent starts a node records in its data directory. */
  startsKept: 32,
  /** How often a running node persists a heartbeat and then announces it to its peers. */
  startHeartbeatMs: 10_000,
  /**
   * Once a majority is reachable, a starting node waits this long for the remaining members to
   * report what they know about its previous starts.
   */
  startConfirmMs: 1000,
  /**
   * After it learns of a revert, a node discards no entry until it has followed a leader for this
   * long. The histories have met by then, and the outvoted one has been set aside.
   */
  revertSettleMs: 60_000,
  /**
   * The most unconfirmed entries that a restarted node examines, which it does without yielding. With
   * more of them, it serves no local read until it has a leader.
   */
  unconfirmedEntriesMax: 10_000,
  /** Time spent encoding a snapshot before yielding to the event loop. */
  snapshotSliceMs: 2,
} as const;
