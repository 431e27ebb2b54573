import { randomBytes } from 'node:crypto';
import { open, readFile, realpath, rename, rm, stat } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { getErrorCode } from '../../base/index.ts';
import { createDirectories } from '../../io/directories/index.ts';
import type { PrivateFiles } from '../index.ts';

export const privateFiles: PrivateFiles = {
  async read(file) {
    try {
      // Reading a pipe or a device may never end.
      if (!(await stat(file)).isFile()) return 'not a regular file';
      return await readFile(file, 'utf8');
    } catch (error) {
      if (getErrorCode(error) === 'ENOENT') return null;
      throw error;
    }
  },

  async replace(given, text) {
    // A symbolic link stays.
    const file = await realpath(given).catch(() => resolve(given));
    const directory = dirname(file);
    createDirectories(directory, 0o700);
    // Several copies of a program may share the file.
    const temporary = `${file}.${randomBytes(6).toString('hex')}.tmp`;
    try {
      const handle = await open(temporary, 'wx', 0o600);
      await handle
        .writeFile(text)
        .then(() => handle.sync())
        .finally(() => handle.close());
      await rename(temporary, file);
    } catch (error) {
      await rm(temporary, { force: true });
      throw error;
    }
    // Windows cannot sync a directory.
    if (process.platform === 'win32') return;
    const parent = await open(directory, 'r');
    await parent.sync().finally(() => parent.close());
  },

  toBase64: (bytes) => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('base64'),
  fromBase64: (text) => Buffer.from(text, 'base64'),
};
