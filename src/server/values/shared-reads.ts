import type { StoredFile } from '../../core/tree/index.ts';
import { sumLengths } from './batches.ts';

/** A read of this size takes no further values, because they would all share one buffer. */
const sharedBytesMax = 256 * 1024;

type Bodies = (Uint8Array | null)[];

type PendingRead = {
  readonly positions: Map<StoredFile, number>;
  bytes: number;
  readonly result: Promise<Bodies>;
};

/**
 * Combines the reads that start together, such as those of all watchers of one event. A trip to the
 * reading thread costs more than reading a value.
 */
export class SharedReads {
  readonly #readAll: (files: StoredFile[]) => Promise<Bodies>;
  #next: PendingRead | null = null;

  constructor(readAll: (files: StoredFile[]) => Promise<Bodies>) {
    this.#readAll = readAll;
  }

  async read(files: StoredFile[]): Promise<Bodies> {
    if (sumLengths(files) >= sharedBytesMax) return this.#readAll(files);
    if (this.#next === null || this.#next.bytes >= sharedBytesMax) this.#next = this.#schedule();
    const { positions, result } = this.#next;
    for (const file of files) {
      if (positions.has(file)) continue;
      positions.set(file, positions.size);
      this.#next.bytes += file.length;
    }
    const bodies = await result;
    return files.map((file) => bodies[positions.get(file) as number] ?? null);
  }

  #schedule(): PendingRead {
    const positions = new Map<StoredFile, number>();
    const result = Promise.resolve().then(() => {
      this.#next = null;
      return this.#readAll([...positions.keys()]);
    });
    return { positions, bytes: 0, result };
  }
}
