import { SerialQueue } from '../../../io/async/index.ts';
import type { Disk } from '../../../io/interfaces/index.ts';
import { findDifference, withFile, writeAtomically } from '../files.ts';
import { dataDirNames, stagingPath } from '../format/layout.ts';
import { tryRead, unreadable } from '../recovery/unreadable.ts';
import type { FileCheck } from './file-monitor.ts';

/** Retains the contents of files that only a start reads, in order to write them again. */
export class SmallFiles {
  readonly #disk: Disk;
  readonly #contents = new Map<string, Uint8Array>();
  readonly #queue = new SerialQueue();

  constructor(disk: Disk) {
    this.#disk = disk;
  }

  /** Durably replaces a file. */
  write(path: string, bytes: Uint8Array): Promise<void> {
    return this.#queue.run(async () => {
      // The other files rarely change.
      const tempPath = path === dataDirNames.starts ? stagingPath(path) : undefined;
      await writeAtomically(this.#disk, path, bytes, tempPath);
      this.#contents.set(path, bytes);
    });
  }

  /** Retains a file as it is now, if it exists. */
  async adopt(path: string): Promise<void> {
    const file = await this.#disk.open(path, 'read');
    if (file === null) return;
    const bytes = await withFile(file, () => tryRead(async () => file.read(0, await file.size())));
    if (bytes !== unreadable) this.#contents.set(path, bytes);
  }

  /** Call before a file is changed by other means. */
  release(path: string): Promise<unknown> {
    return this.#queue.run(async () => this.#contents.delete(path));
  }

  readonly check: FileCheck = (report) =>
    this.#queue.run(async () => {
      for (const [path, bytes] of this.#contents) {
        const damage = await findDifference(this.#disk, path, bytes);
        if (damage === null) continue;
        report(damage);
        await writeAtomically(this.#disk, path, bytes);
      }
    });
}
