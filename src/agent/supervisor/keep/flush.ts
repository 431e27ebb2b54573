import { type ChildProcess, spawn } from 'node:child_process';
import { open } from 'node:fs/promises';
import { getErrorCode } from '../../../base/index.ts';
import { findMountPoint } from './metadata.ts';
import { joinRawPath } from './scan.ts';

/** Above this, it is usually quicker to flush the whole file system. */
const separateFlushesMax = 256;

export type FlushResult = {
  readonly errorByPath: ReadonlyMap<string, unknown>;
  /** The number of paths, from the first, that were reached before the signal aborted. */
  readonly reachedCount: number;
};

/** Flushes `paths` below `root` to disk. */
export async function flushPaths(
  root: string,
  paths: readonly string[],
  signal: AbortSignal | null,
): Promise<FlushResult> {
  // `sync` may be missing, fail, or wait for other programs' writes, so it only shortens the loop.
  const sync = paths.length > separateFlushesMax ? startFileSystemSync(root) : null;
  const errorByPath = new Map<string, unknown>();
  let reachedCount = 0;
  for (const path of paths) {
    if (sync?.exitCode === 0 || signal?.aborted) break;
    reachedCount++;
    try {
      const file = await open(joinRawPath(root, path), 'r');
      await file.sync().finally(() => file.close());
    } catch (error) {
      errorByPath.set(path, error);
    }
  }
  if (sync?.exitCode === 0) reachedCount = paths.length;
  if (sync?.pid !== undefined) sync.kill('SIGKILL');
  return { errorByPath, reachedCount };
}

function startFileSystemSync(root: string): ChildProcess | null {
  try {
    if (findMountPoint(root) !== null) return null;
    const child = spawn('sync', ['-f', root], { stdio: 'ignore' });
    child.on('error', () => undefined).unref();
    return child;
  } catch {
    return null;
  }
}

/** Returns true if a flush failed only because this user or file system cannot request one. */
export const isFlushUnsupported = (error: unknown): boolean =>
  ['EACCES', 'EPERM', 'EINVAL', 'ENOTSUP'].includes(getErrorCode(error));
