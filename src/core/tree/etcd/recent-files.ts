import type { Revision } from '../../../base/index.ts';
import type { EtcdFile } from './version.ts';

/** Leaves room for the native writes between etcd's changes. */
const revisionsPerChange = 4;
/** Bounds the memory to 16 MiB. The files of earlier revisions are searched. */
const revisionsMax = 2 ** 22;

/**
 * Predicts the file of the next live version in a snapshot's history, because files and versions
 * are written in the same order. Searching by key would take a third of the time to load a snapshot.
 */
export class RecentFiles {
  readonly #files: readonly EtcdFile[];
  readonly #firstRevision: number;
  /** For each revision, one more than the index of the file that it wrote, or 0. */
  readonly #fileNumbers: Int32Array;
  #position = 0;

  /** @param files  receives the files as they are decoded. */
  constructor(files: readonly EtcdFile[], lastRevision: Revision, changeCount: number) {
    const revisionCount = Math.min(revisionsPerChange * changeCount, lastRevision, revisionsMax);
    this.#files = files;
    this.#firstRevision = lastRevision - revisionCount + 1;
    this.#fileNumbers = new Int32Array(revisionCount);
  }

  /** Call after appending a file to `files`. */
  onAppended({ changed }: EtcdFile): void {
    if (changed >= this.#firstRevision)
      this.#fileNumbers[changed - this.#firstRevision] = this.#files.length;
  }

  /** Returns the earliest file whose version has not been read. */
  peek(): EtcdFile | undefined {
    for (; this.#position < this.#fileNumbers.length; this.#position++) {
      const number = this.#fileNumbers[this.#position] as number;
      if (number > 0 && this.#files[number - 1]?.version === 0) return this.#files[number - 1];
    }
    return undefined;
  }
}
