import { expect, it } from 'vitest';
import { checkDataDir } from '../../../src/server/wal/index.ts';
import { memoryDisk } from '../../support/memory-disk.ts';
import { createWal, makeHardState, metaAt, persist, writeSnapshot } from './support.ts';

it('reports a received snapshot as confirmed once the log has been restarted from it', async () => {
  const disk = memoryDisk();
  const wal = await createWal(disk);
  const snapshot = metaAt(50, 4);
  await writeSnapshot(wal.snapshots, snapshot, new Uint8Array(10));
  expect((await checkDataDir(disk)).snapshots).toMatchObject([{ index: 50, vouched: false }]);

  await wal.log.save(persist({ snapshot, hardState: makeHardState(4, null) }));
  expect((await checkDataDir(disk)).snapshots).toMatchObject([{ index: 50, vouched: true }]);
});
