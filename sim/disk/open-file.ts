import { assert } from '../../src/base/index.ts';
import type { DiskFile } from '../../src/io/interfaces/index.ts';
import type { SimProcess } from '../process.ts';
import { isValueFile, misdirectWrite } from './damage.ts';
import type { SimDisk } from './disk.ts';
import { createDiskError } from './failure.ts';
import { type FileImage, sectorBytes } from './image.ts';

/** Costs relative to a sync. Writes go to the page cache, and most reads hit it. */
const writeShare = 1 / 16;
const readShare = 1 / 8;

type OpenFileDeps = {
  readonly disk: SimDisk;
  readonly process: SimProcess;
  /** The disk's `processGeneration` counter when the file was opened. */
  readonly processGeneration: number;
  readonly image: FileImage;
  readonly path: string;
};

/** Describes a file operation. Operations on one file run sequentially. */
type FileOperation = {
  readonly costRelativeToSync: number;
  /** Whether it may complete immediately when the disk has no latency. */
  readonly mayCompleteAtOnce: boolean;
  readonly isReadOnly?: boolean;
  readonly applyPart?: () => void;
};

const reading: FileOperation = {
  costRelativeToSync: readShare,
  mayCompleteAtOnce: true,
  isReadOnly: true,
};

export class OpenFile implements DiskFile {
  readonly #disk: SimDisk;
  readonly #process: SimProcess;
  readonly #processGeneration: number;
  readonly #image: FileImage;
  readonly #path: string;
  #isOpen = true;
  /** True if a write was accepted without space, so that the next sync fails. */
  #hasUnplacedWrites = false;
  /** True while an operation is in flight. */
  #isBusy = false;
  /** The operations that wait for the one in flight. */
  #queue: (() => void)[] = [];

  constructor({ disk, process, processGeneration, image, path }: OpenFileDeps) {
    this.#disk = disk;
    this.#process = process;
    this.#processGeneration = processGeneration;
    this.#image = image;
    this.#path = path;
  }

  readonly read = (position: number, length: number): Promise<Uint8Array> =>
    this.#enqueue(reading, () => {
      this.#disk.failIfInjected('read', 'read', this.#path);
      if (!this.#image.isReadable(position, length))
        throw createDiskError('read', this.#path, 'EIO');
      if (isValueFile(this.#path)) this.#disk.counts.valuesRead++;
      return this.#image.read(position, length);
    });

  readonly size = (): Promise<number> => this.#enqueue(reading, () => this.#image.size);

  readonly write = (position: number, parts: readonly Uint8Array[]): Promise<void> =>
    this.#enqueue(
      {
        costRelativeToSync: writeShare,
        mayCompleteAtOnce: this.#disk.prng.below(4) > 0,
        applyPart: () => this.#writeRandomPrefix(position, parts),
      },
      () => this.#write(position, parts),
    );

  readonly truncate = (size: number): Promise<void> =>
    this.#enqueue({ costRelativeToSync: writeShare, mayCompleteAtOnce: false }, () => {
      this.#disk.failIfInjected('write', 'truncate', this.#path);
      const freeBytes = this.#disk.freeBytes() ?? Number.POSITIVE_INFINITY;
      if (this.#disk.copyOnWrite === null && size - this.#image.size > freeBytes)
        throw this.#disk.createDiskFullError('truncate', this.#path);
      this.#image.resize(size);
      this.#disk.copyOnWrite?.recordTruncation(this.#image);
    });

