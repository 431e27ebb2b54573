import { AssertionError, decodeAsciiRange, must } from '../../../base/index.ts';
import { comparePathBytes, type Path, type PathBytes } from '../../paths/index.ts';
import { AuthorReader } from '../authors.ts';
import { ByteReader, ByteWriter } from '../snapshot/bytes.ts';
import { hashPath, hashPathBytes } from '../snapshot/hash.ts';
import type { Author, File } from '../types.ts';
import type { FileRecord } from './file-record.ts';
import { readFileRecord } from './file-record.ts';
import type { PackedValues } from './path-map.ts';
import { PathMap } from './path-map.ts';
import { ShardedMap } from './sharded-map.ts';
import type { PathRun } from './sorted-paths.ts';
import { chunkPathsMax, SortedPaths } from './sorted-paths.ts';
import { bodyLength, copyStoredBody, StoredFile } from './stored.ts';

/**
 * Files per block: enough to amortise a block's overhead, and few enough to unpack without a
 * noticeable pause.
 */
export const filesPerBlock = 256;

/** Maximum probes per lookup. Clients choose the paths, so they could force hash collisions. */
export const probesMax = 256;

/** A block is unpacked before it wastes more than this, which the estimate of each packed file covers. */
const deadBytesPerFileMax = 160;

/** Consecutive files in walk order, in snapshot encoding. */
export type PackedBlock = {
  readonly bytes: Uint8Array;
  /** The start and end offset of each path. The rest of the record follows, up to the next path. */
  readonly pathOffsets: Uint32Array;
  /** The author of each file, since a record may only refer to the previous author. */
  readonly authors: readonly (Author | null)[];
  /** The number of files that are still packed in this block. */
  packedFileCount: number;
  /** The bytes of the files that were taken from it, and of the long paths of unpacked files. */
  deadBytes: number;
};

const reader = new ByteReader((what) => {
  throw new AssertionError(`cannot decode a packed record that was already validated: ${what}`);
});

/**
 * The files loaded from a snapshot, kept encoded and decoded on demand. Most files of a large tree
 * are rarely read or written, and objects would take twice the memory and time.
 */
export class PackedFiles implements PackedValues<File> {
  /** A block becomes `null` once it is unpacked. */
  readonly #blocks: (PackedBlock | null)[];
  /**
   * Hash table with linear probing (up to `probesMax`). Each slot holds a file's index plus 1, or 0
   * if empty.
   */
  readonly #hashTable: Int32Array;
  /** 1 for each file that was overwritten or deleted. */
  readonly #removedFlags: Uint8Array;
  readonly #hasAuthors: boolean;
  #stillPackedCount: number;

  /** @param gone  1 for each file whose path is stored here but whose record is not. */
  constructor(blocks: PackedBlock[], numbers: Int32Array, gone: Uint8Array, hasAuthors: boolean) {
    this.#blocks = blocks;
    this.#hashTable = numbers;
    this.#removedFlags = gone;
    this.#hasAuthors = hasAuthors;
    this.#stillPackedCount = blocks.reduce((sum, { packedFileCount }) => sum + packedFileCount, 0);
  }

  get size(): number {
    return this.#stillPackedCount;
  }

  find(path: Path): number {
    const mask = this.#hashTable.length - 1;
    const hash = hashPath(path);
    for (let probe = 0; probe < probesMax; probe++) {
      const nth = (this.#hashTable[(hash + probe) & mask] ?? 0) - 1;
      if (nth < 0) return -1;
      if (this.#removedFlags[nth] === 0 && this.compare(nth, path) === 0) return nth;
    }
    return -1;
  }

  /** Decodes a file. The body is copied, so that it does not keep the block alive. */
  value(nth: number): File {
    return this.#decodeFile(nth, 'copy');
  }

  /** Like `value`, but without copying the body. For short-lived use only. */
  valueWithoutCopy(nth: number): File {
    return this.#decodeFile(nth, 'view');
  }

  take(nth: number): File {
    const file = this.value(nth);
    this.#removedFlags[nth] = 1;
    const block = this.#blockForFile(nth);
    const at = 2 * (nth % filesPerBlock);
    block.deadBytes += (block.pathOffsets[at + 2] ?? 0) - (block.pathOffsets[at] ?? 0);
    block.packedFileCount--;
    this.#stillPackedCount--;
    return file;
  }

  shouldUnpackBlockOf(nth: number): boolean {
    const { packedFileCount, authors, deadBytes } = this.#blockForFile(nth);
    return (
      2 * packedFileCount < authors.length || deadBytes > packedFileCount * deadBytesPerFileMax
    );
  }

  *takeBlockContaining(nth: number): Generator<[Path, File]> {
    const first = nth - (nth % filesPerBlock);
    const { length } = this.#blockForFile(nth).authors;
    for (let each = first; each < first + length; each++) {
      if (!this.isRemoved(each)) yield [this.path(each), this.take(each)];
    }
    this.#blocks[first / filesPerBlock] = null;
  }

  isRemoved(nth: number): boolean {
    return this.#removedFlags[nth] === 1;
  }

  path(nth: number): Path {
    const { bytes, pathOffsets } = this.#blockForFile(nth);
    const at = 2 * (nth % filesPerBlock);
    const from = pathOffsets[at] ?? 0;
    return decodeAsciiRange(bytes, from, (pathOffsets[at + 1] ?? 0) - from) as Path;
  }

  /** Compares the path at this index with `path`, like `comparePaths`. */
  compare(nth: number, path: Path): number {
    const { bytes, pathOffsets } = this.#blockForFile(nth);
    const at = 2 * (nth % filesPerBlock);
    const from = pathOffsets[at] ?? 0;
    return comparePathBytes(bytes, from, (pathOffsets[at + 1] ?? 0) - from, path);
  }

  #decodeFile(nth: number, form: 'copy' | 'view'): File {
    const { bytes, pathOffsets, authors } = this.#blockForFile(nth);
    const at = nth % filesPerBlock;
    const end = pathOffsets[2 * at + 2] ?? 0;
    reader.beginRecord(bytes, pathOffsets[2 * at + 1] ?? 0, end);
    const author = this.#hasAuthors ? new AuthorReader(authors[at]) : null;
    const { created, changed, lease, by, wallSeconds } = readFileRecord(reader, author);
    const body = form === 'view' ? reader.restAsView() : copyStoredBody(bytes, reader.offset, end);
    return new StoredFile(body, created, changed, lease, by, wallSeconds);
  }

  #blockForFile(nth: number): PackedBlock {
    return must(
      this.#blocks[Math.floor(nth / filesPerBlock)] ?? null,
      'a block in use must not have been released',
    );
  }
}

