// Reads and evaluates a data directory without modifying it. Recovery acts on the result, and
// `check` reports it.
import { bootNumber, type Membership, term } from '../../../base/index.ts';
import type { Entry, Position, SnapshotMeta } from '../../../core/raft/index.ts';
import type { Disk } from '../../../io/interfaces/index.ts';
import { names } from '../format/layout.ts';
import { furthest, reaches } from '../format/position.ts';
import type { SavedState } from '../hard-state.ts';
import type { Identity } from '../identity.ts';
import { listSegments, type Segment, type SegmentGap } from '../segments.ts';
import { listSnapshots, type SnapshotList, type StoredSnapshot } from '../snapshot-list.ts';
import { CorruptError, dataLostError } from './corrupt.ts';
import {
  checkOwner,
  chooseSnapshot,
  entriesAfter,
  type LogImage,
  noSnapshot,
  readLog,
} from './recovery.ts';

export type ExaminedDataDir = {
  readonly places: readonly (Segment | SegmentGap)[];
  readonly snapshots: SnapshotList;
  readonly image: LogImage;
  /** The snapshot that the log continues from. Has index 0 if there is none. */
  readonly snapshot: SnapshotMeta;
  /** Snapshots that do not belong to this log. */
  readonly unwanted: readonly StoredSnapshot[];
  /** Consecutive entries after the snapshot. */
  readonly entries: readonly Entry[];
  /** A position that the node may have acknowledged but can no longer read. */
  readonly suspect: Position | null;
};

/** @throws CorruptError if the directory cannot be used under this node's id or by this release. */
export async function examine(
  disk: Disk,
  identity: Identity,
  state: SavedState,
): Promise<ExaminedDataDir> {
  const places = await listSegments(disk);
  checkOwner(places, identity);
  const snapshots = await listSnapshots(disk, identity.nodeId);
  const { held, damaged } = snapshots;
  const through = held.findLast(({ confirmed }) => confirmed)?.meta ?? noSnapshot;
  const waiting = held.filter(
    (candidate) => !candidate.confirmed && candidate.meta.index > through.index,
  );
  const cover = { through, waiting: waiting.map(({ meta }) => meta) };
  const image = await readLog(disk, places, cover);
  const { chosen, unwanted } = chooseSnapshot(held, image.replay);
  const snapshot = chosen?.meta ?? noSnapshot;
  const readable = entriesAfter(snapshot, image, damaged.at(-1)?.error.damage ?? null);
  const entries = readable.filter(({ index }) => index <= (image.truncatedTo?.index ?? index));
  checkTerm(image, state);
  const end = entries.at(-1) ?? snapshot;
  const evidence = furthest([state.suspect, image.suspect, findSnapshotConflict(snapshot, image)]);
  const suspect = evidence === null || reaches(end, evidence) ? null : evidence;
  return { places, snapshots, image, snapshot, unwanted, entries, suspect };
}

/**
 * Detects a log that extends beyond its snapshot but lacks the snapshot's position, which means
 * that earlier records were lost. The entries are then unusable. Returns the log's last position in
 * that case, since the node may have acknowledged it.
 */
function findSnapshotConflict(
  snapshot: Position,
  { replay: { extent } }: LogImage,
): Position | null {
  return extent.contains(snapshot) || reaches(snapshot, extent.last) ? null : extent.last;
}

/**
 * An entry with a term above the current term means that a durable term, and possibly a vote, was
 * lost.
 */
function checkTerm({ replay }: LogImage, { term }: SavedState): void {
  if (replay.lastTerm <= term) return;
  throw dataLostError(
    {
      file: names.hardState,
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
  const state: SavedState = {
    term: term(Number.MAX_SAFE_INTEGER),
    votedFor: null,
    boot: bootNumber(0),
    suspect: null,
  };
  try {
    const { entries, snapshot } = await examine(disk, identity, state);
    const newest = entries.findLast(({ kind }) => kind === 'membership');
    return newest?.kind === 'membership' ? newest : snapshot;
  } catch (error) {
    if (!(error instanceof CorruptError)) throw error;
    const { held } = await listSnapshots(disk, identity.nodeId);
    return held.at(-1)?.meta ?? noSnapshot;
  }
}
