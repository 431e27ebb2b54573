// Checks a data directory for an operator. Uses the same code as recovery, but modifies nothing.
import { anyIndex, getAdvice, type Lineage } from '../../../base/index.ts';
import type { Position } from '../../../core/raft/index.ts';
import type { Disk } from '../../../io/interfaces/index.ts';
import { describeChange, openExisting, withFile } from '../files.ts';
import { dataDirNames, tailCopyPath } from '../format/layout.ts';
import { readHardState, type SavedState } from '../hard-state.ts';
import { HistoryFile } from '../history-file.ts';
import { type Identity, readIdentity } from '../identity.ts';
import { IntentFile } from '../intent.ts';
import { type RejoinNote, readRejoinNote } from '../rejoin.ts';
import { readSeedVote } from '../seed-vote.ts';
import { isGap, listSegments } from '../segments.ts';
import { listSnapshots, type StoredSnapshot } from '../snapshot-list.ts';
import { findBootHistoryDamage, readRevertRecord } from '../starts.ts';
import { rejectUnfinishedMove } from '../unmerged.ts';
import { wasDataDirUsed } from '../used.ts';
import { checkValues } from './check-values.ts';
import { CorruptError, type Damage, isLaterRelease, rejoinAsNewAdvice } from './corrupt.ts';
import { type ExaminedDataDir, examineDataDir } from './examine.ts';
import { canRebuild } from './rebuild.ts';
import { readTailCopy, withTailRewritten } from './rewrite-tail.ts';
import { describeSoleVoterLoss, hasDataAside, rejectRebuilt } from './start-rules.ts';

/**
 * `sound`: intact. `damaged`: a node can still start. `unusable`: a node cannot start under this
 * id.
 */
export type DataDirVerdict = 'sound' | 'damaged' | 'unusable';

export type DataDirProblem = Damage & {
  /** Whether a node can still start despite this problem. */
  readonly verdict: Exclude<DataDirVerdict, 'sound'>;
  /** The consequence and the recommended action. */
  readonly means: string;
};

export type SegmentReport = {
  readonly path: string;
  readonly bytes: number;
  /** The last log position before this segment, or `null` if the header is unreadable. */
  readonly from: Position | null;
  /** The last log position at the end of this segment, or `null` if it is unknown. */
  readonly to: Position | null;
};

export type SnapshotReport = Position & {
  readonly path: string;
  readonly bytes: number;
  /**
   * True if the snapshot is known to belong to this log: the log contained its position or was
   * restarted from it.
   */
  readonly vouched: boolean;
};

export type DataDirReport = {
  readonly folder: string;
  readonly verdict: DataDirVerdict;
  readonly nodeId: string | null;
  readonly clusterName: string | null;
  readonly lineage: Lineage | null;
  /**
   * The node's saved state: its term, vote, boot number, and any position that it may have
   * acknowledged but can no longer read.
   */
  readonly vows: SavedState | null;
  /** The last readable position, or `null` if the log could not be examined. */
  readonly last: Position | null;
  /** True if a member has shown that the directory is reverted, or has run in a copy of the cluster. The name is a key of `--json`. */
  readonly isOutdated: boolean;
  readonly segments: readonly SegmentReport[];
  readonly snapshots: readonly SnapshotReport[];
  readonly rejoin: RejoinNote | null;
  /**
   * Paths of the directory's earlier contents and of copies of corrupt files, retained for
   * diagnosis.
   */
  readonly aside: readonly string[];
  readonly damagedCopies: readonly string[];
  readonly problems: readonly DataDirProblem[];
  /** How to continue if the directory is unusable and no other member has its data. */
  readonly remedy: string | null;
};

/**
 * Reads everything that recovery would read. No node may be using the directory.
 *
 * @throws ERR_DISK_FAILED on an I/O error.
 */
