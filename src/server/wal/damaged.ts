// Retains a limited number of corrupt files for diagnosis. Nothing depends on them.
import { isDiskFull } from '../../base/index.ts';
import type { Disk, DiskFile, ReadableFile } from '../../io/interfaces/index.ts';
import { createFile, folderOf, withFile } from './files.ts';
import { names } from './layout.ts';
import { PatchedFile } from './unreadable.ts';

const pieceBytes = 1024 * 1024;

const damagedFilesMax = 8;

const nameOf = (path: string): string => path.slice(folderOf(path).length + 1);

/**
 * Copies `path` for diagnosis, unless a copy exists, the limit has been reached or the disk is
 * full.
 */
export async function copyForPeople(disk: Disk, path: string, mark: string): Promise<void> {
  await disk.makeFolder(names.damaged);
  if ((await disk.list(names.damaged)).length >= damagedFilesMax) return;
  const copy = `${names.damaged}/${nameOf(path)}-${mark}`;
  if (await disk.exists(copy)) return;
  const source = await disk.open(path, 'read');
  if (source === null) return;
  await withFile(source, async () => {
    try {
      await withFile(await createFile(disk, copy), (target) =>
        copyBytes(new PatchedFile(source), target),
      );
    } catch (error) {
      if (!isDiskFull(error)) throw error;
      await disk.remove(copy);
    }
  });
}

async function copyBytes(source: ReadableFile, target: DiskFile): Promise<void> {
  const size = await source.size();
  for (let at = 0; at < size; at += pieceBytes) {
    await target.write(at, [await source.read(at, Math.min(pieceBytes, size - at))]);
  }
  await target.sync();
}

/** Moves `path` to the `damaged` directory, or removes it if the limit has been reached. */
export async function keepForPeople(disk: Disk, path: string): Promise<void> {
  await disk.makeFolder(names.damaged);
  const enough = (await disk.list(names.damaged)).length >= damagedFilesMax;
  if (enough) await disk.remove(path);
  else await disk.rename(path, `${names.damaged}/${nameOf(path)}`);
  await disk.syncFolder(names.damaged);
  await disk.syncFolder(folderOf(path));
}
