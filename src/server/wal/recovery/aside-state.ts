// Reads the data that a removed node set aside, which may have the only copies of damaged values.
import { type File, isLoaded, type StoredFile } from '../../../core/tree/index.ts';
import type { Disk } from '../../../io/interfaces/index.ts';
import { type AsideState, readByName, toRead } from '../../values/index.ts';
import { dataDirNames } from '../format/layout.ts';
import { readIdentity } from '../identity.ts';
import { previewRecovery } from './preview.ts';

/**
 * Returns the state at the end of the log of the latest copy that has any data. Modifies nothing.
 *
 * @throws ERR_DISK_CORRUPT
 */
export async function readAsideState(disk: Disk): Promise<AsideState | null> {
  const numbers = (await disk.list(dataDirNames.aside)).filter((name) => /^\d+$/.test(name));
  for (const number of numbers.sort((a, b) => Number(b) - Number(a))) {
    const copy = openForReading(disk, `${dataDirNames.aside}/${number}`);
    const identity = await readIdentity(copy);
    if (identity === null) continue;
    const { state } = await previewRecovery(copy, identity);
    if (state.lineage !== null) return { state, readBodies: (files) => readBodies(copy, files) };
  }
  return null;
}

const openForReading = (disk: Disk, directory: string): Disk => ({
  ...disk,
  open: (path, how) => disk.open(`${directory}/${path}`, how),
  list: (path) => disk.list(`${directory}/${path}`),
  exists: (path) => disk.exists(`${directory}/${path}`),
});

async function readBodies(
  disk: Disk,
  files: readonly (File | null)[],
): Promise<(Uint8Array | undefined)[]> {
  const onDisk = files.filter((file) => !isLoaded(file)) as StoredFile[];
  const bodies = await readByName(disk, onDisk.map(toRead));
  let next = 0;
  return files.map((file) => (isLoaded(file) ? file?.body : bodies[next++]));
}