/** The packed files with indexes from `first` (inclusive) to `end` (exclusive). */
export class PackedRun implements PathRun<File> {
  readonly length: number;
  readonly #files: PackedFiles;
  readonly #firstIndex: number;

  constructor(files: PackedFiles, firstIndex: number, end: number) {
    this.length = end - firstIndex;
    this.#files = files;
    this.#firstIndex = firstIndex;
  }

  path(nth: number): Path {
    return this.#files.path(this.#firstIndex + nth);
  }

  compare(nth: number, path: Path): number {
    return this.#files.compare(this.#firstIndex + nth, path);
  }

  value(nth: number): File | undefined {
    const number = this.#firstIndex + nth;
    return this.#files.isRemoved(number) ? undefined : this.#files.valueWithoutCopy(number);
  }

  unpackAround(nth: number): [PackedRun, Path[], PackedRun] {
    const [files, first, end] = [this.#files, this.#firstIndex, this.#firstIndex + this.length];
    const from = first + nth - ((first + nth) % filesPerBlock);
    const to = Math.min(from + filesPerBlock, end);
    const paths = Array.from({ length: to - from }, (_, i) => files.path(from + i));
    return [new PackedRun(files, first, from), paths, new PackedRun(files, to, end)];
  }
}

/** Larger bodies are not packed, because they would bloat the blocks and save little. */
export const packedBytesMax = 4096;
/** Nor are files with longer paths, because a lease or a new neighbour needs the path as a string too. */
export const packedPathBytesMax = 160;

export type UnpackedFile = { readonly path: Path; readonly file: File };

/** Builds a `PathMap` of packed files from snapshot records in walk order. */
export class PackedFilesBuilder {
  readonly #blocks: PackedBlock[] = [];
  /** One for each path in a block. */
  readonly #pathHashes: number[] = [];
  /** Files that are not packed. */
  readonly #unpackedFiles = new ShardedMap<File>();
  /** The indexes of the paths in blocks whose files are in `#unpackedFiles`. */
  readonly #unpackedIndexes: number[] = [];
  /** The unpacked files since the end of the last block. A block would only copy their paths. */
  #pendingUnpackedPaths: Path[] = [];
  /** Such lists of paths, each with the index of the packed path that follows it. */
  readonly #unpackedPathChunks: { readonly paths: Path[]; readonly nextIndex: number }[] = [];
  readonly #writer = new ByteWriter();
  #blockPathOffsets: number[] = [];
  #blockAuthors: (Author | null)[] = [];
  /** The bytes of the paths in the open block that exceed `packedPathBytesMax`. */
  #blockLongPathBytes = 0;
  #size = 0;
  readonly #hasAuthors: boolean;

  constructor(hasAuthors: boolean) {
    this.#hasAuthors = hasAuthors;
  }

  get size(): number {
    return this.#size;
  }

