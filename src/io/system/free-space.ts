import { execFile } from 'node:child_process';
import { statfs } from 'node:fs/promises';
import { dirname } from 'node:path';
import { promisify } from 'node:util';

type StatFs = (path: string) => Promise<{
  readonly type?: number;
  readonly blocks?: number;
  readonly bavail: number;
  readonly bsize: number;
  readonly frsize?: number;
}>;

/** The magic numbers of ext4, XFS, Btrfs and tmpfs, whose fragment size is their block size. */
const unfragmentedTypes = new Set<number | undefined>([0xef53, 0x58465342, 0x9123683e, 0x01021994]);

/** XFS, which copies the blocks that files share, Btrfs, ZFS and bcachefs. */
const copyOnWriteTypes = new Set([0x58465342, 0x9123683e, 0x2fc12fc1, 0xca451a4e]);

/** Returns true if `path` is on a Linux file system on which an overwrite may need free space. */
export async function isCopyOnWrite(path: string): Promise<boolean> {
  const stats = await statfs(path).catch(() => null);
  return process.platform === 'linux' && stats !== null && copyOnWriteTypes.has(stats.type);
}

/**
 * Returns a function that reports the free bytes available to this process at `path`, excluding
 * reserved blocks, or `null` if unknown. Blocks are counted in fragments (statvfs(3)). Node reports
 * the fragment size from 24.24 on. Earlier versions run `stat` once to get it, unless the type of
 * the file system implies it.
 */
export function createFreeSpaceReader(
  path: string,
  statFs: StatFs = statfs,
): () => Promise<number | null> {
  let fragmentSize: Promise<number | null> | null = null;
  return async () => {
    const stats = await statFs(path);
    // File systems with an unknown or unlimited size report zero blocks.
    if (stats.blocks === 0) return null;
    if (stats.frsize !== undefined) return stats.bavail * stats.frsize;
    if (unfragmentedTypes.has(stats.type)) return stats.bavail * stats.bsize;
    fragmentSize ??= readFragmentSize(path);
    return stats.bavail * ((await fragmentSize) ?? stats.bsize);
  };
}

/** Returns the size of the file system that has or will have `path`, or `null` if unknown. */
export async function readDiskSize(path: string): Promise<number | null> {
  const statAsEmpty: StatFs = async () => {
    const stats = await statfs(path);
    return Object.assign(stats, { bavail: stats.blocks });
  };
  try {
    return await createFreeSpaceReader(path, statAsEmpty)();
  } catch {
    return dirname(path) === path ? null : readDiskSize(dirname(path));
  }
}

/** Returns the fragment size, or `null` if unknown. It nearly always equals the block size. */
async function readFragmentSize(path: string): Promise<number | null> {
  // On other platforms, Node's `bsize` is already the unit of the block counts.
  if (process.platform !== 'linux') return null;
  try {
    const { stdout } = await promisify(execFile)('stat', ['-f', '-c', '%S', path], {
      timeout: 5000,
    });
    return Number(stdout) || null;
  } catch {
    return null;
  }
}
