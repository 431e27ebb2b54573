// Replaces a file atomically: a reader finds the old or the new contents, also after a power failure.
// The caller syncs the directory if the old contents must not return.
import { closeSync, fsyncSync, openSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { rename, rm, writeFile } from 'node:fs/promises';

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

const chooseTemporary = (path: string, suffix?: string): readonly [path: string, flag: string] =>
  suffix === undefined
    ? [`${path}.${Math.random().toString(36).slice(2)}.tmp`, 'wx']
    : [path + suffix, 'w'];

export async function replaceFile(
  path: string,
  contents: string | Uint8Array,
  { suffix, mode = 0o600, isSynced = true }: ReplaceOptions = {},
): Promise<void> {
  const [temporary, flag] = chooseTemporary(path, suffix);
  try {
    await writeFile(temporary, contents, { flag, mode, flush: isSynced });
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
