import type { Disk, DiskFile, DiskLock, OpenMode } from '../../src/io/interfaces/index.ts';
import type { SimProcess } from '../process.ts';
import { isSnapshot, isValueFile } from './damage.ts';
import { SimDirectory } from './directory-tree.ts';
import type { SimDisk } from './disk.ts';
import { createDiskError } from './failure.ts';
import { FileImage } from './image.ts';
import { OpenFile } from './open-file.ts';

/** Returns a promise that never settles, because an ended process receives no results. */
const never = <T>(): Promise<T> => new Promise(() => {});

/** The cost of a read relative to a sync. */
const readShare = 1 / 8;

/** One process's view of the disk. */
export class MountedDisk implements Disk {
  readonly isCopyOnWrite: boolean;
  readonly #disk: SimDisk;
  readonly #process: SimProcess;
  readonly #processGeneration: number;

  constructor(disk: SimDisk, process: SimProcess) {
    this.isCopyOnWrite = disk.copyOnWrite !== null;
    this.#disk = disk;
    this.#process = process;
    this.#processGeneration = disk.processGeneration;
  }

  get name(): string {
    return this.#disk.name;
  }

  get #hasProcessEnded(): boolean {
    return (
      this.#process.state === 'ended' || this.#processGeneration !== this.#disk.processGeneration
    );
  }

  readonly open = (path: string, how: OpenMode): Promise<DiskFile | null> =>
    how === 'create'
      ? this.#create(path)
      : this.#runReadOnly(() => {
          const node = this.#disk.directoryTree.find(path);
          if (node instanceof SimDirectory) throw createDiskError('open', path, 'EISDIR');
          return node && this.#createOpenFile(node, path);
        });

  readonly list = (path: string): Promise<readonly string[]> =>
    this.#runReadOnly(() => {
      const directory = this.#disk.directoryTree.find(path);
      return directory instanceof SimDirectory ? [...directory.visibleEntries.keys()].sort() : [];
    });

  readonly exists = (path: string): Promise<boolean> =>
    this.#runReadOnly(() => this.#disk.directoryTree.find(path) !== null);

  readonly makeDirectory = (path: string): Promise<void> =>
    this.#runChange(() => this.#disk.directoryTree.makeDirectories(path));

  readonly rename = (from: string, to: string): Promise<void> =>
    this.#runChange(() => {
      const { directoryTree } = this.#disk;
      const [source, target] = [directoryTree.locateEntry(from), directoryTree.locateEntry(to)];
      if (source === null || target === null || !source.directory.visibleEntries.has(source.name))
        throw createDiskError('rename', from, 'ENOENT');
      directoryTree.rename(source, target);
      if (isSnapshot(to)) this.#disk.onSnapshotRenamed?.();
    });

  readonly remove = (path: string): Promise<void> => {
    const remove = (entriesMax?: number): void => {
      const location = this.#disk.directoryTree.locateEntry(path);
      if (location?.directory.visibleEntries.has(location.name) === true)
        this.#disk.directoryTree.remove(location, entriesMax);
    };
    if (isValueFile(path)) this.#disk.counts.valueFilesRemoved++;
    // An interrupted removal may delete only part of a directory.
    return this.#runChange(
      () => remove(),
      () => remove(this.#disk.prng.below(8)),
    );
  };

  readonly syncDirectory = (path: string): Promise<void> => {
    // The sync does not cover changes made while it is in flight.
    const mark = this.#disk.directoryTree.nextChangeNumber;
    return this.#runChange(() => {
      const directory = this.#disk.directoryTree.find(path);
      if (!(directory instanceof SimDirectory))
        throw createDiskError('sync folder', path, 'ENOENT');
      this.#disk.failIfInjected('sync', 'sync folder', path);
      this.#disk.counts.syncs++;
      this.#disk.directoryTree.sync(directory, mark);
    });
  };

  readonly lock = (_path: string): Promise<DiskLock> =>
    this.#runReadOnly(() => {
      this.#disk.lock(this.#process);
      return {
        release: () => {
          if (!this.#hasProcessEnded) this.#disk.unlock(this.#process);
          return this.#hasProcessEnded ? never<void>() : Promise.resolve();
        },
      };
    });

  /** Returns the free space in bytes, or `null` if it is unknown. */
  readonly getFreeBytes = (): Promise<number | null> =>
    this.#runReadOnly(() => this.#disk.freeBytes());

  #create(path: string): Promise<DiskFile> {
    return this.#runChange(() => {
      const location = this.#disk.directoryTree.locateEntry(path);
      if (location === null) throw createDiskError('create', path, 'ENOENT');
      if (location.directory.visibleEntries.has(location.name))
        throw createDiskError('create', path, 'EEXIST');
      if (this.#disk.freeBytes() === 0) throw this.#disk.createDiskFullError('create', path);
      const image = new FileImage();
      this.#disk.directoryTree.create(location, image);
      return this.#createOpenFile(image, path);
    });
  }

  #createOpenFile(image: FileImage, path: string): DiskFile {
    const [disk, process, processGeneration] = [this.#disk, this.#process, this.#processGeneration];
    return new OpenFile({ disk, process, processGeneration, image, path });
  }

  /** Runs a read-only operation, which may complete immediately. */
  #runReadOnly<T>(read: () => T): Promise<T> {
    if (this.#hasProcessEnded) return never();
    const ms = this.#disk.drawDurationMs(readShare);
    if (ms > 0)
      return this.#disk.startOperation(this.#process, ms, { apply: read, isReadOnly: true });
    try {
      return Promise.resolve(read());
    } catch (error) {
      return Promise.reject(error);
    }
  }

  #runChange<T>(apply: () => T, applyPart?: () => void): Promise<T> {
    if (this.#hasProcessEnded) return never();
    const request = applyPart === undefined ? { apply } : { apply, applyPart };
    return this.#disk.startOperation(this.#process, this.#disk.drawDurationMs(1), request);
  }
}
