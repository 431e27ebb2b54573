// The value files of a directory. A file is a plain sequence of values, written once by one appender.
import { crc32 } from 'node:zlib';
import { assert, ClusterError, limits, ShortLivedSet } from '../../base/index.ts';
import type { ValueLocation, ValueReference, ValueSource } from '../../core/tree/index.ts';
import type { Disk, DiskFile, FileRange } from '../../io/interfaces/index.ts';
import { ValueHolds } from './holds.ts';

export const valuesDirectory = 'values';
export const isValueFileName = (name: string): boolean => /^\d{8,9}\.val$/.test(name);

export type ValueOptions = {
  /** See `limits.valueCacheBytes`. */
  readonly valueCacheBytes: number;
  /** See `limits.diskValueBytesMin`. */
  readonly diskValueBytesMin: number;
  /** See `limits.valueFileBytesMin`. */
  readonly valueFileBytesMin: number;
  /** The pause between two verifications of all values. */
  readonly valueScrubIntervalMs: number;
};

export const valueDefaults: ValueOptions = {
  valueCacheBytes: limits.valueCacheBytes,
  diskValueBytesMin: limits.diskValueBytesMin,
  valueFileBytesMin: limits.valueFileBytesMin,
  valueScrubIntervalMs: limits.scrubPassIntervalMs,
};

export const computeChecksum = (bytes: Uint8Array): number => crc32(bytes) | 0;

export const matchesLocation = (bytes: Uint8Array, { length, checksum }: ValueLocation): boolean =>
  bytes.length === length && computeChecksum(bytes) === checksum;

/** A value to read. */
export type ValueRead = ValueLocation & { readonly file: ValueFile };

export class ValueFile implements ValueSource {
  readonly number: number;
  readonly path: string;
  /** Includes bytes that are still waiting to be written. */
  bytes = 0;
  /** The bytes at the end that cannot be read yet. */
  unwrittenBytes = 0;
  /** True once no further value can get a location in this file. */
  isSealed = true;
  /** True if the file in the directory is missing, replaced or too short. Its handle may still have the values. */
  isIncomplete = false;
  /** When the file was deleted, or `null`. It stays readable until it is closed. */
  deletedAtMs: number | null = null;
  /** No value in this file was written before this revision. */
  oldestRevision = 0;
  /** The number of the last hold that keeps this file open, once its grace period is over. */
  lastBlockingHoldId: number | null = null;
  /** `null` if the file is missing, not created yet, or closed. */
  handle: DiskFile | null = null;
  readsInProgress = 0;
  readonly #owner: ValueFiles;

  constructor(owner: ValueFiles, number: number) {
    this.#owner = owner;
    this.number = number;
    this.path = `${valuesDirectory}/${String(number).padStart(8, '0')}.val`;
  }

  /** True if the file was deleted and its space is freed. */
  get isExpired(): boolean {
    return this.deletedAtMs !== null && this.handle === null;
  }

  /** Returns true unless the value at `offset` is still waiting to be written. */
  hasWritten(offset: number): boolean {
    return this.unwrittenBytes === 0 || offset < this.bytes - this.unwrittenBytes;
  }

  readBlocking(location: ValueLocation): Uint8Array {
    this.#owner.blockingReadCount++;
    if (this.handle === null) throw this.createError(location);
    const { handle } = this;
    assert(handle.readBlocking !== undefined, 'V2: a value must be loaded before it is read');
    const bytes = handle.readBlocking(location.offset, location.length);
    if (matchesLocation(bytes, location)) return bytes;
    throw this.createError(location);
  }

  /** Returns the error for a value that could not be read. */
  createError({ offset, length }: ValueLocation): ClusterError {
    if (this.isExpired)
      return new ClusterError(
        'ERR_COMPACTED',
        'A value was replaced during this read, and the node has freed its disk space; read again',
      );
    return new ClusterError(
      'ERR_DISK_CORRUPT',
      `Cannot read the value of ${length} bytes at offset ${offset} of "${this.path}": it is damaged on this node; retry, or use another node`,
    );
  }
}

export class ValueFiles {
  readonly disk: Disk;
  readonly options: ValueOptions;
  blockingReadCount = 0;
  readCount = 0;
  /** See `setDamageMarker`. */
  hasDamageMarker = false;
  /** The size of the files that are not deleted. */
  bytes = 0;
  /** Includes deleted files that are still open. */
  readonly #byNumber = new Map<number, ValueFile>();
  #nextNumber = 1;
  readonly holds = new ValueHolds();
  readonly #reads = new ShortLivedSet<Promise<unknown>>();

  private constructor(disk: Disk, options: ValueOptions) {
    this.disk = disk;
    this.options = options;
  }

  /** Opens all value files of `disk` for reading. Creates nothing. */
  static async open(disk: Disk, options: ValueOptions = valueDefaults): Promise<ValueFiles> {
    const files = new ValueFiles(disk, options);
    try {
      for (const name of (await disk.list(valuesDirectory)).filter(isValueFileName)) {
        const file = files.getOrRegister(Number.parseInt(name, 10));
        file.handle = await disk.open(file.path, 'read');
        files.addBytes(file, (await file.handle?.size()) ?? 0);
      }
    } catch (error) {
      await files.close();
      throw error;
    }
    return files;
  }

  get isEmpty(): boolean {
    return this.#byNumber.size === 0;
  }

