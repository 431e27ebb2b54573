import { type ChildProcess, spawn } from 'node:child_process';
import {
  closeSync,
  constants,
  copyFileSync,
  openSync,
  readdirSync,
  readFileSync,
  readSync,
  rmSync,
} from 'node:fs';
import { join } from 'node:path';
import { limits } from '../../../base/index.ts';
import { createDirectories, writeFully } from '../../../io/directories/index.ts';
import type { ProcessInfo } from '../processes.ts';
import { hasProcFileSystem, signalIfAlive } from '../processes.ts';
import { joinRawPath, metadataDirectory, type ScannedFile, walkFiles } from './scan.ts';

/** A point-in-time snapshot of a directory. */
export type DirectorySnapshot = {
  readonly scannedFiles: readonly ScannedFile[];
  /** Maps the path of each selected file to its copy. */
  readonly copyByPath: ReadonlyMap<string, string>;
};

export const copiesDirectory = (root: string): string => join(root, metadataDirectory, 'copy');

/**
 * Copies the files that `isWanted` selects while the program is paused. Returns `null` if the pause
 * would be too long.
 */
export function copyWhilePaused(
  root: string,
  excluded: readonly string[],
  processes: () => readonly ProcessInfo[],
  isWanted: (file: ScannedFile) => boolean,
): DirectorySnapshot | null {
  const directory = copiesDirectory(root);
  rmSync(directory, { recursive: true, force: true });
  createDirectories(directory, 0o700);
  return whilePaused(processes, (endMs) => {
    const scannedFiles: ScannedFile[] = [];
    for (const file of walkFiles(root, excluded)) {
      if (scannedFiles.push(file) % 256 === 0 && performance.now() >= endMs) return null;
    }
    const copyByPath = new Map<string, string>();
    for (const file of scannedFiles) {
      if (file.kind !== 'file' || !isWanted(file)) continue;
      const copy = join(directory, String(copyByPath.size));
      if (!copyFile(joinRawPath(root, file.path), copy, endMs)) return null;
      copyByPath.set(file.path, copy);
    }
    return { scannedFiles, copyByPath };
  });
}

const buffer = Buffer.allocUnsafeSlow(limits.keptChunkBytes);

/** Returns false if the copy did not finish by `endMs`. */
function copyFile(from: string | Buffer, to: string, endMs: number): boolean {
  try {
    // Try a reflink first, which is nearly instant.
    copyFileSync(from, to, constants.COPYFILE_FICLONE_FORCE);
    return true;
  } catch {
    // Most file systems do not support reflinks.
  }
  const source = openSync(from, 'r');
  try {
    const target = openSync(to, 'w', 0o600);
    try {
      for (let position = 0; ; ) {
        if (performance.now() >= endMs) return false;
        const bytesRead = readSync(source, buffer, 0, buffer.length, position);
        if (bytesRead === 0) return true;
        writeFully(target, buffer.subarray(0, bytesRead), position);
        position += bytesRead;
      }
    } finally {
      closeSync(target);
    }
  } finally {
    closeSync(source);
  }
}

/**
 * A helper script that resumes the paused processes even if this process dies. Its delay is longer
 * than the pause limit, `runPauseMsMax`.
 */
const resumeScript = 'sleep 0.4 2>/dev/null || sleep 1; kill -CONT "$@"';

/**
 * Runs `work` while all processes that `find` returns are paused, so that their files are from one
 * point in time. `work` must finish by `endMs` (a `performance.now()` time) or return `null`.
 * Returns `null` if the pause would exceed its limit.
 */
export function whilePaused<T>(
  find: () => readonly ProcessInfo[],
  work: (endMs: number) => T | null,
): T | null {
  const stopped = new Map<number, ProcessInfo>();
  const resumers: ChildProcess[] = [];
  // Repeat the search below, to catch children that are forked before the pause takes effect.
  let found = find();
  const endMs = performance.now() + limits.runPauseMsMax;
  try {
    while (found.length > 0) {
      const pids = found.map(({ pid }) => String(pid));
      const child = spawn('/bin/sh', ['-c', resumeScript, 'sh', ...pids], {
        detached: true,
        stdio: 'ignore',
      });
      child.once('error', () => undefined);
      child.unref();
      resumers.push(child);
      // Without the helper, the processes might never be resumed.
      if (child.pid === undefined) return null;
      for (const one of found) {
        stopped.set(one.pid, one);
        signalIfAlive(one, 'SIGSTOP');
      }
      while (!found.every(({ pid }) => isPaused(pid))) {
        if (performance.now() >= endMs) return null;
        Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1);
      }
      found = find().filter(({ pid }) => !stopped.has(pid));
    }
    const done = work(endMs);
    return performance.now() < endMs ? done : null;
  } finally {
    for (const one of stopped.values()) signalIfAlive(one, 'SIGCONT');
    // Kill the helper scripts, or they would resume the processes during the next pause.
    for (const one of resumers) one.kill('SIGKILL');
  }
}

/** Returns true once all threads have stopped. A thread first finishes its current system call. */
function isPaused(pid: number): boolean {
  if (!hasProcFileSystem) return true;
  try {
    return readdirSync(`/proc/${pid}/task`).every((task) => {
      const stat = readFileSync(`/proc/${pid}/task/${task}/stat`, 'utf8');
      return /^[TtZX]/.test(stat.slice(stat.lastIndexOf(')') + 2));
    });
  } catch {
    return true;
  }
}
