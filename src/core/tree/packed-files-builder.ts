import { type PathPlace, pathAt } from '../paths/index.ts';
import { ByteWriter } from './bytes.ts';
import type { FileRecord } from './file-record.ts';
import { hashAt } from './hash.ts';
import { KeptFile, lengthOf } from './kept.ts';
import { type Block, blockFiles, PackedFiles, PackedRun, probesMax } from './packed-files.ts';
import { PathMap } from './path-map.ts';
import { ShardedMap } from './sharded-map.ts';
import { SortedPaths } from './sorted-paths.ts';
import type { Author, File } from './types.ts';

/** Larger bodies are not packed, because they would bloat the blocks and save little. */
const packedBytesMax = 4096;

/** Builds a `PathMap` of packed files from snapshot records in walk order. */
export class PackedFilesBuilder {
  readonly #blocks: Block[] = [];
  readonly #hashes: number[] = [];
  /** Files that are not packed. */
  readonly #large = new ShardedMap<File>();
  /** The indexes of the files in `#large`. */
  readonly #gone: number[] = [];
  readonly #writer = new ByteWriter();
  #places: number[] = [];
  #authors: (Author | null)[] = [];

  get size(): number {
    return this.#hashes.length;
  }

  /**
   * @param path must sort after all previous paths. The encoded form of `file` follows it in the
   * buffer.
   * @param bodyAt  the offset of the body, which ends at `end`.
   */
  add(path: PathPlace, file: FileRecord, bodyAt: number, end: number): void {
    const { bytes, at, length } = path;
    if (this.#authors.length === blockFiles) this.#endBlock();
    const from = this.#writer.length;
    this.#places.push(from, from + length);
    if (end - bodyAt <= packedBytesMax) this.#writer.raw(bytes, at, end);
    else {
      this.#writer.raw(bytes, at, at + length);
      const { created, changed, lease, by, wallSeconds } = file;
      const body = new Uint8Array(bytes.subarray(bodyAt, end));
      this.#large.set(pathAt(path), new KeptFile(body, created, changed, lease, by, wallSeconds));
      this.#gone.push(this.size);
    }
    this.#authors.push(file.by);
    this.#hashes.push(hashAt(bytes, at, length));
  }

  /** Returns the map. No files may be added afterwards. */
  finish(hasAuthors: boolean): PathMap<File> {
    const { size } = this;
    if (size === 0) return PathMap.empty<File>(lengthOf);
    this.#endBlock();
    const gone = new Uint8Array(size);
    for (const nth of this.#gone) {
      gone[nth] = 1;
      const block = this.#blocks[Math.floor(nth / blockFiles)];
      if (block !== undefined) block.left--;
    }
    const { numbers, without } = this.#numbered();
    const files = new PackedFiles(this.#blocks, numbers, gone, hasAuthors);
    for (const nth of without) {
      if (!files.isGone(nth)) this.#large.set(files.path(nth), files.take(nth));
    }
    const order = new SortedPaths([new PackedRun(files, 0, size)]);
    return PathMap.of(this.#large, order, files, lengthOf);
  }

  #endBlock(): void {
    this.#blocks.push({
      bytes: this.#writer.bytes(),
      places: Uint32Array.from([...this.#places, this.#writer.length]),
      // Copying drops the spare capacity that `push` leaves in an array.
      authors: this.#authors.slice(),
      left: this.#authors.length,
    });
    this.#writer.clear();
    this.#places = [];
    this.#authors = [];
  }

  /**
   * Builds an open-addressing hash table that is at most half full, so lookups take few probes.
   * `without` lists the files that found no free slot within `probesMax`.
   */
  #numbered(): { numbers: Int32Array; without: number[] } {
    const mask = 2 ** Math.ceil(Math.log2(2 * this.size)) - 1;
    const numbers = new Int32Array(mask + 1);
    const without: number[] = [];
    for (let nth = 0; nth < this.#hashes.length; nth++) {
      const hash = this.#hashes[nth] ?? 0;
      let probe = 0;
      while (probe < probesMax && numbers[(hash + probe) & mask] !== 0) probe++;
      if (probe < probesMax) numbers[(hash + probe) & mask] = nth + 1;
      else without.push(nth);
    }
    return { numbers, without };
  }
}