  /** Returns the files that are not deleted. */
  list(): ValueFile[] {
    return [...this.#byNumber.values()].filter(({ deletedAtMs }) => deletedAtMs === null);
  }

  /** Returns true if the node uses this file, even if it is missing from the disk. */
  has(number: number): boolean {
    return this.#byNumber.get(number)?.deletedAtMs === null;
  }

  /** Like `has`, but also true for a deleted file that is still open. */
  isRegistered(number: number): boolean {
    return this.#byNumber.has(number);
  }

  /** Returns a file by its number. If there is no such file, all its values are damaged. */
  getOrRegister(number: number): ValueFile {
    let file = this.#byNumber.get(number);
    if (file === undefined) {
      file = new ValueFile(this, number);
      this.#byNumber.set(number, file);
      this.#nextNumber = Math.max(this.#nextNumber, number + 1);
    }
    return file;
  }

  resolve({ fileNumber, offset, length, checksum }: ValueReference): ValueRead {
    return { file: this.getOrRegister(fileNumber), offset, length, checksum };
  }

  /** Returns a new, unsealed file, which the caller creates on disk. */
  allocate(): ValueFile {
    const file = this.getOrRegister(this.#nextNumber);
    file.isSealed = false;
    file.oldestRevision = Infinity;
    return file;
  }

  /** Keeps new files clear of the names of those that an operator may copy back from another volume. */
  skipNumbers(): void {
    this.#nextNumber += 10_000;
  }

  addBytes(file: ValueFile, bytes: number): void {
    file.bytes += bytes;
    this.bytes += bytes;
  }

  /** The size at which a file is full. */
  get fileBytesMax(): number {
    const share = Math.min(this.bytes / 32, limits.valueFileBytesMax);
    return Math.max(this.options.valueFileBytesMin, share);
  }

  /** Reads and verifies values. The result has `null` for each one that is damaged or gone. */
  async read(reads: readonly ValueRead[]): Promise<(Uint8Array | null)[]> {
    this.readCount += reads.length;
    const found = await this.readUnverified(reads);
    return reads.map((read, i) => {
      const bytes = found[i] ?? null;
      return bytes !== null && matchesLocation(bytes, read) ? bytes : null;
    });
  }

  /** The result has `null` for each range that is unreadable or gone. */
  async readUnverified(
    reads: readonly Omit<ValueRead, 'checksum'>[],
  ): Promise<(Uint8Array | null)[]> {
    const ranges: FileRange[] = [];
    const isOpen = reads.map(({ file, offset, length }) => {
      file.readsInProgress++;
      if (file.handle !== null) ranges.push({ file: file.handle, position: offset, length });
      return file.handle !== null;
    });
    const reading = this.disk.readRanges?.(ranges) ?? readOneByOne(ranges);
    this.#reads.add(reading);
    try {
      const found = await reading;
      let next = 0;
      return isOpen.map((wasOpen) => (wasOpen ? (found[next++] ?? null) : null));
    } finally {
      this.#reads.delete(reading);
      for (const { file } of reads) file.readsInProgress--;
    }
  }

  /** Removes a file from the directory. `closeDeleted` frees its space once no reader needs it. */
  async delete(file: ValueFile, nowMs: number): Promise<void> {
    if (file.deletedAtMs !== null) return;
    assert(file.isSealed, 'V3: a file that can gain values must not be deleted');
    file.deletedAtMs = nowMs;
    this.bytes -= file.bytes;
    await this.disk.remove(file.path);
  }

  /** Deletes and closes a file that no reader can need. */
  async discard(file: ValueFile): Promise<void> {
    file.isSealed = true;
    await this.delete(file, 0);
    await this.#close(file);
  }

  /** The size of the deleted files that are still open. */
  get heldBytes(): number {
    let bytes = 0;
    for (const file of this.#byNumber.values()) if (file.deletedAtMs !== null) bytes += file.bytes;
    return bytes;
  }

  /**
   * Closes the deleted files whose grace period is over, and returns their size. Held files stay
   * open unless space is short, in which case their readers fail.
   */
  async closeDeleted(nowMs: number, isShortOfSpace = false): Promise<number> {
    const graceMs = isShortOfSpace ? limits.shortSpaceGraceMs : limits.valueFileGraceMs;
    let freedBytes = 0;
    for (const file of [...this.#byNumber.values()]) {
      if (file.deletedAtMs === null || nowMs < file.deletedAtMs + graceMs) continue;
      file.lastBlockingHoldId ??= this.holds.lastId;
      const isHeld = !isShortOfSpace && this.holds.includes(file, file.lastBlockingHoldId);
      if (isHeld || file.readsInProgress > 0) continue;
      freedBytes += file.bytes;
      await this.#close(file);
    }
    return freedBytes;
  }

  async close(): Promise<void> {
    const open = [...this.#byNumber.values()].map((file) => this.#detach(file));
    await Promise.allSettled(this.#reads);
    for (const handle of open) await handle?.close();
  }

  async #close(file: ValueFile): Promise<void> {
    await this.#detach(file)?.close();
  }

  #detach(file: ValueFile): DiskFile | null {
    const { handle } = file;
    file.handle = null;
    this.#byNumber.delete(file.number);
    return handle;
  }
}

async function readOneByOne(ranges: readonly FileRange[]): Promise<(Uint8Array | null)[]> {
  const reads = ranges.map(({ file, position, length }) =>
    file.read(position, length).catch((error: unknown) => {
      if (error instanceof ClusterError) return null;
      throw error;
    }),
  );
  return Promise.all(reads);
}
