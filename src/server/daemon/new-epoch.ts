// `doozerd new-epoch`: lets an operator recover from permanent loss of quorum.
import { ClusterError, type Lineage } from '../../base/index.ts';
import type { Position } from '../../core/raft/index.ts';
import { requireStoreOwner } from '../../io/object-store/index.ts';
import { pinoLogger, systemClock, systemRandom } from '../../io/system/index.ts';
import {
  type BackupStore,
  checkStore,
  claimEpoch,
  listClusters,
  readEpochEnds,
  readHighWaterMark,
  readStoredEnd,
  restore,
  restoreCommand,
} from '../backup/index.ts';
import { type EpochPlan, type KnownEpochs, startEpoch } from '../lifecycle/index.ts';
import { openBackupStore } from './backup-store.ts';
import { openExistingDirectory, requireDirectoryOwner } from './data-directory.ts';
import {
  describeRunning,
  isRunning,
  isWithoutLeader,
  type MemberProbe,
  type ProbeCredentials,
  probeMembers,
} from './member-probe.ts';
import type { BackupLocation } from './options.ts';

export type NewEpochRequest = ProbeCredentials & {
  /** False for a dry run. */
  readonly isConfirmed: boolean;
  /** Tells the operator how to finish this request after an interruption. */
  readonly remedy: string;
  /** If true, members may still run, provided that they have no quorum. */
  readonly allowsRunningMinority?: boolean;
  /** Default: `json`. */
  readonly logFormat?: 'etcd-json';
  /** `null` if there is no backup store. */
  readonly backup: BackupLocation | null;
};

/**
 * Plans a new epoch for a data directory, and starts it if `isConfirmed` is set.
 *
 * @throws ERR_BAD_ARGUMENT if another member responds or the directory is unusable; ERR_LOCKED,
 * ERR_DISK_CORRUPT, ERR_DISK_FAILED. The directory then stays in the old epoch.
 */
export async function newEpoch(
  directory: string,
  request: NewEpochRequest,
): Promise<{ readonly plan: EpochPlan; readonly otherMembers: readonly MemberProbe[] }> {
  await requireDirectoryOwner(directory);
  const disk = await openExistingDirectory(directory);
  const logger = pinoLogger('error', {}, request.logFormat);
  let others: readonly MemberProbe[] = [];
  const { backup } = request;
  const known = backup && {
    readKnownEpochs: async (from: Lineage, last: Position) =>
      readKnownEpochs(await openBackupStore(backup, process.env, directory), from, last),
  };
  const plan = await startEpoch(
    {
      disk,
      random: systemRandom(),
      logger,
      ...known,
      ...(request.isConfirmed ? { remedy: request.remedy } : { isPreview: true }),
    },
    async ({ otherMembers, clusterName, isQuorum }) => {
      others = await probeMembers(otherMembers, clusterName, request);
      const running = others.filter(isRunning);
      if (!request.isConfirmed || running.length === 0) return request.isConfirmed;
      if (request.allowsRunningMinority && !isQuorum(running.map(({ nodeId }) => nodeId))) {
        // They may form a quorum with members that this node does not know.
        const checks = running.map(({ address }) => isWithoutLeader(address, clusterName, request));
        if ((await Promise.all(checks)).every(Boolean)) return true;
      }
      throw membersRunningError(running);
    },
  );
  return { plan, otherMembers: others };
}

/**
 * Reads the cluster's epochs from the backup store. @throws ERR_BAD_ARGUMENT if the backup is ahead
 * of the data directory.
 */
export async function readKnownEpochs(
  backupStore: BackupStore,
  from: Lineage,
  last: Position,
): Promise<KnownEpochs> {
  await checkStore(backupStore);
  await requireStoreOwner(backupStore.store, from.clusterId);
  const all = await listClusters(backupStore);
  const cluster = all.find(({ clusterId }) => clusterId === from.clusterId);
  const { lastEntry } = await readStoredEnd(backupStore, from);
  if (cluster !== undefined && lastEntry.index > last.index) {
    const command = restoreCommand(backupStore, cluster.clusterName);
    const { epoch } =
      cluster.epochs.findLast(({ state }) => state === 'begun')?.claim.lineage ?? from;
    // Without `--at`, the suggested command would restore a successor's data.
    const deps = { ...backupStore, clock: systemClock() };
    const restored = epoch > from.epoch ? await restore(deps, from, { kind: 'newest' }) : null;
    await restored?.values.close();
    const at = restored === null ? '' : ` --at ${restored.state.revision}`;
    throw new ClusterError(
      'ERR_BAD_ARGUMENT',
      `Cannot start a new epoch from this data directory: it ends at index ${last.index}, but the backup ends at index ${lastEntry.index}; use the directory of a node that is further ahead, or restore the backup: ${command}${at}`,
    );
  }
  const epochs = cluster?.epochs ?? [];
  return {
    epoch: epochs.at(-1)?.claim.lineage.epoch ?? 0,
    ...(await readHighWaterMark(backupStore, epochs)),
    claimNextEpoch: async (claim) => {
      const given = await readEpochEnds({ ...backupStore, clock: systemClock() }, epochs, null);
      const { address, lineage } = await claimEpoch(backupStore, claim);
      if (lineage.epochId === claim.lineage.epochId) return given;
      throw new ClusterError(
        'ERR_BAD_ARGUMENT',
        `Cannot start a new epoch from this data directory: the node at ${address} has just started epoch ${lineage.epoch}; to use this directory instead, stop that node and run the command again`,
      );
    },
  };
}

const membersRunningError = (running: readonly MemberProbe[]): ClusterError =>
  new ClusterError(
    'ERR_BAD_ARGUMENT',
    `Cannot start a new epoch while other members are running: ${describeRunning(running)}; if they form a majority, the cluster still works; otherwise stop them first`,
  );
