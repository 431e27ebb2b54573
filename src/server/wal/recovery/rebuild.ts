// Replaces a lost identity, state file or end of the log, so that a new epoch can start from the rest.
import { bootNumber, parseNodeId, term } from '../../../base/index.ts';
import type { Position } from '../../../core/raft/index.ts';
import type { Disk, Logger } from '../../../io/interfaces/index.ts';
import { openExisting, withFile, writeAtomically } from '../files.ts';
import { dataDirNames, tailCopyPath } from '../format/layout.ts';
import { readLayout } from '../format/snapshot-format.ts';
import { readHardState, replaceHardState, type SavedState } from '../hard-state.ts';
import { encodeIdentity, type Identity, readIdentity } from '../identity.ts';
import {
  createFirstSegment,
  isGap,
  listSegments,
  type Segment,
  type SegmentGap,
  writeNextMarker,
} from '../segments.ts';
import { listSnapshots } from '../snapshot-list.ts';
import { readBootHistory } from '../starts.ts';
import { isDamageError } from './corrupt.ts';
import { moveToDamaged } from './damaged.ts';
import { examineDataDir, unknownState } from './examine.ts';
import { rebuiltIndex } from './start-rules.ts';

type SegmentFiles = readonly (Segment | SegmentGap)[];

type Remains = {
  readonly identity: Identity;
  readonly isIdentityLost: boolean;
  readonly state: SavedState | null;
  readonly segmentFiles: SegmentFiles;
  /** The number of leading `segmentFiles` to retain. With none, `end` is that of a snapshot. */
  readonly usableCount: number;
  readonly end: Position;
};

/** Returns true if a new epoch could start from the directory. Modifies nothing. */
export const canRebuild = async (disk: Disk): Promise<boolean> =>
  (await findRemains(disk)) !== null;

/** Does nothing if no file is lost, or if too little remains. Can be repeated after a crash. */
export async function rebuildLostFiles(
  deps: { readonly disk: Disk; readonly logger: Logger },
  segmentBytes: number,
): Promise<void> {
  const { disk } = deps;
  const remains = await findRemains(disk);
  if (remains === null) return;
  const { identity, state, segmentFiles, usableCount, end } = remains;
  const isLogLost = usableCount === 0 || usableCount < segmentFiles.length;
  // Record the loss before its evidence is removed.
  if (isLogLost || state === null || state.term < end.term) await recordLoss(disk, remains);
  if (isLogLost) {
    await disk.remove(tailCopyPath);
    for (const { path } of segmentFiles.slice(usableCount))
      if (await disk.exists(path)) await moveToDamaged(disk, path, { mayBeOnlyCopy: true });
    const last = segmentFiles[usableCount - 1];
    if (last === undefined) await createFirstSegment(deps, identity, end, segmentBytes);
    else await writeNextMarker(disk, last.path, null);
  }
  if (remains.isIdentityLost)
    await writeAtomically(disk, dataDirNames.identity, encodeIdentity(identity));
}

async function recordLoss(
  disk: Disk,
  { identity: { nodeId }, state, end }: Remains,
): Promise<void> {
  const { ownStarts } = await readBootHistory(disk, nodeId);
  const latestTerm = term(Math.max(state?.term ?? 0, end.term));
  await replaceHardState(disk, nodeId, {
    term: latestTerm,
    votedFor: nodeId,
    boot: bootNumber(Math.max(state?.boot ?? 1, ...ownStarts.map(({ boot }) => boot))),
    suspect: { index: rebuiltIndex, term: latestTerm },
  });
}

async function findRemains(disk: Disk): Promise<Remains | null> {
  if (await disk.exists(dataDirNames.rejoin)) return null;
  const segmentFiles = await listSegments(disk);
  const stored = await unlessDamaged(readIdentity(disk));
  const identity = stored ?? (await inferIdentity(disk, segmentFiles));
  if (identity === null) return null;
  const log = await findUsableLog(disk, identity, segmentFiles);
  if (log === null || log.end.index === 0) return null;
  const state =
    (await unlessDamaged(readHardState(disk, identity.nodeId)))?.latestSlot.state ?? null;
  return { identity, isIdentityLost: stored === null, state, segmentFiles, ...log };
}

async function findUsableLog(
  disk: Disk,
  identity: Identity,
  segmentFiles: SegmentFiles,
): Promise<Pick<Remains, 'usableCount' | 'end'> | null> {
  const usableCount = segmentFiles.findLastIndex((file) => !isGap(file)) + 1;
  const examined = await unlessDamaged(
    examineDataDir(disk, identity, unknownState, {
      segmentFiles: segmentFiles.slice(0, usableCount),
      loadedBytesMax: 0,
    }),
  );
  if (examined !== null) return { usableCount, end: examined.entries.at(-1) ?? examined.snapshot };
  const end = (await listSnapshots(disk, identity.nodeId)).intact.at(-1)?.meta;
  if (end === undefined) return null;
  // Such a log has another fault, and may still contain later writes.
  const reachesSnapshot = segmentFiles.some(
    (file) => !isGap(file) && file.header.previousPosition.index <= end.index,
  );
  return reachesSnapshot ? null : { usableCount: 0, end };
}

/** Only the tree has the cluster's name, so the caller must add it after replaying the log. */
async function inferIdentity(disk: Disk, segmentFiles: SegmentFiles): Promise<Identity | null> {
  const unnamed = { clusterName: '', lineage: null, behaviourVersion: 0 };
  for (const file of segmentFiles)
    if (!isGap(file)) return { ...unnamed, nodeId: file.header.nodeId };
  const path = (await listSnapshots(disk, null)).intact.at(-1)?.path;
  if (path === undefined) return null;
  const layout = await withFile(await openExisting(disk, path, 'read'), (file) =>
    readLayout(file, path),
  );
  const nodeId = parseNodeId(layout.nodeId);
  return nodeId && { ...unnamed, nodeId };
}

const unlessDamaged = <T>(reading: Promise<T>): Promise<T | null> =>
  reading.catch((error: unknown) => {
    if (isDamageError(error)) return null;
    throw error;
  });
