import { compareText, must, noBytes, utf8 } from '../../../base/index.ts';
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

export interface BoltBucket {
  readonly name: string;
  readonly entryCount: number;
  /** Returns the entry at `index`, in key order. */
  entryAt(index: number): BoltEntry;
  /** If present, the layout uses this, and `entryAt` is called only once for each index, in order. */
  measureAt?(index: number): { readonly key: Uint8Array; readonly valueBytes: number };
}

export interface BoltFile {
  readonly size: number;
  /** The contents, a few pages at a time. Each chunk is built when it is requested. */
  readonly chunks: Iterator<Uint8Array, void> & Iterable<Uint8Array>;
}

const pageSize = 4096;
/** A leaf spans several pages, because values of 2 KB would leave single pages half empty. */
export const leafBytesMax = 8 * pageSize;
/** The elements of a branch. With etcd's 17-byte keys, they fit into one page. */
const branchLengthMax = 120;
const freeListPage = 2;

type ChildPage = { readonly pageId: number; readonly key: Uint8Array };

/**
 * Lays out a bbolt file, yielding after each leaf. The header comes first in the file but names the
 * last page, so the layout must be known before anything is streamed.
 */
export function* planBoltFile(buckets: readonly BoltBucket[]): Generator<void, BoltFile> {
  const layout = new BoltLayout();
  const roots: BoltEntry[] = [];
  for (const bucket of buckets.toSorted((a, b) => compareText(a.name, b.name))) {
    const value = new Uint8Array(bucketHeaderBytes);
    toDataView(value).setBigUint64(0, BigInt(yield* layout.addTree(bucket, 0)), true);
    roots.push({ key: utf8(bucket.name), value });
  }
  const entryAt = (index: number): BoltEntry => must(roots[index], 'a bucket');
  const root = yield* layout.addTree({ name: '', entryCount: roots.length, entryAt }, bucketFlag);
  return { size: layout.pageCount * pageSize, chunks: layout.encodePages(root) };
}

const measure = ({ key, value }: BoltEntry) => ({ key, valueBytes: value.length });

class BoltLayout {
  pageCount = freeListPage + 1;
  readonly #pageWriters: (() => Uint8Array)[] = [];

  /** Adds the pages of one B+ tree, and returns its root page. */
  *addTree(bucket: BoltBucket, flags: number): Generator<void, number> {
    let level: ChildPage[] = [];
    let leaf = { from: 0, bytes: headerBytes, key: noBytes };
    const endLeaf = (to: number): void => {
      const { from, bytes, key } = leaf;
      const write = (page: Uint8Array): void => writeLeaf(page, bucket, from, to, flags);
      level.push({ key, pageId: this.#addPage(pageTypes.leaf, to - from, bytes, write) });
      leaf = { from: to, bytes: headerBytes, key: noBytes };
    };
    for (let i = 0; i < bucket.entryCount; i++) {
      const { key, valueBytes } = bucket.measureAt?.(i) ?? measure(bucket.entryAt(i));
      const bytes = elementBytes + key.length + valueBytes;
      if (i > leaf.from && leaf.bytes + bytes > leafBytesMax) {
        endLeaf(i);
        yield;
      }
      if (i === leaf.from) leaf.key = key.slice();
      leaf.bytes += bytes;
    }
    endLeaf(bucket.entryCount);
    while (level.length > 1) level = this.#addBranches(level);
    return must(level[0], 'a root page').pageId;
  }

  /** Spreads the children evenly, because bbolt fails on a branch with only one. */
  #addBranches(level: readonly ChildPage[]): ChildPage[] {
    const length = Math.ceil(level.length / branchLengthMax);
    const start = (index: number): number => Math.floor((index * level.length) / length);
    return Array.from({ length }, (_, index) => {
      const children = level.slice(start(index), start(index + 1));
      const bytes = children.reduce((sum, { key }) => sum + elementBytes + key.length, headerBytes);
      const write = (page: Uint8Array): void => writeBranch(page, children);
      const pageId = this.#addPage(pageTypes.branch, children.length, bytes, write);
      return { pageId, key: must(children[0], 'a child page').key };
    });
  }

  #addPage(type: number, count: number, bytes: number, write: (page: Uint8Array) => void): number {
    const id = this.pageCount;
    const pages = Math.ceil(bytes / pageSize);
    this.pageCount += pages;
    this.#pageWriters.push(() => {
      const page = createPage(id, type, count, pages);
      write(page);
      return page;
    });
    return id;
  }

  *encodePages(root: number): Generator<Uint8Array, void> {
    yield createMetaPage(0, root, this.pageCount);
    yield createMetaPage(1, root, this.pageCount);
    yield createPage(freeListPage, pageTypes.freeList, 0, 1);
    for (const write of this.#pageWriters) yield write();
  }
}

function createPage(id: number, type: number, count: number, pages: number): Uint8Array {
  const page = new Uint8Array(pages * pageSize);
  const view = toDataView(page);
  view.setBigUint64(0, BigInt(id), true);
  view.setUint16(8, type, true);
  view.setUint16(10, count, true);
  view.setUint32(12, pages - 1, true);
  return page;
}

function createMetaPage(id: number, root: number, pageCount: number): Uint8Array {
  const page = createPage(id, pageTypes.meta, 0, 1);
  const view = toDataView(page);
  view.setUint32(metaOffsets.magic, magic, true);
  view.setUint32(metaOffsets.version, formatVersion, true);
  view.setUint32(metaOffsets.pageSize, pageSize, true);
  view.setBigUint64(metaOffsets.root, BigInt(root), true);
  view.setBigUint64(metaOffsets.freeList, BigInt(freeListPage), true);
  view.setBigUint64(metaOffsets.pageCount, BigInt(pageCount), true);
  view.setBigUint64(metaOffsets.transaction, BigInt(id), true);
  view.setBigUint64(metaOffsets.checksum, computeMetaChecksum(page), true);
  return page;
}

function writeLeaf(
  page: Uint8Array,
  bucket: BoltBucket,
  from: number,
  to: number,
  flags: number,
): void {
  const view = toDataView(page);
  let dataAt = headerBytes + (to - from) * elementBytes;
  for (let i = from, at = headerBytes; i < to; i++, at += elementBytes) {
    const { key, value } = bucket.entryAt(i);
    view.setUint32(at, flags, true);
    view.setUint32(at + 4, dataAt - at, true);
    view.setUint32(at + 8, key.length, true);
    view.setUint32(at + 12, value.length, true);
    page.set(key, dataAt);
    page.set(value, dataAt + key.length);
    dataAt += key.length + value.length;
  }
}

function writeBranch(page: Uint8Array, children: readonly ChildPage[]): void {
  const view = toDataView(page);
  let dataAt = headerBytes + children.length * elementBytes;
  for (const [i, { pageId, key }] of children.entries()) {
    const at = headerBytes + i * elementBytes;
    view.setUint32(at, dataAt - at, true);
    view.setUint32(at + 4, key.length, true);
    view.setBigUint64(at + 8, BigInt(pageId), true);
    page.set(key, dataAt);
    dataAt += key.length;
  }
}
