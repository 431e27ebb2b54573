import { expect, test } from 'vitest';
import { ClusterError } from '../../../src/base/index.ts';
import { Preparer } from '../../../src/server/wal/preparer.ts';
import { memoryDisk } from '../../support/memory-disk.ts';
import { silentLogger } from '../api/rpc/support/silent.ts';
import { turnOfTheLoop } from './support.ts';

test('does not start another retry while one is in progress', async () => {
  const disk = memoryDisk();
  await disk.makeFolder('log');
  let made = 0;
  disk.watch = (operation) => {
    if (operation.startsWith('create ')) made++;
    if (!operation.startsWith('write ')) return;
    const cause = Object.assign(new Error('no room'), { code: 'ENOSPC' });
    throw new ClusterError('ERR_DISK_FAILED', 'no room', { cause });
  };
  const preparer = new Preparer(disk, silentLogger);
  const size = 2 ** 20;
  preparer.start(size);
  for (let i = 0; i < 5; i++) await turnOfTheLoop();
  const before = made;
  expect([before, preparer.lackingBytes]).toEqual([1, size]);
  for (let i = 0; i < 3; i++) preparer.again(size);
  for (let i = 0; i < 20; i++) await turnOfTheLoop();
  expect(made).toBe(before + 1);
  await preparer.stop();
});
