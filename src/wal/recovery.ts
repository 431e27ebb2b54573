// What a restart finds. Reading decides first and changes nothing; what cannot be read is then noted
// durably, before anything that shows it is cleared away.
import { assert, emptyMembership, logIndex, nextIndex, noTerm, noTime } from '../base/index.ts';
import type { Disk, ReadableFile } from '../ports/index.ts';
import { decodeEntry } from '../protocol/index.ts';
import type { Entry, Position, SnapshotMeta } from '../raft/index.ts';
import {
  type CorruptError,
  corrupt,
  type Damage,
  decodeVerified,
  lost,
  unknownContents,
} from './corrupt.ts';
import { openExisting, withFile } from './files.ts';
import type { Identity } from './identity.ts';
import { names, recordsFrom } from './layout.ts';

import { furthest, reaches } from './position.ts';
import { Replay } from './replay.ts';
import { type Cover, salvage } from './salvage.ts';
import { type ChainEnd, type Mark, Scanner } from './scanner.ts';
import { readRing } from './segment.ts';
import { type Gap, isGap, type Segment } from './segments.ts';
import type { HeldSnapshot } from './snapshot-list.ts';
import { Stretches } from './stretches.ts';
import { PatchedFile, unreadable } from './unreadable.ts';

const pieceBytes = 1024 * 1024;

const origin: Position = { index: logIndex(0), term: noTerm };

/** What stands in for a snapshot where there is none. */
export const noSnapshot: SnapshotMeta = {
  ...origin,
  time: noTime,
  membership: emptyMembership,
  membershipAt: origin,
};

/** Damage that does no harm: a snapshot stands for what cannot be read. */
export type CoveredDamage = Damage & {
  /** The first byte that could be taken for good again; `null`: nothing of the file is needed. */
  readonly resumedAt: number | null;
};

/** The log as it can be shown. */
export type LogImage = {
  readonly replay: Replay;
  /** The segment in which the log ends, and where in it. */
  readonly last: Segment;
  readonly mark: Mark;
  /** Where the last sync begins. */
  readonly lastFrom: number;
  /** Segments up to and with `last`. */
  readonly segments: readonly Segment[];
  /** How many of them, from the first on, were not read: a snapshot covers them, and only readers want them. */
  readonly old: number;
  readonly stretches: Stretches;
  /** Files after `last`: they hold nothing that can be used. */
  readonly unusable: readonly (Segment | Gap)[];
  /** Files before `segments`, with a gap in between: a snapshot covers them. */
  readonly dead: readonly string[];
  readonly covered: readonly CoveredDamage[];
  /** Where the bytes in `last` end that are not zero: those after `mark` are of no use. */
  readonly dirtyTo: number;
  /** Ring slots of syncs that cannot be shown. */
  readonly staleSyncs: readonly number[];
  /** Where reading stopped and why, if not at a blank. */
  readonly broken: ChainEnd['broken'];
  /** The first thing that is missing or cannot be read, though there is evidence of it. */
  readonly damage: Damage | null;
  /** What cannot be read left the log here, which it holds: it truncated. `null`: not so. */
  readonly truncatedTo: Position | null;
  readonly suspect: Position | null;
};

/**
 * Reads the log from the newest place that leaves out nothing after the newest sound snapshot that the
 * log held as it was finished.
 *
 * @throws CorruptError where not even the evidence of what was promised can be read.
 */
export async function readLog(
  disk: Disk,
  places: readonly (Segment | Gap)[],
  cover: Cover,
): Promise<LogImage> {
  const { through } = cover;
  const end = places.at(-1);
  if (end === undefined) throw noLog();
  // The newest promises stand in the last segment: without it nobody can say what they were.
  if (isGap(end))
    throw lost(end.damage, 'the end of the log, and what was promised there, is lost');
  // All that is left of the log after `through` was written after a segment that began at or
  // before it: so reading may begin with the last such one.
  const found = places.findLastIndex(
    (place) => !isGap(place) && place.header.previous.index <= through.index,
  );
  const startAt = Math.max(0, found);
  const first = places[startAt];
  assert(first !== undefined, 'a log has a segment');
  if (isGap(first)) throw lost(first.damage, 'a part of the log is lost');
  const covered: CoveredDamage[] = places
    .slice(0, startAt)
    .filter(isGap)
    .map(({ damage }) => ({ ...damage, resumedAt: null }));
  const begins = places.findLastIndex((place, i) => i < startAt && isGap(place)) + 1;
  const old = places.slice(begins, startAt).filter((place): place is Segment => !isGap(place));
  const stretches = new Stretches();
  for (const [i, segment] of old.entries()) {
    stretches.addClosed(segment, (old[i + 1] ?? first).header.previous);
  }
  const { previous, base, previousSync, previousChecksum } = first.header;
  let replay = new Replay(previous, base, through.index);
  let mark: Mark = { offset: recordsFrom, sync: previousSync, chain: previousChecksum };
  for (let at = startAt; ; at++) {
    const segment = places[at];
    assert(segment !== undefined && !isGap(segment), 'reading goes on in a segment');
    const after = places[at + 1];
    const next = after === undefined || isGap(after) ? null : after;
    const start = { ...mark, offset: recordsFrom };
    stretches.begin(segment, start, replay.extent.last);
    const read = await readSegment({ disk, cover, stretches }, segment, next, start, replay);
    if (read.damage !== null) covered.push(read.damage);
    ({ replay } = read);
    const { end: ended } = read;
    mark = ended.mark;
    if (follows(next, mark, replay)) continue;
    const before = places.slice(0, begins);
    return finishImage(disk, through, {
      replay,
      last: segment,
      mark,
      lastFrom: ended.lastFrom,
      segments: places.slice(begins, at + 1).filter((place): place is Segment => !isGap(place)),
      old: old.length,
      stretches,
      unusable: places.slice(at + 1),
      dead: before.filter((place) => !isGap(place) || place.isThere).map(({ path }) => path),
      covered,
      broken: ended.broken,
    });
  }
}

