// `doozerd restore`: creates a data directory from a backup.

import {
  ClusterError,
  clusterId,
  isDiskFull,
  limits,
  type NodeId,
  soleMembership,
} from '../../base/index.ts';
import { LaterReleaseError, listKeySpacesOnHold, type TreeState } from '../../core/tree/index.ts';
import { requireStoreOwner, supportsExclusiveClaims } from '../../io/object-store/index.ts';
import { openDisk, pinoLogger, systemClock, systemRandom } from '../../io/system/index.ts';
import {
  type BackupStore,
  findOpenNote,
  hasMarker,
  initStore,
  listRecentIncrements,
  noteMeanings,
  type RestoredState,
  type ScratchValues,
  type StoredCluster,
  startNextEpoch,
} from '../backup/index.ts';
import {
  generateLineageId,
  nextEpoch,
  restoreDataDirectory,
  successorState,
} from '../lifecycle/index.ts';
import { type BackupStateRequest, readBackupState } from './backup-store.ts';
import { explainSuspiciousName, requireDirectoryOwner } from './data-directory.ts';
import { describeRunning, isRunning, type ProbeCredentials, probeMembers } from './member-probe.ts';

export type RestoreRequest = BackupStateRequest &
  ProbeCredentials & {
    /** The shell command that repeats this request, for a node that finds it unfinished. */
    readonly command?: string;
    /** The address to record for the node. It may still be started at another one. */
    readonly address: string;
    /**
     * True to replace the lost cluster. Otherwise the result is a copy that forms a separate cluster.
     */
    readonly replacesCluster: boolean;
    readonly isForced: boolean;
    /** The restored node must then have a secret too. */
    readonly hasClientSecret?: boolean;
  };

/** A summary of the restored data directory. */
export type RestoreSummary = Pick<RestoredState, 'wallMs' | 'damageWarnings'> & {
  readonly warnings: readonly string[];
  readonly clusterName: string;
  readonly clusterId: string;
  readonly epoch: number;
  /**
   * The revision of the restored state. `firstNewRevision` is the first revision of the new cluster
   * or epoch.
   */
  readonly restoredRevision: number;
  readonly firstNewRevision: number;
  readonly fileCount: number;
  /** Key spaces that issue no keys until an operator sets their starting point. */
  readonly keySpacesOnHold: readonly string[];
};

/**
 * Restores into `directory`, which must be empty, missing, or left by an interrupted restore.
 *
 * @throws ERR_BAD_ARGUMENT, with advice, if the request cannot be carried out; ERR_STORE_REFUSED,
 * ERR_STORE_UNREACHABLE, ERR_BACKUP_CORRUPT, ERR_LOCKED, ERR_DISK_FAILED. No node can then start
 * from the directory, unless the request itself was rejected.
 */
