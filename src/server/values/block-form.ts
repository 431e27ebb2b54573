// The form in which a member sends a local snapshot to another: its records as they are stored, and
// its values in the order of their files. docs/internals/snapshot-format.md specifies it.
import { crc32 } from 'node:zlib';
import { concatBytes, limits } from '../../base/index.ts';
import type { ValueReference } from '../../core/tree/index.ts';
import type { SnapshotSource } from '../../io/interfaces/index.ts';
import { computeChecksum } from './files.ts';
import {
  isLocalSnapshot,
  listSections,
  readValues,
  type Section,
  toPortableSnapshot,
} from './portable.ts';
import { type LazySection, SectionedSource } from './sectioned-source.ts';
import type { Values } from './values.ts';

/** The first byte, which no snapshot format will have. */
const blockFormMark = 0x80;
export const isBlockForm = (firstChunk: Uint8Array): boolean => firstChunk[0] === blockFormMark;
/** The mark, the number of blocks, and the hash of the layout. */
export const headBytes = 9;
export const tableRowBytes = 12;
export const checksumBytes = 4;
/** Takes the place of the file number in the row of a block of records. */
export const recordsFileNumber = 0;

/** An extent is a range of 256 KiB of a value file, and has the values that start in it. */
const extentBits = 18;
export const toExtentIndex = (offset: number): number => offset >>> extentBits;
export const toExtentKey = (fileNumber: number, extentIndex: number): number =>
  fileNumber * 2 ** (32 - extentBits) + extentIndex;

type Block = {
  readonly fileNumber: number;
  readonly extentIndex: number;
  readonly sizeBytes: number;
  readonly fill: (block: Uint8Array, source: SnapshotSource, values: Values) => Promise<void>;
};

/** The live values of an extent, in the order of their references. */
class ValueBlock implements Block {
  readonly fileNumber: number;
  readonly extentIndex: number;
  sizeBytes = 0;
  /** The offset, length and checksum of each value. */
  #fields = new Int32Array(3 * 16);
  #fieldCount = 0;
  #startOffset = Infinity;
  #endOffset = 0;

  constructor({ fileNumber, offset }: ValueReference) {
    this.fileNumber = fileNumber;
    this.extentIndex = toExtentIndex(offset);
  }