/** A segment is begun once everything before it is durable: if the two do not fit, that is lost. */
const follows = (next: Segment | null, mark: Mark, { extent }: Replay): boolean =>
  next !== null &&
  next.header.previousSync === mark.sync &&
  next.header.previousChecksum === mark.chain &&
  next.header.previous.index === extent.last.index;

type ReadSegment = {
  readonly replay: Replay;
  readonly end: ChainEnd;
  readonly damage: CoveredDamage | null;
};

type ReadingParts = {
  readonly disk: Disk;
  readonly cover: Cover;
  readonly stretches: Stretches;
};

/** Follows the chain through `segment`, and around damage where a snapshot covers it. */
async function readSegment(
  { disk, cover, stretches }: ReadingParts,
  segment: Segment,
  next: Segment | null,
  start: Mark,
  replay: Replay,
): Promise<ReadSegment> {
  return withFile(await openExisting(disk, segment.path, 'read'), async (opened) => {
    const file = new PatchedFile(opened);
    const scanner = new Scanner(file, await file.size(), segment.seed);
    const end = await scanner.chain(start, (records, mark) => {
      for (const record of records) replay.take(record, segment.path);
      stretches.take(records, mark, replay.extent.last);
    });
    const saved = follows(next, end.mark, replay)
      ? null
      : await salvage(file, scanner, segment, end, cover, next);
    if (saved === null) return { replay, end, damage: null };
    const damage = {
      file: segment.path,
      offset: end.broken?.offset ?? end.mark.offset,
      expected: `a record of sync ${end.mark.sync + 1}`,
      found: file.badAt === null ? (end.broken?.reason ?? 'zeros') : unreadable,
      resumedAt: saved.resumedAt,
    };
    stretches.forget();
    stretches.synced(saved.end.mark, saved.replay.extent.last);
    return { replay: saved.replay, end: saved.end, damage };
  });
}

/** Is what comes after the end torn, or is there evidence that it was whole once? */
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
      const file = new PatchedFile(opened);
      const ring = (await readRing(file, last.seed)).filter(({ sync }) => sync >= unread);
      return { ring, dirtyTo: await endOfBytes(file, mark.offset), badAt: file.badAt };
    },
  );
  const bad = unreadableBehind(last, badAt, unusable);
  if (bad !== undefined) throw lost(bad, 'a part of what this node held is lost');
  const traces: Trace[] = [...ring];
  for (const place of unusable) {
    if (isGap(place)) continue;
    const { previous, previousSync } = place.header;
    const file = await openExisting(disk, place.path, 'read');
    traces.push({ sync: previousSync, last: previous });
    traces.push(...(await withFile(file, () => readRing(file, place.seed))));
  }
  const [after] = unusable;
  const isGone = broken === null && after !== undefined && isGap(after);
  const damage = isGone
    ? after.damage
    : {
        file: last.path,
        offset: broken?.offset ?? mark.offset,
        expected: `sync ${unread}, of which there is other evidence`,
        found: broken?.reason ?? 'nothing where its records were',
      };
  return {
    ...image,
    dirtyTo,
    staleSyncs: ring.map(({ sync }) => sync),
    damage: traces.length === 0 ? null : damage,
    ...lostAfter(image, traces, through),
  };
}

/**
 * Other damage behind the end is cleared away, since it stays. What the disk may read one day is not: it may be all that
 * is left of what was acknowledged.
 */
function unreadableBehind(
  last: Segment,
  badAt: number | null,
  unusable: readonly (Segment | Gap)[],
): Damage | undefined {
  if (badAt !== null) {
    return { file: last.path, offset: badAt, expected: 'the end of the log', found: unreadable };
  }
  const damages = unusable.filter(isGap).map(({ damage }) => damage);
  return damages.find(({ found }) => found === unreadable);
}

