import { randomUUID } from 'node:crypto';
import { chmodSync, mkdtempSync, rmdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { RunDirectory } from './run-directory.ts';

/** Directories that every user can enter, in order of preference. */
const sharedParents = ['/var/run', '/tmp'];
/**
 * The name of the file in the run directory that stores the path of `$DOOZER_ALIVE`, when that is
 * in a shared directory.
 */
const pointer = 'alive-path';

/** Returns the value of `$DOOZER_ALIVE` for the latest start. */
export const aliveFile = (runDirectory: RunDirectory): string =>
  runDirectory.readFirstLine(pointer) || join(runDirectory.path, 'alive');

/**
 * Creates the file that a program touches under `--watchdog`, and returns its path. A program
 * started by root may switch to a user who cannot enter the run directory. Its file is therefore
 * writable by all, under a random name in a directory that only root can list.
 */
export function createAliveFile(runDirectory: RunDirectory): string {
  removeAliveFile(runDirectory);
  for (const parent of process.getuid?.() === 0 ? sharedParents : []) {
    try {
      const file = join(mkdtempSync(join(parent, 'doozer-alive-')), randomUUID());
      writeFileSync(file, '');
      chmodSync(file, 0o622);
      chmodSync(dirname(file), 0o711);
      if (runDirectory.writeFirstLine(pointer, file)) return file;
      remove(file);
    } catch {
      // The directory is missing or read-only, so try the next one.
    }
  }
  runDirectory.writeFirstLine('alive', '');
  return aliveFile(runDirectory);
}

export function removeAliveFile(runDirectory: RunDirectory): void {
  const file = runDirectory.readFirstLine(pointer);
  if (!file) return;
  runDirectory.writeFirstLine(pointer, '');
  remove(file);
}

function remove(file: string): void {
  try {
    rmSync(file);
    rmdirSync(dirname(file));
  } catch {
    // The file no longer exists, for example after a reboot.
  }
}
