// Compares the open value files with the directory. An open file stays readable after it is deleted,
// so reading values would not reveal that.
import { ClusterError } from '../../base/index.ts';
import type { Disk, DiskFile } from '../../io/interfaces/index.ts';
import { type ValueFile, type ValueFiles, type ValueRead, valuesDirectory } from './files.ts';

/** While this empty file exists, a node verifies all values at startup. */
const damageMarkerPath = `${valuesDirectory}/damaged`;

/** Marks and returns the files that have disappeared or shrunk since the last call. */
export async function findIncompleteFiles(files: ValueFiles): Promise<ValueFile[]> {
  const found: ValueFile[] = [];
  for (const file of files.list()) {
    const writtenBytes = file.bytes - file.unwrittenBytes;
    if (file.isIncomplete || writtenBytes === 0) continue;
    const bytes = await withReopened(files.disk, file, async (handle) => handle?.size() ?? 0);
    if (bytes === null || bytes >= writtenBytes || file.deletedAtMs !== null) continue;
    file.isIncomplete = true;
    found.push(file);
  }
  return found;
}

/** Reads values by the names of their files, which may have been replaced or put back. Verifies nothing. */
export async function readByName(
  disk: Disk,
  wanted: readonly ValueRead[],
): Promise<(Uint8Array | undefined)[]> {
  const bodies: Uint8Array[] = [];
  for (const file of new Set(wanted.map((read) => read.file))) {
    await withReopened(disk, file, async (handle) => {
      const bytes = (await handle?.size()) ?? 0;
      for (const [i, { file: source, offset, length }] of wanted.entries()) {
        if (handle !== null && source === file && offset + length <= bytes)
          bodies[i] = await handle.read(offset, length);
      }
    });
  }
  return bodies;
}

export const hasDamageMarker = (disk: Disk): Promise<boolean> => disk.exists(damageMarkerPath);

/** Returns false if the disk refused the change. */
export async function setDamageMarker(disk: Disk, isDamaged: boolean): Promise<boolean> {
  const change = async (): Promise<boolean> => {
    if ((await hasDamageMarker(disk)) === isDamaged) return true;
    await disk.makeDirectory(valuesDirectory);
    if (isDamaged) await (await disk.open(damageMarkerPath, 'create'))?.close();
    else await disk.remove(damageMarkerPath);
    await disk.syncDirectory(valuesDirectory);
    return true;
  };
  return (await change().catch(ignoreDiskError)) ?? false;
}

/** Resolves with `null` after an error, such as too many open files, which says nothing about the file. */
function withReopened<T>(
  disk: Disk,
  { path }: ValueFile,
  use: (handle: DiskFile | null) => Promise<T>,
): Promise<T | null> {
  return disk
    .open(path, 'read')
    .then((handle) => use(handle).finally(() => handle?.close()))
    .catch(ignoreDiskError);
}

function ignoreDiskError(error: unknown): null {
  if (error instanceof ClusterError) return null;
  throw error;
}
