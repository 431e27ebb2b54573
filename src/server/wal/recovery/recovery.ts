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
import { decodeEntry } from '../../../protocol/index.ts';
import { openExisting, withFile } from '../files.ts';
import { names, recordsOffset } from '../format/layout.ts';
import { furthest, reaches } from '../format/position.ts';
import { readRing } from '../format/segment-header.ts';
import type { Identity } from '../identity.ts';
import { isGap, type Segment, type SegmentGap } from '../segments.ts';
import type { StoredSnapshot } from '../snapshot-list.ts';
import { SparseIndex } from '../sparse-index.ts';
import {
  type CorruptError,
  corruptError,
  type Damage,
  dataLostError,
  decodeVerified,
  unknownContentsError,
} from './corrupt.ts';
import { Replay } from './replay.ts';
import { type SnapshotCoverage, salvage } from './salvage.ts';
import { type ChainEnd, SegmentScanner, type SyncMark } from './segment-scanner.ts';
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
export type CoveredDamage = Damage & {
  /** The offset at which reading resumed, or `null` if no part of the file is needed. */
  readonly resumedAt: number | null;
};

/** The readable part of the log, and the corruption found while reading it. */
export type LogImage = {
  readonly replay: Replay;
  /** The segment in which the log ends. `mark` is the end within that segment. */
  readonly last: Segment;
  readonly mark: SyncMark;
  /** The file offset at which the records of the last sync start. */
  readonly lastFrom: number;
  /** The segments up to and including `last`. */
  readonly segments: readonly Segment[];
  /**
   * The number of leading segments that were skipped. A snapshot covers them, so only log readers
   * need them.
   */
  readonly old: number;
  readonly stretches: SparseIndex;
  /** The files after `last`, which contain no usable data. */
  readonly unusable: readonly (Segment | SegmentGap)[];
  /** Files before a gap in the segment sequence. A snapshot covers them. */
  readonly dead: readonly string[];
  readonly covered: readonly CoveredDamage[];
  /**
   * The end of the non-zero bytes in `last`. The bytes between `mark` and this offset are unusable.
   */
  readonly dirtyTo: number;
  /**
   * The numbers of the syncs that are listed in the segment's ring of recent syncs but whose
   * records are unreadable.
   */
  readonly staleSyncs: readonly number[];
  /** Where and why reading stopped, unless it stopped at unwritten space. */
  readonly broken: ChainEnd['broken'];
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
  cover: SnapshotCoverage,
): Promise<LogImage> {
  const { through } = cover;
  const end = segmentFiles.at(-1);
  if (end === undefined) throw missingLogError();
  // The last segment contains the latest acknowledged entries. Without it, there is no way to tell
  // how far the log reached.
  if (isGap(end))
    throw dataLostError(end.damage, 'the end of the log, including acknowledged entries, is lost');
  // All surviving entries after `through` were written after a segment that started at or before
  // `through`, so reading can start at the last such segment.
  const found = segmentFiles.findLastIndex(
    (segmentFile) => !isGap(segmentFile) && segmentFile.header.previous.index <= through.index,
  );
  const startAt = Math.max(0, found);
  const first = segmentFiles[startAt];
  assert(first !== undefined, 'the log must have a segment');
  if (isGap(first)) throw dataLostError(first.damage, 'part of the log is lost');
  const covered: CoveredDamage[] = segmentFiles
    .slice(0, startAt)
    .filter(isGap)
    .map(({ damage }) => ({ ...damage, resumedAt: null }));
  const firstContiguous =
    segmentFiles.findLastIndex((segmentFile, i) => i < startAt && isGap(segmentFile)) + 1;
  const old = segmentFiles
    .slice(firstContiguous, startAt)
    .filter((segmentFile): segmentFile is Segment => !isGap(segmentFile));
  const stretches = new SparseIndex();
  for (const [i, segment] of old.entries()) {
    stretches.addClosed(segment, (old[i + 1] ?? first).header.previous);
  }
  const { previous, base, previousSync, previousChecksum } = first.header;
  let replay = new Replay(previous, base, through.index);
  let mark: SyncMark = { offset: recordsOffset, sync: previousSync, chain: previousChecksum };
  for (let at = startAt; ; at++) {
    const segment = segmentFiles[at];
    assert(segment !== undefined && !isGap(segment), 'reading must continue in a readable segment');
    const after = segmentFiles[at + 1];
    const next = after === undefined || isGap(after) ? null : after;
    const start = { ...mark, offset: recordsOffset };
    stretches.begin(segment, start, replay.extent.last);
    const read = await readSegment({ disk, cover, stretches }, segment, next, start, replay);
    if (read.damage !== null) covered.push(read.damage);
    ({ replay } = read);
    const { end: ended } = read;
    mark = ended.mark;
    if (follows(next, mark, replay)) continue;
    const before = segmentFiles.slice(0, firstContiguous);
    return finishImage(disk, through, {
      replay,
      last: segment,
      mark,
      lastFrom: ended.lastFrom,
      segments: segmentFiles
        .slice(firstContiguous, at + 1)
        .filter((segmentFile): segmentFile is Segment => !isGap(segmentFile)),
      old: old.length,
      stretches,
      unusable: segmentFiles.slice(at + 1),
      dead: before
        .filter((segmentFile) => !isGap(segmentFile) || segmentFile.exists)
        .map(({ path }) => path),
      covered,
      broken: ended.broken,
    });
  }
}

