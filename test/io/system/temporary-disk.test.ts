import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { ClusterError, limits } from '../../../src/base/index.ts';
import { SystemFile } from '../../../src/io/system/file.ts';
import { createTemporaryDisk } from '../../../src/io/system/index.ts';

function setUp(memoryBytesMax: number) {
  const directory = mkdtempSync(join(tmpdir(), 'doozer-temporary-'));
  const spy = vi.spyOn(limits, 'temporaryMemoryBytesMax', 'get').mockReturnValue(memoryBytesMax);
  onTestFinished(() => {
    spy.mockRestore();
    rmSync(directory, { recursive: true });
  });
  return { directory, missing: join(directory, 'missing') };
}

const text = (bytes) => bytes && Buffer.from(bytes).toString();

it('skips an unusable directory, and leaves no names in the next', async () => {
  const { directory, missing } = setUp(0);
  const file = await createTemporaryDisk([missing, directory]).open('a', 'create');
  await file.write(0, [Buffer.from('ab'), Buffer.from('c')]);
  expect(text(await file.read(1, 9))).toBe('bc');
  expect(readdirSync(directory)).toEqual([]);
  await file.close();
});

it('continues a file in the next directory and then in memory when they fill up', async () => {
  const { directory } = setUp(3);
  const { write } = SystemFile.prototype;
  // Each directory takes one write, and a byte of the next.
  const spy = vi
    .spyOn(SystemFile.prototype, 'write')
    .mockImplementation(async function (at, parts) {
      await write.call(this, at, at === 0 ? parts : [parts[0].subarray(0, 1)]);
      const cause = Object.assign(new Error('full'), { code: 'ENOSPC' });
      if (at > 0) throw new ClusterError('ERR_DISK_FAILED', 'full', { cause });
    });
  onTestFinished(() => spy.mockRestore());
  const disk = createTemporaryDisk([directory, `${directory}/.`]);
  const file = await disk.open('a', 'create');
  onTestFinished(() => file.close());
  for (const [i, part] of ['abc', 'def', 'ghi'].entries())
    await file.write(3 * i, [Buffer.from(part)]);
  await expect(file.write(9, [Buffer.from('j')])).rejects.toThrow(`${directory}: full`);
  expect(text(await file.read(0, 9))).toBe('abcdefghi');
  expect(text(file.readBlocking(2, 5))).toBe('cdefg');
  const found = await disk.readRanges(
    [0, 2, 4, 6, 8].map((position) => ({ file, position, length: 2 })),
  );
  expect(found.map(text)).toEqual(['ab', 'cd', 'ef', 'gh', null]);
});

it('limits the memory of all files together, until they are closed', async () => {
  const { missing } = setUp(4);
  const [first, second] = await Promise.all(
    [1, 2].map(() => createTemporaryDisk([missing]).open('a', 'create')),
  );
  await first.write(0, [Buffer.from('abc')]);
  await expect(second.write(0, [Buffer.from('de')])).rejects.toMatchObject({
    code: 'ERR_DISK_FAILED',
    message: expect.stringContaining(`(${missing}: ENOENT); set TMPDIR`),
  });
  await first.close();
  await second.write(0, [Buffer.from('de')]);
  await second.close();
});
