// An in-memory disk that simulates power failures. Synced data survives. Each unsynced sector and
// each unsynced directory change is kept or lost independently.
import { assert, ClusterError, type Prng } from '../../src/base/index.ts';
import type { Disk, DiskFile } from '../../src/io/interfaces/index.ts';

const sectorBytes = 512;

/** Decides what happens to an unsynced sector or directory change in a power failure. */
export type Survival = (what: 'sector' | 'name') => 'kept' | 'lost' | 'torn';

export const allKept: Survival = () => 'kept';
export const allLost: Survival = () => 'lost';
/** Keeps or loses each item at random. One sector in eight is torn. */
export const randomSurvival =
  (prng: Prng): Survival =>
  (what) => {
    if (what === 'sector' && prng.below(8) === 0) return 'torn';
    return prng.below(2) === 0 ? 'kept' : 'lost';
  };

export type MemoryDisk = Disk & {
  /**
   * Called with a description before each modifying operation. May throw to make the operation
   * fail.
   */
  watch: (operation: string) => void;
  /** Simulates a power failure. Invalidates all open files and locks. */
  readonly crash: (survival: Survival) => void;
  /** Flips bits of one byte, in both the cached and the durable data. */
  readonly rot: (path: string, offset: number, bits?: number) => void;
  /** Returns a copy of a file's current contents. */
  readonly peek: (path: string) => Uint8Array;
  readonly paths: () => readonly string[];
};

/**
 * Resizes a buffer. It allocates spare capacity, because a log segment grows in many small writes.
 */
function resized(bytes: Uint8Array<ArrayBuffer>, size: number): Uint8Array<ArrayBuffer> {
  if (size === bytes.length) return bytes;
  if (size > bytes.buffer.byteLength) {
    const grown = new Uint8Array(Math.max(size, 2 * bytes.length));
    grown.set(bytes);
    return grown.subarray(0, size);
  }
  bytes.fill(0, size);
  return new Uint8Array(bytes.buffer, 0, size);
}

/** A file's contents, which survive a rename. */
class Inode {
  /** The current path, for the descriptions passed to `watch`. */
  name = '';
  bytes = new Uint8Array(0);
  durable = new Uint8Array(0);
  readonly dirty = new Set<number>();

  write(position: number, part: Uint8Array): void {
    const end = position + part.length;
    if (end > this.bytes.length) this.resize(end);
    this.bytes.set(part, position);
    const last = Math.ceil(end / sectorBytes);
    for (let s = Math.floor(position / sectorBytes); s < last; s++) this.dirty.add(s);
  }

  resize(size: number): void {
    this.bytes = resized(this.bytes, size);
  }

  sync(): void {
    this.durable = resized(this.durable, this.bytes.length);
    for (const s of this.dirty) this.#copy(s, sectorBytes);
    this.dirty.clear();
  }

  crash(survival: Survival): void {
    if (this.bytes.length !== this.durable.length && survival('name') === 'kept')
      this.durable = resized(this.durable, this.bytes.length);
    for (const s of this.dirty) {
      const fate = survival('sector');
      if (fate === 'kept') this.#copy(s, sectorBytes);
      // Only the first part of the sector is written, as a multiple of eight bytes.
      else if (fate === 'torn') this.#copy(s, sectorBytes / 2 - 8);
    }
    this.dirty.clear();
    this.bytes = this.durable.slice();
  }

  #copy(sector: number, bytes: number): void {
    const from = sector * sectorBytes;
    if (from >= this.durable.length) return;
    const part = this.bytes.subarray(from, Math.min(from + bytes, this.durable.length));
    this.durable.set(part, from);
  }
}

type DirectoryTree = { readonly files: Map<string, Inode>; readonly folders: Set<string> };
/** A directory change, and the directories that must be synced before it is durable. */
type DirectoryChange = {
  readonly apply: (names: DirectoryTree) => void;
  readonly waiting: Set<string>;
};

const parentDirectory = (path: string) =>
  path.includes('/') ? path.slice(0, path.lastIndexOf('/')) : '';
const failed = (message: string) => new ClusterError('ERR_DISK_FAILED', message);

