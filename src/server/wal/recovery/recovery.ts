// Reads the log at startup without modifying it. The caller must durably record any data loss
// before `repair` removes the evidence.
import {
  assert,
  emptyMembership,
  logIndex,
  nextIndex,
  noTerm,
  noTime,
} from '../../../base/index.ts';
import type { Entry, Position, SnapshotMeta } from '../../../core/raft/index.ts';
import type { Disk, ReadableFile } from '../../../io/interfaces/index.ts';
import { openExisting, withFile } from '../files.ts';
import { toDataView } from '../format/fields.ts';
import { dataDirNames, recordsOffset } from '../format/layout.ts';
import { findMostUpToDate, isAtLeastAsUpToDate } from '../format/position.ts';
import { readSyncRing } from '../format/segment-header.ts';
import type { Identity } from '../identity.ts';
import { isGap, type Segment, type SegmentGap } from '../segments.ts';
import type { StoredSnapshot } from '../snapshot-list.ts';
import { SparseIndex } from '../sparse-index.ts';
import { type CorruptError, corruptError, type Damage, dataLostError } from './corrupt.ts';
import { RecordReplay, type Retention } from './replay.ts';
import { type SnapshotCoverage, salvage } from './salvage.ts';
import { type ChecksumChainEnd, SegmentScanner, type SyncMark } from './segment-scanner.ts';
import { ErrorMaskingFile, unreadable } from './unreadable.ts';

const chunkBytes = 1024 * 1024;

const origin: Position = { index: logIndex(0), term: noTerm };

/** The placeholder used when there is no snapshot. */
export const noSnapshot: SnapshotMeta = {
  ...origin,
  time: noTime,
  membership: emptyMembership,
  membershipAt: origin,
};

/** Corruption that is harmless because a snapshot covers the unreadable range. */
export type SnapshotCoveredDamage = Damage & {
  /** The offset at which reading resumed, or `null` if no part of the file is needed. */
  readonly resumeOffset: number | null;
};

/** The readable part of the log, and the corruption found while reading it. */
export type ScannedLog = {
  readonly replay: RecordReplay;
  /** The segment in which the log ends. `mark` is the end within that segment. */
  readonly lastSegment: Segment;
  readonly lastSyncMark: SyncMark;
  /** The file offset at which the records of the last sync start. */
  readonly lastSyncOffset: number;
  /** The segments up to and including `last`. */
  readonly segments: readonly Segment[];
  /**
   * The number of leading segments that were skipped. A snapshot covers them, so only log readers
   * need them.
   */
  readonly skippedSegmentCount: number;
  readonly sparseIndex: SparseIndex;
  /** The files after `last`, which contain no usable data. */
  readonly unusableSegments: readonly (Segment | SegmentGap)[];
  /** Files before a gap in the segment sequence. A snapshot covers them. */
  readonly obsoleteSegmentPaths: readonly string[];
  readonly snapshotCoveredDamage: readonly SnapshotCoveredDamage[];
  /**
   * The end of the non-zero bytes in `last`. The bytes between `mark` and this offset are unusable.
   */
  readonly nonZeroEndOffset: number;
  /**
   * The numbers of the syncs that are listed in the segment's ring of recent syncs but whose
   * records are unreadable. A copy of a slot counts as the next sync, whose place it takes.
   */
  readonly unreadableSyncNumbers: readonly number[];
  /** Where and why reading stopped, unless it stopped at unwritten space. */
  readonly chainBreak: ChecksumChainEnd['chainBreak'];
  /** The first missing or unreadable data for which there is evidence that it was written. */
  readonly damage: Damage | null;
  /**
   * If the unreadable records are known to have truncated the log, the position at which it then
   * ended; otherwise `null`.
   */
  readonly truncatedTo: Position | null;
  readonly suspect: Position | null;
};

/**
 * Reads the log, starting at the latest segment that still yields every entry after the latest
 * intact snapshot that belongs to this log.
 * @throws CorruptError if the corruption makes it impossible to tell which entries the node
 * acknowledged.
 */
