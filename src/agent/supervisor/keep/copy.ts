import { type ChildProcess, spawn } from 'node:child_process';
import { constants, createReadStream, readdirSync, readFileSync } from 'node:fs';
import { copyFile, mkdir, open, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { getErrorCode, limits } from '../../../base/index.ts';
import type { ProcessInfo } from '../processes.ts';
import { hasProcFileSystem, isAlive, signalIfAlive } from '../processes.ts';
import { createMetadataDirectory } from './metadata.ts';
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
 * would be too long. Every write is asynchronous, because a frozen volume blocks it, and the
 * supervisor must keep renewing its lock.
 */
export async function copyWhilePaused(
  root: string,
  excluded: readonly string[],
  processes: () => readonly ProcessInfo[],
  isWanted: (file: ScannedFile) => boolean,
): Promise<DirectorySnapshot | null> {
  const directory = copiesDirectory(root);
  await rm(directory, { recursive: true, force: true });
  createMetadataDirectory(root);
  await mkdir(directory, 0o700);
  return whilePaused(processes, async (endMs) => {
    const scannedFiles: ScannedFile[] = [];
    for (const file of walkFiles(root, excluded)) {
      if (scannedFiles.push(file) % 256 === 0 && performance.now() >= endMs) return null;
    }
    const copyByPath = new Map<string, string>();
    const wanted = scannedFiles.filter((file) => file.kind === 'file' && isWanted(file));
    const small = wanted.filter(({ bytes }) => bytes <= limits.keptChunkBytes).values();
    const large = wanted.filter(({ bytes }) => bytes > limits.keptChunkBytes);
    const copyRemaining = async (files: Iterable<ScannedFile>): Promise<void> => {
      for (const { bytes, path } of files) {
        if (performance.now() >= endMs) return;
        const copy = join(directory, String(copyByPath.size));
        copyByPath.set(path, copy);
        await copyUntil(joinRawPath(root, path), copy, bytes, endMs);
      }
    };
    const copiers = [large, ...Array.from({ length: smallCopiesMax }, () => small)].map(
      copyRemaining,
    );
    // The caller removes the directory, so no copier may still be writing to it.
    await Promise.allSettled(copiers);
    await Promise.all(copiers);
    return { scannedFiles, copyByPath };
  });
}

/** Small copies are queued together, because each round trip to a thread is slow on a busy machine. */
const smallCopiesMax = 64;
/** A single system call copies a file up to this size. It is faster, but cannot be interrupted. */
const singleCopyBytesMax = 256 * limits.keptChunkBytes;

/** Copies a file, with a reflink if possible. The copy may be incomplete if `endMs` has passed. */
async function copyUntil(
  from: string | Buffer,
  to: string,
  bytes: number,
  endMs: number,
): Promise<void> {
  if (bytes <= singleCopyBytesMax) return copyFile(from, to, constants.COPYFILE_FICLONE);
  try {
    return await copyFile(from, to, constants.COPYFILE_FICLONE_FORCE);
  } catch {
    // Most file systems do not support reflinks.
  }
  await using target = await open(to, 'w', 0o600);
  for await (const chunk of createReadStream(from, { highWaterMark: limits.keptPackBytes })) {
    if (performance.now() >= endMs) return;
    await target.writeFile(chunk as Buffer);
  }
}

/**
 * A helper script that resumes the paused processes even if this process dies. Its delay is longer
 * than the pause limit, `runPauseMsMax`.
 */
const resumeScript = 'sleep 0.4 2>/dev/null || sleep 1; kill -CONT "$@"';

/**
 * Runs `work` while all processes that `find` returns are paused, so that their files are from one
 * point in time. Returns `null` if `work` does not finish by `endMs` (a `performance.now()` time), at
 * which the processes resume in any case.
 */
export async function whilePaused<T>(
  find: () => readonly ProcessInfo[],
  work: (endMs: number) => Promise<T | null>,
): Promise<T | null> {
  const stopped = new Map<number, ProcessInfo>();
  const resumers: ChildProcess[] = [];
  // Repeat the search below, to catch children that are forked before the pause takes effect.
  let found = find();
  const endMs = performance.now() + limits.runPauseMsMax;
  const resume = (): void => {
    for (const one of stopped.values()) signalIfAlive(one, 'SIGCONT');
  };
  const timer = setTimeout(resume, limits.runPauseMsMax);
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
    const paused = [...stopped.values()].filter(isAlive);
    // A stop of the program also resumes it.
    const isValid = (): boolean =>
      performance.now() < endMs && paused.every((one) => isAlive(one) && isPaused(one.pid));
    const done = await work(endMs).catch((error: unknown) => {
      // A program that has resumed may have deleted the file.
      if (isValid() || getErrorCode(error) !== 'ENOENT') throw error;
      return null;
    });
    return isValid() ? done : null;
  } finally {
    clearTimeout(timer);
    resume();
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