/**
 * Returns true if `next` starts exactly where reading stopped. A segment is only started once
 * everything before it is durable, so a mismatch means that data was lost.
 */
const follows = (next: Segment | null, mark: SyncMark, { extent }: Replay): boolean =>
  next !== null &&
  next.header.previousSync === mark.sync &&
  next.header.previousChecksum === mark.chain &&
  next.header.previous.index === extent.last.index;

type SegmentReadResult = {
  readonly replay: Replay;
  readonly end: ChainEnd;
  readonly damage: CoveredDamage | null;
};

type ReadingDeps = {
  readonly disk: Disk;
  readonly cover: SnapshotCoverage;
  readonly stretches: SparseIndex;
};

/** Follows the checksum chain through `segment`, skipping corruption that a snapshot covers. */
async function readSegment(
  { disk, cover, stretches }: ReadingDeps,
  segment: Segment,
  next: Segment | null,
  start: SyncMark,
  replay: Replay,
): Promise<SegmentReadResult> {
  return withFile(await openExisting(disk, segment.path, 'read'), async (opened) => {
    const file = new ErrorMaskingFile(opened);
    const scanner = new SegmentScanner(file, await file.size(), segment.seed);
    const end = await scanner.followChain(start, (records, mark) => {
      for (const record of records) replay.apply(record, segment.path);
      stretches.addSync(records, mark, replay.extent.last);
    });
    const salvaged = follows(next, end.mark, replay)
      ? null
      : await salvage(file, scanner, segment, end, cover, next);
    if (salvaged === null) return { replay, end, damage: null };
    const damage = {
      file: segment.path,
      offset: end.broken?.offset ?? end.mark.offset,
      expected: `a record of sync ${end.mark.sync + 1}`,
      found: file.badAt === null ? (end.broken?.reason ?? 'zeros') : unreadable,
      resumedAt: salvaged.resumedAt,
    };
    stretches.clear();
    stretches.synced(salvaged.end.mark, salvaged.replay.extent.last);
    return { replay: salvaged.replay, end: salvaged.end, damage };
  });
}

/** Determines whether the data after the readable end is a torn write or was once durable. */
async function finishImage(
  disk: Disk,
  through: Position,
  image: Omit<LogImage, 'dirtyTo' | 'staleSyncs' | 'suspect' | 'truncatedTo' | 'damage'>,
): Promise<LogImage> {
  const { last, mark, broken, unusable } = image;
  const unread = mark.sync + 1;
  const { ring, dirtyTo, badAt } = await withFile(
    await openExisting(disk, last.path, 'read'),
    async (opened) => {
      const file = new ErrorMaskingFile(opened);
      const ring = (await readRing(file, last.seed)).filter(({ sync }) => sync >= unread);
      return { ring, dirtyTo: await findNonZeroEnd(file, mark.offset), badAt: file.badAt };
    },
  );
  const bad = findReadErrorAfterEnd(last, badAt, unusable);
  if (bad !== undefined) throw dataLostError(bad, 'some data of this node is lost');
  const traces: SyncEvidence[] = [...ring];
  for (const segmentFile of unusable) {
    if (isGap(segmentFile)) continue;
    const { previous, previousSync } = segmentFile.header;
    const file = await openExisting(disk, segmentFile.path, 'read');
    traces.push({ sync: previousSync, last: previous });
    traces.push(...(await withFile(file, () => readRing(file, segmentFile.seed))));
  }
  const [after] = unusable;
  const isGone = broken === null && after !== undefined && isGap(after);
  const damage = isGone
    ? after.damage
    : {
        file: last.path,
        offset: broken?.offset ?? mark.offset,
        expected: `sync ${unread}, which other records refer to`,
        found: broken?.reason ?? 'no records',
      };
  return {
    ...image,
    dirtyTo,
    staleSyncs: ring.map(({ sync }) => sync),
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
    const bytes = await file.read(at, Math.min(chunkBytes, size - at));
    let used = bytes.length;
    while (used > 0 && bytes[used - 1] === 0) used--;
    if (used > 0) end = at + used;
  }
  return end;
}

