// Detects that the stored log and the node's log have different entries at one index.
import { ClusterError } from '../../base/index.ts';
import type { Position } from '../../core/raft/index.ts';
import type { BackupStore } from './catalogue.ts';
import { identifyEntry, isSameEntry } from './entries.ts';
import { restoreCommand } from './epochs.ts';
import type { NodeResponse, NodeView } from './node-view.ts';
import { readStoredEnd, type StoredLogEnd } from './stored-end.ts';

/** Compares the last entry that both the store and the node have. @throws ERR_BACKUP_CORRUPT if it differs. */
export async function checkNoFork(
  backupStore: BackupStore,
  node: NodeView,
  nodeState: NodeResponse,
  end: StoredLogEnd,
  signal: AbortSignal,
): Promise<void> {
  const { index } = nodeState.committed;
  const common =
    index < end.lastEntry.index
      ? await readStoredEnd(backupStore, nodeState.lineage, 0, index)
      : end;
  const { lastEntry, secondToLastEntry: previousEntry } = common;
  if (lastEntry === previousEntry) return;
  const response = await node.readEntriesAfter(previousEntry, 0, signal);
  const [first] = response?.entries ?? [];
  const isDifferent = first !== undefined && !isSameEntry(identifyEntry(first), lastEntry);
  if (response?.outcome === 'diverged' || isDifferent)
    throw forkError(backupStore, lastEntry, nodeState);
}

export function forkError(
  backupStore: BackupStore,
  stored: Position,
  { clusterName, committed }: NodeResponse,
): ClusterError {
  // Suggest `new-epoch` without `--backup`, which would reject a rolled-back directory that ends
  // before the stored log.
  const command = restoreCommand(backupStore, clusterName);
  return new ClusterError(
    'ERR_BACKUP_CORRUPT',
    `the backup and the cluster have diverged: the store has index ${stored.index} of term ${stored.term}, but this node, which has committed index ${committed.index}, has a different entry there because data directories were restored from old copies; stop all nodes, then keep the cluster's history with \`doozerd new-epoch DIR\`, or the backup's with \`${command}\``,
  );
}