  readonly tryAllocate = (size: number): Promise<boolean> =>
    this.#enqueue({ costRelativeToSync: writeShare, mayCompleteAtOnce: false }, () => {
      const allocatedBytes = Math.min(size, this.#disk.freeBytes() ?? size);
      this.#image.resize(allocatedBytes);
      this.#disk.copyOnWrite?.reserve(this.#image, allocatedBytes);
      this.#disk.counts.filesAllocated++;
      return allocatedBytes === size;
    });

  readonly tryReserve = (size: number): Promise<boolean> =>
    this.#enqueue({ costRelativeToSync: writeShare, mayCompleteAtOnce: false }, () => {
      if (size > (this.#disk.freeBytes() ?? size)) return false;
      this.#disk.copyOnWrite?.reserve(this.#image, size);
      return true;
    });

  readonly measureUnsharedBytes = (): Promise<number | null> =>
    this.#enqueue(reading, () => {
      const space = this.#disk.copyOnWrite;
      return space?.traits.canReserve ? space.getUnsharedBytes(this.#image) : null;
    });

  readonly sync = (): Promise<void> =>
    this.#enqueue({ costRelativeToSync: 1, mayCompleteAtOnce: false }, () => {
      const { counts, prng } = this.#disk;
      this.#disk.failIfInjected('sync', 'sync', this.#path, () =>
        this.#image.failSync(prng, counts),
      );
      if (this.#hasUnplacedWrites) {
        this.#hasUnplacedWrites = false;
        this.#image.failSync(prng, counts);
        throw this.#disk.createDiskFullError('sync', this.#path);
      }
      counts.syncs++;
      this.#image.sync();
    });

  readonly close = (): Promise<void> => {
    if (this.#hasProcessEnded) return new Promise(() => {});
    this.#isOpen = false;
    return Promise.resolve();
  };

  get #hasProcessEnded(): boolean {
    return (
      this.#process.state === 'ended' || this.#processGeneration !== this.#disk.processGeneration
    );
  }

  #enqueue<T>(step: FileOperation, apply: () => T): Promise<T> {
    if (this.#hasProcessEnded) return new Promise(() => {});
    assert(this.#isOpen, 'a closed file must not be used');
    if (this.#isBusy) {
      return new Promise((resolve, reject) => {
        this.#queue.push(() => void this.#startOperation(step, apply).then(resolve, reject));
      });
    }
    return this.#startOperation(step, apply);
  }

  #startOperation<T>(step: FileOperation, apply: () => T): Promise<T> {
    const ms = this.#disk.drawDurationMs(step.costRelativeToSync);
    if (ms === 0 && step.mayCompleteAtOnce) {
      // Complete synchronously, then start the next queued operation.
      try {
        return Promise.resolve(apply());
      } catch (error) {
        return Promise.reject(error);
      } finally {
        if (!this.#isBusy) this.#startNextOperation();
      }
    }
    this.#isBusy = true;
    const onCompleted = () => {
      this.#isBusy = false;
      this.#startNextOperation();
    };
    return this.#disk.startOperation(this.#process, ms, { ...step, apply, onCompleted });
  }

  #startNextOperation(): void {
    this.#queue.shift()?.();
  }

  #write(position: number, parts: readonly Uint8Array[]): void {
    const [disk, image] = [this.#disk, this.#image];
    disk.failIfInjected('write', 'write', this.#path, () =>
      this.#writeRandomPrefix(position, parts),
    );
    const length = totalLength(parts);
    const fittingBytes = this.#countFittingBytes(position);
    if (length > fittingBytes && disk.copyOnWrite?.traits.failsInSync) {
      this.#hasUnplacedWrites = true;
      image.write(position, parts);
      return;
    }
    if (length > fittingBytes) {
      if (position + length <= image.size) disk.counts.overwritesRejected++;
      this.#store(position, takePrefix(parts, disk.prng.below(fittingBytes + 1)));
      throw disk.createDiskFullError('write', this.#path);
    }
    if (isValueFile(this.#path)) {
      disk.counts.valuesWritten += parts.length;
      for (const body of parts) disk.world.writtenValues.record(body);
    }
    if (disk.takePendingMisdirect() && misdirectWrite(disk, image, this.#path, position, parts))
      return;
    this.#store(position, parts);
  }

  /** Returns how many bytes the disk has space for at `position`. */
  #countFittingBytes(position: number): number {
    const freeBytes = this.#disk.freeBytes() ?? Number.POSITIVE_INFINITY;
    if (this.#disk.copyOnWrite !== null) return freeBytes;
    return Math.max(0, this.#image.size + freeBytes - position);
  }

  #store(position: number, parts: readonly Uint8Array[]): void {
    this.#image.write(position, parts);
    this.#disk.copyOnWrite?.recordWrite(this.#image, position, totalLength(parts));
  }

  /** Writes a prefix of the data, which ends at a sector boundary and may be empty. */
  #writeRandomPrefix(position: number, parts: readonly Uint8Array[]): void {
    const length = totalLength(parts);
    const first = Math.floor(position / sectorBytes);
    const sectors = Math.ceil((position + length) / sectorBytes) - first;
    const end = (first + this.#disk.prng.below(Math.max(1, sectors))) * sectorBytes;
    const fits = Math.min(length, Math.max(0, end - position));
    if (fits <= this.#countFittingBytes(position)) this.#store(position, takePrefix(parts, fits));
  }
}

function totalLength(parts: readonly Uint8Array[]): number {
  let length = 0;
  for (const part of parts) length += part.length;
  return length;
}

/** Returns the first `length` bytes of the buffers. */
function takePrefix(parts: readonly Uint8Array[], length: number): Uint8Array[] {
  const first: Uint8Array[] = [];
  let left = length;
  for (const part of parts) {
    if (left === 0) break;
    first.push(part.subarray(0, left));
    left -= Math.min(left, part.length);
  }
  return first;
}
