// Skips corruption in a range that a snapshot covers. No data is lost if the records after it can
// be verified.
import { logIndex, term } from '../../../base/index.ts';
import type { Position } from '../../../core/raft/index.ts';
import type { ReadableFile } from '../../../io/interfaces/index.ts';
import { commitKind, entryKind, restartKind, truncateKind } from '../format/record.ts';
import { readRing } from '../format/segment-header.ts';
import type { Segment } from '../segments.ts';
import { CorruptError } from './corrupt.ts';
import { Replay } from './replay.ts';
import type { ChainEnd, SegmentScanner, StrayRecord, SyncMark } from './segment-scanner.ts';

export type SalvageResult = {
  readonly replay: Replay;
  readonly end: ChainEnd;
  /** The offset at which reading resumed. */
  readonly resumedAt: number;
};

/** The positions covered by intact snapshots. */
export type SnapshotCoverage = {
  /**
   * The latest snapshot whose position was in the log when it was finished. Has index 0 if there is
   * none.
   */
  readonly through: Position;
  /**
   * Complete snapshots received from a leader. Each is valid only if a record in the log shows that
   * the log was restarted from it.
   */
  readonly waiting: readonly Position[];
};

/**
 * A point from which the checksum chain can be followed, and the last log position at that point.
 */
type ResumePoint = {
  readonly start: SyncMark;
  readonly position: Position;
  readonly base: Position;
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
  chainEnd: ChainEnd,
  cover: SnapshotCoverage,
  next: Segment | null,
): Promise<SalvageResult | null> {
  const { through, waiting } = cover;
  if (through.index === 0 && waiting.length === 0) return null;
  const ring = await readRing(file, segment.seed);
  const { mark, broken } = chainEnd;
  if (broken === null && next === null && ring.every(({ sync }) => sync <= mark.sync)) return null;
  let last: ResumePoint | null = null;
  for await (const record of scanner.findStrayRecords(mark.offset, mark.sync + 1)) {
    last = toResumePoint(record, segment, cover) ?? last;
  }
  if (last === null) return null;
  const { start, position, base } = last;
  const isKnown = (at: SyncMark): boolean =>
    ring.some(({ sync, checksum }) => sync === at.sync && checksum === at.chain);
  const replay = new Replay(position, base, logIndex(Math.max(position.index, through.index)));
  let isVerified = isKnown(start);
  try {
    const end = await scanner.followChain(start, (records, at) => {
      for (const record of records) replay.apply(record, segment.path);
      isVerified ||= isKnown(at);
    });
    isVerified ||=
      next !== null &&
      next.header.previousSync === end.mark.sync &&
      next.header.previousChecksum === end.mark.chain;
    return isVerified ? { replay, end, resumedAt: start.offset } : null;
  } catch (error) {
    // The following records contradict this starting point, so it is not valid.
    if (error instanceof CorruptError) return null;
    throw error;
  }
}

function toResumePoint(
  record: StrayRecord,
  { header }: Segment,
  { through, waiting }: SnapshotCoverage,
): ResumePoint | null {
  const { kind, index, term: recordTerm, sync, checksum, previous } = record;
  const after: SyncMark = {
    offset: record.end,
    sync: kind === commitKind ? sync : sync - 1,
    chain: checksum,
  };
  if (kind === entryKind && index === through.index + 1) {
    const before: SyncMark = { offset: record.at, sync: sync - 1, chain: previous };
    return { start: before, position: through, base: header.base };
  }
  const position = positionAfter(record);
  if (
    kind === restartKind &&
    waiting.some((snapshot) => snapshot.index === index && snapshot.term === recordTerm)
  ) {
    return { start: after, position, base: position };
  }
  if (position.index > through.index) return null;
  if (position.index === through.index && position.term !== through.term) return null;
  return { start: after, position, base: kind === restartKind ? position : header.base };
}

/** Returns the last log position after this record is applied. */
const positionAfter = ({ kind, index, term: recordTerm }: StrayRecord): Position => ({
  index: logIndex(kind === truncateKind ? Math.max(0, index - 1) : index),
  term: term(recordTerm),
});