export async function readLog(
  disk: Disk,
  segmentFiles: readonly (Segment | SegmentGap)[],
  snapshotCoverage: SnapshotCoverage,
  retention: Retention | null,
): Promise<ScannedLog> {
  const { latestConfirmed } = snapshotCoverage;
  const end = segmentFiles.at(-1);
  if (end === undefined) throw missingLogError();
  // The last segment contains the latest acknowledged entries. Without it, there is no way to tell
  // how far the log reached.
  if (isGap(end))
    throw dataLostError(end.damage, 'the end of the log, including acknowledged entries, is lost');
  // All surviving entries after `through` were written after a segment that started at or before
  // `through`, so reading can start at the last such segment.
  const found = segmentFiles.findLastIndex(
    (segmentFile) =>
      !isGap(segmentFile) && segmentFile.header.previousPosition.index <= latestConfirmed.index,
  );
  const startAt = Math.max(0, found);
  const first = segmentFiles[startAt];
  assert(first !== undefined, 'the log must have a segment');
  if (isGap(first)) throw dataLostError(first.damage, 'part of the log is lost');
  const snapshotCoveredDamage: SnapshotCoveredDamage[] = segmentFiles
    .slice(0, startAt)
    .filter(isGap)
    .map(({ damage }) => ({ ...damage, resumeOffset: null }));
  const firstContiguous =
    segmentFiles.findLastIndex((segmentFile, i) => i < startAt && isGap(segmentFile)) + 1;
  const old = segmentFiles
    .slice(firstContiguous, startAt)
    .filter((segmentFile): segmentFile is Segment => !isGap(segmentFile));
  const sparseIndex = new SparseIndex();
  for (const [i, segment] of old.entries()) {
    sparseIndex.addClosedSegment(segment, (old[i + 1] ?? first).header.previousPosition);
  }
  const { previousPosition, restartPosition, previousSyncNumber, previousChecksum } = first.header;
  let replay = new RecordReplay(
    previousPosition,
    restartPosition,
    latestConfirmed.index,
    retention,
  );
  let lastSyncMark: SyncMark = {
    offset: recordsOffset,
    syncNumber: previousSyncNumber,
    chainChecksum: previousChecksum,
  };
  for (let at = startAt; ; at++) {
    const segment = segmentFiles[at];
    assert(segment !== undefined && !isGap(segment), 'reading must continue in a readable segment');
    const after = segmentFiles[at + 1];
    const next = after === undefined || isGap(after) ? null : after;
    const start = { ...lastSyncMark, offset: recordsOffset };
    sparseIndex.beginSegment(segment, start, replay.extent.lastPosition);
    const read = await readSegment(
      { disk, snapshotCoverage, sparseIndex },
      segment,
      next,
      start,
      replay,
    );
    if (read.damage !== null) snapshotCoveredDamage.push(read.damage);
    ({ replay } = read);
    const { chainEnd: ended } = read;
    lastSyncMark = ended.lastSyncMark;
    if (follows(next, lastSyncMark, replay)) continue;
    const before = segmentFiles.slice(0, firstContiguous);
    return finishImage(disk, latestConfirmed, {
      replay,
      lastSegment: segment,
      lastSyncMark,
      lastSyncOffset: ended.lastSyncOffset,
      segments: segmentFiles
        .slice(firstContiguous, at + 1)
        .filter((segmentFile): segmentFile is Segment => !isGap(segmentFile)),
      skippedSegmentCount: old.length,
      sparseIndex,
      unusableSegments: segmentFiles.slice(at + 1),
      obsoleteSegmentPaths: before
        .filter((segmentFile) => !isGap(segmentFile) || segmentFile.exists)
        .map(({ path }) => path),
      snapshotCoveredDamage,
      chainBreak: ended.chainBreak,
    });
  }
}

