// A disk without latency or faults of its own, for tests and the fuzzer. It has the files and
// directories of the simulator's disk, but the caller decides what survives a power cut.
import { assert, ClusterError } from '../../src/base/index.ts';
import type { Disk, DiskFile } from '../../src/io/interfaces/index.ts';
import { DirectoryTree, forEachFile, SimDirectory } from './directory-tree.ts';
import { createDiskError } from './failure.ts';
import { FileImage, type Survival } from './image.ts';

export type MemoryDisk = Disk & {
  /** Called with a description before each modifying operation. May throw to make it fail. */
  watch: (operation: string) => void;
  /** Simulates a power cut. Invalidates all open files and locks. */
  readonly crash: (survival: Survival) => void;
  /** Flips bits of one byte. */
  readonly rot: (path: string, offset: number, bits?: number) => void;
  /** Returns a copy of a file's current contents. */
  readonly peek: (path: string) => Uint8Array;
  readonly paths: () => readonly string[];
  /** Returns a copy of every file, by path. */
  readonly contents: () => Map<string, Uint8Array>;
};

/** Returns a disk with a durable copy of `contents`, on which no file grows beyond `fileBytesMax`. */
export function memoryDisk(
  contents: ReadonlyMap<string, Uint8Array> = new Map(),
  fileBytesMax = Number.POSITIVE_INFINITY,
): MemoryDisk {
  const tree = new DirectoryTree();
  /** The current path of each file, for the descriptions passed to `watch`. */
  const pathByImage = new WeakMap<FileImage, string>();
  let isLocked = false;
  let crashCount = 0;

  const create = (path: string): FileImage => {
    const location = tree.locateEntry(path);
    if (location === null) throw createDiskError('create', path, 'ENOENT');
    if (tree.find(path) !== null) throw createDiskError('create', path, 'EEXIST');
    const image = new FileImage();
    tree.create(location, image);
    return image;
  };

  const getImage = (path: string): FileImage => {
    const image = tree.find(path);
    assert(image instanceof FileImage, `the file ${path} must exist`);
    return image;
  };

  const openFile = (image: FileImage): DiskFile => {
    const crashCountAtOpen = crashCount;
    let isOpen = true;
    const getPath = (): string => pathByImage.get(image) ?? '';
    const use = (operation: string | null = null, end = 0): void => {
      if (crashCountAtOpen !== crashCount) {
        const message = `Cannot use "${getPath()}": it was opened before the power failure`;
        throw new ClusterError('ERR_DISK_FAILED', message);
      }
      assert(isOpen, 'a closed file must not be used');
      if (operation !== null) disk.watch(operation);
      if (end > fileBytesMax) throw createDiskError('write', getPath(), 'EFBIG');
    };
    return {
      read: async (position, length) => {
        use();
        return image.read(position, length);
      },
      write: async (position, parts) => {
        const bytes = parts.reduce((sum, part) => sum + part.length, 0);
        use(`write ${getPath()} at ${position}: ${bytes}`, position + bytes);
        image.write(position, parts);
      },
      sync: async () => {
        use(`sync ${getPath()}`);
        image.sync();
      },
      truncate: async (size) => {
        use(`truncate ${getPath()} to ${size}`, size);
        image.resize(size);
      },
      tryAllocate: async (size) => {
        use(`allocate ${getPath()}: ${size}`, size);
        image.resize(size);
        return true;
      },
      size: async () => {
        use();
        return image.size;
      },
      close: async () => {
        isOpen = false;
      },
    };
  };

  const disk: MemoryDisk = {
    name: 'memory',
    watch: () => {},
    open: async (path, how) => {
      if (how === 'create') disk.watch(`create ${path}`);
      const image = how === 'create' ? create(path) : tree.find(path);
      if (!(image instanceof FileImage)) return null;
      pathByImage.set(image, path);
      return openFile(image);
    },
    list: async (path) => {
      const directory = tree.find(path);
      return directory instanceof SimDirectory ? [...directory.visibleEntries.keys()].sort() : [];
    },
    exists: async (path) => tree.find(path) !== null,
    makeDirectory: async (path) => {
      if (tree.find(path) instanceof SimDirectory) return;
      disk.watch(`makeDirectory ${path}`);
      tree.makeDirectories(path);
    },
    rename: async (from, to) => {
      disk.watch(`rename ${from} -> ${to}`);
      const [source, target] = [tree.locateEntry(from), tree.locateEntry(to)];
      if (source === null || target === null || tree.find(from) === null)
        throw createDiskError('rename', from, 'ENOENT');
      tree.rename(source, target);
      forEachFile(tree.root, (path, image) => pathByImage.set(image, path));
    },
    remove: async (path) => {
      const location = tree.locateEntry(path);
      if (location === null || tree.find(path) === null) return;
      disk.watch(`remove ${path}`);
      tree.remove(location);
    },
    syncDirectory: async (path) => {
      disk.watch(`syncDirectory ${path === '' ? '.' : path}`);
      const directory = tree.find(path);
      if (directory instanceof SimDirectory) tree.sync(directory, tree.nextChangeNumber);
    },
    lock: async (path) => {
      if (isLocked)
        throw new ClusterError('ERR_LOCKED', `Cannot use "${path}": process 1 holds it`);
      isLocked = true;
      const crashCountAtLock = crashCount;
      return {
        release: async () => {
          if (crashCountAtLock === crashCount) isLocked = false;
        },
      };
    },
    crash: (survival) => {
      crashCount++;
      isLocked = false;
      tree.powerCutKeeping(() => survival('name') === 'kept');
      forEachFile(tree.root, (_, image) => image.powerCutWith(survival));
    },
    rot: (path, offset, bits = 1) => getImage(path).flipBit(offset, bits),
    peek: (path) => getImage(path).read(0, Number.POSITIVE_INFINITY),
    paths: () => {
      const paths: string[] = [];
      forEachFile(tree.root, (path) => paths.push(path));
      return paths.sort();
    },
    contents: () => new Map(disk.paths().map((path) => [path, disk.peek(path)])),
  };

  for (const [path, bytes] of contents) {
    if (path.includes('/')) tree.makeDirectories(path.slice(0, path.lastIndexOf('/')));
    create(path).write(0, [bytes]);
  }
  disk.crash(() => 'kept');
  return disk;
}
