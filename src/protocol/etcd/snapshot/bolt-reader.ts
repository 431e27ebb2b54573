import { decodeAsciiRange, noBytes, readUint32LE } from '../../../base/index.ts';
import {
  type BoltEntry,
  bucketFlag,
  bucketHeaderBytes,
  computeMetaChecksum,
  elementBytes,
  formatVersion,
  headerBytes,
  magic,
  metaOffsets,
  pageTypes,
  toDataView,
} from './bolt-format.ts';

/** A file that can be read at any offset. */
export interface RandomAccessFile {
  readonly size: number;
  /**
   * Returns exactly `length` bytes. The range is within the file.
   *
   * @param buffer  has room for them, and may be used for the result.
   */
  read(offset: number, length: number, buffer?: Uint8Array): Uint8Array;
}

/** A file is not a usable etcd snapshot. The message completes "Cannot import FILE: ". */
export class SnapshotFileError extends Error {
  override readonly name = 'SnapshotFileError';
}

export const damagedFileError = (cause: string): SnapshotFileError =>
  new SnapshotFileError(`it is damaged: ${cause}`);

/** A tree with two children per branch would need 2^40 pages to be deeper. */
const depthMax = 40;
/** bbolt splits a page that has more than four values, and etcd recommends at most 10 MiB each. */
const pageBytesMax = 512 * 1024 * 1024;
const readAheadBytesMax = 256 * 1024;

type Entry = BoltEntry & { readonly isBucket: boolean };
type BoltMeta = { pageSize: number; rootPageId: number; pageCount: number; transactionId: bigint };

/** Reads the top-level buckets of a bbolt file. Throws `SnapshotFileError`. */
export class BoltReader {
  readonly #file: RandomAccessFile;
  readonly #meta: BoltMeta;

  constructor(file: RandomAccessFile) {
    this.#file = file;
    const first = readMeta(file, 0);
    const second = readMeta(file, first.pageSize);
    if (second.pageSize !== first.pageSize)
      throw damagedFileError('its headers disagree on the page size');
    this.#meta = second.transactionId > first.transactionId ? second : first;
    const expected = this.#meta.pageCount * first.pageSize;
    if (file.size < expected)
      throw new SnapshotFileError(`it is truncated: it has ${file.size} of ${expected} bytes`);
  }

  /** Returns the entries of a bucket in key order, or none if there is no such bucket. */
  readBucket(name: string): BoltEntry[] {
    return Array.from(this.scanBucket(name) ?? [], ({ key, value }) => ({
      key: new Uint8Array(key),
      value: new Uint8Array(value),
    }));
  }

  /**
   * Like `readBucket`, but each entry may overwrite the bytes of the previous one. Returns `null` if
   * there is no such bucket.
   */
  scanBucket(name: string): Iterable<BoltEntry> | null {
    for (const { key, value, isBucket } of this.#walk(this.#meta.rootPageId)) {
      if (!isBucket || decodeAsciiRange(key, 0, key.length) !== name) continue;
      if (value.length < bucketHeaderBytes)
        throw damagedFileError(`the bucket "${name}" is incomplete`);
      const root = Number(toDataView(value).getBigUint64(0, true));
      if (root !== 0) return this.#walk(root);
      return readLeaf(value.subarray(bucketHeaderBytes), name);
    }
    return null;
  }

  *#walk(rootId: number): Generator<Entry> {
    const window = new FileWindow(this.#file);
    const isVisited = new Uint8Array(this.#meta.pageCount);
    /** The pages that are still to be read at each depth, in reverse order. */
    const pending = [[rootId]];
    for (let ids = pending.at(-1); ids !== undefined; ids = pending.at(-1)) {
      const id = ids.pop();
      if (id === undefined) {
        pending.pop();
        continue;
      }
      if (pending.length > depthMax + 1) throw damagedFileError(`page ${id} is nested too deeply`);
      const page = this.#readPage(id, window, isVisited);
      if (readUint16(page, 8) === pageTypes.branch) pending.push(readChildren(page, id).reverse());
      else yield* readLeaf(page, id);
    }
  }

  #readPage(id: number, window: FileWindow, isVisited: Uint8Array): Uint8Array {
    const { pageSize, pageCount } = this.#meta;
    if (id < 2 || id >= pageCount)
      throw damagedFileError(`it refers to page ${id} of ${pageCount}`);
    const first = window.read(id * pageSize, pageSize);
    if (readPageId(first, 0) !== id) throw damagedFileError(`page ${id} has another number`);
    const count = 1 + readUint32LE(first, 12);
    if (id + count > pageCount || count * pageSize > pageBytesMax)
      throw damagedFileError(`page ${id} is too long`);
    for (let i = id; i < id + count; i++) {
      if (isVisited[i] === 1) throw damagedFileError(`page ${i} is used twice`);
      isVisited[i] = 1;
    }
    return count === 1 ? first : window.read(id * pageSize, count * pageSize);
  }
}

/** Reads into one buffer, because new memory would cost more than the read itself. */
class FileWindow {
  readonly #file: RandomAccessFile;
  #buffer: Uint8Array = noBytes;
  #window: Uint8Array = noBytes;
  #windowOffset = 0;

