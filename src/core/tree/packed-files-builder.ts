import { decodePathBytes, type PathBytes } from '../paths/index.ts';
import { ByteWriter } from './bytes.ts';
import type { FileRecord } from './file-record.ts';
import { hashPathBytes } from './hash.ts';
import {
  filesPerBlock,
  type PackedBlock,
  PackedFiles,
  PackedRun,
  probesMax,
} from './packed-files.ts';
import { PathMap } from './path-map.ts';
import { ShardedMap } from './sharded-map.ts';
import { Slabs } from './slabs.ts';
import { SortedPaths } from './sorted-paths.ts';
import { bodyLength, StoredFile } from './stored.ts';
import type { Author, File } from './types.ts';

/** Larger bodies are not packed, because they would bloat the blocks and save little. */
const packedBytesMax = 4096;

/** Builds a `PathMap` of packed files from snapshot records in walk order. */
export class PackedFilesBuilder {
  readonly #blocks: PackedBlock[] = [];
  readonly #hashes: number[] = [];
  /** Files that are not packed. */
  readonly #large = new ShardedMap<File>();
  /** The indexes of the files in `#large`. */
  readonly #largeIndexes: number[] = [];
  readonly #writer = new ByteWriter();
  readonly #slabs = new Slabs();
  #offsets: number[] = [];
  #authors: (Author | null)[] = [];

  get size(): number {
    return this.#hashes.length;
  }

  /**
   * @param path must sort after all previous paths. The encoded form of `file` follows it in the
   * buffer.
   * @param bodyAt  the offset of the body, which ends at `end`.
   * @param isShared  true if another structure will refer to the file. It is then not packed,
   * because every lookup of a packed file makes a copy.
   */
  add(path: PathBytes, file: FileRecord, bodyAt: number, end: number, isShared = false): void {
    const { bytes, at, length } = path;
    if (this.#authors.length === filesPerBlock) this.#endBlock();
    const from = this.#writer.length;
    this.#offsets.push(from, from + length);
    if (end - bodyAt <= packedBytesMax && !isShared) this.#writer.raw(bytes, at, end);
    else {
      this.#writer.raw(bytes, at, at + length);
      const { created, changed, lease, by, wallSeconds } = file;
      const body = this.#slabs.copy(bytes, bodyAt, end);
      this.#large.set(
        decodePathBytes(path),
        new StoredFile(body, created, changed, lease, by, wallSeconds),
      );
      this.#largeIndexes.push(this.size);
    }
    this.#authors.push(file.by);
    this.#hashes.push(hashPathBytes(bytes, at, length));
  }

  /** Returns the map. No files may be added afterwards. */
  finish(hasAuthors: boolean): PathMap<File> {
    const { size } = this;
    if (size === 0) return PathMap.empty<File>(bodyLength);
    this.#endBlock();
    const gone = new Uint8Array(size);
    for (const index of this.#largeIndexes) {
      gone[index] = 1;
      const block = this.#blocks[Math.floor(index / filesPerBlock)];
      if (block !== undefined) block.left--;
    }
    const { numbers, without } = this.#buildHashTable();
    const files = new PackedFiles(this.#blocks, numbers, gone, hasAuthors);
    for (const index of without) {
      if (!files.isRemoved(index)) this.#large.set(files.path(index), files.take(index));
    }
    const order = new SortedPaths([new PackedRun(files, 0, size)]);
    return PathMap.of(this.#large, order, files, bodyLength);
  }

  #endBlock(): void {
    this.#blocks.push({
      bytes: this.#writer.bytes(),
      places: Uint32Array.from([...this.#offsets, this.#writer.length]),
      // Copying drops the spare capacity that `push` leaves in an array.
      authors: this.#authors.slice(),
      left: this.#authors.length,
    });
    this.#writer.clear();
    this.#offsets = [];
    this.#authors = [];
  }

  /**
   * Builds an open-addressing hash table that is at most half full, so lookups take few probes.
   * `without` lists the files that found no free slot within `probesMax`.
   */
  #buildHashTable(): { numbers: Int32Array; without: number[] } {
    const mask = 2 ** Math.ceil(Math.log2(2 * this.size)) - 1;
    const numbers = new Int32Array(mask + 1);
    const without: number[] = [];
    for (let index = 0; index < this.#hashes.length; index++) {
      const hash = this.#hashes[index] ?? 0;
      let probe = 0;
      while (probe < probesMax && numbers[(hash + probe) & mask] !== 0) probe++;
      if (probe < probesMax) numbers[(hash + probe) & mask] = index + 1;
      else without.push(index);
    }
    return { numbers, without };
  }
}
