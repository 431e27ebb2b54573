// `doozerd new-epoch`: lets an operator recover from permanent loss of quorum.
import { ClusterError, type Lineage } from '../../base/index.ts';
import { requireStoreOwner } from '../../io/object-store/index.ts';
import { pinoLogger, systemClock, systemRandom } from '../../io/system/index.ts';
import { type ConflictRecord, type OwnLog, readKnownEpochs } from '../backup/index.ts';
import { type EpochPlan, startEpoch } from '../lifecycle/index.ts';
import { openBackupStore } from './backup-store.ts';
import { openExistingDirectory, requireDirectoryOwner } from './data-directory.ts';
import { forgetBackup } from './directory-protection.ts';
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
  /**
   * `forced` supersedes any other cluster in the backup store, which it needs. `copy` starts an
   * independent cluster, and contacts neither the store nor the members, which may be the original's.
   */
  readonly mode?: 'forced' | 'copy';
  /** The backup store must have this epoch, or a later one. */
  readonly afterEpoch?: number;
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
  const { afterEpoch = 0, backup, mode } = request;
  const known = backup &&
    mode !== 'copy' && {
      readKnownEpochs: async (from: Lineage, log: OwnLog, conflict: ConflictRecord | null) => {
        const backupStore = await openBackupStore(backup, process.env, directory);
        await requireStoreOwner(backupStore.store, from.clusterId);
        return readKnownEpochs({ ...backupStore, clock: systemClock() }, from, log, {
          isForced: mode === 'forced',
          afterEpoch,
          conflict,
          // They would object, although they have just confirmed that they have no quorum.
          hasTolerableMembers: () => others.some(isRunning),
        });
      },
    };
  const plan = await startEpoch(
    {
      disk,
      random: systemRandom(),
      logger,
      ...known,
      isCopy: mode === 'copy',
      ...(request.isConfirmed ? { remedy: request.remedy } : { isPreview: true }),
    },
    async ({ otherMembers, clusterName, isQuorum }) => {
      if (mode === 'copy') {
        // The backup belongs to the original. No node starts here until the copy is complete.
        if (request.isConfirmed) await forgetBackup(disk);
        return request.isConfirmed;
      }
      others = await probeMembers(otherMembers, clusterName, request);
      const running = others.filter(isRunning);
      if (!request.isConfirmed || running.length === 0 || mode === 'forced')
        return request.isConfirmed;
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

const membersRunningError = (running: readonly MemberProbe[]): ClusterError =>
  new ClusterError(
    'ERR_BAD_ARGUMENT',
    `Cannot start a new epoch while other members are running: ${describeRunning(running)}; if they form a majority, the cluster still works; otherwise stop them first`,
  );
