import { execFileSync } from 'node:child_process';
import { mkdtempDisposableSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { createPrng } from '../../../src/base/index.ts';
import { openDisk } from '../../../src/io/system/index.ts';

const fileBytes = 1024 * 1024;
const { below } = createPrng(1);
const contents = [251, 241].map((period) =>
  Buffer.alloc(
    fileBytes,
    new Uint8Array(period).map(() => below(256)),
  ),
);

async function openFiles() {
  const directory = mkdtempSync(join(tmpdir(), 'doozer-ranges-'));
  for (const [i, bytes] of contents.entries()) writeFileSync(join(directory, `${i}`), bytes);
  const disk = await openDisk(directory);
  const files = [await disk.open('0', 'read'), await disk.open('1', 'read')];
  onTestFinished(async () => {
    for (const file of files) await file.close();
    rmSync(directory, { recursive: true });
  });
  return { disk, files };
}

test('returns ranges in the order of the request, and null for those beyond the end', async () => {
  const { disk, files } = await openFiles();
  const ranges = Array.from({ length: 300 }, (_, i) => ({
    file: files[i % 2],
    position: i < 20 ? fileBytes - below(3000) : below(fileBytes),
    length: i % 100 === 99 ? 600_000 : below(3000),
  }));
  const found = await disk.readRanges(ranges);
  const wrong = ranges.filter(({ position, length }, i) => {
    if (position + length > fileBytes) return found[i] !== null;
    return !contents[i % 2].subarray(position, position + length).equals(found[i]);
  });
  expect(wrong).toEqual([]);
});

test.runIf(process.platform === 'linux')('reads nearby ranges with one call', async () => {
  const { disk, files } = await openFiles();
  const countReads = () => Number(/syscr: (\d+)/.exec(readFileSync('/proc/self/io', 'utf8'))[1]);
  const ranges = Array.from({ length: 8000 }, (_, i) => ({
    file: files[i % 2],
    position: below(fileBytes - 10),
    length: 10,
  }));
  // Starting the thread reads too.
  await disk.readRanges(ranges);
  const before = countReads();
  await disk.readRanges(ranges);
  expect(countReads() - before).toBeLessThan(ranges.length / 4);
});

test.runIf(process.platform === 'linux')(
  'reads under a ulimit that has no room for a thread',
  () => {
    using directory = mkdtempDisposableSync(join(tmpdir(), 'doozer-ranges-'));
    writeFileSync(join(directory.path, 'a'), 'abcdef');
    const module = new URL('../../../src/io/system/index.ts', import.meta.url);
    const script = `
    const disk = await (await import('${module}')).openDisk(process.argv[1]);
    const file = await disk.open('a', 'read');
    const reservedKib = /VmData:\\s+(\\d+)/.exec(fs.readFileSync('/proc/self/status', 'latin1'))[1];
    const [bytes] = await disk.readRanges([{ file, position: 2, length: 3 }]);
    await file.close();
    console.log(JSON.stringify({ reservedKib: Number(reservedKib), text: String(Buffer.from(bytes)) }));`;
    const run = (limitKib: number | 'unlimited') => {
      const shell = `ulimit -d ${limitKib}; exec "$0" "$@"`;
      const words = ['-c', shell, process.execPath, '-e', script, directory.path];
      return JSON.parse(execFileSync('/bin/sh', words, { encoding: 'utf8' }));
    };
    expect(run(run('unlimited').reservedKib + 40 * 1024).text).toBe('cde');
  },
);