  constructor(file: RandomAccessFile) {
    this.#file = file;
  }

  /** Reads the further ahead, the longer the pages have been consecutive. */
  read(offset: number, length: number): Uint8Array {
    const at = offset - this.#windowOffset;
    const window = this.#window;
    if (at >= 0 && at + length <= window.length) return window.subarray(at, at + length);
    const isSequential = at >= 0 && at <= 2 * window.length;
    const aheadBytes = isSequential ? Math.min(2 * window.length, readAheadBytesMax) : 0;
    const bytes = clampLength(this.#file, offset, Math.max(length, aheadBytes));
    if (bytes > this.#buffer.length) this.#buffer = new Uint8Array(bytes);
    this.#window = this.#file.read(offset, bytes, this.#buffer);
    this.#windowOffset = offset;
    return this.#window.subarray(0, length);
  }
}

function readMeta(file: RandomAccessFile, offset: number): BoltMeta {
  const page = file.read(Math.min(offset, file.size), clampLength(file, offset, metaOffsets.end));
  const view = toDataView(page);
  const hasMagic =
    page.length >= metaOffsets.version && view.getUint32(metaOffsets.magic, true) === magic;
  if (offset === 0 && !hasMagic) throw new SnapshotFileError(describeForeignFile(page));
  if (page.length < metaOffsets.end)
    throw new SnapshotFileError(`it is truncated: it has only ${file.size} bytes`);
  if (view.getBigUint64(metaOffsets.checksum, true) !== computeMetaChecksum(page))
    throw damagedFileError(`the header at byte ${offset} has a wrong checksum`);
  const version = view.getUint32(metaOffsets.version, true);
  if (version !== formatVersion)
    throw new SnapshotFileError(`it has bbolt format ${version}, not ${formatVersion}`);
  const pageSize = view.getUint32(metaOffsets.pageSize, true);
  if (pageSize < 512 || pageSize % 512 !== 0)
    throw damagedFileError(`its page size is ${pageSize}`);
  return {
    pageSize,
    rootPageId: Number(view.getBigUint64(metaOffsets.root, true)),
    pageCount: Number(view.getBigUint64(metaOffsets.pageCount, true)),
    transactionId: view.getBigUint64(metaOffsets.transaction, true),
  };
}

const clampLength = (file: RandomAccessFile, offset: number, length: number): number =>
  Math.max(0, Math.min(length, file.size - offset));

/** Backup jobs often compress the snapshot. */
const archiveSignatures = {
  gzip: '\x1f\x8b',
  zip: 'PK\x03\x04',
  zstd: '\x28\xb5\x2f\xfd',
  xz: '\xfd7zXZ',
  bzip2: 'BZh',
};

function describeForeignFile(start: Uint8Array): string {
  if (start.length === 0) return 'it is empty';
  const text = decodeAsciiRange(start, 0, start.length);
  for (const [name, signature] of Object.entries(archiveSignatures))
    if (text.startsWith(signature)) return `it is compressed with ${name}; decompress it first`;
  return 'it is not an etcd snapshot; create one with "etcdctl snapshot save"';
}

const readUint16 = (page: Uint8Array, at: number): number => readUint32LE(page, at) & 0xffff;

const readPageId = (page: Uint8Array, at: number): number =>
  readUint32LE(page, at) + 2 ** 32 * readUint32LE(page, at + 4);

/** A page's number, or the name of the bucket that contains it inline. */
type PageName = number | string;

const describePage = (name: PageName): string =>
  typeof name === 'number' ? `page ${name}` : `the bucket "${name}"`;

function findElementsEnd(page: Uint8Array, name: PageName): number {
  const end = headerBytes + readUint16(page, 10) * elementBytes;
  if (end > page.length) throw damagedFileError(`${describePage(name)} is incomplete`);
  return end;
}

function readChildren(page: Uint8Array, id: number): number[] {
  const children: number[] = [];
  for (let at = headerBytes, end = findElementsEnd(page, id); at < end; at += elementBytes)
    children.push(readPageId(page, at + 8));
  return children;
}

function readLeaf(page: Uint8Array, name: PageName): Entry[] {
  if (page.length < headerBytes || readUint16(page, 8) !== pageTypes.leaf)
    throw damagedFileError(`${describePage(name)} has an unexpected type`);
  const entries: Entry[] = [];
  const elementsEnd = findElementsEnd(page, name);
  for (let at = headerBytes, end = 0; at < elementsEnd; at += elementBytes) {
    const keyStart = at + readUint32LE(page, at + 4);
    if (keyStart < end) throw damagedFileError(`entries of ${describePage(name)} overlap`);
    const valueStart = keyStart + readUint32LE(page, at + 8);
    end = valueStart + readUint32LE(page, at + 12);
    if (end > page.length) throw damagedFileError(`an entry extends beyond ${describePage(name)}`);
    entries.push({
      key: page.subarray(keyStart, valueStart),
      value: page.subarray(valueStart, end),
      isBucket: (readUint32LE(page, at) & bucketFlag) !== 0,
    });
  }
  return entries;
}
