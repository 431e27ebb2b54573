import { constants, open, readFile, realpath, stat } from 'node:fs/promises';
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

  async readRest(file, start, offset) {
    await using handle = await open(file, constants.O_RDONLY | constants.O_NONBLOCK);
    const { mode, size } = await handle.stat();
    if (size < offset || (process.platform !== 'win32' && (mode & 0o077) !== 0)) return null;
    const readText = async (position: number, length: number): Promise<string> => {
      const { buffer, bytesRead } = await handle.read(Buffer.alloc(length), 0, length, position);
      return buffer.toString('utf8', 0, bytesRead);
    };
    if ((await readText(0, start.length)) !== start) return null;
    return await readText(offset, size - offset);
  },

  async append(file, text) {
    const { O_APPEND, O_SYNC, O_WRONLY } = constants;
    // Where fsync is denied, the write itself waits for the disk.
    const isSyncDenied = hasPermissionModel();
    await using handle = await open(file, O_WRONLY | O_APPEND | (isSyncDenied ? O_SYNC : 0));
    // One system call, so that the texts of two processes do not mix.
    await handle.write(text);
    if (!isSyncDenied) await handle.datasync();
  },

  toBase64: (bytes) => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('base64'),
  fromBase64: (text) => Buffer.from(text, 'base64'),
};
