import { decodeAsciiRange } from '../../../base/index.ts';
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
  /** Returns exactly `length` bytes. The range is within the file. */
  read(offset: number, length: number): Uint8Array;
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

type Entry = BoltEntry & { readonly isBucket: boolean };
type BoltMeta = { pageSize: number; rootPageId: number; pageCount: number; transactionId: bigint };

/** Reads the top-level buckets of a bbolt file, one page at a time. Throws `SnapshotFileError`. */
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

  /** Returns the entries of a bucket in key order, or `null` if there is no such bucket. */
  bucket(name: string): Iterable<BoltEntry> | null {
    for (const { key, value, isBucket } of this.#walk(this.#meta.rootPageId, new Set(), 0)) {
      if (!isBucket || decodeAsciiRange(key, 0, key.length) !== name) continue;
      if (value.length < bucketHeaderBytes)
        throw damagedFileError(`the bucket "${name}" is incomplete`);
      const root = Number(toDataView(value).getBigUint64(0, true));
      if (root !== 0) return this.#walk(root, new Set(), 0);
      return readLeaf(value.subarray(bucketHeaderBytes), `the bucket "${name}"`);
    }
    return null;
  }

  *#walk(id: number, visited: Set<number>, depth: number): Generator<Entry> {
    if (depth > depthMax) throw damagedFileError(`page ${id} is nested too deeply`);
    const page = this.#readPage(id, visited);
    const view = toDataView(page);
    if (view.getUint16(8, true) !== pageTypes.branch) {
      yield* readLeaf(page, `page ${id}`);
      return;
    }
    for (const at of elementOffsets(page, `page ${id}`))
      yield* this.#walk(Number(view.getBigUint64(at + 8, true)), visited, depth + 1);
  }

  #readPage(id: number, visited: Set<number>): Uint8Array {
    const { pageSize, pageCount } = this.#meta;
    if (id < 2 || id >= pageCount)
      throw damagedFileError(`it refers to page ${id} of ${pageCount}`);
    const first = this.#file.read(id * pageSize, pageSize);
    const view = toDataView(first);
    if (view.getBigUint64(0, true) !== BigInt(id))
      throw damagedFileError(`page ${id} has another number`);
    const count = 1 + view.getUint32(12, true);
    if (id + count > pageCount || count * pageSize > pageBytesMax)
      throw damagedFileError(`page ${id} is too long`);
    for (let i = id; i < id + count; i++) {
      if (visited.has(i)) throw damagedFileError(`page ${i} is used twice`);
      visited.add(i);
    }
    return count === 1 ? first : this.#file.read(id * pageSize, count * pageSize);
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

function elementOffsets(page: Uint8Array, what: string): number[] {
  const length = toDataView(page).getUint16(10, true);
  if (headerBytes + length * elementBytes > page.length)
    throw damagedFileError(`${what} is incomplete`);
  return Array.from({ length }, (_, i) => headerBytes + i * elementBytes);
}

function* readLeaf(page: Uint8Array, what: string): Generator<Entry> {
  const view = toDataView(page);
  if (page.length < headerBytes || view.getUint16(8, true) !== pageTypes.leaf)
    throw damagedFileError(`${what} has an unexpected type`);
  let end = 0;
  for (const at of elementOffsets(page, what)) {
    const keyStart = at + view.getUint32(at + 4, true);
    if (keyStart < end) throw damagedFileError(`entries of ${what} overlap`);
    const valueStart = keyStart + view.getUint32(at + 8, true);
    end = valueStart + view.getUint32(at + 12, true);
    if (end > page.length) throw damagedFileError(`an entry extends beyond ${what}`);
    yield {
      key: page.subarray(keyStart, valueStart),
      value: page.subarray(valueStart, end),
      isBucket: (view.getUint32(at, true) & bucketFlag) !== 0,
    };
  }
}