export async function checkDataDir(disk: Disk): Promise<DataDirReport> {
  const problems: DataDirProblem[] = [];
  const attempt = async <T>(run: () => Promise<T>): Promise<T | null> => {
    try {
      return await run();
    } catch (error) {
      if (!(error instanceof CorruptError)) throw error;
      problems.push({ ...error.damage, verdict: 'unusable', means: error.advice });
      return null;
    }
  };
  const identity = await attempt(() => readIdentity(disk));
  await new IntentFile(disk).permit('start');
  await rejectUnfinishedMove(disk);
  const rejoin = await attempt(() => readRejoinNote(disk));
  const known = identity !== null || problems.length > 0;
  if (!known && rejoin === null)
    await attempt(async () => problems.push(await missingIdentityProblem(disk)));
  const hardState = identity && (await attempt(() => readHardState(disk, identity.nodeId)));
  if (hardState?.otherSlotDamage)
    problems.push({ ...hardState.otherSlotDamage, ...singleSlotDamage });
  const state = hardState?.latestSlot.state ?? null;
  const again = await attempt(() => readTailCopy(disk));
  if (again !== null) problems.push(interruptedStartProblem(again));
  const asAtStart =
    again === null || typeof again === 'string' ? disk : withTailRewritten(disk, again);
  const examined =
    identity &&
    state &&
    (await attempt(() => examineDataDir(asAtStart, identity, state, { loadedBytesMax: 0 })));
  if (identity !== null && examined !== null) {
    await attempt(async () =>
      problems.push(...(await listRefusals(disk, identity, examined, rejoin))),
    );
    problems.push(...listProblems(examined), ...(await listMinorProblems(disk, identity)));
  }
  const segments = (await attempt(() => segmentReports(disk, examined))) ?? [];
  const snapshots =
    examined?.snapshots ?? (await attempt(() => listSnapshots(disk, identity?.nodeId ?? null)));
  if (examined === null) {
    for (const { error } of snapshots?.damaged ?? []) {
      problems.push({ ...error.damage, verdict: 'unusable', means: error.advice });
    }
  }
  const latest = snapshots?.intact.findLast(
    ({ meta }) => meta.index === (examined?.snapshot ?? meta).index,
  );
  const loadEntries = async () =>
    examined && identity && state ? (await examineDataDir(asAtStart, identity, state)).entries : [];
  if (latest !== undefined) problems.push(...(await checkValues(disk, latest.path, loadEntries)));
  // The search for a remedy reads files that an earlier problem has hidden.
  const remedy =
    worstVerdict(problems) === 'unusable' ? await attempt(() => findRemedy(disk, problems)) : null;
  return {
    folder: disk.name,
    verdict: worstVerdict(problems),
    nodeId: identity?.nodeId ?? null,
    clusterName: identity?.clusterName ?? null,
    lineage: identity?.lineage ?? null,
    vows: state && { ...state, suspect: examined?.suspect ?? state.suspect },
    last: examined && getLastPosition(examined),
    isOutdated: (await attempt(() => readRevertRecord(disk)))?.isReverted === true,
    segments,
    snapshots: (snapshots?.intact ?? []).map((snapshot) => snapshotReport(snapshot, examined)),
    rejoin,
    aside: (await disk.list(dataDirNames.aside)).map((name) => `${dataDirNames.aside}/${name}`),
    damagedCopies: (await disk.list(dataDirNames.damaged)).map(
      (name) => `${dataDirNames.damaged}/${name}`,
    ),
    problems: deduplicate(problems),
    remedy,
  };
}

async function findRemedy(disk: Disk, problems: readonly DataDirProblem[]): Promise<string | null> {
  if (problems.some(isLaterRelease) || !(await wasDataDirUsed(disk))) return null;
  return getAdvice('doozerd').recoverLastCopy(disk.name, await canRebuild(disk));
}

/** Returns or throws the reasons for which a start rejects a readable directory. */
async function listRefusals(
  disk: Disk,
  { nodeId, lineage }: Identity,
  examined: ExaminedDataDir,
  rejoin: RejoinNote | null,
): Promise<DataDirProblem[]> {
  const { scannedLog, suspect } = examined;
  const damage = scannedLog.damage ?? describeChange(dataDirNames.log, 'too few entries');
  rejectRebuilt(examined);
  const loss = describeSoleVoterLoss(nodeId, examined);
  if (loss !== null)
    return [{ ...damage, verdict: 'unusable', means: `${loss}, so it refuses to start` }];
  if (getLastPosition(examined).index > 0 || rejoin !== null) return [];
  const means = 'the node has no data and knows no member, so it starts only with --join or --seed';
  if (suspect !== null) return [{ ...damage, verdict: 'unusable', means }];
  if (lineage !== null) return [];
  await readSeedVote(disk);
  return (await hasDataAside(disk))
    ? [{ ...describeChange(dataDirNames.rejoin, 'no file'), verdict: 'unusable', means }]
    : [];
}

/** Checks the files without which a node starts. */
async function listMinorProblems(disk: Disk, { lineage }: Identity): Promise<DataDirProblem[]> {
  const problems: DataDirProblem[] = [];
  const starts = await findBootHistoryDamage(disk);
  if (starts !== null) {
    const means = 'no data is lost; the next start rewrites the file';
    problems.push({ ...describeChange(dataDirNames.starts, starts), verdict: 'damaged', means });
  }
  const history = lineage && (await new HistoryFile(disk).verify(lineage));
  if (history !== null) {
    const means = 'no current data is lost; the node starts with fewer past revisions';
    problems.push({ ...history, verdict: 'damaged', means });
  }
  return problems;
}

const singleSlotDamage = {
  verdict: 'damaged',
  means: 'the other slot is intact, so nothing is lost; the next start rewrites both',
} as const;

const interruptedStartProblem = (again: object | string): DataDirProblem => ({
  file: tailCopyPath,
  offset: 0,
  expected: 'no file',
  found: typeof again === 'string' ? again : 'a copy of the end of the log',
  verdict: 'damaged',
  means:
    typeof again === 'string'
      ? 'a start was interrupted and its copy of the end of the log is damaged; any data loss is detected in the log itself, and the next start removes the copy'
      : 'a start was interrupted while rewriting the end of the log; nothing is lost; start the node to complete the rewrite',
});