export async function restoreInto(
  directory: string,
  request: RestoreRequest,
): Promise<RestoreSummary> {
  const random = systemRandom();
  let values: ScratchValues | undefined;
  let hasFoundData = false;
  const onProgress = (step: string): void => {
    hasFoundData = true;
    request.onProgress(step);
  };
  const isRejection = (error: unknown): boolean =>
    error instanceof ClusterError &&
    (error.code === 'ERR_BAD_ARGUMENT' ||
      error instanceof LaterReleaseError ||
      (error.code === 'ERR_STORE_REFUSED' && !hasFoundData));
  const createState = async (nodeId: NodeId) => {
    const { backupStore, cluster, restored, warnings } = await readBackupState(
      { ...request, onProgress },
      process.env,
      directory,
    );
    values = restored.values;
    if (request.replacesCluster)
      await checkClusterStopped(backupStore, cluster, restored.state, request);
    const id = generateLineageId(random);
    if (!request.replacesCluster) {
      const membership = soleMembership(nodeId, request.address);
      const next = { term: restored.state.appliedTerm, membership };
      const lineage = { clusterId: clusterId(id), epoch: 1, epochId: '' };
      return {
        restored,
        values,
        warnings,
        state: nextEpoch(restored.state, { ...next, lineage, keySpaces: null }),
      };
    }
    await requireStoreOwner(backupStore.store, cluster.clusterId);
    // The nodes of the new epoch need the store's marker object, which may have expired.
    if (!(await hasMarker(backupStore)))
      await initStore(backupStore, await supportsExclusiveClaims(backupStore.store));
    const { address, isForced } = request;
    const claimant = { epochId: id, address, isForced, wallMs: Date.now() };
    const deps = { ...backupStore, clock: systemClock(), onProgress: request.onProgress };
    const state = await startNextEpoch(deps, cluster, restored, claimant, (succession) =>
      successorState(restored.state, nodeId, address, succession),
    );
    return { restored, values, warnings, state };
  };
  const nameProblem = explainSuspiciousName(directory);
  if (nameProblem !== null) {
    const message = `Cannot restore into "${directory}": ${nameProblem}; correct the name, or create the directory first`;
    throw new ClusterError('ERR_BAD_ARGUMENT', message);
  }
  await requireDirectoryOwner(directory);
  try {
    const disk = await openDisk(directory);
    const deps = {
      disk,
      random,
      logger: pinoLogger('error', {}),
      command: request.command,
      needsSecret: request.hasClientSecret === true,
      isRejection,
    };
    const { restored, state, warnings } = await restoreDataDirectory(deps, createState);
    return {
      clusterName: state.name,
      clusterId: state.lineage?.clusterId ?? '',
      epoch: state.lineage?.epoch ?? 0,
      restoredRevision: restored.state.revision,
      firstNewRevision: state.revision,
      fileCount: state.files.size,
      keySpacesOnHold: listKeySpacesOnHold(state),
      wallMs: restored.wallMs,
      damageWarnings: restored.damageWarnings,
      warnings,
    };
  } catch (error) {
    if (!isDiskFull(error)) throw error;
    const message = `Cannot restore into "${directory}": the disk is full; free up space, or choose a directory on another disk`;
    throw new ClusterError('ERR_DISK_FULL', message, { cause: error });
  } finally {
    await values?.close();
  }
}

/**
 * Verifies that the cluster is no longer running, so that trying out the documented command cannot
 * stop a production cluster.
 */
async function checkClusterStopped(
  backupStore: BackupStore,
  cluster: StoredCluster,
  { membership }: TreeState,
  request: RestoreRequest,
): Promise<void> {
  const { clusterName, epochs } = cluster;
  if (findOpenNote(epochs) === 'retired' && !request.isForced) {
    const message = `Cannot replace cluster "${clusterName}" from ${backupStore.store.name}: ${noteMeanings.retired}; restore from that store. If it is lost, add --force`;
    throw new ClusterError('ERR_BAD_ARGUMENT', message);
  }
  const members = [...membership.addresses].map(([nodeId, address]) => ({ nodeId, address }));
  const running = (await probeMembers(members, clusterName, request)).filter(isRunning);
  if (running.length > 0 && !request.isForced) {
    throw clusterRunningError(
      clusterName,
      `members are still responding: ${describeRunning(running)}`,
    );
  }
  // Check only increments, which only a running cluster stores. An epoch's first full copy may come
  // from an interrupted restore.
  const logs = await Promise.all(
    epochs.map(({ claim }) => listRecentIncrements(backupStore.store, claim.lineage)),
  );
  const storedMs = logs.flat().reduce((newest, log) => Math.max(newest, log.storedAtMs), 0);
  const ageMs = (await backupStore.store.nowMs()) - storedMs;
  if (ageMs >= limits.backupFreshMs || request.isForced) return;
  const seconds = Math.max(0, Math.round(ageMs / 1000));
  throw clusterRunningError(clusterName, `it wrote to the backup ${seconds} s ago`);
}

const clusterRunningError = (clusterName: string, reason: string): ClusterError =>
  new ClusterError(
    'ERR_BAD_ARGUMENT',
    `Cannot replace cluster "${clusterName}": ${reason}; omit --replace to restore a separate copy. If the cluster is permanently lost, stop its remaining nodes and add --force`,
  );
