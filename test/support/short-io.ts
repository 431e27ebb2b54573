// Makes the reads and writes of this process transfer fewer bytes than requested, until the test ends.
import fs from 'node:fs';
import { open } from 'node:fs/promises';
import { syncBuiltinESMExports } from 'node:module';
import { onTestFinished, vi } from 'vitest';

/** Returns how many of the `length` requested bytes to transfer, or throws. */
type Limit = (length: number, fd: number) => number;

/** Returns a function that restores the original early. */
function replace(name: 'readSync' | 'writeSync', replacement: unknown): () => void {
  const original = fs[name];
  const install = (value: unknown): void => {
    Object.assign(fs, { [name]: value });
    syncBuiltinESMExports();
  };
  install(replacement);
  onTestFinished(() => install(original));
  return () => install(original);
}

export function limitReads(limit: Limit): () => void {
  const { readSync } = fs;
  return replace('readSync', (fd, bytes, offset = 0, length = bytes.length - offset, at = null) =>
    readSync(fd, bytes, offset, Math.min(length, limit(length, fd)), at),
  );
}

export async function limitFileHandleReads(bytesMax: number): Promise<void> {
  const handle = await open(process.execPath, 'r');
  await handle.close();
  const prototype = Object.getPrototypeOf(handle);
  const { read } = prototype;
  const spy = vi.spyOn(prototype, 'read').mockImplementation(function (bytes, offset, length, at) {
    return read.call(this, bytes, offset, Math.min(length, bytesMax), at);
  });
  onTestFinished(() => spy.mockRestore());
}

export function limitWrites(limit: Limit): () => void {
  const { writeSync } = fs;
  const write = (fd, bytes, offset = 0, length = bytes.length - offset, at = null) =>
    writeSync(fd, bytes, offset, Math.min(length, limit(length, fd)), at);
  return replace('writeSync', (fd, data, ...rest) =>
    typeof data === 'string'
      ? write(fd, Buffer.from(data), 0, undefined, rest[0])
      : write(fd, data, ...rest),
  );
}

/** Behaves like a disk with `freeBytes` left: one write is short, and only the next one fails. */
export function limitFreeSpace(freeBytes: number): () => void {
  let left = freeBytes;
  return limitWrites((length) => {
    if (left === 0) throw Object.assign(new Error('no space left on device'), { code: 'ENOSPC' });
    const count = Math.min(length, left);
    left -= count;
    return count;
  });
}