async function missingIdentityProblem(disk: Disk): Promise<DataDirProblem> {
  const used = await wasDataDirUsed(disk);
  return {
    file: dataDirNames.identity,
    offset: 0,
    expected: 'the identity of a node',
    found: 'no file',
    verdict: 'unusable',
    means: used
      ? `this directory was used by a node, but its identity file is missing: restore "${dataDirNames.identity}"; otherwise ${rejoinAsNewAdvice}`
      : 'this is not a data directory, or no node has ever started in it',
  };
}

function listProblems({ scannedLog, snapshots, suspect }: ExaminedDataDir): DataDirProblem[] {
  const { snapshotCoveredDamage, damage, nonZeroEndOffset, lastSyncMark, lastSegment } = scannedLog;
  const problems: DataDirProblem[] = snapshotCoveredDamage.map(({ resumeOffset: _, ...place }) => ({
    ...place,
    verdict: 'damaged',
    means: 'a snapshot covers this range, so nothing is lost; the next compaction removes it',
  }));
  for (const { error } of snapshots.damaged) {
    const means = 'the log covers this snapshot; the next start moves it to "damaged"';
    problems.push({ ...error.damage, verdict: 'damaged', means });
  }
  if (damage !== null) {
    const isKnown = scannedLog.suspect === null || suspect === null;
    const means = isKnown ? knownEndAdvice : formatSuspectAdvice(suspect);
    problems.push({ ...damage, verdict: 'damaged', means });
  } else if (nonZeroEndOffset > lastSyncMark.offset) {
    problems.push({
      file: lastSegment.path,
      offset: lastSyncMark.offset,
      expected: 'zeros after the end of the log',
      found: `${nonZeroEndOffset - lastSyncMark.offset} bytes of an incomplete sync`,
      verdict: 'damaged',
      means: 'a crash interrupted a write that was never acknowledged; the next start truncates it',
    });
  }
  // `anyIndex` records that a peer took the directory for a reverted one. Its files are intact.
  if (suspect !== null && suspect.index !== anyIndex && scannedLog.suspect === null) {
    problems.push({
      file: dataDirNames.hardState,
      offset: 0,
      expected: `a log that reaches index ${suspect.index} of term ${suspect.term}`,
      found: `a log that ends at index ${scannedLog.replay.extent.lastPosition.index}`,
      verdict: 'damaged',
      means: formatSuspectAdvice(suspect),
    });
  }
  return problems;
}

const knownEndAdvice =
  'the end of the log is known from other records, so nothing is lost; the next start repairs it';

const formatSuspectAdvice = ({ index, term }: Position): string =>
  `some durable entries up to index ${index} of term ${term} are unreadable; the node can start, but cannot lead or acknowledge them until its peers have restored them`;

const getLastPosition = ({ entries, snapshot }: ExaminedDataDir): Position => {
  const { index, term } = entries.at(-1) ?? snapshot;
  return { index, term };
};

async function segmentReports(
  disk: Disk,
  examined: ExaminedDataDir | null,
): Promise<SegmentReport[]> {
  const segmentFiles = examined?.segmentFiles ?? (await listSegments(disk));
  const reports: SegmentReport[] = [];
  for (const [i, place] of segmentFiles.entries()) {
    if (isGap(place) && !place.exists) continue;
    const next = segmentFiles[i + 1];
    const isLast = examined?.scannedLog.lastSegment === place;
    reports.push({
      path: place.path,
      bytes: await getFileSize(disk, place.path),
      from: isGap(place) ? null : place.header.previousPosition,
      to: isLast
        ? (examined?.scannedLog.replay.extent.lastPosition ?? null)
        : next === undefined || isGap(next)
          ? null
          : next.header.previousPosition,
    });
  }
  return reports;
}

function snapshotReport(
  snapshot: StoredSnapshot,
  examined: ExaminedDataDir | null,
): SnapshotReport {
  const { path, meta, isConfirmedByLog, fileBytes } = snapshot;
  const vouched =
    examined === null ? isConfirmedByLog : !examined.unrelatedSnapshots.includes(snapshot);
  return { path, index: meta.index, term: meta.term, vouched, bytes: fileBytes };
}

const getFileSize = async (disk: Disk, path: string): Promise<number> =>
  withFile(await openExisting(disk, path, 'read'), (file) => file.size());

const worstVerdict = (problems: readonly DataDirProblem[]): DataDirVerdict =>
  problems.some(({ verdict }) => verdict === 'unusable')
    ? 'unusable'
    : problems.length > 0
      ? 'damaged'
      : 'sound';

/**
 * Removes repeated reports of the same finding at the same file offset. Keeps the first, which is
 * the most severe.
 */
function deduplicate(problems: readonly DataDirProblem[]): DataDirProblem[] {
  const seen = new Set<string>();
  return problems.filter(({ file, offset, found: examined }) => {
    const key = `${file}\n${offset}\n${examined}`;
    if (seen.has(key)) return false;
    seen.add(key);
    return true;
  });
}
