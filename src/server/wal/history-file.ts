// The file `history`: a header, and then blocks that each start with their length and CRC-32.
import { crc32 } from 'node:zlib';
import { ClusterError, concatBytes, type Lineage, limits, utf8 } from '../../base/index.ts';
import type { Disk, HistoryStore } from '../../io/interfaces/index.ts';
import { createFile, withFile } from './files.ts';
import { dataDirNames } from './format/layout.ts';
import { encodeLineage } from './identity.ts';

const version = 1;
const blockPrefixBytes = 8;
const partPath = `${dataDirNames.history}.part`;

const encodeHeader = (lineage: Lineage): Uint8Array =>
  concatBytes([utf8('dzr-hist'), Uint8Array.of(version), encodeLineage(lineage)]);

const toDataView = ({ buffer, byteOffset, length }: Uint8Array): DataView =>
  new DataView(buffer, byteOffset, length);

export class HistoryFile implements HistoryStore {
  readonly #disk: Disk;

  constructor(disk: Disk) {
    this.#disk = disk;
  }

  async write(lineage: Lineage, blocks: AsyncIterable<Uint8Array>): Promise<number> {
    const disk = this.#disk;
    await disk.remove(partPath);
    try {
      const bytes = await this.#writePart(encodeHeader(lineage), blocks);
      await disk.rename(partPath, dataDirNames.history);
      await disk.syncDirectory('');
      return bytes;
    } catch (error) {
      // The old file does not reach the new snapshot, so it would only take up space.
      for (const path of [partPath, dataDirNames.history]) await disk.remove(path);
      throw error;
    }
  }

  async *read(lineage: Lineage): AsyncGenerator<Uint8Array, void> {
    const file = await this.#disk.open(dataDirNames.history, 'read');
    if (file === null) return;
    try {
      const header = encodeHeader(lineage);
      const found = await file.read(0, header.length);
      if (header.some((byte, i) => byte !== found[i])) return;
      const size = await file.size();
      for (let at = header.length; at < size; ) {
        const prefix = toDataView(await file.read(at, blockPrefixBytes));
        const start = at + blockPrefixBytes;
        const end = start > size ? start : start + prefix.getUint32(0, true);
        const block = end > size ? null : await file.read(start, end - start);
        if (block === null || crc32(block) !== prefix.getUint32(4, true))
          throw new ClusterError('ERR_DISK_CORRUPT', `the block at offset ${at} is damaged`);
        yield block;
        at = end;
      }
    } finally {
      await file.close();
    }
  }

  async #writePart(header: Uint8Array, blocks: AsyncIterable<Uint8Array>): Promise<number> {
    const spareBytes = ((await this.#disk.getFreeBytes?.()) ?? Infinity) - limits.diskAlarmBytes;
    return withFile(await createFile(this.#disk, partPath), async (file) => {
      await file.write(0, [header]);
      let at = header.length;
      for await (const block of blocks) {
        if (at + block.length > spareBytes)
          throw new ClusterError('ERR_DISK_FULL', 'the disk is almost full');
        const prefix = new Uint8Array(blockPrefixBytes);
        toDataView(prefix).setUint32(0, block.length, true);
        toDataView(prefix).setUint32(4, crc32(block), true);
        await file.write(at, [prefix, block]);
        at += prefix.length + block.length;
      }
      await file.sync();
      return at;
    });
  }
}