export function memoryDisk(name = 'memory'): MemoryDisk {
  let now: DirectoryTree = { files: new Map(), folders: new Set(['']) };
  const durable: DirectoryTree = { files: new Map(), folders: new Set(['']) };
  let changes: DirectoryChange[] = [];
  let locked = false;
  /** Incremented on each crash, to invalidate the files opened before it. */
  let generation = 0;

  const change = (directories: readonly string[], apply: (names: DirectoryTree) => void): void => {
    apply(now);
    changes.push({ apply, waiting: new Set(directories) });
  };

  const settle = (): void => {
    while (changes[0] !== undefined && changes[0].waiting.size === 0)
      changes.shift()?.apply(durable);
  };

  const rename = (names: DirectoryTree, from: string, to: string): void => {
    const move = (path: string) => (path === from ? to : `${to}${path.slice(from.length)}`);
    const within = (path: string) => path === from || path.startsWith(`${from}/`);
    for (const [path, inode] of [...names.files]) {
      if (!within(path)) continue;
      names.files.delete(path);
      names.files.set(move(path), inode);
    }
    for (const directory of [...names.folders]) {
      if (!within(directory)) continue;
      names.folders.delete(directory);
      names.folders.add(move(directory));
    }
  };

  const remove = (names: DirectoryTree, path: string): void => {
    const within = (other: string) => other === path || other.startsWith(`${path}/`);
    for (const file of [...names.files.keys()]) if (within(file)) names.files.delete(file);
    for (const directory of [...names.folders])
      if (within(directory)) names.folders.delete(directory);
  };

  const inodeAt = (path: string): Inode => {
    const inode = now.files.get(path);
    assert(inode !== undefined, `the file ${path} must exist`);
    return inode;
  };

  const disk: MemoryDisk = {
    name,
    watch: () => {},
    open: async (path, how) => {
      if (how === 'create') {
        disk.watch(`create ${path}`);
        if (now.files.has(path)) throw failed(`Cannot create "${path}": EEXIST`);
        if (!now.folders.has(parentDirectory(path)))
          throw Object.assign(failed(`Cannot create "${path}": ENOENT`), {
            cause: Object.assign(new Error('no directory'), { code: 'ENOENT' }),
          });
        const inode = new Inode();
        inode.name = path;
        change([parentDirectory(path)], (names) => names.files.set(path, inode));
      }
      const inode = now.files.get(path);
      if (inode === undefined) return null;
      const opened = generation;
      return memoryFile(inode, disk, () => opened === generation);
    },
    list: async (directory) => {
      const inside = [...now.files.keys(), ...now.folders].filter(
        (path) => path !== '' && parentDirectory(path) === directory,
      );
      return inside.map((path) => path.slice(directory === '' ? 0 : directory.length + 1)).sort();
    },
    exists: async (path) => now.files.has(path) || now.folders.has(path),
    makeDirectory: async (directory) => {
      if (now.folders.has(directory)) return;
      disk.watch(`makeDirectory ${directory}`);
      const steps = directory.split('/').map((_, i, all) => all.slice(0, i + 1).join('/'));
      for (const names of [now, durable]) for (const step of steps) names.folders.add(step);
    },
    rename: async (from, to) => {
      disk.watch(`rename ${from} -> ${to}`);
      if (!now.files.has(from) && !now.folders.has(from)) {
        throw failed(`Cannot rename "${from}": ENOENT`);
      }
      change([parentDirectory(from), parentDirectory(to)], (names) => rename(names, from, to));
      for (const [path, inode] of now.files) inode.name = path;
    },
    remove: async (path) => {
      if (!now.files.has(path) && !now.folders.has(path)) return;
      disk.watch(`remove ${path}`);
      change([parentDirectory(path)], (names) => remove(names, path));
    },
    syncDirectory: async (directory) => {
      disk.watch(`syncDirectory ${directory === '' ? '.' : directory}`);
      for (const { waiting } of changes) waiting.delete(directory);
      settle();
    },
    lock: async (path) => {
      if (locked) throw new ClusterError('ERR_LOCKED', `Cannot use "${path}": process 1 holds it`);
      locked = true;
      const held = generation;
      return {
        release: async () => {
          if (held === generation) locked = false;
        },
      };
    },
    crash: (survival) => {
      generation++;
      locked = false;
      for (const { apply, waiting } of changes) {
        if (waiting.size === 0 || survival('name') === 'kept') apply(durable);
      }
      changes = [];
      for (const inode of new Set(durable.files.values())) inode.crash(survival);
      now = { files: new Map(durable.files), folders: new Set(durable.folders) };
    },
    rot: (path, offset, bits = 1) => {
      const inode = inodeAt(path);
      for (const bytes of [inode.bytes, inode.durable]) {
        bytes[offset] = (bytes[offset] ?? 0) ^ bits;
      }
    },
    peek: (path) => inodeAt(path).bytes.slice(),
    paths: () => [...now.files.keys()].sort(),
  };
  return disk;
}

function memoryFile(
  inode: Inode,
  disk: Disk & Pick<MemoryDisk, 'watch'>,
  alive: () => boolean,
): DiskFile {
  let open = true;
  const use = (operation: string | null): void => {
    if (!alive())
      throw failed(`Cannot use "${inode.name}": it was opened before the power failure`);
    assert(open, 'a closed file must not be used');
    if (operation !== null) disk.watch(operation);
  };
  return {
    read: async (position, length) => {
      use(null);
      return inode.bytes.slice(position, position + length);
    },
    write: async (position, parts) => {
      const bytes = parts.reduce((sum, part) => sum + part.length, 0);
      use(`write ${inode.name} at ${position}: ${bytes}`);
      let at = position;
      for (const part of parts) {
        inode.write(at, part);
        at += part.length;
      }
    },
    sync: async () => {
      use(`sync ${inode.name}`);
      inode.sync();
    },
    truncate: async (size) => {
      use(`truncate ${inode.name} to ${size}`);
      inode.resize(size);
    },
    tryAllocate: async (size) => {
      use(`allocate ${inode.name}: ${size}`);
      inode.resize(size);
      return true;
    },
    size: async () => {
      use(null);
      return inode.bytes.length;
    },
    close: async () => {
      open = false;
    },
  };
}
