import { AssertionError, asciiAt, must } from '../base/index.ts';
import { comparePathAt, type Path } from '../paths/index.ts';
import { AuthorReader } from './authors.ts';
import { ByteReader } from './bytes.ts';
import { readFile } from './file-record.ts';
import { hashOf } from './hash.ts';
import { KeptFile } from './kept.ts';
import type { Packed } from './path-map.ts';
import { Slabs } from './slabs.ts';
import type { Run } from './sorted-paths.ts';
import type { Author, File } from './types.ts';

/** Files that are unpacked together: so many that a block costs little, and that unpacking one delays nobody. */
export const blockFiles = 256;

/** How many places of the table are looked at for a path: clients choose paths, and may choose such as all have one hash. */
export const probesMax = 256;

/** Some files in walk order, in the form of a snapshot. */
export type Block = {
  readonly bytes: Uint8Array;
  /** Where each path begins and ends. Behind it stands the rest of the record, up to the next path. */
  readonly places: Uint32Array;
  /** Whose name a record may leave out. */
  readonly authors: readonly (Author | null)[];
  /** How many are still used. */
  left: number;
};

const reader = new ByteReader((what) => {
  throw new AssertionError(`a record that was read can be read again: ${what}`);
});

/**
 * The files that a snapshot brought: numbered bytes, of which a file is made for whoever asks. Most files of a large tree
 * are neither read nor written for a long time, and as objects they take twice the memory and time.
 */
export class PackedFiles implements Packed<File> {
  /** `null`: nothing of it is used any more. */
  readonly #blocks: (Block | null)[];
  /** By the hash of its path, or up to `probesMax` places behind that: the number of each file, and one more. */
  readonly #numbers: Int32Array;
  /** 1 for each file that was written over or deleted. */
  readonly #gone: Uint8Array;
  readonly #hasAuthors: boolean;
  readonly #slabs = new Slabs();
  #size: number;

  /** @param gone  1 for each file of which only the path is here. */
  constructor(blocks: Block[], numbers: Int32Array, gone: Uint8Array, hasAuthors: boolean) {
    this.#blocks = blocks;
    this.#numbers = numbers;
    this.#gone = gone;
    this.#hasAuthors = hasAuthors;
    this.#size = blocks.reduce((sum, { left }) => sum + left, 0);
  }

  get size(): number {
    return this.#size;
  }

  find(path: Path): number {
    const mask = this.#numbers.length - 1;
    const hash = hashOf(path);
    for (let probe = 0; probe < probesMax; probe++) {
      const nth = (this.#numbers[(hash + probe) & mask] ?? 0) - 1;
      if (nth < 0) return -1;
      if (this.#gone[nth] === 0 && this.compare(nth, path) === 0) return nth;
    }
    return -1;
  }

  /** Its body is a copy: whoever keeps it does not keep the block. */
  value(nth: number): File {
    return this.#file(nth, this.#slabs);
  }

  /** The same for a moment, without a copy. */
  shared(nth: number): File {
    return this.#file(nth, null);
  }

  take(nth: number): File {
    const file = this.value(nth);
    this.#gone[nth] = 1;
    this.#block(nth).left--;
    this.#size--;
    return file;
  }

  isWorn(nth: number): boolean {
    const { left, authors } = this.#block(nth);
    return 2 * left < authors.length;
  }

  *unpack(nth: number): Generator<[Path, File]> {
    const first = nth - (nth % blockFiles);
    const { length } = this.#block(nth).authors;
    for (let each = first; each < first + length; each++) {
      if (!this.isGone(each)) yield [this.path(each), this.take(each)];
    }
    this.#blocks[first / blockFiles] = null;
  }

  isGone(nth: number): boolean {
    return this.#gone[nth] === 1;
  }

  path(nth: number): Path {
    const { bytes, places } = this.#block(nth);
    const at = 2 * (nth % blockFiles);
    const from = places[at] ?? 0;
    return asciiAt(bytes, from, (places[at + 1] ?? 0) - from) as Path;
  }

  /** The path there to `path`, as `comparePaths` says it. */
  compare(nth: number, path: Path): number {
    const { bytes, places } = this.#block(nth);
    const at = 2 * (nth % blockFiles);
    const from = places[at] ?? 0;
    return comparePathAt(bytes, from, (places[at + 1] ?? 0) - from, path);
  }

  #file(nth: number, slabs: Slabs | null): File {
    const { bytes, places, authors } = this.#block(nth);
    const at = nth % blockFiles;
    reader.begin(bytes, places[2 * at + 1] ?? 0, places[2 * at + 2] ?? 0);
    const author = this.#hasAuthors ? new AuthorReader(authors[at]) : null;
    const { created, changed, lease, by, wallSeconds } = readFile(reader, author);
    const body = slabs === null ? reader.restShared() : reader.restIn(slabs);
    return new KeptFile(body, created, changed, lease, by, wallSeconds);
  }

  #block(nth: number): Block {
    return must(this.#blocks[Math.floor(nth / blockFiles)] ?? null, 'a block in use is there');
  }
}

/** Packed files with consecutive numbers, from `first` to before `end`. */
export class PackedRun implements Run<File> {
  readonly length: number;
  readonly #files: PackedFiles;
  readonly #first: number;

  constructor(files: PackedFiles, first: number, end: number) {
    this.length = end - first;
    this.#files = files;
    this.#first = first;
  }

  path(nth: number): Path {
    return this.#files.path(this.#first + nth);
  }

  compare(nth: number, path: Path): number {
    return this.#files.compare(this.#first + nth, path);
  }

  value(nth: number): File | undefined {
    const number = this.#first + nth;
    return this.#files.isGone(number) ? undefined : this.#files.shared(number);
  }

  open(nth: number): [PackedRun, Path[], PackedRun] {
    const [files, first, end] = [this.#files, this.#first, this.#first + this.length];
    const from = first + nth - ((first + nth) % blockFiles);
    const to = Math.min(from + blockFiles, end);
    const paths = Array.from({ length: to - from }, (_, i) => files.path(from + i));
    return [new PackedRun(files, first, from), paths, new PackedRun(files, to, end)];
  }
}
