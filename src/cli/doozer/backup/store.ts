// `doozer backup init` and `list`: initialise a backup store and list its contents.

import { formatByteSize, formatShellCommand, formatWallTime } from '../../../base/index.ts';
import type { BackupStore, StoredCluster, StoredEpoch } from '../../../server/backup/index.ts';
import { jsonLine } from '../../kit/output/output.ts';
import { formatTable } from '../../kit/output/table.ts';
import { type BackupAction, openBackupStoreAt } from './action.ts';

export const init: BackupAction = async (context, [url = '']) => {
  const backupStore = await openBackupStoreAt(url, context);
  const { store } = backupStore;
  const { clustersWithData, initStore } = await import('../../../server/backup/index.ts');
  const { isWritableOnlyByRoot, supportsExclusiveClaims, verifyStore } = await import(
    '../../../io/object-store/index.ts'
  );
  // Read first, because an unreachable store gives a clearer error on a read than on a
  // conditional write.
  await store.read('doozer-backup');
  await verifyStore(store);
  const marker = await initStore(backupStore, await supportsExclusiveClaims(store));
  const clusterIds = await clustersWithData(store);
  const lines = [
    `${store.name} is ready for backups`,
    ...clusterIds.map(
      (id) => `it already contains a backup of cluster ${id}: see doozer backup list`,
    ),
    marker.keyFingerprint === null
      ? 'not encrypted: anyone who can read the store can read all data'
      : `encrypted with key ${marker.keyFingerprint}: keep a copy of the key elsewhere, because a restore requires it`,
    marker.holdsClaims
      ? 'a cluster that loses all machines is restored automatically'
      : 'this store does not support conditional writes: after losing all machines, run doozerd restore',
    ...((await isWritableOnlyByRoot(store))
      ? [
          `only root can write to it: unless the nodes run as root, run ${formatShellCommand(['chown', '-R', 'USER:', store.name])}`,
        ]
      : []),
  ];
  const text = lines.map((line) => `${line}\n`).join('');
  await context.print(text, { store: store.name, ...marker, clusterIds });
};

export const list: BackupAction = async (context, [url = '']) => {
  const backupStore = await openBackupStoreAt(url, context);
  const { checkReadable, hasMarker, describeLostMarker, listClusters } = await import(
    '../../../server/backup/index.ts'
  );
  await checkReadable(backupStore);
  if (!(await hasMarker(backupStore))) context.printNotice(describeLostMarker(backupStore));
  const listings: EpochListing[] = [];
  for (const cluster of await listClusters(backupStore)) {
    for (const epoch of cluster.epochs)
      listings.push(await describeEpoch(backupStore, cluster, epoch));
  }
  if (context.isJson) await context.terminal.write(listings.map(jsonLine).join(''));
  else if (listings.length > 0) await context.terminal.write(formatEpochTable(listings));
  else
    context.printNotice(
      `${backupStore.store.name} contains no backups yet; start the nodes with --backup`,
    );
};

/** One epoch of a cluster, as `list` prints it. */
type EpochListing = {
  readonly cluster: string;
  readonly clusterId: string;
  readonly epoch: number;
  readonly state: StoredEpoch['state'];
  /** The earliest and latest restorable times, or `null` if the epoch has no data. */
  readonly from: string | null;
  readonly to: string | null;
  readonly bytes: number;
  /** Set if the epoch number was used for a note. */
  readonly note?: string;
};

async function describeEpoch(
  backupStore: BackupStore,
  cluster: StoredCluster,
  epoch: StoredEpoch,
): Promise<EpochListing> {
  const { readExtent, toNote } = await import('../../../server/backup/index.ts');
  const note = toNote(epoch.claim);
  const extent = await readExtent(backupStore, epoch);
  return {
    cluster: cluster.clusterName,
    clusterId: cluster.clusterId,
    epoch: epoch.claim.lineage.epoch,
    state: epoch.state,
    from: extent && formatWallTime(extent.firstWallMs),
    to: extent && formatWallTime(extent.lastWallMs),
    bytes: extent?.bytes ?? 0,
    ...(note !== null && { note }),
  };
}

const formatEpochTable = (listings: readonly EpochListing[]): string =>
  formatTable([
    ['CLUSTER', 'ID', 'EPOCH', 'STATE', 'FROM', 'TO', 'SIZE'],
    ...listings.map(({ cluster, clusterId, epoch, state, from, to, bytes, note }) => {
      const times = [from ?? '-', to ?? '-'];
      return [
        cluster || '-',
        clusterId,
        String(epoch),
        note ?? state,
        ...times,
        formatByteSize(bytes),
      ];
    }),
  ]);
