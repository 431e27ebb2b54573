// Reads and evaluates a data directory without modifying it. Recovery acts on the result, and
// `check` reports it.
import { bootNumber, type LogIndex, type Membership, term } from '../../../base/index.ts';
import type { Entry, Position, SnapshotMeta } from '../../../core/raft/index.ts';
import type { Disk } from '../../../io/interfaces/index.ts';
import { findUnsupportedVersion } from '../../../protocol/index.ts';
import { dataDirNames } from '../format/layout.ts';
import { findMostUpToDate, isAtLeastAsUpToDate } from '../format/position.ts';
import type { SavedState } from '../hard-state.ts';
import type { Identity } from '../identity.ts';
import { listSegments, type Segment, type SegmentGap } from '../segments.ts';
import { listSnapshots, type SnapshotList, type StoredSnapshot } from '../snapshot-list.ts';
import { CorruptError, dataLostError, unknownContentsError } from './corrupt.ts';
import {
  checkOwner,
  chooseSnapshot,
  entriesAfter,
  noSnapshot,
  readCommitted,
  readLog,
  type ScannedLog,
} from './recovery.ts';

export type ExaminedDataDir = {
  readonly segmentFiles: readonly (Segment | SegmentGap)[];
  readonly snapshots: SnapshotList;
  readonly scannedLog: ScannedLog;
  /** The snapshot that the log continues from. Has index 0 if there is none. */
  readonly snapshot: SnapshotMeta;
  /** Snapshots that do not belong to this log. */
  readonly unrelatedSnapshots: readonly StoredSnapshot[];
  /** See `RecoveredState.replayThrough`. */
  readonly replayThrough: SnapshotMeta | undefined;
  /** Consecutive entries that follow `replayThrough`, or else `snapshot`. */
  readonly entries: readonly Entry[];
  /** See `RecoveredState.commitIndex`. */
  readonly commitIndex: LogIndex | undefined;
  /** A position that the node may have acknowledged but can no longer read. */
  readonly suspect: Position | null;
};

/** Stands in for a lost state file. No log contradicts it. */
export const unknownState: SavedState = {
  term: term(Number.MAX_SAFE_INTEGER),
  votedFor: null,
  boot: bootNumber(0),
  suspect: null,
};

type ExamineOptions = {
  readonly segmentFiles?: readonly (Segment | SegmentGap)[];
  /** Beyond about this many bytes, committed entries are left on disk. Default: all are loaded. */
  readonly loadedBytesMax?: number | undefined;
};

/** @throws CorruptError if the directory cannot be used under this node's id or by this release. */
export async function examineDataDir(
  disk: Disk,
  identity: Identity,
  state: SavedState,
  { segmentFiles: chosenSegments, loadedBytesMax = Infinity }: ExamineOptions = {},
): Promise<ExaminedDataDir> {
  const segmentFiles = chosenSegments ?? (await listSegments(disk));
  checkOwner(segmentFiles, identity);
  const snapshots = await listSnapshots(disk, identity.nodeId);
  const { intact, damaged } = snapshots;
  const latestConfirmed =
    intact.findLast(({ isConfirmedByLog }) => isConfirmedByLog)?.meta ?? noSnapshot;
  const waiting = intact.filter(
    (candidate) => !candidate.isConfirmedByLog && candidate.meta.index > latestConfirmed.index,
  );
  const cover = { latestConfirmed, unconfirmedSnapshots: waiting.map(({ meta }) => meta) };
  const committed = await readCommitted(disk, segmentFiles);
  const retention = committed && { committed, bytesMax: loadedBytesMax };
  const scannedLog = await readLog(disk, segmentFiles, cover, retention);
  const { chosen, unrelatedSnapshots } = chooseSnapshot(intact, scannedLog.replay);
  const snapshot = chosen?.meta ?? noSnapshot;
  const readable = entriesAfter(snapshot, scannedLog, damaged.at(-1)?.error.damage ?? null);
  const entries = readable.filter(({ index }) => index <= (scannedLog.truncatedTo?.index ?? index));
  const { extent, firstEntryIndex, notableEntries } = scannedLog.replay;
  const dropped = notableEntries.filter(({ index }) => index > snapshot.index);
  let replayThrough: SnapshotMeta | undefined;
  if (committed !== null && extent.contains(snapshot) && firstEntryIndex > snapshot.index + 1) {
    const [first, second] = entries;
    // Damage has taken the entry that showed the dropped ones to be committed.
    if (first === undefined || second === undefined || !extent.contains(committed))
      return examineDataDir(disk, identity, state, { segmentFiles });
    checkVersions([...dropped, first]);
    replayThrough = describeLogAt(first, [...dropped, first], snapshot);
    entries.shift();
  }
  if (chosen === null) await checkValuesAreLogged(disk, scannedLog);
  checkTerm(scannedLog, state);
  checkVersions(entries);
  const end = entries.at(-1) ?? snapshot;
  const evidence = findMostUpToDate([
    state.suspect,
    scannedLog.suspect,
    findSnapshotConflict(snapshot, scannedLog),
  ]);
  const suspect = evidence === null || isAtLeastAsUpToDate(end, evidence) ? null : evidence;
  const lastCommitted = entries.findLast(
    ({ index, term }) => index === committed?.index && term === committed.term,
  );
  return {
    segmentFiles,
    snapshots,
    scannedLog,
    snapshot,
    unrelatedSnapshots,
    replayThrough,
    entries,
    commitIndex: lastCommitted?.index,
    suspect,
  };
}

