import { expect, test } from 'vitest';
import { ClusterError } from '../../../src/base/index.ts';
import { SegmentPreallocator } from '../../../src/server/wal/segment-preallocator.ts';
import { memoryDisk } from '../../support/memory-disk.ts';
import { silentLogger } from '../api/rpc/support/silent.ts';
import { nextLoopIteration } from './support.ts';

test('does not start another retry while one is in progress', async () => {
  const disk = memoryDisk();
  await disk.makeDirectory('log');
  let made = 0;
  disk.watch = (operation) => {
    if (operation.startsWith('create ')) made++;
    if (!operation.startsWith('write ')) return;
    const cause = Object.assign(new Error('no room'), { code: 'ENOSPC' });
    throw new ClusterError('ERR_DISK_FAILED', 'no room', { cause });
  };
  const preparer = new SegmentPreallocator(disk, silentLogger);
  const size = 2 ** 20;
  preparer.start(size);
  for (let i = 0; i < 5; i++) await nextLoopIteration();
  const before = made;
  expect([before, preparer.failedAllocationBytes]).toEqual([1, size]);
  for (let i = 0; i < 3; i++) preparer.retry(size);
  for (let i = 0; i < 20; i++) await nextLoopIteration();
  expect(made).toBe(before + 1);
  await preparer.stop();
});
