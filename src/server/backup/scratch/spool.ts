import { concatBytes, must, noBytes } from '../../../base/index.ts';
import type { Disk, DiskFile } from '../../../io/interfaces/index.ts';

/** Room for the parts of a state that do not fit into memory. */
export type ScratchSpace = {
  /** Its files have no names, and vanish when they are closed. */
  readonly disk: Disk;
  /** Less data than this stays in memory. */
  readonly memoryBytesMax: number;
};

/** Bytes that are written once and then read. They move to the disk when there are many. */
export class Spool {
  sizeBytes = 0;
  readonly #space: ScratchSpace | undefined;
  #inMemoryParts: Uint8Array[] = [];
  #file: DiskFile | null = null;
  #fileBytes = 0;

  constructor(space: ScratchSpace | undefined) {
    this.#space = space;
  }

  readonly write = async (bytes: Uint8Array): Promise<void> => {
    this.#inMemoryParts.push(bytes);
    this.sizeBytes += bytes.length;
    if (this.#space === undefined || this.sizeBytes <= this.#space.memoryBytesMax) return;
    this.#file ??= must(await this.#space.disk.open('spool', 'create'), 'a new file must be open');
    await this.#file.write(this.#fileBytes, this.#inMemoryParts.splice(0));
    this.#fileBytes = this.sizeBytes;
  };

  readonly read = async (position: number, length: number): Promise<Uint8Array> => {
    if (this.#file !== null) return this.#file.read(position, length);
    if (this.#inMemoryParts.length > 1) this.#inMemoryParts = [concatBytes(this.#inMemoryParts)];
    return (this.#inMemoryParts[0] ?? noBytes).subarray(position, position + length);
  };

  readonly close = async (): Promise<void> => {
    await this.#file?.close();
    this.#file = null;
  };
}
