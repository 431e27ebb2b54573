// The space that files take on a copy-on-write file system with compression. Every write needs free
// space, zeros take none, and deleting a file frees only the sectors that no snapshot shares.
import type { Prng } from '../../src/base/index.ts';
import { forEachFile, type SimDirectory } from './directory-tree.ts';
import { type FileImage, sectorBytes } from './image.ts';

export type CopyOnWriteTraits = {
  /** False if, as on ZFS, allocation has no effect and a file's unshared space is unknown. */
  readonly canReserve: boolean;
  /** True if a write without space succeeds, and the next sync fails and drops it. */
  readonly failsInSync: boolean;
};

type UnsharedSpace = { readonly sectors: Set<number>; reservedBytes: number };

export class CopyOnWriteSpace {
  readonly traits: CopyOnWriteTraits;
  /** The space that snapshots hold, which is never freed. */
  snapshotBytes = 0;
  #unshared = new WeakMap<FileImage, UnsharedSpace>();

  constructor(traits: CopyOnWriteTraits) {
    this.traits = traits;
  }

  getUnsharedBytes(file: FileImage): number {
    const { sectors, reservedBytes } = this.#getSpace(file);
    return Math.max(sectors.size * sectorBytes, reservedBytes);
  }

  reserve(file: FileImage, bytes: number): void {
    if (this.traits.canReserve) this.#getSpace(file).reservedBytes = bytes;
  }

  recordWrite(file: FileImage, position: number, length: number): void {
    const { sectors } = this.#getSpace(file);
    for (let i = Math.floor(position / sectorBytes); i * sectorBytes < position + length; i++) {
      if (file.findLastNonZeroByte(i) < 0) sectors.delete(i);
      else sectors.add(i);
    }
  }

  recordTruncation(file: FileImage): void {
    const { sectors } = this.#getSpace(file);
    for (const sector of sectors) if (sector * sectorBytes >= file.size) sectors.delete(sector);
  }

  takeSnapshot(root: SimDirectory): void {
    forEachFile(root, (_, file) => {
      this.snapshotBytes += this.getUnsharedBytes(file);
    });
    this.#unshared = new WeakMap();
  }

  #getSpace(file: FileImage): UnsharedSpace {
    const space = this.#unshared.getOrInsertComputed(file, () => ({
      sectors: new Set(),
      reservedBytes: 0,
    }));
    return space;
  }
}

/** Makes one disk in three copy-on-write. */
export const drawCopyOnWrite = ({ below }: Prng): CopyOnWriteSpace | null =>
  below(3) > 0
    ? null
    : new CopyOnWriteSpace({ canReserve: below(3) > 0, failsInSync: below(4) === 0 });
