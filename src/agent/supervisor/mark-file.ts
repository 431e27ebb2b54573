// Marks a program that has no session of its own with an open file. Its descendants inherit the
// file, so they are found even if they lose their parent and clear their environment.
import { openSync, readlinkSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { hasProcFileSystem, type ProcessInfo } from './processes.ts';

/** The descriptor that the program gets. Shell scripts use the lower ones. */
export const markFileFd = 63;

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

export function hasMarkFile({ pid }: ProcessInfo, mark: string): boolean {
  try {
    return readlinkSync(`/proc/${pid}/fd/${markFileFd}`).includes(mark);
  } catch {
    return false;
  }
}
