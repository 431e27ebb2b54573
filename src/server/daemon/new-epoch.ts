// `doozerd new-epoch`: lets an operator recover from permanent loss of quorum.
import { connect as dial } from 'node:net';
import { ClusterError, errorMessage, type Lineage } from '../../base/index.ts';
import { connect } from '../../client/connect/index.ts';
import type { Position } from '../../core/raft/index.ts';
import type { TlsFiles } from '../../io/interfaces/index.ts';
import { requireStoreOwner } from '../../io/object-store/index.ts';
import {
  getAddressHost,
  getAddressPort,
  pinoLogger,
  stripHostBrackets,
  systemClock,
  systemRandom,
} from '../../io/system/index.ts';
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

/**
 * The result of probing another member's address. `responderDescription` is `null` if nothing there
 * could belong to the old epoch.
 */
export type MemberProbe = {
  readonly nodeId: string;
  readonly address: string;
  readonly responderDescription: string | null;
};

export type NewEpochRequest = {
  /** False for a dry run. */
  readonly isConfirmed: boolean;
  /** Tells the operator how to finish this request after an interruption. */
  readonly remedy: string;
  /** If true, members may still run, provided that they have no quorum. */
  readonly allowsRunningMinority?: boolean;
  /** Default: `json`. */
  readonly logFormat?: 'etcd-json';
  /** Used to probe the other members' addresses. */
  readonly secret: string;
  /** `null` for plain TCP. */
  readonly tls: TlsFiles | null;
  /** `null` if there is no backup store. */
  readonly backup: { readonly url: string; readonly keyFile: string | null } | null;
};

type Credentials = Pick<NewEpochRequest, 'secret' | 'tls'>;

const probeTimeoutMs = 3000;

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
      readKnownEpochs(
        await openBackupStore(backup.url, backup.keyFile, process.env, directory),
        from,
        last,
      ),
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
      others = await Promise.all(
        otherMembers.map(async (member) => ({
          ...member,
          responderDescription: await probeMember(member.address, clusterName, request),
        })),
      );
      const running = others.filter(({ responderDescription }) => responderDescription !== null);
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
    `Cannot start a new epoch while other members are running: ${running.map(({ address, responderDescription }) => `${address} (${responderDescription})`).join(', ')}; if they form a majority, the cluster still works; otherwise stop them first`,
  );

/**
 * Describes what responds at `address`, or returns `null` if it is certainly not a member. Anything
 * unidentified counts as a member.
 */
export async function probeMember(
  address: string,
  clusterName: string,
  credentials: Credentials,
): Promise<string | null> {
  if (!(await isListening(address))) return null;
  try {
    const { nodeId, belongs } = await queryMember(address, clusterName, credentials, (client) =>
      client.home(),
    );
    return belongs ? `${nodeId} of cluster "${clusterName}"` : null;
  } catch (error) {
    if (error instanceof ClusterError && error.code === 'ERR_WRONG_CLUSTER') return null;
    return errorMessage(error);
  }
}

/** Returns true only if the node says so. The read gives it time to elect a leader, or to notice its loss. */
const isWithoutLeader = (
  address: string,
  clusterName: string,
  credentials: Credentials,
): Promise<boolean> =>
  queryMember(address, clusterName, credentials, (client) =>
    client.rev().then(
      () => false,
      async () => (await client.status()).leader === null,
    ),
  ).catch(() => false);

async function queryMember<T>(
  address: string,
  clusterName: string,
  { secret, tls }: Credentials,
  query: (client: Awaited<ReturnType<typeof connect>>) => Promise<T>,
): Promise<T> {
  const client = await connect({
    addresses: [address],
    onlyThese: true,
    clusterName,
    secret,
    // With etcd's authentication, only a node may ask these questions without credentials.
    client: 'doozerd',
    sessionLengthMs: null,
    openTimeoutMs: probeTimeoutMs,
    requestTimeoutMs: probeTimeoutMs,
    tls: tls ?? false,
  });
  return query(client).finally(() => client.close());
}

/** Returns true if the address accepts TCP connections. */
function isListening(address: string): Promise<boolean> {
  return new Promise((resolve) => {
    const host = stripHostBrackets(getAddressHost(address));
    const socket = dial({ host, port: getAddressPort(address), timeout: probeTimeoutMs });
    const end = (open: boolean) => {
      socket.destroy();
      resolve(open);
    };
    socket.on('connect', () => end(true));
    socket.on('timeout', () => end(false));
    socket.on('error', () => end(false));
  });
}
