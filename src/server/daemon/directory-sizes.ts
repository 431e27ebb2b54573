import { lstat, readdir } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { ClusterError, formatByteSize, formatShellCommand, isDiskFull } from '../../base/index.ts';
import type { DirectorySizes } from '../../io/interfaces/index.ts';
import { dataDirNames } from '../wal/index.ts';

/** The files examined under each name, in case the directory has unrelated contents. */
const filesMax = 2000;

const partByName = new Map<string, Exclude<keyof DirectorySizes, 'leftoverPaths'>>([
  [dataDirNames.log, 'log'],
  [dataDirNames.snapshots, 'snapshots'],
  [dataDirNames.values, 'values'],
  [dataDirNames.history, 'history'],
  [dataDirNames.aside, 'leftovers'],
  [dataDirNames.damaged, 'leftovers'],
]);

/** Measures a data directory as `du` does. Files that disappear meanwhile are skipped. */
export async function measureDataDirectory(
  directory: string,
): Promise<{ readonly dataBytes: number; readonly sizes: DirectorySizes }> {
  const sizes = { log: 0, snapshots: 0, values: 0, history: 0, leftovers: 0, other: 0 };
  const leftoverPaths: string[] = [];
  const otherBudget = { filesRemaining: filesMax };
  let dataBytes = 0;
  const add = async (path: string, part: keyof typeof sizes): Promise<void> => {
    const bytes = await measure(
      path,
      part === 'other' ? otherBudget : { filesRemaining: filesMax },
    );
    sizes[part] += bytes;
    dataBytes += bytes;
    if (part === 'leftovers' && bytes > 0) leftoverPaths.push(path);
  };
  for (const name of await readdir(directory))
    await add(join(directory, name), partByName.get(name) ?? 'other');
  for (const path of await listImportedEtcdFiles(directory)) await add(path, 'leftovers');
  return { dataBytes, sizes: { ...sizes, leftoverPaths } };
}

/** Adds the copies of earlier data to an exit for lack of space, after which no alarm names them. */
export async function explainFullDisk(error: unknown, directory: string | null): Promise<unknown> {
  if (directory === null || !(error instanceof ClusterError) || !isDiskFull(error)) return error;
  const sizes = (await measureDataDirectory(directory).catch(() => null))?.sizes;
  if (sizes === undefined || sizes.leftoverPaths.length === 0) return error;
  const remove = formatShellCommand(['rm', '-r', ...sizes.leftoverPaths]);
  return new ClusterError(
    error.code,
    `${error.message}. Copies of earlier data take ${formatByteSize(sizes.leftovers)}: move them to another disk or, if the cluster lacks no data, delete them: \`${remove}\``,
    { cause: error.cause },
  );
}

/** `doozer-etcd` leaves an imported database beside the node's directory, `member/doozer`. */
async function listImportedEtcdFiles(directory: string): Promise<string[]> {
  const parent = dirname(directory);
  if (basename(directory) !== 'doozer' || basename(parent) !== 'member') return [];
  const names = await readdir(parent).catch(() => []);
  return names.filter((name) => /^imported(-\d+)?$/.test(name)).map((name) => join(parent, name));
}

async function measure(path: string, budget: { filesRemaining: number }): Promise<number> {
  if (budget.filesRemaining-- <= 0) return 0;
  const stats = await lstat(path).catch(() => null);
  if (!stats?.isDirectory()) return (stats?.blocks ?? 0) * 512;
  let bytes = 0;
  for (const name of await readdir(path).catch(() => []))
    bytes += await measure(join(path, name), budget);
  return bytes;
}
