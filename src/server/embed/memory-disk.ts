import { ClusterError } from '../../base/index.ts';
import type { Disk, DiskFile, DiskLock, OpenMode } from '../../io/interfaces/index.ts';

/** A data directory in memory. It outlives its node, so that a test can restart the node. */
export class MemoryDisk implements Disk {
  readonly name = 'memory';
  /** Files and directories by path. `null` marks a directory. */
  readonly #entriesByPath = new Map<string, MemoryFile | null>();

  async open(path: string, how: OpenMode): Promise<DiskFile | null> {
    if (how !== 'create') return this.#entriesByPath.get(path) ?? null;
    if (this.#entriesByPath.has(path))
      throw new ClusterError('ERR_DISK_FAILED', `Cannot create "${path}": it already exists`);
    const file = new MemoryFile();
    this.#entriesByPath.set(path, file);
    return file;
  }

  async list(directory: string): Promise<readonly string[]> {
    const prefix = directory === '' ? '' : `${directory}/`;
    return [...this.#entriesByPath.keys()]
      .filter((path) => path.startsWith(prefix) && !path.includes('/', prefix.length))
      .map((path) => path.slice(prefix.length))
      .sort();
  }

  async exists(path: string): Promise<boolean> {
    return this.#entriesByPath.has(path);
  }

  async makeDirectory(directory: string): Promise<void> {
    const names = directory === '' ? [] : directory.split('/');
    for (let count = 1; count <= names.length; count++)
      this.#entriesByPath.set(names.slice(0, count).join('/'), null);
  }

  async rename(from: string, to: string): Promise<void> {
    if (!this.#entriesByPath.has(from))
      throw new ClusterError('ERR_DISK_FAILED', `Cannot rename "${from}": it does not exist`);
    for (const [path, entry] of this.#removeSubtree(from))
      this.#entriesByPath.set(to + path.slice(from.length), entry);
  }

  async remove(path: string): Promise<void> {
    this.#removeSubtree(path);
  }

  async syncDirectory(): Promise<void> {}

  /** Needs no lock, because only one node at a time has this object. */
  async lock(): Promise<DiskLock> {
    return { release: async () => {} };
  }

  /** Removes and returns the entries at and below `root`. */
  #removeSubtree(root: string): [string, MemoryFile | null][] {
    const taken = [...this.#entriesByPath].filter(([path]) => `${path}/`.startsWith(`${root}/`));
    for (const [path] of taken) this.#entriesByPath.delete(path);
    return taken;
  }
}

class MemoryFile implements DiskFile {
  /** The bytes after `#size` are always zero. */
  #bytes = new Uint8Array(0);
  #size = 0;

  async read(position: number, length: number): Promise<Uint8Array> {
    return this.#bytes.slice(position, Math.min(position + length, this.#size));
  }

  async size(): Promise<number> {
    return this.#size;
  }

  async write(position: number, parts: readonly Uint8Array[]): Promise<void> {
    let at = position;
    for (const part of parts) {
      this.#extend(at + part.length);
      this.#bytes.set(part, at);
      at += part.length;
    }
  }

  async truncate(size: number): Promise<void> {
    this.#extend(size);
    this.#bytes.fill(0, size, this.#size);
    this.#size = size;
  }

  async sync(): Promise<void> {}

  async close(): Promise<void> {}

  #extend(size: number): void {
    if (size > this.#bytes.length) {
      const larger = new Uint8Array(Math.max(size, 2 * this.#bytes.length));
      larger.set(this.#bytes);
      this.#bytes = larger;
    }
    this.#size = Math.max(this.#size, size);
  }
}