/** Returns the latest committed position that the ring has recorded, if any. */
export async function readCommitted(
  disk: Disk,
  segmentFiles: readonly (Segment | SegmentGap)[],
): Promise<Position | null> {
  // The last segment may have no sync yet.
  for (const segment of segmentFiles.slice(-2).reverse()) {
    if (isGap(segment)) continue;
    const ring = await withFile(await openExisting(disk, segment.path, 'read'), (file) =>
      readSyncRing(new ErrorMaskingFile(file), segment.checksumSeed),
    );
    const latest = findMostUpToDate(ring.map(({ committed }) => committed ?? null));
    if (latest !== null) return latest;
  }
  return null;
}

/**
 * Returns true if `next` starts exactly where reading stopped. A segment is only started once
 * everything before it is durable, so a mismatch means that data was lost.
 */
const follows = (next: Segment | null, mark: SyncMark, { extent }: RecordReplay): boolean =>
  next !== null &&
  next.header.previousSyncNumber === mark.syncNumber &&
  next.header.previousChecksum === mark.chainChecksum &&
  next.header.previousPosition.index === extent.lastPosition.index;

type SegmentReadResult = {
  readonly replay: RecordReplay;
  readonly chainEnd: ChecksumChainEnd;
  readonly damage: SnapshotCoveredDamage | null;
};

type ReadingDeps = {
  readonly disk: Disk;
  readonly snapshotCoverage: SnapshotCoverage;
  readonly sparseIndex: SparseIndex;
};

/** Follows the checksum chain through `segment`, skipping corruption that a snapshot covers. */
async function readSegment(
  { disk, snapshotCoverage, sparseIndex }: ReadingDeps,
  segment: Segment,
  next: Segment | null,
  start: SyncMark,
  replay: RecordReplay,
): Promise<SegmentReadResult> {
  return withFile(await openExisting(disk, segment.path, 'read'), async (opened) => {
    const file = new ErrorMaskingFile(opened);
    const scanner = new SegmentScanner(file, await file.size(), segment.checksumSeed);
    const chainEnd = await scanner.followChecksumChain(start, (records, mark) => {
      for (const record of records) replay.apply(record, segment.path);
      sparseIndex.addSync(records, mark, replay.extent.lastPosition);
    });
    const salvaged = follows(next, chainEnd.lastSyncMark, replay)
      ? null
      : await salvage(file, scanner, segment, chainEnd, snapshotCoverage, next);
    if (salvaged === null) return { replay, chainEnd, damage: null };
    const damage = {
      file: segment.path,
      offset: chainEnd.chainBreak?.offset ?? chainEnd.lastSyncMark.offset,
      expected: `a record of sync ${chainEnd.lastSyncMark.syncNumber + 1}`,
      found: file.firstErrorOffset === null ? (chainEnd.chainBreak?.reason ?? 'zeros') : unreadable,
      resumeOffset: salvaged.resumeOffset,
    };
    sparseIndex.clear();
    sparseIndex.recordSyncEnd(salvaged.chainEnd.lastSyncMark, salvaged.replay.extent.lastPosition);
    return { replay: salvaged.replay, chainEnd: salvaged.chainEnd, damage };
  });
}

