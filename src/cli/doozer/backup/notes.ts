// `doozer backup retire` and `confirm`: record whether a store has its cluster's latest history.
import { ClusterError, must } from '../../../base/index.ts';
import { type BackupAction, openBackupStoreAt } from './action.ts';

const effects = {
  retired:
    'is retired: it is no longer restored automatically, and a restore from it holds the unique keys',
  confirmed: 'is confirmed as its latest history',
};

const writeNote =
  (note: keyof typeof effects): BackupAction =>
  async (context, [url = '']) => {
    const backupStore = await openBackupStoreAt(url, context);
    const { store } = backupStore;
    const { addNote, checkStore, findOpenNote, requireCluster } = await import(
      '../../../server/backup/index.ts'
    );
    const { requireStoreOwner } = await import('../../../io/object-store/index.ts');
    await checkStore(backupStore);
    const { clusterName, epochs } = await requireCluster(
      backupStore,
      context.options.cluster ?? null,
    );
    const { clusterId, epoch } = must(epochs.at(-1), 'a cluster must have an epoch').claim.lineage;
    await requireStoreOwner(store, clusterId);
    const isRecorded = (findOpenNote(epochs) ?? 'confirmed') === note;
    const at = { clusterId, epoch: epoch + 1, clusterName, address: '' };
    if (!isRecorded && !(await addNote(backupStore, note, at))) {
      const message = `Cannot write to ${store.name}: a node has just claimed epoch ${at.epoch}; check \`doozer backup list\`, and run the command again`;
      throw new ClusterError('ERR_STORE_REFUSED', message);
    }
    const text = `the backup of cluster "${clusterName}" in ${store.name} ${effects[note]}\n`;
    await context.print(text, { store: store.name, cluster: clusterName, clusterId, note });
  };

export const retire = writeNote('retired');
export const confirm = writeNote('confirmed');
