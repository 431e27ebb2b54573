// Reads the data that a removed node set aside, which may have the only copies of damaged values.
import { type File, isLoaded, type StoredFile } from '../../../core/tree/index.ts';
import type { Disk } from '../../../io/interfaces/index.ts';
import {
  type AsideState,
  findInSnapshot,
  type OnValueFound,
  readByName,
  toRead,
  type ValueSummary,
} from '../../values/index.ts';
import { readIdentity } from '../identity.ts';
import { listAsideCopies, openForReading } from '../leftovers.ts';
import { findInLog } from '../logged-values.ts';
import { listSnapshots } from '../snapshot-list.ts';
import { previewRecovery, withSnapshot } from './preview.ts';

/**
 * Returns the state at the end of the log of the latest copy that has any data. Modifies nothing.
 *
 * @throws ERR_DISK_CORRUPT
 */
export async function readAsideState(disk: Disk): Promise<AsideState | null> {
  for (const directory of await listAsideCopies(disk)) {
    const copy = openForReading(disk, directory);
    const identity = await readIdentity(copy);
    if (identity === null) continue;
    const { state } = await previewRecovery(copy, identity);
    if (state.lineage !== null) return { state, readBodies: (files) => readBodies(copy, files) };
  }
  return null;
}

/** Like `findInLog`, for the logs and snapshots of all copies. Builds no tree, and skips damaged files. */
export async function findAside(
  disk: Disk,
  wanted: readonly ValueSummary[],
  onFound: OnValueFound,
  signal: AbortSignal,
): Promise<void> {
  for (const directory of await listAsideCopies(disk)) {
    const copy = openForReading(disk, directory);
    await findInLog(copy, wanted, onFound, signal);
    for (const { path } of (await listSnapshots(copy, null)).intact) {
      signal.throwIfAborted();
      await withSnapshot(copy, path, (source, files) =>
        findInSnapshot(source, files, wanted, onFound),
      );
    }
  }
}

/** Verifies nothing. A value that is missing from the disk gives `undefined`. */
export async function readBodies(
  disk: Disk,
  files: readonly (File | null)[],
): Promise<(Uint8Array | undefined)[]> {
  const onDisk = files.filter((file) => !isLoaded(file)) as StoredFile[];
  const bodies = await readByName(disk, onDisk.map(toRead));
  let next = 0;
  return files.map((file) => (isLoaded(file) ? file?.body : bodies[next++]));
}