/** Determines whether the data after the readable end is a torn write or was once durable. */
async function finishImage(
  disk: Disk,
  through: Position,
  image: Omit<
    ScannedLog,
    'nonZeroEndOffset' | 'unreadableSyncNumbers' | 'suspect' | 'truncatedTo' | 'damage'
  >,
): Promise<ScannedLog> {
  const { lastSegment, lastSyncMark, chainBreak, unusableSegments } = image;
  const unread = lastSyncMark.syncNumber + 1;
  const {
    ring,
    dirtyTo: nonZeroEndOffset,
    badAt,
  } = await withFile(await openExisting(disk, lastSegment.path, 'read'), async (opened) => {
    const file = new ErrorMaskingFile(opened);
    const ring = (await readSyncRing(file, lastSegment.checksumSeed)).filter(
      ({ syncNumber }) => syncNumber >= unread,
    );
    return {
      ring,
      dirtyTo: await findNonZeroEnd(file, lastSyncMark.offset),
      badAt: file.firstErrorOffset,
    };
  });
  const bad = findReadErrorAfterEnd(lastSegment, badAt, unusableSegments);
  if (bad !== undefined) throw dataLostError(bad, 'some data of this node is lost');
  const traces: SyncEvidence[] = [...ring];
  for (const segmentFile of unusableSegments) {
    if (isGap(segmentFile)) continue;
    const { previousPosition, previousSyncNumber } = segmentFile.header;
    const file = await openExisting(disk, segmentFile.path, 'read');
    traces.push({ syncNumber: previousSyncNumber, lastPosition: previousPosition });
    traces.push(...(await withFile(file, () => readSyncRing(file, segmentFile.checksumSeed))));
  }
  const [after] = unusableSegments;
  const isGone = chainBreak === null && after !== undefined && isGap(after);
  const damage = isGone
    ? after.damage
    : {
        file: lastSegment.path,
        offset: chainBreak?.offset ?? lastSyncMark.offset,
        expected: `sync ${unread}, which other records refer to`,
        found: chainBreak?.reason ?? 'no records',
      };
  return {
    ...image,
    nonZeroEndOffset,
    unreadableSyncNumbers: ring.map(({ syncNumber, isCopy }) =>
      isCopy ? syncNumber + 1 : syncNumber,
    ),
    damage: traces.length === 0 ? null : damage,
    ...inferLoss(image, traces, through),
  };
}

/**
 * Finds a read error after the end of the log. Other corruption there is permanent and gets
 * cleared, but a read error may be temporary, and the data may be the only remaining copy of
 * acknowledged entries.
 */
function findReadErrorAfterEnd(
  last: Segment,
  badAt: number | null,
  unusable: readonly (Segment | SegmentGap)[],
): Damage | undefined {
  if (badAt !== null) {
    return { file: last.path, offset: badAt, expected: 'the end of the log', found: unreadable };
  }
  const damages = unusable.filter(isGap).map(({ damage }) => damage);
  return damages.find(({ found }) => found === unreadable);
}

/** Returns the end of the non-zero bytes, or `from` if there are only zeros after it. */
async function findNonZeroEnd(file: ReadableFile, from: number): Promise<number> {
  const size = await file.size();
  let end = from;
  for (let at = from; at < size; at += chunkBytes) {
    const used = countBytesBeforeZeros(await file.read(at, Math.min(chunkBytes, size - at)));
    if (used > 0) end = at + used;
  }
  return end;
}

function countBytesBeforeZeros(bytes: Uint8Array): number {
  const view = toDataView(bytes);
  let count = bytes.length;
  while (count >= 8 && (view.getInt32(count - 8) | view.getInt32(count - 4)) === 0) count -= 8;
  while (count > 0 && bytes[count - 1] === 0) count--;
  return count;
}

/**
 * The last log position after a sync, as recorded in a segment's ring of recent syncs or in a
 * segment header.
 */
type SyncEvidence = { readonly syncNumber: number; readonly lastPosition: Position };

/**
 * Infers how the unreadable records changed the log, from the positions that were recorded for
 * their syncs.
 */
function inferLoss(
  { replay: { extent }, lastSyncMark }: Pick<ScannedLog, 'replay' | 'lastSyncMark'>,
  traces: readonly SyncEvidence[],
  through: Position,
): Pick<ScannedLog, 'truncatedTo' | 'suspect'> {
  const suspect = findMostUpToDate(traces.map((trace) => trace.lastPosition));
  const [first, ...others] = traces;
  if (suspect === null || first === undefined) return { truncatedTo: null, suspect: null };
  const { lastPosition } = extent;
  if (!isAtLeastAsUpToDate(lastPosition, suspect)) return { truncatedTo: null, suspect };
  const newest = others.reduce(
    (latest, candidate) => (candidate.syncNumber > latest.syncNumber ? candidate : latest),
    first,
  );
  // Two logs that contain an entry with the same index and term are identical up to it (R5). The
  // resulting log is therefore fully known, and everything after it was truncated (D2).
  const isKnown =
    newest.syncNumber >= lastSyncMark.syncNumber &&
    newest.lastPosition.index >= through.index &&
    extent.contains(newest.lastPosition);
  if (isKnown) {
    return {
      truncatedTo: newest.lastPosition.index < lastPosition.index ? newest.lastPosition : null,
      suspect: null,
    };
  }
  // A later leader replaced the tail with entries from earlier terms. The readable tail is either
  // the replaced one or, if a power failure lost the replacement, the last one acknowledged. The
  // node cannot tell which until it receives an entry from a later term.
  return {
    truncatedTo: null,
    suspect: { index: nextIndex(lastPosition.index), term: lastPosition.term },
  };
}

