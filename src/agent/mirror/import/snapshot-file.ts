import { createHash } from 'node:crypto';
import { closeSync, constants, fstatSync, openSync, readSync } from 'node:fs';
import { errorMessage, getErrorCode } from '../../../base/index.ts';
import { type RandomAccessFile, SnapshotFileError } from '../../../protocol/etcd/index.ts';

const hashBytes = 32;
/** A database consists of whole sectors, so the remainder shows whether a hash follows. */
const sectorBytes = 512;
const chunkBytes = 1024 * 1024;

/** An etcd database on disk, usually followed by its SHA-256. Throws `SnapshotFileError`. */
export class SnapshotFile implements RandomAccessFile {
  readonly size: number;
  readonly #descriptor: number;
  readonly #modifiedMs: number;

  /** @param file  a path, or a descriptor that this object then owns. */
  constructor(file: string | number) {
    // Without O_NONBLOCK, opening a named pipe would wait for a writer.
    this.#descriptor =
      typeof file === 'number'
        ? file
        : attempt(() => openSync(file, constants.O_RDONLY | constants.O_NONBLOCK));
    const stats = fstatSync(this.#descriptor);
    this.size = stats.size;
    this.#modifiedMs = stats.mtimeMs;
    if (stats.isFile()) return;
    this.close();
    throw new SnapshotFileError(
      stats.isDirectory()
        ? 'it is a directory; give the file that "etcdctl snapshot save" wrote'
        : 'it is not a regular file; save the snapshot to a file first',
    );
  }

  read(offset: number, length: number, buffer: Uint8Array = new Uint8Array(length)): Uint8Array {
    const bytes = buffer.subarray(0, length);
    for (let at = 0; at < length;) {
      const count = attempt(() => readSync(this.#descriptor, bytes, at, length - at, offset + at));
      if (count === 0) throw changed();
      at += count;
    }
    return bytes;
  }

  verifyHash(onProgress: (bytes: number) => void): void {
    if (this.size % sectorBytes !== hashBytes) {
      throw new SnapshotFileError(
        "its checksum is missing or incomplete; if it is a stopped etcd's member/snap/db, use --skip-hash-check",
      );
    }
    const end = this.size - hashBytes;
    const hash = createHash('sha256');
    const buffer = new Uint8Array(chunkBytes);
    for (let at = 0; at < end; at += chunkBytes) {
      hash.update(this.read(at, Math.min(chunkBytes, end - at), buffer));
      onProgress(at);
    }
    if (!hash.digest().equals(this.read(end, hashBytes)))
      throw new SnapshotFileError('it is damaged: its contents do not match its SHA-256');
  }

  /** The file is read several times, so a change could mix two databases. */
  verifyUnchanged(): void {
    const { size, mtimeMs } = fstatSync(this.#descriptor);
    if (size !== this.size || mtimeMs !== this.#modifiedMs) throw changed();
  }

  close(): void {
    closeSync(this.#descriptor);
  }
}

const changed = (): SnapshotFileError =>
  new SnapshotFileError('it changed while it was being read');

function attempt<T>(operation: () => T): T {
  try {
    return operation();
  } catch (error) {
    const isMissing = getErrorCode(error) === 'ENOENT';
    throw new SnapshotFileError(isMissing ? 'it does not exist' : errorMessage(error));
  }
}
