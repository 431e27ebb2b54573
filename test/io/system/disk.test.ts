import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { must } from '../../../src/base/index.ts';
import { openDisk } from '../../../src/io/system/index.ts';
import { describeDisk } from '../../contracts/disk.contract.ts';
import { memoryDisk } from '../../support/memory-disk.ts';

const scratch = () => mkdtempSync(join(tmpdir(), 'doozer-disk-'));

describeDisk('openDisk()', async () => {
  const directory = scratch();
  return {
    disk: await openDisk(join(directory, 'made/on/the/way')),
    dispose: async () => rmSync(directory, { recursive: true, force: true }),
  };
});

describeDisk('memoryDisk()', async () => ({ disk: memoryDisk(), dispose: async () => {} }));

test('rejects a path that is a file or lies below one', async () => {
  const directory = scratch();
  const file = join(directory, 'file');
  writeFileSync(file, '');
  await expect(openDisk(file)).rejects.toMatchObject({
    code: 'ERR_DISK_FAILED',
    message: `Cannot use "${file}" as a directory: it is a file`,
  });
  await expect(openDisk(join(file, 'below'))).rejects.toMatchObject({ code: 'ERR_DISK_FAILED' });
  rmSync(directory, { recursive: true });
});

test.runIf(process.platform === 'linux')('rejects a directory that cannot be created', async () => {
  // Node's recursive mkdir would retry forever here.
  await expect(openDisk('/proc/doozer')).rejects.toMatchObject({
    code: 'ERR_DISK_FAILED',
    message: 'Cannot make "/proc/doozer": ENOENT',
  });
});

test('reports the file and the cause of a failed write', async () => {
  const disk = await openDisk('/dev');
  const file = must(await disk.open('full', 'write'), '/dev/full exists');
  const refused = file.write(0, [new Uint8Array(10)]);
  await expect(refused).rejects.toMatchObject({
    code: 'ERR_DISK_FAILED',
    message: 'Cannot write "/dev/full": ENOSPC; the disk is full',
    cause: { code: 'ENOSPC' },
  });
  await file.close();
});
