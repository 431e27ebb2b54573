/*
 * The bbolt file format, version 2. All numbers are little-endian. A file is a sequence of pages,
 * each of which may continue over `overflow` further pages.
 *
 * | Structure | Fields |
 * |---|---|
 * | page header | id u64, type u16, count u16, overflow u32 |
 * | meta (pages 0 and 1) | magic, version, page size, flags (u32); root page, sequence, free list page, page count, transaction, checksum (u64) |
 * | branch element | offset u32, key size u32, child page u64 |
 * | leaf element | flags, offset, key size, value size (u32) |
 * | bucket (a leaf value) | root page u64, sequence u64; if the root is 0, a leaf page follows |
 *
 * An element's offset is relative to the element, and its value follows its key.
 */

export const magic = 0xed0cdaed;
export const formatVersion = 2;
export const headerBytes = 16;
export const elementBytes = 16;
export const bucketHeaderBytes = 16;
export const pageTypes = { branch: 1, leaf: 2, meta: 4, freeList: 16 } as const;
export const bucketFlag = 1;

/** Offsets from the start of a meta page. */
export const metaOffsets = {
  magic: 16,
  version: 20,
  pageSize: 24,
  root: 32,
  freeList: 48,
  pageCount: 56,
  transaction: 64,
  checksum: 72,
  end: 80,
} as const;

export interface BoltEntry {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

export const toDataView = (bytes: Uint8Array): DataView =>
  new DataView(bytes.buffer, bytes.byteOffset, bytes.length);

/** FNV-1a over the fields of a meta page. */
export function computeMetaChecksum(page: Uint8Array): bigint {
  let hash = 0xcbf29ce484222325n;
  for (const byte of page.subarray(metaOffsets.magic, metaOffsets.checksum))
    hash = BigInt.asUintN(64, (hash ^ BigInt(byte)) * 0x100000001b3n);
  return hash;
}