/** Where the bytes end that are not zero; `from`: all are, from there on. */
async function endOfBytes(file: ReadableFile, from: number): Promise<number> {
  const size = await file.size();
  let end = from;
  for (let at = from; at < size; at += pieceBytes) {
    const bytes = await file.read(at, Math.min(pieceBytes, size - at));
    let used = bytes.length;
    while (used > 0 && bytes[used - 1] === 0) used--;
    if (used > 0) end = at + used;
  }
  return end;
}

/** Where a sync left the log, by other evidence than its records. */
type Trace = { readonly sync: number; readonly last: Position };

/** What the syncs that cannot be read did to the log. */
function lostAfter(
  { replay: { extent }, mark }: Pick<LogImage, 'replay' | 'mark'>,
  traces: readonly Trace[],
  through: Position,
): Pick<LogImage, 'truncatedTo' | 'suspect'> {
  const suspect = furthest(traces.map((trace) => trace.last));
  const [first, ...others] = traces;
  if (suspect === null || first === undefined) return { truncatedTo: null, suspect: null };
  const { last } = extent;
  if (!reaches(last, suspect)) return { truncatedTo: null, suspect };
  const newest = others.reduce((most, one) => (one.sync > most.sync ? one : most), first);
  // Two logs that hold an entry of one index and term agree up to there (R5): so what was left is known
  // whole, and what comes after it was truncated (D2).
  const isKnown =
    newest.sync >= mark.sync && newest.last.index >= through.index && extent.holds(newest.last);
  if (isKnown) {
    return { truncatedTo: newest.last.index < last.index ? newest.last : null, suspect: null };
  }
  // A later leader replaced the end by entries of earlier terms than it had. What is shown may be that
  // old end, or the newest that was promised, if a power cut took the replacement: only an entry of a later
  // term than all of it ends the doubt.
  return { truncatedTo: null, suspect: { index: nextIndex(last.index), term: last.term } };
}

/** The newest snapshot that belongs to this log, and those that belong to nothing. */
export function chooseSnapshot(
  held: readonly HeldSnapshot[],
  replay: Replay,
): { readonly chosen: HeldSnapshot | null; readonly unwanted: readonly HeldSnapshot[] } {
  const belongs = ({ meta, confirmed }: HeldSnapshot): boolean =>
    confirmed ||
    (meta.index === replay.base.index && meta.term === replay.base.term) ||
    replay.extent.holds(meta);
  const chosen = held.findLast(belongs) ?? null;
  // One from a leader that came whole, while the log was never restarted from it: as if it had not.
  return { chosen, unwanted: held.filter((snapshot) => !belongs(snapshot)) };
}

/**
 * The entries after the snapshot. `damaged`: what is wrong with a newer snapshot, if there is one.
 *
 * @throws CorruptError when some between are not there.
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
      expected: `a log that begins at index ${snapshot.index + 1}, after the newest whole snapshot`,
      found: `one that begins at ${floor.index + 1}`,
    };
    throw lost(damaged ?? damage, 'a part of what this node held is lost');
  }
  // The log ends before the snapshot, or went another way than it: what is after it is not of it.
  if (!replay.extent.holds(snapshot)) return [];
  const skip = snapshot.index + 1 - replay.bodiesFrom;
  assert(skip >= 0 || replay.bodies.length === 0, 'entries after a snapshot leave no gap');
  return replay.bodies.slice(Math.max(0, skip)).map((body, i) => {
    const entry = decodeVerified(names.log, () => decodeEntry(body));
    const index = logIndex(snapshot.index + 1 + i);
    if (entry.index === index && entry.term === replay.extent.termAt(index)) return entry;
    const reason = `record ${index} holds entry ${entry.index} of term ${entry.term}`;
    throw unknownContents(names.log, reason);
  });
}

/** @throws ERR_DISK_CORRUPT when a segment belongs to another node. */
export function checkOwner(places: readonly (Segment | Gap)[], identity: Identity): void {
  for (const place of places) {
    if (isGap(place)) continue;
    const { header, path } = place;
    const { nodeId, lineage } = header;
    const wrongNode = nodeId !== identity.nodeId;
    const wrongCluster =
      lineage !== null &&
      identity.lineage !== null &&
      lineage.clusterId !== identity.lineage.clusterId;
    if (!wrongNode && !wrongCluster) continue;
    const name = (id: string, cluster: string | undefined) =>
      `a log of node ${id} in cluster ${cluster ?? 'unknown'}`;
    throw corrupt({
      file: path,
      offset: 0,
      expected: name(identity.nodeId, identity.lineage?.clusterId),
      found: name(nodeId, lineage?.clusterId),
    });
  }
}

const noLog = (): CorruptError =>
  lost(
    { file: names.log, offset: 0, expected: 'a segment', found: 'none' },
    'the log, and what was promised in it, is lost',
  );