/**
 * Returns the latest snapshot that belongs to this log, and the snapshots that do not belong to it.
 */
export function chooseSnapshot(
  held: readonly StoredSnapshot[],
  replay: RecordReplay,
): {
  readonly chosen: StoredSnapshot | null;
  readonly unrelatedSnapshots: readonly StoredSnapshot[];
} {
  const belongsToLog = ({ meta, isConfirmedByLog }: StoredSnapshot): boolean =>
    isConfirmedByLog ||
    (meta.index === replay.restartPosition.index && meta.term === replay.restartPosition.term) ||
    replay.extent.contains(meta);
  const chosen = held.findLast(belongsToLog) ?? null;
  // A snapshot from a leader is ignored if it arrived completely but the log was never restarted
  // from it.
  return { chosen, unrelatedSnapshots: held.filter((snapshot) => !belongsToLog(snapshot)) };
}

/**
 * Returns the retained entries after the snapshot. `damaged` describes a newer, corrupt snapshot, if there
 * is one.
 *
 * @throws CorruptError if entries are missing between the snapshot and the start of the log.
 */
export function entriesAfter(
  snapshot: SnapshotMeta,
  image: ScannedLog,
  damaged: Damage | null,
): Entry[] {
  const { replay, lastSegment } = image;
  const { earliestPosition } = replay.extent;
  if (earliestPosition.index > snapshot.index) {
    const damage = {
      file: image.segments[0]?.path ?? lastSegment.path,
      offset: 0,
      expected: `a log that starts at index ${snapshot.index + 1}, ${snapshot.index === 0 ? `because "${dataDirNames.snapshots}" has no snapshot` : 'after the latest intact snapshot'}`,
      found: `a log that starts at index ${earliestPosition.index + 1}`,
    };
    throw dataLostError(damaged ?? damage, 'some data of this node is lost');
  }
  // The log ends before the snapshot or diverges from it, so none of its entries follow the
  // snapshot.
  if (!replay.extent.contains(snapshot)) return [];
  return replay.decodeEntries(Math.max(snapshot.index + 1, replay.firstEntryIndex));
}

/** @throws ERR_DISK_CORRUPT when a segment belongs to another node. */
export function checkOwner(
  segmentFiles: readonly (Segment | SegmentGap)[],
  identity: Identity,
): void {
  // A crash of `new-epoch --copy` can leave the original's segments before one without a cluster.
  const ownFrom = segmentFiles.findLastIndex((one) => !isGap(one) && one.header.lineage === null);
  for (const [i, segmentFile] of segmentFiles.entries()) {
    if (isGap(segmentFile)) continue;
    const { header, path } = segmentFile;
    const { nodeId, lineage } = header;
    const wrongNode = nodeId !== identity.nodeId;
    const wrongCluster =
      i > ownFrom &&
      lineage !== null &&
      identity.lineage !== null &&
      lineage.clusterId !== identity.lineage.clusterId;
    if (!wrongNode && !wrongCluster) continue;
    const name = (id: string, cluster: string | undefined) =>
      `a log of node ${id} in cluster ${cluster ?? 'unknown'}`;
    throw corruptError({
      file: path,
      offset: 0,
      expected: name(identity.nodeId, identity.lineage?.clusterId),
      found: name(nodeId, lineage?.clusterId),
    });
  }
}

const missingLogError = (): CorruptError =>
  dataLostError(
    { file: dataDirNames.log, offset: 0, expected: 'a segment', found: 'none' },
    'the log, including acknowledged entries, is lost',
  );
