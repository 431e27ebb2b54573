import { readFileSync } from 'node:fs';
import { isAbsolute } from 'node:path';
import { ClusterError, type Lineage, memoryBudget, showFileName } from '../../base/index.ts';
import { listTemporaryDirectories } from '../../io/directories/index.ts';
import type { Disk } from '../../io/interfaces/index.ts';
import { openStore } from '../../io/object-store/index.ts';
import {
  createFreeSpaceReader,
  createScratchDisk,
  createTemporaryDisk,
  memoryLimits,
  systemClock,
  systemErrorCode,
} from '../../io/system/index.ts';
import {
  type BackupKey,
  type BackupStore,
  findOpenNote,
  noteMeanings,
  parseBackupKey,
  parseBackupSecret,
  type RestoredState,
  type RestoreTarget,
  replayWrites,
  restoreClusterWhenStored,
  type StoredCluster,
  type WriteListener,
  type WriteQuery,
} from '../backup/index.ts';
import type { BackupLocation } from './options.ts';

type Env = Readonly<Record<string, string | undefined>>;

/** Selects a backup store, a cluster in it, and a state of that cluster. */
export type BackupStateRequest = BackupLocation & {
  /**
   * The cluster's name, or its id if the name is ambiguous. `null` selects the only cluster in the
   * store.
   */
  readonly cluster: string | null;
  readonly restoreTarget: RestoreTarget;
  readonly onProgress: (step: string) => void;
};

/**
 * Reads a state from a backup. @throws the errors of `openBackupStore` and
 * `restoreCluster`.
 */
export async function readBackupState(
  { cluster, restoreTarget, onProgress, ...location }: BackupStateRequest,
  env: Env,
  dataDirectory?: string,
): Promise<{
  readonly backupStore: BackupStore;
  readonly cluster: StoredCluster;
  readonly restored: RestoredState;
  /** Reasons why this may not be the state that was meant. */
  readonly warnings: readonly string[];
}> {
  const backupStore = await openBackupStore(location, env, dataDirectory);
  const deps = { ...backupStore, clock: systemClock(), onProgress };
  // The clock's timers do not keep the process alive.
  const keepAlive = setInterval(() => {}, 60_000);
  const found = await restoreClusterWhenStored(deps, cluster, restoreTarget).finally(() =>
    clearInterval(keepAlive),
  );
  const note = findOpenNote(found.cluster.epochs);
  return { backupStore, ...found, warnings: note === null ? [] : [noteMeanings[note]] };
}

/** See `replayWrites`. */
export const replayBackupWrites = (
  deps: BackupStore & Pick<BackupStateRequest, 'onProgress'>,
  lineage: Lineage,
  query: WriteQuery,
  listener: WriteListener,
): Promise<number> => replayWrites({ ...deps, clock: systemClock() }, lineage, query, listener);

/**
 * Opens the backup store at `url` with its encryption key.
 *
 * @param dataDirectory  receives temporary files, by default the system's directories for them. With
 * `null`, none are written.
 * @throws ERR_BAD_ARGUMENT if the URL or the key file is invalid.
 */
export async function openBackupStore(
  { url, keyFile, keyText }: BackupLocation,
  env: Env,
  dataDirectory?: string | null,
): Promise<BackupStore> {
  const key = keyFile !== null ? readKey(keyFile) : keyText ? parseBackupSecret(keyText) : null;
  const store = await openStore(url);
  const space = isAbsolute(store.name) && { readFreeBytes: createFreeSpaceReader(store.name) };
  if (dataDirectory === null) return { store, key, ...space };
  const disk =
    dataDirectory === undefined
      ? openTemporaryDisk(env)
      : createScratchDisk(dataDirectory, 'this disk needs room for another copy of the data');
  return {
    store,
    key,
    ...space,
    scratchSpace: { disk, memoryBytesMax: memoryBudget(memoryLimits()).valueCacheBytes },
  };
}

export const openTemporaryDisk = ({ TMPDIR }: Env): Disk =>
  createTemporaryDisk(listTemporaryDirectories(TMPDIR));

function readKey(file: string): BackupKey {
  let bytes: Uint8Array;
  try {
    bytes = readFileSync(file);
  } catch (error) {
    const reason =
      systemErrorCode(error) === 'ENOENT' ? 'it does not exist' : systemErrorCode(error);
    const message = `Cannot read the key file "${showFileName(file)}": ${reason}; correct --backup-key, or restore the file from your saved copy`;
    throw new ClusterError('ERR_BAD_ARGUMENT', message);
  }
  return parseBackupKey(bytes, file);
}
