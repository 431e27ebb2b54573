// Replaces a file atomically: a reader finds the old or the new contents, also after a power failure.
// The caller syncs the directory if the old contents must not return.
import {
  closeSync,
  constants,
  fsyncSync,
  openSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { rename, rm, writeFile } from 'node:fs/promises';
import { hasPermissionModel } from './permission.ts';

type ReplaceOptions = {
  /**
   * The ending of the temporary file, for a file with one writer, so that crashes leave at most one.
   * By default it is random, and the file must be new, because a shared directory may contain a link.
   */
  readonly suffix?: string;
  readonly mode?: number;
  /** If false, a power failure may leave the file empty. */
  readonly isSynced?: boolean;
};

function chooseTemporary(path: string, suffix?: string): readonly [path: string, flag: number] {
  const { O_CREAT, O_EXCL, O_TRUNC, O_WRONLY } = constants;
  return suffix === undefined
    ? [`${path}.${Math.random().toString(36).slice(2)}.tmp`, O_WRONLY | O_CREAT | O_EXCL]
    : [path + suffix, O_WRONLY | O_CREAT | O_TRUNC];
}

export async function replaceFile(
  path: string,
  contents: string | Uint8Array,
  { suffix, mode = 0o600, isSynced = true }: ReplaceOptions = {},
): Promise<void> {
  const [temporary, flag] = chooseTemporary(path, suffix);
  // Where fsync is denied, the write itself waits for the disk.
  const how =
    isSynced && hasPermissionModel()
      ? { flag: flag | constants.O_SYNC }
      : { flag, flush: isSynced };
  try {
    await writeFile(temporary, contents, { ...how, mode });
    await rename(temporary, path);
  } catch (error) {
    await rm(temporary).catch(() => undefined);
    throw error;
  }
}

export function replaceFileSync(
  path: string,
  contents: string,
  { suffix, mode = 0o600, isSynced = true }: ReplaceOptions = {},
): void {
  const [temporary, flag] = chooseTemporary(path, suffix);
  const fd = openSync(temporary, flag, mode);
  try {
    try {
      writeFileSync(fd, contents);
      if (isSynced) fsyncSync(fd);
    } finally {
      closeSync(fd);
    }
    renameSync(temporary, path);
  } catch (error) {
    rmSync(temporary, { force: true });
    throw error;
  }
}
