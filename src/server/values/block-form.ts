// The form in which a member sends a local snapshot to another: its records as they are stored, and
// its values in the order of their files. docs/internals/snapshot-format.md specifies it.
import { limits } from '../../base/index.ts';
import type { ValueReference } from '../../core/tree/index.ts';
import type { SnapshotSource } from '../../io/interfaces/index.ts';
import { combineChecksums } from './combine-checksums.ts';
import { computeChecksum, type ValueFiles } from './files.ts';
import { isLocalSnapshot, listSections, toPortableSnapshot } from './portable.ts';
import { type LazySection, SectionedSource } from './sectioned-source.ts';
import { ValueBlock } from './value-block.ts';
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

/** Small enough that the receiver decodes a block before the sender has filled its window. */
const recordBlockBytes = 64 * 1024;
/** Blocks are built together until this much is to be read, because each read wakes two threads. */
const groupBytes = 2 * 1024 * 1024;

type RecordBlock = {
  readonly fileNumber: typeof recordsFileNumber;
  readonly extentIndex: 0;
  readonly sizeBytes: number;
  /** The range of the local snapshot. */
  readonly startOffset: number;
  readonly endOffset: number;
};

type Block = RecordBlock | ValueBlock;

type BlockSources = {
  readonly source: SnapshotSource;
  readonly values: Values;
  readonly files: ValueFiles;
  readonly headChecksum: number;
};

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
      const headChecksum = computeChecksum(head.subarray(0, -checksumBytes));
      new DataView(head.buffer).setInt32(head.length - checksumBytes, headChecksum, true);
      const sources = { source, values, files, headChecksum };
      const sections = [
        { sizeBytes: head.length, build: async () => head },
        ...groupBlocks(blocks).map((group) => toSection(group, sources)),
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
  const addReference = (reference: ValueReference): void => {
    const extentIndex = toExtentIndex(reference.offset);
    const key = toExtentKey(reference.fileNumber, extentIndex);
    let block = byExtent.get(key);
    if (block === undefined) {
      block = new ValueBlock(reference.fileNumber, extentIndex);
      byExtent.set(key, block);
    }
    block.add(reference);
    layoutHash = Math.imul(layoutHash ^ (layoutHash >>> 15) ^ key, 0x85ebca6b);
  };
  const sections = await listSections(source, addReference, (bytes) => bytes >= recordBlockBytes);
  const keys = Float64Array.from(byExtent.keys()).sort();
  // With both kinds spread evenly, the receiver decodes records while its disk writes values.
  const blocks: Block[] = [];
  let next = 0;
  for (const [i, { localFrom, localTo }] of sections.entries()) {
    blocks.push({
      fileNumber: recordsFileNumber,
      extentIndex: 0,
      sizeBytes: localTo - localFrom,
      startOffset: localFrom,
      endOffset: localTo,
    });
    for (; next * sections.length < (i + 1) * keys.length; next++)
      blocks.push(byExtent.get(keys[next] as number) as Block);
  }
  return { blocks, layoutHash };
}

/** Leaves space for the checksum. */
function encodeHead(blocks: readonly Block[], layoutHash: number): Uint8Array {
  const head = new Uint8Array(headBytes + blocks.length * tableRowBytes + checksumBytes);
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

function groupBlocks(blocks: readonly Block[]): Block[][] {
  const groups: Block[][] = [];
  let readBytes = Infinity;
  for (const block of blocks) {
    if (readBytes >= groupBytes) {
      groups.push([]);
      readBytes = 0;
    }
    groups.at(-1)?.push(block);
    readBytes += block.endOffset - block.startOffset;
  }
  return groups;
}

function toSection(blocks: readonly Block[], sources: BlockSources): LazySection {
  const sizeBytes = blocks.reduce((sum, block) => sum + block.sizeBytes + checksumBytes, 0);
  return { sizeBytes, build: () => encodeBlocks(blocks, sizeBytes, sources) };
}

async function encodeBlocks(
  blocks: readonly Block[],
  sizeBytes: number,
  { source, values, files, headChecksum }: BlockSources,
): Promise<Uint8Array> {
  const extents = await readExtents(blocks, files);
  const bytes = new Uint8Array(sizeBytes);
  const view = new DataView(bytes.buffer);
  let at = 0;
  for (const block of blocks) {
    const body = bytes.subarray(at, at + block.sizeBytes);
    let checksum: number;
    if (block instanceof ValueBlock) {
      checksum = await block.fill(body, extents.get(block) ?? null, values);
    } else {
      body.set(await source.read(block.startOffset, block.sizeBytes));
      checksum = computeChecksum(body);
    }
    view.setInt32(at + body.length, combineChecksums(headChecksum, checksum, body.length), true);
    at += body.length + checksumBytes;
  }
  return bytes;
}

/** Reads each extent as one range, which costs far less than a range for each value. */
async function readExtents(
  blocks: readonly Block[],
  files: ValueFiles,
): Promise<Map<Block, Uint8Array | null>> {
  const readable = blocks.filter(
    (block) => block instanceof ValueBlock && files.isRegistered(block.fileNumber),
  );
  const extents = await files.readUnverified(
    readable.map(({ fileNumber, startOffset, endOffset }) => ({
      file: files.getOrRegister(fileNumber),
      offset: startOffset,
      length: endOffset - startOffset,
    })),
  );
  return new Map(readable.map((block, i) => [block, extents[i] ?? null]));
}
