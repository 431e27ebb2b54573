import { mkdtempSync, readFileSync, rmSync, statfsSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { openFile } from '../../../src/io/system/file.ts';

const size = 4 * 1024 * 1024;

async function openEmptyFile(how) {
  const directory = mkdtempSync(join(tmpdir(), 'doozer-allocate-'));
  const path = join(directory, 'file');
  writeFileSync(path, '');
  const file = await openFile(path, how, () => {});
  onTestFinished(async () => {
    await file.close();
    rmSync(directory, { recursive: true });
  });
  return { file, path };
}

test('an allocated file occupies its space and reads as zeros', async () => {
  const { file, path } = await openEmptyFile('write');
  expect(await file.tryAllocate(size)).toBe(true);
  expect(statSync(path).blocks * 512).toBeGreaterThanOrEqual(size);
  expect(readFileSync(path).equals(Buffer.alloc(size))).toBe(true);
});

test('a failed allocation returns false', async () => {
  const { file } = await openEmptyFile('read');
  expect(await file.tryAllocate(size)).toBe(false);
  expect(await file.size()).toBe(0);
});

test('a reservation occupies unshared space without extending the file', async () => {
  const { file, path } = await openEmptyFile('write');
  const before = await file.measureUnsharedBytes();
  expect(await file.tryReserve(size)).toBe(true);
  expect(statSync(path).blocks * 512).toBeGreaterThanOrEqual(size);
  expect(await file.size()).toBe(0);
  // tmpfs does not list extents.
  const isTmpfs = statfsSync(path).type === 0x01021994;
  expect([before, await file.measureUnsharedBytes()]).toEqual(isTmpfs ? [null, null] : [0, size]);
});
