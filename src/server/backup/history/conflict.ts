// Explains to the operator why the store may not have the cluster's history, and what to do.
import { formatShellCommand } from '../../../base/index.ts';
import type { BackupStore } from '../catalogue.ts';
import { copyCommand, forceEpochCommand, restartSteps, restoreCommand } from '../epochs.ts';
import type { HistoryConflict } from '../types.ts';

const keysRefused = 'keys of the forms number and short are refused';

/** Returns the command that closes the store's open note. */
const confirmCommand = ({ key, store }: BackupStore, clusterId: string): string =>
  formatShellCommand([
    ...['doozer', 'backup', 'confirm', '--cluster', clusterId],
    ...(key === null || key.isText ? [] : ['--backup-key', 'FILE']),
    store.name,
  ]);

/** The commands name the cluster by its id, because a copy has the same name. */
export function describeConflict(
  backupStore: BackupStore,
  clusterId: string,
  kind: HistoryConflict['kind'],
): HistoryConflict {
  const { store } = backupStore;
  const confirm = `\`${confirmCommand(backupStore, clusterId)}\``;
  if (kind === 'retired') {
    return {
      kind,
      cause: `the backup has moved from ${store.name} to another store, so this node has outdated options, and perhaps outdated data; ${keysRefused}`,
      next: `restart the node with the current --backup; only if the backup has moved back, run ${confirm}`,
    };
  }
  if (kind === 'stored') {
    return {
      kind,
      cause: `another cluster has this one's id, as after a start from disk images; ${store.name} has the history of this one, but will not be restored automatically`,
      next: `if this is the real cluster, stop the copy and run ${confirm}; if this is a copy, stop all its nodes, on one run ${copyCommand}; ${restartSteps}`,
    };
  }
  return {
    kind,
    cause: `${store.name} has received another history than this cluster's, as after a start from disk images or a new epoch without the store; its writes are not backed up, and ${keysRefused}`,
    next: `stop all nodes of this cluster, and run one command on one of them: if this is the real cluster, ${forceEpochCommand(backupStore)}; if this is a copy, ${copyCommand}; to continue from the backup instead, stop the other cluster too, and run \`${restoreCommand(backupStore, clusterId)} --force\` with an empty DIR; ${restartSteps}`,
  };
}
