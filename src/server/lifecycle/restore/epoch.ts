// Recovery from permanent loss of quorum: one data directory continues as the sole voter of a new
// epoch of its cluster, or of an independent copy.
import {
  ClusterError,
  clusterId,
  decodeUtf8,
  isMember,
  type Lineage,
  listVoters,
  type Membership,
  type NodeId,
  sameLineage,
  soleMembership,
} from '../../../base/index.ts';
import { replicaFile } from '../../../core/paths/index.ts';
import { hasQuorum } from '../../../core/raft/index.ts';
import {
  type File,
  fileAt,
  getEpochStart,
  listKeySpacesOnHold,
  type TreeState,
} from '../../../core/tree/index.ts';
import type { Disk, Logger, Random, RecoveredState } from '../../../io/interfaces/index.ts';
import type { ConflictRecord, EpochEnds, KnownEpochs, OwnLog } from '../../backup/index.ts';
import { setDamageMarker } from '../../values/index.ts';
import {
  applyLog,
  openWal,
  previewRecovery,
  type ReplayedLog,
  rebuiltIndex,
  repairFromLog,
  type Wal,
} from '../../wal/index.ts';
import { generateLineageId, saveFirstState } from '../first-state.ts';
import { loadState } from '../recovery.ts';
import { nextEpoch } from './next-epoch.ts';

/** Stands for a replica that has left no record. The node corrects it when it starts. */
const unknownAddress = '127.0.0.1:8046';

export type EpochDeps = {
  readonly disk: Disk;
  readonly random: Random;
  readonly logger: Logger;
  /** Leaves out the startup repairs, which may discard damaged files. `decide` must then refuse. */
  readonly isPreview?: boolean;
  /** How to finish after an interruption, until which no node starts. Absent for a dry run. */
  readonly remedy?: string;
  /**
   * Returns the latest epoch, index and revision known outside this data directory. By default only
   * local information is used. `conflict` is the node's record for its epoch.
   */
  readonly readKnownEpochs?: (
    from: Lineage,
    log: OwnLog,
    conflict: ConflictRecord | null,
  ) => Promise<KnownEpochs>;
  /** Starts an independent cluster with a new id. Do not combine it with `readKnownEpochs`. */
  readonly isCopy?: boolean;
};

/** The contents of a data directory and the effect of starting a new epoch from it. */
export type EpochPlan = {
  readonly nodeId: NodeId;
  /** True if the directory is a replica's. It becomes a member's. */
  readonly isReplica: boolean;
  readonly clusterName: string;
  readonly from: Lineage;
  readonly to: Lineage;
  /** A later epoch in the backup, whose writes are left behind. */
  readonly successor: Lineage | null;
  /** The end of the log. Every entry is kept, including entries that were never acknowledged. */
  readonly lastIndex: number;
  readonly lastTerm: number;
  readonly revisionBefore: number;
  readonly revisionAfter: number;
  /**
   * The position up to which this node may have acknowledged entries that it has lost, or `null` if
   * it lost none.
   */
  readonly lostThrough: { readonly index: number; readonly term: number } | null;
  /** True if the state file or the end of the log was lost, with an unknown number of entries. */
  readonly hasLostFiles: boolean;
  /** The files whose lost values the log reads. One that was written from its lost value is deleted. */
  readonly lostValues: readonly { readonly path: string; readonly isDeleted: boolean }[];
  /** The voters at the end of the log, including this node if it was one. */
  readonly voters: readonly NodeId[];
  /** The other members recorded in the data directory. None of them may still be running. */
  readonly otherMembers: readonly { readonly nodeId: NodeId; readonly address: string }[];
  /** Returns true if these members could elect a leader of the old epoch. */
  readonly isQuorum: (nodeIds: readonly string[]) => boolean;
  /**
   * True if this directory is known to contain every acknowledged write, because the node was part
   * of every majority and lost no entries.
   */
  readonly hasAllAcknowledgedWrites: boolean;
  /** True if a member has shown that the directory is reverted, or has run in a copy of the cluster. */
  readonly isReverted: boolean;
  /**
   * Key spaces that will issue no keys in the new epoch until an operator sets their starting
   * point.
   */
  readonly spacesOnHold: readonly string[];
};

