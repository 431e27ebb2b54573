// D4: recovery must also detect data loss that involves no corrupt record.
import { expect, test } from 'vitest';
import { must, utf8 } from '../../../src/base/index.ts';
import type { Disk } from '../../../src/io/interfaces/index.ts';
import { memoryDisk } from '../../support/memory-disk.ts';
import {
  at,
  createMemoryWal,
  createWal,
  entry,
  makeHardState,
  metaAt,
  open,
  persist,
  writeSnapshot,
} from './support.ts';

async function put(disk: Disk, path: string, how: 'create' | 'write', bytes: Uint8Array) {
  const file = must(await disk.open(path, how), 'the file exists');
  await file.write(0, [bytes]);
  await file.sync();
  await file.close();
}

test('marks the node as possibly missing acknowledged entries if its log contradicts its snapshot', async () => {
  const other = memoryDisk();
  const before = await createWal(other);
  const old = [entry(1, 1, 'a'), entry(2, 1, 'b'), entry(3, 1, 'c')];
  await before.log.save(persist({ hardState: makeHardState(1), entries: old }));
  await writeSnapshot(before.snapshots, metaAt(3, 1), utf8('state'));
  await before.stop();

  const { disk, wal } = await createMemoryWal();
  const others = [1, 2, 3, 4, 5].map((index) => entry(index, 2, 'x'));
  await wal.log.save(persist({ hardState: makeHardState(2), entries: others }));
  await wal.stop();
  const [snapshot = ''] = await other.list('snapshots');
  await put(disk, `snapshots/${snapshot}`, 'create', other.peek(`snapshots/${snapshot}`));
  await disk.syncDirectory('snapshots');

  for (let i = 0; i < 2; i++) {
    const reopened = await open(disk);
    const recovered = await reopened.recover();
    expect(recovered.snapshot.index).toBe(3);
    expect(recovered.entries).toEqual([]);
    expect(recovered.suspect).toEqual(at(5, 2));
    await reopened.stop();
  }
});
