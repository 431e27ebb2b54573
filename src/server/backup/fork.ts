// Detects that the stored log and the node's log have different entries at one index.
import { ClusterError } from '../../base/index.ts';
import type { Position } from '../../core/raft/index.ts';
import type { Vault } from './catalogue.ts';
import { isSame, placeOf } from './entries.ts';
import { restoreCommand } from './epochs.ts';
import type { NodeAnswer, NodeView } from './node-view.ts';
import { type StoredEnd, storedEnd } from './stored-end.ts';

/** Compares the last entry that both the store and the node have. @throws ERR_BACKUP_CORRUPT if it differs. */
export async function checkNoFork(
  vault: Vault,
  node: NodeView,
  about: NodeAnswer,
  end: StoredEnd,
  signal: AbortSignal,
): Promise<void> {
  const { index } = about.committed;
  const common = index < end.place.index ? await storedEnd(vault, about.lineage, 0, index) : end;
  const { place, before } = common;
  if (place === before) return;
  const answer = await node.after(before, 0, signal);
  const [first] = answer?.entries ?? [];
  const isOther = first !== undefined && !isSame(placeOf(first), place);
  if (answer?.outcome === 'diverged' || isOther) throw forkError(vault, place, about);
}

export function forkError(
  vault: Vault,
  stored: Position,
  { clusterName, committed }: NodeAnswer,
): ClusterError {
  // Suggest `new-epoch` without `-backup`, which would reject a rolled-back directory that ends
  // before the stored log.
  const command = restoreCommand(vault, clusterName);
  return new ClusterError(
    'ERR_BACKUP_CORRUPT',
    `the backup and the cluster have diverged: the store has index ${stored.index} of term ${stored.term}, but this node, which has committed index ${committed.index}, has a different entry there because data directories were restored from old copies; stop all nodes, then keep the cluster's history with \`doozerd new-epoch DIR\`, or the backup's with \`${command}\``,
  );
}
