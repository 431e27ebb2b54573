// Skips corruption in a range that a snapshot covers. No data is lost if the records after it can
// be verified.
import { logIndex, term } from '../../../base/index.ts';
import type { Position } from '../../../core/raft/index.ts';
import type { ReadableFile } from '../../../io/interfaces/index.ts';
import { commitKind, entryKind, restartKind, truncateKind } from '../format/record.ts';
import { readSyncRing } from '../format/segment-header.ts';
import type { Segment } from '../segments.ts';
import { CorruptError } from './corrupt.ts';
import { RecordReplay } from './replay.ts';
import type { ChecksumChainEnd, SegmentScanner, StrayRecord, SyncMark } from './segment-scanner.ts';

export type SalvageResult = {
  readonly replay: RecordReplay;
  readonly chainEnd: ChecksumChainEnd;
  /** The offset at which reading resumed. */
  readonly resumeOffset: number;
};

/** The positions covered by intact snapshots. */
export type SnapshotCoverage = {
  /**
   * The latest snapshot whose position was in the log when it was finished. Has index 0 if there is
   * none.
   */
  readonly latestConfirmed: Position;
  /**
   * Complete snapshots received from a leader. Each is valid only if a record in the log shows that
   * the log was restarted from it.
   */
  readonly unconfirmedSnapshots: readonly Position[];
};

/**
 * A point from which the checksum chain can be followed, and the last log position at that point.
 */
type ResumePoint = {
  readonly start: SyncMark;
  readonly position: Position;
  readonly restartPosition: Position;
};

/**
 * Resumes reading after a break in the checksum chain. It resumes after the last intact record that
 * leaves the log at or before a snapshot's position or restarts it from a snapshot, or at the entry
 * that follows a snapshot. The snapshot covers everything before that point, and all later entries
 * come after it. Returns `null` if there is no such point, or if neither the segment's ring of
 * recent syncs nor the next segment confirms the chain.
 * A stored value cannot be mistaken for a record. Record checksums are seeded from the segment
 * header, which no value contains, and the chain must match a checksum written elsewhere in the
 * same sync.
 */
export async function salvage(
  file: ReadableFile,
  scanner: SegmentScanner,
  segment: Segment,
  chainEnd: ChecksumChainEnd,
  cover: SnapshotCoverage,
  next: Segment | null,
): Promise<SalvageResult | null> {
  const { latestConfirmed, unconfirmedSnapshots } = cover;
  if (latestConfirmed.index === 0 && unconfirmedSnapshots.length === 0) return null;
  const ring = await readSyncRing(file, segment.checksumSeed);
  const { lastSyncMark, chainBreak } = chainEnd;
  if (
    chainBreak === null &&
    next === null &&
    ring.every(({ syncNumber }) => syncNumber <= lastSyncMark.syncNumber)
  )
    return null;
  let last: ResumePoint | null = null;
  for await (const record of scanner.findStrayRecords(
    lastSyncMark.offset,
    lastSyncMark.syncNumber + 1,
  )) {
    last = toResumePoint(record, segment, cover) ?? last;
  }
  if (last === null) return null;
  const { start, position, restartPosition } = last;
  const isKnown = (at: SyncMark): boolean =>
    ring.some(
      ({ syncNumber, checksum }) => syncNumber === at.syncNumber && checksum === at.chainChecksum,
    );
  const replay = new RecordReplay(
    position,
    restartPosition,
    logIndex(Math.max(position.index, latestConfirmed.index)),
  );
  let isVerified = isKnown(start);
  try {
    const end = await scanner.followChecksumChain(start, (records, at) => {
      for (const record of records) replay.apply(record, segment.path);
      isVerified ||= isKnown(at);
    });
    isVerified ||=
      next !== null &&
      next.header.previousSyncNumber === end.lastSyncMark.syncNumber &&
      next.header.previousChecksum === end.lastSyncMark.chainChecksum;
    return isVerified ? { replay, chainEnd: end, resumeOffset: start.offset } : null;
  } catch (error) {
    // The following records contradict this starting point, so it is not valid.
    if (error instanceof CorruptError) return null;
    throw error;
  }
}

function toResumePoint(
  record: StrayRecord,
  { header }: Segment,
  { latestConfirmed, unconfirmedSnapshots }: SnapshotCoverage,
): ResumePoint | null {
  const { kind, index, term: recordTerm, syncNumber, checksum, previousChecksum } = record;
  const after: SyncMark = {
    offset: record.endOffset,
    syncNumber: kind === commitKind ? syncNumber : syncNumber - 1,
    chainChecksum: checksum,
  };
  if (kind === entryKind && index === latestConfirmed.index + 1) {
    const before: SyncMark = {
      offset: record.offset,
      syncNumber: syncNumber - 1,
      chainChecksum: previousChecksum,
    };
    return { start: before, position: latestConfirmed, restartPosition: header.restartPosition };
  }
  const position = positionAfter(record);
  if (
    kind === restartKind &&
    unconfirmedSnapshots.some(
      (snapshot) => snapshot.index === index && snapshot.term === recordTerm,
    )
  ) {
    return { start: after, position, restartPosition: position };
  }
  if (position.index > latestConfirmed.index) return null;
  if (position.index === latestConfirmed.index && position.term !== latestConfirmed.term)
    return null;
  return {
    start: after,
    position,
    restartPosition: kind === restartKind ? position : header.restartPosition,
  };
}

/** Returns the last log position after this record is applied. */
const positionAfter = ({ kind, index, term: recordTerm }: StrayRecord): Position => ({
  index: logIndex(kind === truncateKind ? Math.max(0, index - 1) : index),
  term: term(recordTerm),
});
