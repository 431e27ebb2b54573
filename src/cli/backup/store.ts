// `doozer backup init` and `list`: initialise a backup store and list its contents.

import { bytesText } from '../../base/index.ts';
import type { StoredCluster, StoredEpoch, Vault } from '../../server/backup/index.ts';
import { columns } from '../operators/table.ts';
import { jsonLine } from '../output.ts';
import { type Action, vaultAt } from './action.ts';

export const init: Action = {
  args: ['store'],
  run: async (context, [url = '']) => {
    const vault = await vaultAt(url, context);
    const { store } = vault;
    const { clustersWithData, initStore } = await import('../../server/backup/index.ts');
    const { holdsClaims, verifyStore } = await import('../../io/object-store/index.ts');
    // Read first, because an unreachable store gives a clearer error on a read than on a claim.
    await store.read('doozer-backup');
    await verifyStore(store);
    const marker = await initStore(vault, await holdsClaims(store));
    const clusterIds = await clustersWithData(store);
    const lines = [
      `${store.name} takes backups`,
      ...clusterIds.map(
        (id) => `it already contains a backup of cluster ${id}: see doozer backup list`,
      ),
      marker.keyFingerprint === null
        ? 'not encrypted: anyone who can read the store can read all data'
        : `encrypted with key ${marker.keyFingerprint}: keep a copy of the key file elsewhere, because a restore requires it`,
      marker.holdsClaims
        ? 'a cluster that loses all machines is restored automatically'
        : 'this store does not support conditional writes: after losing all machines, run doozerd restore',
    ];
    const text = lines.map((line) => `${line}\n`).join('');
    await context.print(text, { store: store.name, ...marker, clusterIds });
    return undefined;
  },
};

export const list: Action = {
  args: ['store'],
  run: async (context, [url = '']) => {
    const vault = await vaultAt(url, context);
    const { checkReadable, hasMarker, lostMarkerText, storedClusters } = await import(
      '../../server/backup/index.ts'
    );
    await checkReadable(vault);
    if (!(await hasMarker(vault))) context.note(lostMarkerText(vault));
    const found: Held[] = [];
    for (const cluster of await storedClusters(vault)) {
      for (const epoch of cluster.epochs) found.push(await heldOf(vault, cluster, epoch));
    }
    if (context.isJson) await context.terminal.write(found.map(jsonLine).join(''));
    else if (found.length > 0) await context.terminal.write(tableOf(found));
    else context.note(`${vault.store.name} contains no backups yet; start the nodes with -backup`);
    return undefined;
  },
};

/** One epoch of a cluster, as `list` prints it. */
type Held = {
  readonly cluster: string;
  readonly clusterId: string;
  readonly epoch: number;
  readonly state: StoredEpoch['state'];
  /** The earliest and latest restorable times, or `null` if the epoch has no data. */
  readonly from: string | null;
  readonly to: string | null;
  readonly bytes: number;
};

async function heldOf(vault: Vault, cluster: StoredCluster, epoch: StoredEpoch): Promise<Held> {
  const { extentOf, textOfMs } = await import('../../server/backup/index.ts');
  const extent = await extentOf(vault, epoch);
  return {
    cluster: cluster.clusterName,
    clusterId: cluster.clusterId,
    epoch: epoch.claim.lineage.epoch,
    state: epoch.state,
    from: extent && textOfMs(extent.firstMs),
    to: extent && textOfMs(extent.lastMs),
    bytes: extent?.bytes ?? 0,
  };
}

const tableOf = (found: readonly Held[]): string =>
  columns([
    ['CLUSTER', 'ID', 'EPOCH', 'STATE', 'FROM', 'TO', 'SIZE'],
    ...found.map(({ cluster, clusterId, epoch, state, from, to, bytes }) => {
      const times = [from ?? '-', to ?? '-'];
      return [cluster || '-', clusterId, String(epoch), state, ...times, bytesText(bytes)];
    }),
  ]);
