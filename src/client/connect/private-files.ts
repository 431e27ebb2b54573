import { open, readFile, realpath, stat } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { getErrorCode } from '../../base/index.ts';
import { createDirectories, hasPermissionModel, replaceFile } from '../../io/directories/index.ts';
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
    await replaceFile(file, text);
    // These cannot sync a directory, so a power failure may bring back the previous contents.
    if (process.platform === 'win32' || hasPermissionModel()) return;
    const parent = await open(directory, 'r');
    await parent.sync().finally(() => parent.close());
  },

  toBase64: (bytes) => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('base64'),
  fromBase64: (text) => Buffer.from(text, 'base64'),
};
