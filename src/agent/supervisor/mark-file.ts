// Marks a program that has no session of its own with an open file. Its descendants inherit the
// file, so they are found even if they lose their parent and clear their environment.
import { openSync, readFileSync, readlinkSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { hasProcFileSystem, type ProcessInfo } from './processes.ts';

/** Shells allocate upwards from 10 and downwards from 63 and 255, and scripts like 100 and 200. */
const lowestFd = 211;
/** Starting a program takes a few free descriptors, both after the open ones and after the mark. */
const spareFdCount = 8;

/**
 * Returns the descriptor at which a program gets the file that is open as `ownFd`, or `null` if the
 * limit of open files leaves none. It is never one of `inheritedFds`.
 */
export function markFileFd(ownFd: number, inheritedFds: readonly number[]): number | null {
  let fd = Math.max(lowestFd, ownFd + spareFdCount);
  while (inheritedFds.includes(fd)) fd++;
  const [, limit] = /^Max open files +(\d+)/m.exec(readFileSync('/proc/self/limits', 'utf8')) ?? [];
  return fd + spareFdCount > Number(limit) ? null : fd;
}

/** Opens an empty, deleted file. Returns `null` if it cannot be created or found again. */
export function openMarkFile(mark: string): number | null {
  if (!hasProcFileSystem) return null;
  const path = join(tmpdir(), mark);
  try {
    const fd = openSync(path, 'wx', 0o600);
    rmSync(path);
    return fd;
  } catch {
    return null;
  }
}

export function hasMarkFile({ pid }: ProcessInfo, fd: number, mark: string): boolean {
  try {
    return readlinkSync(`/proc/${pid}/fd/${fd}`).includes(mark);
  } catch {
    return false;
  }
}