/**
 * Starts a new epoch from the data directory of a stopped node. Opens the directory with the usual
 * startup repairs and passes the plan to `decide`. If `decide` approves, writes a snapshot in which
 * this node is the sole voter.
 *
 * Index and revision jump by `limits.epochJump`, past any value that a lost member may have
 * returned. No lease, session or fencing token is therefore issued twice, and no watch resumes
 * across the gap. A crash leaves either the old epoch or the new one.
 *
 * @throws ERR_LOCKED, ERR_DISK_CORRUPT, ERR_DISK_FAILED; ERR_BAD_ARGUMENT if the directory cannot
 * form a cluster; any error from `decide`.
 */
export async function startEpoch(
  deps: EpochDeps,
  decide: (plan: EpochPlan) => Promise<boolean>,
): Promise<EpochPlan> {
  const wal = await openWal({ ...deps, rebuildsLostFiles: deps.remedy !== undefined });
  let withdrawIntent: (() => Promise<void>) | null = null;
  try {
    const identity = await readOwner(wal);
    const { clusterName: storedName, nodeId } = identity;
    if (deps.remedy !== undefined) withdrawIntent = await markUnfinished(wal, deps.remedy);
    const log = await (deps.isPreview ? previewRecovery(deps.disk, identity) : replayLog(wal));
    const { state: before, placeholderPaths, recovered } = log;
    const membership = lastMemberships(recovered).at(-1) ?? recovered.snapshot.membership;
    const isReplica = await wal.isReplica();
    const from = requireLineage(before, isReplica || isMember(membership, nodeId));
    // A rebuilt identity has no name yet.
    const clusterName = storedName || before.name;
    if (storedName === '' && !deps.isPreview)
      await wal.updateIdentity({
        clusterName,
        lineage: from,
        behaviourVersion: before.behaviourVersion,
      });
    const id = generateLineageId(deps.random);
    const end = recovered.entries.at(-1) ?? recovered.snapshot;
    const known = await deps.readKnownEpochs?.(
      from,
      { ...recovered, startIndex: getEpochStart(before) },
      await readOwnConflict(wal, from),
    );
    const epoch = Math.max(from.epoch, known?.epoch ?? 0) + 1;
    const to = deps.isCopy
      ? { clusterId: clusterId(id), epoch: 1, epochId: '' }
      : { clusterId: from.clusterId, epoch, epochId: id };
    const record = isReplica ? fileAt(before, replicaFile(nodeId)) : null;
    const address =
      membership.addresses.get(nodeId) ?? (record ? decodeUtf8(record.body) : unknownAddress);
    const buildState = (ends: Pick<EpochEnds, 'keySpaces'>): TreeState =>
      nextEpoch(before, {
        term: recovered.hardState.term,
        membership: soleMembership(nodeId, address),
        lineage: to,
        deletedPaths: record ? [...placeholderPaths, replicaFile(nodeId)] : placeholderPaths,
        ...(known && { highestKnown: known }),
        ...ends,
        ...((known === undefined || known.mayLackOtherHistory) && { keySpaces: null }),
      });
    let after = buildState({ keySpaces: [] });
    const plan: EpochPlan = {
      nodeId,
      isReplica,
      clusterName,
      from,
      to,
      successor: known?.successor ?? null,
      lastIndex: end.index,
      lastTerm: end.term,
      revisionBefore: before.revision,
      revisionAfter: after.revision,
      voters: listVoters(membership),
      ...assessLog(log, nodeId, (await wal.readReverts()).isReverted),
      spacesOnHold: listKeySpacesOnHold(after),
    };
    if (await decide(plan)) {
      if (known !== undefined)
        after = buildState(await known.claimNextEpoch({ address, clusterName, lineage: to }));
      withdrawIntent = null;
      if (deps.isCopy) await wal.leaveCluster();
      await saveFirstState(wal, after);
      await wal.updateIdentity({ lineage: to, behaviourVersion: after.behaviourVersion });
      if (isReplica) await wal.setReplica(false);
      await wal.saveConflict(null);
      await wal.clearReverts();
      await wal.intent.clear();
    }
    return { ...plan, spacesOnHold: listKeySpacesOnHold(after) };
  } finally {
    await Promise.resolve(withdrawIntent?.()).finally(() => wal.stop());
  }
}

async function readOwnConflict(wal: Wal, own: Lineage): Promise<ConflictRecord | null> {
  const conflict = await wal.readConflict();
  return conflict && sameLineage(conflict.lineage, own) ? conflict : null;
}

/** Returns a function that puts back the mark of an earlier interruption, or removes the mark. */
async function markUnfinished({ intent }: Wal, remedy: string): Promise<() => Promise<void>> {
  const interrupted = await intent.read();
  await intent.record({
    isRepeatedByStart: false,
    operation: 'making this node the only voter',
    remedy,
  });
  return () => (interrupted === null ? intent.clear() : intent.record(interrupted));
}