  /**
   * @param path must sort after all previous paths. The encoded form of `file` follows it in the
   * buffer.
   * @param end  the offset at which the record ends.
   * @param unpacked  the file as an object, if it must not be packed.
   */
  add(path: PathBytes, file: FileRecord, end: number, unpacked: UnpackedFile | null): void {
    const { bytes, offset, length } = path;
    if (this.#blockAuthors.length === filesPerBlock) this.#endBlock();
    this.#size++;
    if (unpacked !== null) this.#unpackedFiles.set(unpacked.path, unpacked.file);
    if (unpacked !== null && this.#blockAuthors.length === 0)
      return this.#addPlainPath(unpacked.path);
    this.#endPlainChunk();
    const from = this.#writer.length;
    this.#blockPathOffsets.push(from, from + length);
    this.#writer.raw(bytes, offset, unpacked === null ? end : offset + length);
    if (unpacked !== null) this.#unpackedIndexes.push(this.#pathHashes.length);
    this.#blockAuthors.push(file.by);
    this.#pathHashes.push(hashPathBytes(bytes, offset, length));
    if (length <= packedPathBytesMax) return;
    this.#blockLongPathBytes += length;
    if (this.#blockLongPathBytes > this.#blockAuthors.length * deadBytesPerFileMax)
      this.#unpackOpenBlock();
  }

  /** Returns the map. No files may be added afterwards. */
  finish(): PathMap<File> {
    if (this.size === 0) return PathMap.empty<File>(bodyLength);
    this.#endPlainChunk();
    if (this.#blockAuthors.length > 0) this.#endBlock();
    const gone = new Uint8Array(this.#pathHashes.length);
    for (const index of this.#unpackedIndexes) {
      gone[index] = 1;
      const block = this.#blocks[Math.floor(index / filesPerBlock)];
      if (block !== undefined) block.packedFileCount--;
    }
    const { hashTable, overflowIndexes } = this.#buildHashTable();
    const files = new PackedFiles(this.#blocks, hashTable, gone, this.#hasAuthors);
    for (const index of overflowIndexes) {
      if (!files.isRemoved(index)) this.#unpackedFiles.set(files.path(index), files.take(index));
    }
    return PathMap.of(this.#unpackedFiles, this.#buildOrder(files), files, bodyLength);
  }

  #buildOrder(files: PackedFiles): SortedPaths<File> {
    const chunks: (Path[] | PackedRun)[] = [];
    let first = 0;
    for (const { paths, nextIndex } of this.#unpackedPathChunks) {
      chunks.push(new PackedRun(files, first, nextIndex), paths);
      first = nextIndex;
    }
    chunks.push(new PackedRun(files, first, this.#pathHashes.length));
    return new SortedPaths(chunks.filter(({ length }) => length > 0));
  }

  /** Abandons a block that would mostly hold second copies of long paths. */
  #unpackOpenBlock(): void {
    const count = this.#blockAuthors.length;
    this.#endBlock();
    const blocks = this.#blocks.splice(-1);
    const files = new PackedFiles(
      blocks,
      new Int32Array(1),
      new Uint8Array(count),
      this.#hasAuthors,
    );
    this.#pathHashes.length -= count;
    for (let nth = 0; nth < count; nth++) {
      const path = files.path(nth);
      if (this.#unpackedFiles.has(path)) this.#unpackedIndexes.pop();
      else this.#unpackedFiles.set(path, files.value(nth));
      this.#addPlainPath(path);
    }
  }

  #addPlainPath(path: Path): void {
    if (this.#pendingUnpackedPaths.push(path) === chunkPathsMax) this.#endPlainChunk();
  }

  #endPlainChunk(): void {
    if (this.#pendingUnpackedPaths.length === 0) return;
    this.#unpackedPathChunks.push({
      paths: this.#pendingUnpackedPaths.slice(),
      nextIndex: this.#pathHashes.length,
    });
    this.#pendingUnpackedPaths = [];
  }

  #endBlock(): void {
    this.#blocks.push({
      bytes: this.#writer.toBytes(),
      pathOffsets: Uint32Array.from([...this.#blockPathOffsets, this.#writer.length]),
      // Copying drops the spare capacity that `push` leaves in an array.
      authors: this.#blockAuthors.slice(),
      packedFileCount: this.#blockAuthors.length,
      deadBytes: this.#blockLongPathBytes,
    });
    this.#blockLongPathBytes = 0;
    this.#writer.clear();
    this.#blockPathOffsets = [];
    this.#blockAuthors = [];
  }

  /**
   * Builds an open-addressing hash table that is at most half full, so lookups take few probes.
   * `overflowIndexes` lists the files that found no free slot within `probesMax`.
   */
  #buildHashTable(): { hashTable: Int32Array; overflowIndexes: number[] } {
    const mask = 2 ** Math.ceil(Math.log2(2 * Math.max(1, this.#pathHashes.length))) - 1;
    const hashTable = new Int32Array(mask + 1);
    const overflowIndexes: number[] = [];
    for (let index = 0; index < this.#pathHashes.length; index++) {
      const hash = this.#pathHashes[index] ?? 0;
      let probe = 0;
      while (probe < probesMax && hashTable[(hash + probe) & mask] !== 0) probe++;
      if (probe < probesMax) hashTable[(hash + probe) & mask] = index + 1;
      else overflowIndexes.push(index);
    }
    return { hashTable, overflowIndexes };
  }
}
