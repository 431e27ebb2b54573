// The bit-rot drill corrupts only acknowledged data, so the log must detect every such corruption.
import { expect, test } from 'vitest';
import { completeRecords } from '../../firedrills/bit-rot/corrupt.ts';
import { must } from '../../src/base/index.ts';
import {
  createWal,
  entry,
  makeHardState,
  open,
  persist,
  recordingLogger,
} from '../server/wal/support.ts';
import { type MemoryDisk, memoryDisk } from '../support/memory-disk.ts';

const segment = 'log/00000001.seg';
const ringFrom = 4096;
const slotBytes = 512;

async function threeSyncs(): Promise<MemoryDisk> {
  const disk = memoryDisk();
  const wal = await createWal(disk);
  for (const index of [1, 2, 3]) {
    await wal.log.save(
      persist({ hardState: makeHardState(1), entries: [entry(index, 1, `body ${index}`)] }),
    );
  }
  await wal.stop();
  return disk;
}

const readSegment = (disk: MemoryDisk): Buffer => Buffer.from(disk.peek(segment));

async function logAfterFlip(disk: MemoryDisk, byte: number): Promise<string[]> {
  disk.rot(segment, byte);
  const logger = recordingLogger();
  const wal = await open(disk, undefined, logger);
  await wal.recover();
  await wal.stop();
  return logger.told.map(({ message }) => message);
}

test('the log detects corruption in every record that the drill may choose to corrupt', async () => {
  const { length } = completeRecords(readSegment(await threeSyncs()));
  expect(length).toBe(6);
  for (let i = 0; i < length; i++) {
    const disk = await threeSyncs();
    const record = must(completeRecords(readSegment(disk))[i], 'the record exists');
    const messages = await logAfterFlip(disk, record.from + 45 - (i % 2) * 20);
    expect(
      messages.some((line) => /suspect|damaged|rotten/.test(line)),
      messages.join('; '),
    ).toBe(true);
  }
});

test('the drill skips records whose sync was never completed, because recovery treats them as a torn tail', async () => {
  const disk = await threeSyncs();
  const whole = completeRecords(readSegment(disk));
  const bytes = readSegment(disk);
  const slotFrom = ringFrom + 3 * slotBytes;
  for (let i = slotFrom; i < slotFrom + slotBytes; i++) {
    const byte = bytes.readUInt8(i);
    if (byte !== 0) disk.rot(segment, i, byte);
  }
  expect(completeRecords(readSegment(disk))).toEqual(whole.slice(0, 4));
  const last = must(whole[4], 'the record exists');
  expect(await logAfterFlip(disk, last.from + 45)).toContain('torn end of the log was truncated');
});
