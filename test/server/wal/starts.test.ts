import { expect, test } from 'vitest';
import { bootNumber, term } from '../../../src/base/index.ts';
import { emptyRevertRecord } from '../../../src/protocol/index.ts';
import { allKept } from '../../support/memory-disk.ts';
import { createMemoryWal, open } from './support.ts';

const later = { boot: bootNumber(7), nonce: 'L'.repeat(16), beats: 3 };

/**
 * Resumes on a reverted data directory, crashes before the given disk operation, and
 * restarts.
 */
async function killedBefore(change) {
  const { disk, wal } = await createMemoryWal();
  let left = change;
  disk.watch = () => {
    if (left-- === 0) throw new Error('killed');
  };
  await wal
    .resumeAfterRevert(
      term(4),
      { ownStarts: [later], latestStartByPeer: new Map() },
      emptyRevertRecord,
    )
    .catch(() => {});
  const isOver = left >= 0;
  disk.watch = () => {};
  disk.crash(allKept);
  const reopened = await open(disk);
  const { bootNumber, suspect } = await reopened.recover();
  const { loadedHistory } = await reopened.recordBoot(bootNumber, 'N'.repeat(16));
  await reopened.stop();
  return {
    isOver,
    isInDoubt: suspect !== null,
    knows: loadedHistory.ownStarts.some(({ nonce }) => nonce === later.nonce),
  };
}

test('at every crash point, a reverted data directory has its log marked as possibly incomplete before its boot history is updated', async () => {
  for (let change = 0; ; change++) {
    const { isOver, isInDoubt, knows } = await killedBefore(change);
    if (knows) expect(isInDoubt).toBe(true);
    if (!isOver) continue;
    expect(knows).toBe(true);
    break;
  }
});

test('a start loads the latest 32 starts, which is the most that earlier releases accept from a peer', async () => {
  const { wal } = await createMemoryWal();
  let store;
  for (let boot = 1; boot <= 40; boot++)
    store = await wal.recordBoot(bootNumber(boot), 'N'.repeat(16));
  await wal.stop();
  const boots = store.loadedHistory.ownStarts.map(({ boot }) => boot);
  expect(boots).toEqual(Array.from({ length: 32 }, (_, i) => 9 + i));
});
