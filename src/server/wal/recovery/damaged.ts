// Retains a limited number of corrupt files for diagnosis. Nothing depends on them.
import { isDiskFull, limits } from '../../../base/index.ts';
import type { Disk } from '../../../io/interfaces/index.ts';
import { copyBytes, createFile, parentDirectory, withFile } from '../files.ts';
import { dataDirNames } from '../format/layout.ts';
import { ErrorMaskingFile } from './unreadable.ts';

const baseName = (path: string): string => path.slice(parentDirectory(path).length + 1);

/**
 * Copies `path` for diagnosis, unless a copy exists, the limit has been reached or the disk is
 * full. If it may be the only copy of some entries, the limit does not apply and a full disk is an
 * error.
 */
export async function copyToDamaged(
  disk: Disk,
  path: string,
  suffix: string,
  { mayBeOnlyCopy = false } = {},
): Promise<void> {
  await disk.makeDirectory(dataDirNames.damaged);
  const isAtLimit = (await disk.list(dataDirNames.damaged)).length >= limits.damagedFilesMax;
  if (isAtLimit && !mayBeOnlyCopy) return;
  const copy = `${dataDirNames.damaged}/${baseName(path)}-${suffix}`;
  if (await disk.exists(copy)) return;
  const source = await disk.open(path, 'read');
  if (source === null) return;
  await withFile(source, async () => {
    try {
      await withFile(await createFile(disk, copy), (target) =>
        copyBytes(new ErrorMaskingFile(source), target),
      );
    } catch (error) {
      if (!isDiskFull(error)) throw error;
      await disk.remove(copy);
      if (mayBeOnlyCopy) throw error;
    }
  });
}

/**
 * Moves `path` to the `damaged` directory. At the limit it is removed instead, unless it may be the
 * only copy of some entries.
 */
export async function moveToDamaged(
  disk: Disk,
  path: string,
  { mayBeOnlyCopy = false } = {},
): Promise<void> {
  await disk.makeDirectory(dataDirNames.damaged);
  const names = await disk.list(dataDirNames.damaged);
  let name = baseName(path);
  for (let n = 2; names.includes(name); n++) name = `${baseName(path)}-${n}`;
  if (names.length >= limits.damagedFilesMax && !mayBeOnlyCopy) await disk.remove(path);
  else await disk.rename(path, `${dataDirNames.damaged}/${name}`);
  await disk.syncDirectory(dataDirNames.damaged);
  await disk.syncDirectory(parentDirectory(path));
}
