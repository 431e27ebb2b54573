import { closeSync, fstatSync, mkdtempSync, openSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { createDiskError } from '../../../sim/disk/failure.ts';
import { openDisk } from '../../../src/io/system/index.ts';
import { memoryDisk } from '../../support/memory-disk.ts';
import {
  createWal,
  entry,
  makeHardState,
  makeUnreadable,
  open,
  persist,
  recordingLogger,
  small,
  textIn,
} from './support.ts';

const times = { renewIntervalMs: 10, validForMs: 20, staleAfterMs: 60, takeoverWaitMs: 40 };
const segment = 'log/00000001.seg';

const append = (wal, index: number, text: string) =>
  wal.log.save(persist({ hardState: makeHardState(index), entries: [entry(index, index, text)] }));

test('late writes of a process that lost the lock do not reach the next holder', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'doozer-takeover-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const first = await createWal(await openDisk(directory));
  await append(first, 1, 'before');
  await first.stop();
  const staleDescriptors = [segment, 'state'].map((path) => openSync(join(directory, path), 'r+'));
  writeFileSync(join(directory, 'lock'), 'pid 1\nlock 0\nhost east\nsince yesterday\n');

  // The process that takes over ends before it has done anything else.
  const disk = await openDisk(directory, times);
  await (await disk.lock('lock', 'lock.takeover')).release();
  const second = await open(await openDisk(directory));
  expect(await disk.exists('lock.takeover')).toBe(false);
  await second.recover();
  await append(second, 2, 'after');
  await second.stop();
  for (const fd of staleDescriptors) {
    writeFileSync(fd, new Uint8Array(fstatSync(fd).size));
    closeSync(fd);
  }

  const third = await open(await openDisk(directory));
  const { entries, hardState } = await third.recover();
  expect([entries.map(textIn), hardState.term]).toEqual([['before', 'after'], 2]);
  await third.stop();
});

test('a file that cannot be copied is reported, and left to the recovery', async () => {
  const disk = memoryDisk();
  await (await createWal(disk)).stop();
  makeUnreadable(disk, segment);
  await disk.open('lock.takeover', 'create');
  const logger = recordingLogger();
  await open(disk, small, logger);
  expect(logger.told).toEqual([
    { level: 'error', message: expect.stringContaining('previous holder') },
  ]);
  expect(disk.paths()).toContain(segment);
  expect(disk.paths()).not.toContain('staging/copy.part');
});

test('a disk without room for the copies still opens with its entries', async () => {
  const disk = memoryDisk();
  const first = await createWal(disk);
  await append(first, 1, 'before');
  await first.stop();
  await disk.open('lock.takeover', 'create');
  disk.watch = (operation) => {
    if (operation.startsWith('write staging/copy.part '))
      throw createDiskError('write', 'staging/copy.part', 'ENOSPC');
  };
  const logger = recordingLogger();
  const second = await open(disk, small, logger);
  const error = { level: 'error', message: expect.stringContaining('previous holder') };
  expect(logger.told).toEqual([error, error]);
  expect(disk.paths()).not.toContain('staging/copy.part');
  const { entries, hardState } = await second.recover();
  expect([entries.map(textIn), hardState.term]).toEqual([['before'], 1]);
  await second.stop();
});
