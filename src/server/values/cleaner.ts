import { isDiskFull, limits, must } from '../../base/index.ts';
import type { StoredFile } from '../../core/tree/index.ts';
import { batchByBytes, sumLengths } from './batches.ts';
import type { ValueFile, ValueFiles } from './files.ts';
import type { ValueCensus } from './snapshots.ts';
import type { Values } from './values.ts';

/** Live values are moved until the dead ones take at most this share of their size. */
const garbageShareMax = 0.5;
const garbageShareMaxOnFullDisk = 0.02;
/** Each restart leaves a short file. With more than this many, they are merged. */
const shortFilesMax = 8;

type Usage = { readonly file: ValueFile; readonly live: StoredFile[]; readonly liveBytes: number };

/**
 * Frees the space of dead values. It deletes the files without live values, and moves the live ones
 * out of the emptiest files, which the next snapshot then finds empty.
 */
export class ValueCleaner {
  readonly #values: Values;
  readonly #files: ValueFiles;
  readonly #pause: () => Promise<boolean>;

  /** @param pause  is awaited between steps. Cleaning ends early if it returns false. */
  constructor(values: Values, pause: () => Promise<boolean>) {
    this.#values = values;
    this.#files = must(values.files, 'values need a data directory');
    this.#pause = pause;
  }

  /** `census` must cover every stored snapshot, and every value that the node may still serve. */
  async deleteDeadFiles(census: ValueCensus, nowMs: number): Promise<void> {
    for (const [file, live] of census) {
      if (live.length > 0) continue;
      census.delete(file);
      await this.#files.delete(file, nowMs);
    }
  }

  /** Returns the size of the files that it emptied. */
  async moveLiveValues(census: ValueCensus, isShortOfSpace: boolean): Promise<number> {
    const shareMax = isShortOfSpace ? garbageShareMaxOnFullDisk : garbageShareMax;
    const verifyWrites = this.#values.createLostWriteCheck();
    let emptiedBytes = 0;
    try {
      for (const usage of this.#selectFiles(census, shareMax)) {
        if (!(await this.#hasSpaceFor(usage)) || !(await this.#moveFrom(usage))) break;
        await this.#values.flush();
        verifyWrites();
        const { file, live } = usage;
        if (live.every(({ source }) => source !== file)) emptiedBytes += file.bytes;
      }
    } catch (error) {
      if (!isDiskFull(error)) throw error;
    }
    return emptiedBytes;
  }

  /** The copies must leave room for the snapshot that releases the originals. */
  async #hasSpaceFor({ liveBytes }: Usage): Promise<boolean> {
    const freeBytes = (await this.#files.disk.getFreeBytes?.()) ?? Infinity;
    return freeBytes >= liveBytes + this.#values.snapshotBytes + limits.diskLowBytes;
  }

  #selectFiles(census: ValueCensus, shareMax: number): Usage[] {
    const usages = [...census].map(([file, live]) => ({ file, live, liveBytes: sumLengths(live) }));
    census.clear();
    usages.sort((a, b) => a.liveBytes / a.file.bytes - b.liveBytes / b.file.bytes);
    let [liveBytes, deadBytes] = [0, 0];
    for (const usage of usages) {
      liveBytes += usage.liveBytes;
      deadBytes += usage.file.bytes - usage.liveBytes;
    }
    const isShort = ({ file }: Usage) => file.bytes < this.#files.options.valueFileBytesMin / 4;
    const mergesShortFiles = usages.filter(isShort).length > shortFilesMax;
    return usages.filter((usage) => {
      if (deadBytes <= shareMax * liveBytes) return mergesShortFiles && isShort(usage);
      deadBytes -= usage.file.bytes - usage.liveBytes;
      return true;
    });
  }

  /** Returns false if it was told to stop. */
  async #moveFrom({ file, live }: Usage): Promise<boolean> {
    const remaining = live.filter(({ source }) => source === file);
    remaining.sort((a, b) => a.offset - b.offset);
    for (const batch of batchByBytes(remaining, ({ length }) => length)) {
      const bodies = await this.#values.readCopies(batch);
      for (const [i, owner] of batch.entries()) {
        const body = bodies[i] ?? null;
        if (body !== null) this.#values.move(owner, body);
      }
      if (bodies.includes(null)) void this.#values.events?.onDamage(file);
      await this.#values.waitIfBacklogged();
      if (!(await this.#pause())) return false;
    }
    return true;
  }
}
