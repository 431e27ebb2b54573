// Temporary files for commands, which must work on a machine that has no usable directory for them.
import { statfsSync } from 'node:fs';
import { assert, ClusterError, findFirst, formatByteSize, limits, must } from '../../base/index.ts';
import type { Disk, DiskFile, FileRange } from '../interfaces/index.ts';
import { systemErrorCode } from './failure.ts';
import { memoryLimits } from './memory.ts';
import { RangeReader } from './range-reader.ts';
import { createScratchDisk } from './scratch-disk.ts';

const tmpfsType = 0x01021994;

/** Shared by all disks, because they draw on the memory of one process. */
const memoryUse = { bufferBytes: 0, tmpfsBytes: 0 };

type Directory = { readonly disk: Disk; readonly isTmpfs: boolean };

/** The part of a temporary file that is in one directory. */
type Part = { readonly file: DiskFile; sizeBytes: number };

/** The bytes of one write. `start` is their position in the temporary file. */
type Extent = { readonly start: number; readonly data: Uint8Array | FileRange };

/**
 * Returns a scratch disk whose files can only be appended to. Each write goes to the first of `paths`
 * that takes it, or else stays in memory, so a file continues elsewhere when its directory fills up.
 */
export function createTemporaryDisk(paths: readonly string[]): Disk {
  const directories = paths.map(openDirectory);
  const memoryBytesMax = memoryLimits().processBytes / limits.temporaryMemoryDivisor;
  const rangeReader = new RangeReader();
  return {
    ...must(directories[0], 'there must be a directory to try').disk,
    open: async (_path, how) =>
      how === 'create' ? new TemporaryFile(directories, memoryBytesMax) : null,
    readRanges: async (ranges) => {
      const stored = ranges.map(({ file, length, position }) => {
        assert(file instanceof TemporaryFile, 'a range must be in a file that this disk opened');
        const [only, ...others] = file.locate(position, length);
        return only === undefined || only instanceof Uint8Array || others.length > 0 ? null : only;
      });
      const found = await rangeReader.read(stored.filter((range) => range !== null));
      let next = 0;
      return Promise.all(
        ranges.map(async ({ file, length, position }, i) => {
          const bytes = stored[i] === null ? await file.read(position, length) : found[next++];
          return bytes?.length === length ? bytes : null;
        }),
      );
    },
  };
}

function openDirectory(path: string): Directory {
  try {
    const { blocks, bsize, type } = statfsSync(path);
    // The usual reserve exceeds the whole of a container's /dev/shm.
    const reserveBytes = Math.min(limits.diskAlarmBytes, Math.floor((blocks * bsize) / 4));
    return { disk: createScratchDisk(path, '', reserveBytes), isTmpfs: type === tmpfsType };
  } catch {
    return { disk: createScratchDisk(path, ''), isTmpfs: false };
  }
}

class TemporaryFile implements DiskFile {
  readonly #directories: readonly Directory[];
  /** The limit of buffers and tmpfs together, since a container is charged for both. */
  readonly #memoryBytesMax: number;
  readonly #parts = new Map<Directory, Part>();
  readonly #extents: Extent[] = [];
  #sizeBytes = 0;

  constructor(directories: readonly Directory[], memoryBytesMax: number) {
    this.#directories = directories;
    this.#memoryBytesMax = memoryBytesMax;
  }