/**
 * The last log position after a sync, as recorded in a segment's ring of recent syncs or in a
 * segment header.
 */
type SyncEvidence = { readonly sync: number; readonly last: Position };

/**
 * Infers how the unreadable records changed the log, from the positions that were recorded for
 * their syncs.
 */
function inferLoss(
  { replay: { extent }, mark }: Pick<LogImage, 'replay' | 'mark'>,
  traces: readonly SyncEvidence[],
  through: Position,
): Pick<LogImage, 'truncatedTo' | 'suspect'> {
  const suspect = furthest(traces.map((trace) => trace.last));
  const [first, ...others] = traces;
  if (suspect === null || first === undefined) return { truncatedTo: null, suspect: null };
  const { last } = extent;
  if (!reaches(last, suspect)) return { truncatedTo: null, suspect };
  const newest = others.reduce(
    (latest, candidate) => (candidate.sync > latest.sync ? candidate : latest),
    first,
  );
  // Two logs that contain an entry with the same index and term are identical up to it (R5). The
  // resulting log is therefore fully known, and everything after it was truncated (D2).
  const isKnown =
    newest.sync >= mark.sync && newest.last.index >= through.index && extent.contains(newest.last);
  if (isKnown) {
    return { truncatedTo: newest.last.index < last.index ? newest.last : null, suspect: null };
  }
  // A later leader replaced the tail with entries from earlier terms. The readable tail is either
  // the replaced one or, if a power failure lost the replacement, the last one acknowledged. The
  // node cannot tell which until it receives an entry from a later term.
  return { truncatedTo: null, suspect: { index: nextIndex(last.index), term: last.term } };
}

/**
 * Returns the latest snapshot that belongs to this log, and the snapshots that do not belong to it.
 */
export function chooseSnapshot(
  held: readonly StoredSnapshot[],
  replay: Replay,
): { readonly chosen: StoredSnapshot | null; readonly unwanted: readonly StoredSnapshot[] } {
  const belongsToLog = ({ meta, confirmed }: StoredSnapshot): boolean =>
    confirmed ||
    (meta.index === replay.base.index && meta.term === replay.base.term) ||
    replay.extent.contains(meta);
  const chosen = held.findLast(belongsToLog) ?? null;
  // A snapshot from a leader is ignored if it arrived completely but the log was never restarted
  // from it.
  return { chosen, unwanted: held.filter((snapshot) => !belongsToLog(snapshot)) };
}

/**
 * Returns the entries after the snapshot. `damaged` describes a newer, corrupt snapshot, if there
 * is one.
 *
 * @throws CorruptError if entries are missing between the snapshot and the start of the log.
 */
export function entriesAfter(
  snapshot: SnapshotMeta,
  image: LogImage,
  damaged: Damage | null,
): Entry[] {
  const { replay, last } = image;
  const { floor } = replay.extent;
  if (floor.index > snapshot.index) {
    const damage = {
      file: image.segments[0]?.path ?? last.path,
      offset: 0,
      expected: `a log that starts at index ${snapshot.index + 1}, after the latest intact snapshot`,
      found: `a log that starts at index ${floor.index + 1}`,
    };
    throw dataLostError(damaged ?? damage, 'some data of this node is lost');
  }
  // The log ends before the snapshot or diverges from it, so none of its entries follow the
  // snapshot.
  if (!replay.extent.contains(snapshot)) return [];
  const skip = snapshot.index + 1 - replay.bodiesFrom;
  assert(
    skip >= 0 || replay.bodies.length === 0,
    'the entries after a snapshot must be consecutive',
  );
  return replay.bodies.slice(Math.max(0, skip)).map((body, i) => {
    const entry = decodeVerified(names.log, () => decodeEntry(body));
    const index = logIndex(snapshot.index + 1 + i);
    if (entry.index === index && entry.term === replay.extent.termAt(index)) return entry;
    const reason = `record ${index} contains entry ${entry.index} of term ${entry.term}`;
    throw unknownContentsError(names.log, reason);
  });
}

/** @throws ERR_DISK_CORRUPT when a segment belongs to another node. */
export function checkOwner(
  segmentFiles: readonly (Segment | SegmentGap)[],
  identity: Identity,
): void {
  for (const segmentFile of segmentFiles) {
    if (isGap(segmentFile)) continue;
    const { header, path } = segmentFile;
    const { nodeId, lineage } = header;
    const wrongNode = nodeId !== identity.nodeId;
    const wrongCluster =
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
    { file: names.log, offset: 0, expected: 'a segment', found: 'none' },
    'the log, including acknowledged entries, is lost',
  );