/** Returns what a snapshot at `entry` would record. `entries` has the memberships since `snapshot`. */
function describeLogAt(
  { index, term, time }: Entry,
  entries: readonly Entry[],
  snapshot: SnapshotMeta,
): SnapshotMeta {
  const latest = entries.findLast((entry) => entry.kind === 'membership');
  if (latest === undefined) return { ...snapshot, index, term, time };
  const membershipAt = { index: latest.index, term: latest.term };
  return { index, term, time, membership: latest.membership, membershipAt };
}

/**
 * A start without a snapshot deletes all value files and writes them again from the log. If whole
 * segments are unusable, a missing snapshot may have covered them, and the files are the only copy.
 */
async function checkValuesAreLogged(
  disk: Disk,
  { damage, unusableSegments }: ScannedLog,
): Promise<void> {
  if (damage === null || unusableSegments.length === 0) return;
  if ((await disk.list(dataDirNames.values)).length > 0)
    throw dataLostError(damage, 'part of the log is lost and no snapshot covers it');
}

/** The identity file records a new behaviour version only after its entry has been applied. */
function checkVersions(entries: readonly Entry[]): void {
  for (const entry of entries) {
    const version = findUnsupportedVersion(entry);
    if (version === null) continue;
    const reason = `entry ${entry.index} starts behaviour version ${version}`;
    throw unknownContentsError(dataDirNames.log, reason);
  }
}

/**
 * Detects a log that extends beyond its snapshot but lacks the snapshot's position, which means
 * that earlier records were lost. The entries are then unusable. Returns the log's last position in
 * that case, since the node may have acknowledged it.
 */
function findSnapshotConflict(
  snapshot: Position,
  { replay: { extent } }: ScannedLog,
): Position | null {
  return extent.contains(snapshot) || isAtLeastAsUpToDate(snapshot, extent.lastPosition)
    ? null
    : extent.lastPosition;
}

/**
 * An entry with a term above the current term means that a durable term, and possibly a vote, was
 * lost.
 */
function checkTerm({ replay }: ScannedLog, { term }: SavedState): void {
  if (replay.lastTerm <= term) return;
  throw dataLostError(
    {
      file: dataDirNames.hardState,
      offset: 0,
      expected: `a term of at least ${replay.lastTerm}, to match the log`,
      found: `${term}`,
    },
    'the term and vote of this node are lost',
  );
}

/**
 * Returns the latest membership that is still readable, even in a corrupt directory. It is empty if
 * there is none.
 */
export async function readLatestMembership(
  disk: Disk,
  identity: Identity,
): Promise<{ readonly membership: Membership }> {
  try {
    const { entries, replayThrough, snapshot } = await examineDataDir(
      disk,
      identity,
      unknownState,
      { loadedBytesMax: 0 },
    );
    const newest = entries.findLast(({ kind }) => kind === 'membership');
    return newest?.kind === 'membership' ? newest : (replayThrough ?? snapshot);
  } catch (error) {
    if (!(error instanceof CorruptError)) throw error;
    const { intact } = await listSnapshots(disk, identity.nodeId);
    return intact.at(-1)?.meta ?? noSnapshot;
  }
}