  async write(position: number, buffers: readonly Uint8Array[]): Promise<void> {
    assert(position === this.#sizeBytes, 'a temporary file can only be appended to');
    const length = buffers.reduce((sum, buffer) => sum + buffer.length, 0);
    if (length === 0) return;
    this.#extents.push({ start: position, data: await this.#store(buffers, length) });
    this.#sizeBytes += length;
  }

  async #store(buffers: readonly Uint8Array[], length: number): Promise<Extent['data']> {
    const fitsMemory =
      memoryUse.bufferBytes + memoryUse.tmpfsBytes + length <= this.#memoryBytesMax;
    const reasons: string[] = [];
    for (const directory of this.#directories) {
      const result =
        directory.isTmpfs && !fitsMemory
          ? 'uses memory'
          : await this.#append(directory, buffers, length);
      if (typeof result !== 'string') return result;
      reasons.push(`${directory.disk.name}: ${result}`);
    }
    if (fitsMemory && memoryUse.bufferBytes + length <= limits.temporaryMemoryBytesMax) {
      memoryUse.bufferBytes += length;
      return Buffer.concat(buffers);
    }
    const bytesMax = fitsMemory ? limits.temporaryMemoryBytesMax : this.#memoryBytesMax;
    throw new ClusterError(
      'ERR_DISK_FAILED',
      `Cannot store temporary data: it exceeds the ${formatByteSize(Math.floor(bytesMax))} allowed in memory, and no directory takes the rest (${reasons.join(', ')}); set TMPDIR to a writable directory with room for the data`,
    );
  }

  /** Returns where the bytes are stored, or the reason why `directory` did not take them. */
  async #append(
    directory: Directory,
    buffers: readonly Uint8Array[],
    length: number,
  ): Promise<FileRange | string> {
    let part = this.#parts.get(directory);
    try {
      part ??= {
        file: must(await directory.disk.open('', 'create'), 'a new file must be open'),
        sizeBytes: 0,
      };
      this.#parts.set(directory, part);
      await part.file.write(part.sizeBytes, buffers);
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error;
      // Frees the space of a partial write.
      await part?.file.truncate(part.sizeBytes).catch(() => {});
      const code = systemErrorCode(error.cause);
      return code === 'ENOSPC' ? 'full' : code;
    }
    part.sizeBytes += length;
    if (directory.isTmpfs) memoryUse.tmpfsBytes += length;
    return { file: part.file, position: part.sizeBytes - length, length };
  }

  /** Returns the chunks of a range, in order. */
  locate(position: number, length: number): Extent['data'][] {
    let low =
      findFirst(1, this.#extents.length, (i) => (this.#extents[i]?.start ?? 0) > position) - 1;
    const chunks: Extent['data'][] = [];
    const end = Math.min(position + length, this.#sizeBytes);
    for (let at = position; at < end; low++) {
      const { data, start } = must(this.#extents[low], 'the extents must cover the file');
      const [from, to] = [at - start, Math.min(data.length, end - start)];
      chunks.push(
        data instanceof Uint8Array
          ? data.subarray(from, to)
          : { file: data.file, position: data.position + from, length: to - from },
      );
      at = start + to;
    }
    return chunks;
  }

  async read(position: number, length: number): Promise<Uint8Array> {
    const chunks = this.locate(position, length).map(async (chunk) =>
      chunk instanceof Uint8Array ? chunk : chunk.file.read(chunk.position, chunk.length),
    );
    return join(await Promise.all(chunks));
  }

  readBlocking(position: number, length: number): Uint8Array {
    return join(
      this.locate(position, length).map((chunk) =>
        chunk instanceof Uint8Array
          ? chunk
          : must(
              chunk.file.readBlocking?.(chunk.position, chunk.length),
              'a part must be a system file',
            ),
      ),
    );
  }

  async size(): Promise<number> {
    return this.#sizeBytes;
  }

  async sync(): Promise<void> {}

  async truncate(size: number): Promise<void> {
    assert(size === this.#sizeBytes, 'a temporary file can only be appended to');
  }

  async close(): Promise<void> {
    for (const { data } of this.#extents.splice(0))
      if (data instanceof Uint8Array) memoryUse.bufferBytes -= data.length;
    const parts = [...this.#parts];
    this.#parts.clear();
    for (const [{ isTmpfs }, { file, sizeBytes }] of parts) {
      if (isTmpfs) memoryUse.tmpfsBytes -= sizeBytes;
      await file.close();
    }
  }
}

const join = ([first, ...others]: readonly Uint8Array[]): Uint8Array =>
  first !== undefined && others.length === 0
    ? first
    : Buffer.concat(first === undefined ? [] : [first, ...others]);
