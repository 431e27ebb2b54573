// Creates a data directory from a state restored from a backup.
import type { NodeId } from '../../../base/index.ts';
import type { TreeState } from '../../../core/tree/index.ts';
import type { Random } from '../../../io/interfaces/index.ts';
import type { RestoredState, ScratchValues } from '../../backup/index.ts';
import {
  markRestore,
  openWal,
  readRestoreCommand,
  securityMarks,
  type WalDeps,
} from '../../wal/index.ts';
import { saveFirstState } from '../first-state.ts';
import { generateNodeId } from '../join/removal.ts';

type RestoreDirectoryDeps = WalDeps & {
  /** The restored node must not start without a secret. */
  readonly needsSecret?: boolean;
  readonly random: Random;
  /** The shell command that repeats this restore. */
  readonly command?: string | undefined;
  /** Recognises the errors of `createState` that reject the request, and so leave no mark. */
  readonly isRejection?: (error: unknown) => boolean;
};

/**
 * Initialises an empty directory for a new node that is the sole member of its cluster.
 * `createState` receives the node's id and returns its first state. After a crash, no node can
 * start from the directory, and the call can be repeated.
 *
 * @throws ERR_BAD_ARGUMENT unless the directory is empty; ERR_LOCKED, ERR_DISK_FAILED; any error
 * from `createState`.
 */
export async function restoreDataDirectory<
  T extends {
    readonly state: TreeState;
    readonly values?: ScratchValues;
    readonly restored?: Pick<RestoredState, 'clockOriginMs'>;
  },
>(deps: RestoreDirectoryDeps, createState: (nodeId: NodeId) => Promise<T>): Promise<T> {
  const wal = await openWal({ ...deps, isRestore: true });
  try {
    const nodeId = generateNodeId(deps.random);
    const { command = '', disk, isRejection } = deps;
    const interruptedCommand = await readRestoreCommand(disk);
    await markRestore(disk, command);
    const result = await createState(nodeId).catch(async (error: unknown) => {
      if (isRejection?.(error)) await markRestore(disk, interruptedCommand);
      throw error;
    });
    const { behaviourVersion, lineage, name } = result.state;
    const identity = { nodeId, clusterName: name, lineage, behaviourVersion };
    await wal.initialiseDirectory({ ...identity, restoreCommand: command });
    await wal.recover();
    await result.values?.moveTo(wal.values, result.state);
    await saveFirstState(wal, result.state);
    const originMs = result.restored?.clockOriginMs ?? null;
    if (originMs !== null) await (await wal.openClock()).save(originMs);
    if (deps.needsSecret) await (await disk.open(securityMarks.secret, 'create'))?.close();
    // This also syncs the directory.
    await wal.updateIdentity({ restoreCommand: undefined });
    return result;
  } finally {
    await wal.stop();
  }
}
