// Creates the files of `doozer init`: private from the start, durable, and all or none.
import {
  closeSync,
  fchmodSync,
  fstatSync,
  fsyncSync,
  lstatSync,
  openSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { dirname } from 'node:path';
import { errorMessage, getErrorCode } from '../../../base/index.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';

export type PrivateFile = { readonly path: string; readonly text: string };

/** Windows has neither permission bits nor a sync of directories. */
const isPosix = process.platform !== 'win32';

/** Fails early, before anything else is touched. @throws CliError */
export function requireAbsent(path: string): void {
  try {
    if (lstatSync(path, { throwIfNoEntry: false }) === undefined) return;
  } catch (error) {
    throw toWriteError(path, error);
  }
  throw existsError(path);
}

/** @throws CliError after removing the files that it created. */
export function createPrivateFiles(files: readonly PrivateFile[]): void {
  const created: PrivateFile[] = [];
  for (const file of files) {
    try {
      // The exclusive flag also fails on a symbolic link, whether or not its target exists.
      const fd = openSync(file.path, 'wx', 0o600);
      created.push(file);
      syncAndClose(fd, () => writePrivately(fd, file.text));
      if (isPosix) syncAndClose(openSync(dirname(file.path), 'r'));
    } catch (error) {
      removeFiles(created);
      throw toWriteError(file.path, error);
    }
  }
}

export function removeFiles(files: readonly PrivateFile[]): void {
  for (const { path } of files) rmSync(path, { force: true });
}

function writePrivately(fd: number, text: string): void {
  // The umask may have removed the owner's permissions.
  fchmodSync(fd, 0o600);
  if (isPosix && (fstatSync(fd).mode & 0o077) !== 0)
    throw new Error('this file system cannot hide it from other users');
  writeFileSync(fd, text);
}

function syncAndClose(fd: number, write?: () => void): void {
  try {
    write?.();
    fsyncSync(fd);
  } finally {
    closeSync(fd);
  }
}

const existsError = (path: string): CliError =>
  new CliError(
    `Error: ${path} already exists, and may contain the only keys of a cluster; choose another name or directory`,
    status.mismatch,
  );

const toWriteError = (path: string, error: unknown): CliError =>
  getErrorCode(error) === 'EEXIST'
    ? existsError(path)
    : new CliError(
        `Error: cannot create ${path} (${errorMessage(error)}), so no file was written; choose another name or directory`,
      );