type LogAssessment = Pick<
  EpochPlan,
  | 'lostThrough'
  | 'hasLostFiles'
  | 'lostValues'
  | 'otherMembers'
  | 'isQuorum'
  | 'hasAllAcknowledgedWrites'
  | 'isReverted'
>;

/** Describes what the log may lack, and which other members may have it. */
function assessLog(
  { lostReads, placeholderPaths, recovered }: ReplayedLog,
  nodeId: NodeId,
  isReverted: boolean,
): LogAssessment {
  return {
    lostThrough: recovered.suspect?.index === rebuiltIndex ? null : recovered.suspect,
    hasLostFiles: recovered.suspect?.index === rebuiltIndex,
    lostValues: [...new Set(lostReads.map(({ path }) => path))].map((path) => ({
      path,
      isDeleted: placeholderPaths.includes(path),
    })),
    otherMembers: listOtherMembers(recovered, nodeId),
    isQuorum: (ids) =>
      lastMemberships(recovered).some((m) => hasQuorum(m, (id) => ids.includes(id))),
    isReverted,
    hasAllAcknowledgedWrites:
      !isReverted &&
      recovered.suspect === null &&
      lastMemberships(recovered).every((m) => isInEveryMajority(m, nodeId)),
  };
}

async function readOwner(wal: Wal): Promise<NonNullable<Wal['identity']>> {
  const { identity } = wal;
  if (identity === null)
    throw unusableDirectoryError(
      (await wal.wasUsedWithoutIdentity())
        ? 'its file "node" is missing; "doozerd check" shows how to continue'
        : 'no node has ever used it',
    );
  const note = await wal.readRejoinNote();
  if (note !== null) {
    throw unusableDirectoryError(
      `its node is waiting to rejoin the cluster at ${note.addresses.join(', ')}`,
    );
  }
  return identity;
}

const unusableDirectoryError = (reason: string): ClusterError =>
  new ClusterError(
    'ERR_BAD_ARGUMENT',
    `Cannot start a new epoch from this data directory: ${reason}`,
  );

/**
 * Returns the state at the end of the log, including entries that may never have been committed.
 */
async function replayLog(wal: Wal): Promise<ReplayedLog> {
  const recovered = await wal.recover();
  const { snapshots, values } = wal;
  const state = await loadState({ recovered, snapshots, values });
  // The new epoch discards the log, and with it the copies of damaged values.
  const lostCount = await repairFromLog(values, listFiles(state), (file, body) => {
    values.move(file, body);
    return values.waitIfBacklogged();
  });
  await values.flush();
  if (lostCount > 0 && values.files !== null) await setDamageMarker(values.files.disk, true);
  return { ...(await applyLog(values, state, recovered.entries)), recovered };
}

function* listFiles({ files }: TreeState): Generator<File> {
  for (const [, file] of files.entries()) yield file;
}

function requireLineage({ lineage }: TreeState, belongsToCluster: boolean): Lineage {
  if (lineage === null) throw unusableDirectoryError('it contains no cluster data');
  if (!belongsToCluster) throw unusableDirectoryError('its node was removed from the cluster');
  return lineage;
}

/**
 * Returns the last two memberships in the log. Both matter because the latest may never have been
 * committed.
 */
function lastMemberships({ snapshot, entries }: RecoveredState): Membership[] {
  const all = entries.flatMap((entry) => (entry.kind === 'membership' ? [entry.membership] : []));
  return [snapshot.membership, ...all].filter((m) => m.voters.length > 0).slice(-2);
}

/**
 * Returns true if every majority of the membership includes `nodeId`. Joint consensus extends this
 * to later changes that this node never saw.
 */
function isInEveryMajority({ voters, outgoing }: Membership, nodeId: NodeId): boolean {
  const isRequiredIn = (set: readonly NodeId[]) => set.includes(nodeId) && set.length <= 2;
  return isRequiredIn(voters) || (outgoing !== null && isRequiredIn(outgoing));
}

function listOtherMembers(recovered: RecoveredState, nodeId: NodeId): EpochPlan['otherMembers'] {
  const addresses = new Map(lastMemberships(recovered).flatMap((m) => [...m.addresses]));
  addresses.delete(nodeId);
  return [...addresses].map(([id, address]) => ({ nodeId: id, address }));
}