  add({ offset, length, checksum }: ValueReference): void {
    if (this.#fieldCount === this.#fields.length) {
      const grown = new Int32Array(2 * this.#fieldCount);
      grown.set(this.#fields);
      this.#fields = grown;
    }
    this.#fields[this.#fieldCount++] = offset;
    this.#fields[this.#fieldCount++] = length;
    this.#fields[this.#fieldCount++] = checksum;
    this.sizeBytes += length;
    this.#startOffset = Math.min(this.#startOffset, offset);
    this.#endOffset = Math.max(this.#endOffset, offset + length);
  }

  /** Reads the extent as one range, which costs far less than a range for each value. */
  async fill(block: Uint8Array, _source: SnapshotSource, values: Values): Promise<void> {
    const { files } = values;
    if (files?.isRegistered(this.fileNumber)) {
      const file = files.getOrRegister(this.fileNumber);
      const [offset, length] = [this.#startOffset, this.#endOffset - this.#startOffset];
      const [extent] = await files.readUnverified([{ file, offset, length }]);
      if (extent && this.#copyIntact(extent, block)) return;
    }
    // This reports the failure, unless it was a bad sector with only dead values.
    block.set(concatBytes(await readValues(values, this.#listReferences())));
  }

  /** Returns false if a value is damaged. */
  #copyIntact(extent: Uint8Array, block: Uint8Array): boolean {
    for (let at = 0, to = 0; at < this.#fieldCount; at += 3) {
      const from = (this.#fields[at] as number) - this.#startOffset;
      const value = extent.subarray(from, from + (this.#fields[at + 1] as number));
      if (computeChecksum(value) !== this.#fields[at + 2]) return false;
      block.set(value, to);
      to += value.length;
    }
    return true;
  }

  #listReferences(): ValueReference[] {
    const references: ValueReference[] = [];
    for (let at = 0; at < this.#fieldCount; at += 3) {
      references.push({
        fileNumber: this.fileNumber,
        offset: this.#fields[at] as number,
        length: this.#fields[at + 1] as number,
        checksum: this.#fields[at + 2] as number,
      });
    }
    return references;
  }
}

const toRecordBlock = ({ localFrom, localTo }: Section): Block => ({
  fileNumber: recordsFileNumber,
  extentIndex: 0,
  sizeBytes: localTo - localFrom,
  fill: async (block, source) => block.set(await source.read(localFrom, localTo - localFrom)),
});

/** Returns `source` itself unless it is a local snapshot. Closes it on failure. */
export async function toBlockSnapshot(
  source: SnapshotSource,
  values: Values,
): Promise<SnapshotSource> {
  const { files } = values;
  const releaseAll = values.hold();
  try {
    if (files === null || !(await isLocalSnapshot(source))) return source;
    const { blocks, layoutHash } = await listBlocks(source);
    if (blocks.length <= limits.snapshotBlocksMax) {
      const head = encodeHead(blocks, layoutHash);
      const headChecksum = crc32(head);
      const sections = [
        withChecksum(head.length, async (bytes) => bytes.set(head), 0),
        ...blocks.map((it) =>
          withChecksum(it.sizeBytes, (bytes) => it.fill(bytes, source, values), headChecksum),
        ),
      ];
      const fileNumbers = new Set(blocks.map(({ fileNumber }) => fileNumber));
      return new SectionedSource(source, sections, files.holds.add(fileNumbers));
    }
  } catch (error) {
    await source.close();
    throw error;
  } finally {
    releaseAll();
  }
  return toPortableSnapshot(source, values);
}

/**
 * The hash tells apart two local snapshots of one state. A receiver would otherwise continue an
 * interrupted transfer of the first with the blocks of the second.
 */
async function listBlocks(
  source: SnapshotSource,
): Promise<{ blocks: Block[]; layoutHash: number }> {
  const byExtent = new Map<number, ValueBlock>();
  let layoutHash = 0;
  const sections = await listSections(source, (reference) => {
    const key = toExtentKey(reference.fileNumber, toExtentIndex(reference.offset));
    let block = byExtent.get(key);
    if (block === undefined) {
      block = new ValueBlock(reference);
      byExtent.set(key, block);
    }
    block.add(reference);
    layoutHash = Math.imul(layoutHash ^ (layoutHash >>> 15) ^ key, 0x85ebca6b);
  });
  const keys = Float64Array.from(byExtent.keys()).sort();
  // With both kinds spread evenly, the receiver decodes records while its disk writes values.
  const blocks: Block[] = [];
  let next = 0;
  for (const [i, section] of sections.entries()) {
    blocks.push(toRecordBlock(section));
    for (; next * sections.length < (i + 1) * keys.length; next++)
      blocks.push(byExtent.get(keys[next] as number) as Block);
  }
  return { blocks, layoutHash };
}

function encodeHead(blocks: readonly Block[], layoutHash: number): Uint8Array {
  const head = new Uint8Array(headBytes + blocks.length * tableRowBytes);
  const view = new DataView(head.buffer);
  head[0] = blockFormMark;
  view.setUint32(1, blocks.length, true);
  view.setInt32(5, layoutHash, true);
  for (const [i, { fileNumber, extentIndex, sizeBytes }] of blocks.entries()) {
    const at = headBytes + i * tableRowBytes;
    view.setUint32(at, fileNumber, true);
    view.setUint32(at + 4, extentIndex, true);
    view.setUint32(at + 8, sizeBytes, true);
  }
  return head;
}

const withChecksum = (
  bodyBytes: number,
  fill: (bytes: Uint8Array) => Promise<void>,
  seed: number,
): LazySection => ({
  sizeBytes: bodyBytes + checksumBytes,
  build: async () => {
    const bytes = new Uint8Array(bodyBytes + checksumBytes);
    const body = bytes.subarray(0, bodyBytes);
    await fill(body);
    new DataView(bytes.buffer).setUint32(bodyBytes, crc32(body, seed), true);
    return bytes;
  },
});
