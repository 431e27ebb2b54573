import { type ChildProcess, spawn } from 'node:child_process';
import { open } from 'node:fs/promises';
import { getErrorCode } from '../../../base/index.ts';
import { findMountPoint } from './metadata.ts';
import { joinRawPath } from './scan.ts';

/** Above this, it is usually quicker to flush the whole file system. */
const separateFlushesMax = 256;

/**
 * Flushes `paths` below `root` to disk, and returns the error of each one that failed or was not
 * reached before `signal` aborted.
 */
export async function flushPaths(
  root: string,
  paths: readonly string[],
  signal: AbortSignal | null,
): Promise<ReadonlyMap<string, unknown>> {
  // `sync` may be missing, fail, or wait for other programs' writes, so it only shortens the loop.
  const sync = paths.length > separateFlushesMax ? startFileSystemSync(root) : null;
  const errors = new Map<string, unknown>();
  for (const path of paths) {
    if (sync?.exitCode === 0) break;
    if (signal?.aborted) {
      errors.set(path, signal.reason);
      continue;
    }
    try {
      const file = await open(joinRawPath(root, path), 'r');
      await file.sync().finally(() => file.close());
    } catch (error) {
      errors.set(path, error);
    }
  }
  if (sync?.pid !== undefined) sync.kill('SIGKILL');
  return errors;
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
