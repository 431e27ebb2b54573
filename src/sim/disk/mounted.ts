import type { Disk, DiskFile, DiskLock } from '../../io/interfaces/index.ts';
import type { SimProcess } from '../process.ts';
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
  readonly #disk: SimDisk;
  readonly #process: SimProcess;
  readonly #instanceId: number;

  constructor(disk: SimDisk, process: SimProcess) {
    this.#disk = disk;
    this.#process = process;
    this.#instanceId = disk.life;
  }

  get name(): string {
    return this.#disk.name;
  }

  get #isStale(): boolean {
    return this.#process.state === 'ended' || this.#instanceId !== this.#disk.life;
  }

  readonly open = (path: string, how: 'create' | 'write' | 'read'): Promise<DiskFile | null> =>
    how === 'create'
      ? this.#create(path)
      : this.#query(() => {
          const node = this.#disk.names.find(path);
          if (node instanceof SimDirectory) throw createDiskError('open', path, 'EISDIR');
          return node && this.#opened(node, path);
        });

  readonly list = (path: string): Promise<readonly string[]> =>
    this.#query(() => {
      const directory = this.#disk.names.find(path);
      return directory instanceof SimDirectory ? [...directory.names.keys()].sort() : [];
    });

  readonly exists = (path: string): Promise<boolean> =>
    this.#query(() => this.#disk.names.find(path) !== null);

  readonly makeDirectory = (path: string): Promise<void> =>
    this.#change(() => this.#disk.names.makeDirectories(path));

  readonly rename = (from: string, to: string): Promise<void> =>
    this.#change(() => {
      const { names } = this.#disk;
      const [source, target] = [names.place(from), names.place(to)];
      if (source === null || target === null || !source.folder.names.has(source.name))
        throw createDiskError('rename', from, 'ENOENT');
      names.rename(source, target);
    });

  readonly remove = (path: string): Promise<void> => {
    const remove = (entriesMax?: number): void => {
      const location = this.#disk.names.place(path);
      if (location?.folder.names.has(location.name) === true)
        this.#disk.names.remove(location, entriesMax);
    };
    // An interrupted removal may delete only part of a directory.
    return this.#change(
      () => remove(),
      () => remove(this.#disk.prng.below(8)),
    );
  };

  readonly syncDirectory = (path: string): Promise<void> => {
    // The sync does not cover changes made while it is in flight.
    const mark = this.#disk.names.mark;
    return this.#change(() => {
      const directory = this.#disk.names.find(path);
      if (!(directory instanceof SimDirectory))
        throw createDiskError('sync folder', path, 'ENOENT');
      this.#disk.failIfInjected('sync', 'sync folder', path);
      this.#disk.counts.syncs++;
      this.#disk.names.sync(directory, mark);
    });
  };

  readonly lock = (_path: string): Promise<DiskLock> =>
    this.#query(() => {
      this.#disk.take(this.#process);
      return {
        release: () => {
          if (!this.#isStale) this.#disk.unlock(this.#process);
          return this.#isStale ? never<void>() : Promise.resolve();
        },
      };
    });

  /** Returns the free space in bytes, or `null` if it is unknown. */
  readonly free = (): Promise<number | null> => this.#query(() => this.#disk.free());

  #create(path: string): Promise<DiskFile> {
    return this.#change(() => {
      const location = this.#disk.names.place(path);
      if (location === null) throw createDiskError('create', path, 'ENOENT');
      if (location.folder.names.has(location.name)) throw createDiskError('create', path, 'EEXIST');
      if (this.#disk.free() === 0) throw this.#disk.full('create', path);
      const image = new FileImage();
      this.#disk.names.create(location, image);
      return this.#opened(image, path);
    });
  }

  #opened(image: FileImage, path: string): DiskFile {
    const [disk, process, life] = [this.#disk, this.#process, this.#instanceId];
    return new OpenFile({ disk, process, life, image, path });
  }

  /** Runs a read-only operation, which may complete immediately. */
  #query<T>(read: () => T): Promise<T> {
    if (this.#isStale) return never();
    const ms = this.#disk.time(readShare);
    if (ms > 0) return this.#disk.begin(this.#process, ms, { apply: read, isReadOnly: true });
    try {
      return Promise.resolve(read());
    } catch (error) {
      return Promise.reject(error);
    }
  }

  #change<T>(apply: () => T, applyPart?: () => void): Promise<T> {
    if (this.#isStale) return never();
    const request = applyPart === undefined ? { apply } : { apply, applyPart };
    return this.#disk.begin(this.#process, this.#disk.time(1), request);
  }
}
