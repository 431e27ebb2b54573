// A data folder made of a state that came from a backup.
import type { NodeId } from '../../base/index.ts';
import type { TreeState } from '../../core/tree/index.ts';
import type { Random } from '../../io/interfaces/index.ts';
import { openWal, type WalParts } from '../wal/index.ts';
import { saveState } from './epoch.ts';
import { freshNodeId } from './removal.ts';

/**
 * Makes an empty folder that of a new node, alone in its cluster. `made` gives its first state, once the node has an id.
 * After a crash on the way it can be called again, and no node starts there.
 *
 * @throws ERR_BAD_ARGUMENT unless the folder is empty; ERR_LOCKED, ERR_DISK_FAILED; what `made` throws.
 */
export async function restoreFolder<T extends { readonly state: TreeState }>(
  parts: WalParts & { readonly random: Random },
  made: (nodeId: NodeId) => Promise<T>,
): Promise<T> {
  const wal = await openWal({ ...parts, isRestore: true });
  try {
    const nodeId = freshNodeId(parts.random);
    const found = await made(nodeId);
    const { behaviourVersion, lineage, name } = found.state;
    const identity = { nodeId, clusterName: name, lineage, behaviourVersion };
    await wal.createIdentity({ ...identity, isUnfinished: true });
    await wal.recover();
    const { log, snapshots } = wal;
    const belongsTo = () => wal.updateIdentity({ isUnfinished: false });
    await saveState({ log, snapshots, belongsTo }, found.state);
    return found;
  } finally {
    await wal.stop();
  }
}
