// The files that hold back free space on a copy-on-write file system. They contain no data, so none
// of this needs to be durable: a file that a crash has damaged fails its next verification.
import { createPrng, isDiskFull } from '../../base/index.ts';
import type { Disk, DiskFile } from '../../io/interfaces/index.ts';
import { createFile, isFileMissing, withFile } from './files.ts';
import { dataDirNames } from './format/layout.ts';

const headroomFileCount = 20;

const allPaths = Array.from(
  { length: headroomFileCount },
  (_, index) => `${dataDirNames.headroom}/${String(index).padStart(2, '0')}`,
);

/** The headroom is established once its directory exists. Only then were missing files released. */
export async function listHeadroomFiles(
  disk: Disk,
): Promise<{ present: string[]; missing: string[]; isEstablished: boolean }> {
  const names = await disk.list(dataDirNames.headroom);
  const found = new Set(names.map((name) => `${dataDirNames.headroom}/${name}`));
  return {
    present: allPaths.filter((path) => found.has(path)),
    missing: allPaths.filter((path) => !found.has(path)),
    isEstablished: names.length > 0 || (await disk.exists(dataDirNames.headroom)),
  };
}

/** Returns true if deleting the file would free `bytes`, or `null` if the file system does not say. */
export async function holdsSpace(disk: Disk, path: string, bytes: number): Promise<boolean | null> {
  const file = await disk.open(path, 'read');
  if (file === null) return false;
  return withFile(
    file,
    async () =>
      (await hasUnsharedBytes(file, bytes)) ?? ((await file.size()) < bytes ? false : null),
  );
}

async function hasUnsharedBytes(file: DiskFile, bytes: number): Promise<boolean | null> {
  const unsharedBytes = (await file.measureUnsharedBytes?.()) ?? null;
  return unsharedBytes === null ? null : unsharedBytes >= bytes;
}

/** Creates or replaces a file. Returns false if there is no space for it. */
export async function createHeadroomFile(
  disk: Disk,
  path: string,
  bytes: number,
): Promise<boolean> {
  await disk.remove(path);
  try {
    await withFile(await createFile(disk, path), async (file) => {
      // ZFS reports success without reserving anything.
      if ((await file.tryReserve?.(bytes)) && (await hasUnsharedBytes(file, bytes))) return;
      await file.write(0, [generateNoise(allPaths.indexOf(path), bytes)]);
      await file.sync();
    });
    return true;
  } catch (error) {
    if (!isDiskFull(error) && !isFileMissing(error)) throw error;
    await disk.remove(path);
    return false;
  }
}

/** Returns bytes that neither compression nor deduplication within the directory can shrink. */
function generateNoise(seed: number, bytes: number): Uint8Array {
  const { below } = createPrng(seed);
  const words = new Uint32Array(Math.ceil(bytes / 4));
  for (let i = 0; i < words.length; i++) words[i] = below(2 ** 32);
  return new Uint8Array(words.buffer, 0, bytes);
}
