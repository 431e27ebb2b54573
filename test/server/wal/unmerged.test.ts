import { expect, test } from 'vitest';
import { term } from '../../../src/base/index.ts';
import { emptyRevertRecord } from '../../../src/protocol/index.ts';
import { checkDataDir, listUnmergedCopies } from '../../../src/server/wal/index.ts';
import { openForReading } from '../../../src/server/wal/leftovers.ts';
import { at, createMemoryWal, entry, makeHardState, me, open, other, persist } from './support.ts';

const lineage = { clusterId: 'C'.repeat(16), epoch: 0, epochId: 'E'.repeat(16) };
const note = { lineage, clusterName: 'test', addresses: ['b:1'], nodeId: me };

async function createResumedWal() {
  const { disk, wal } = await createMemoryWal();
  const entries = [entry(1, 1, 'a'), entry(2, 1, 'b')];
  await wal.log.save(persist({ hardState: makeHardState(1), entries }));
  const known = { ownStarts: [], latestStartByPeer: new Map() };
  await wal.resumeAfterRevert(term(4), known, emptyRevertRecord);
  return { disk, wal };
}

/** Runs `work` until the given disk operation, and cuts the power. Returns true if it finished before. */
async function cutPowerAt(disk, operation, survival, work) {
  let left = operation;
  disk.watch = () => {
    if (left-- <= 0) throw new Error('power cut');
  };
  const isOver = await work().then(
    () => true,
    () => false,
  );
  disk.watch = () => {};
  disk.crash(() => survival);
  return isOver;
}

test.each(['kept', 'lost'])(
  'at every power cut, a log is in place or in a marked copy, and the node keeps its id and term (unsynced data %s)',
  async (survival) => {
    for (let operation = 0, isOver = false; !isOver; operation++) {
      const { disk, wal } = await createResumedWal();
      isOver = await cutPowerAt(disk, operation, survival, async () => {
        await wal.setLogAside(note);
        await wal.recover();
      });
      const reopened = await open(disk);
      const { entries, hardState, suspect } = await reopened.recover();
      expect([reopened.identity.nodeId, hardState.term, suspect.term]).toEqual([me, 5, 4]);
      const copies = await listUnmergedCopies(disk);
      if (copies.length === 0) expect([isOver, entries.length]).toEqual([false, 2]);
      else {
        expect([copies, entries]).toEqual([['aside/1'], []]);
        expect(await reopened.readRejoinNote()).toEqual(note);
        expect((await checkDataDir(openForReading(disk, 'aside/1'))).last).toEqual(at(2, 1));
      }
      await reopened.stop();
    }
  },
);

test('the mark moves aside with the data of a node that takes a new id', async () => {
  const { disk, wal } = await createResumedWal();
  await wal.markUnmerged();
  await wal.writeRejoinNote({ ...note, nodeId: other });
  await wal.moveDataAside();
  expect(await listUnmergedCopies(disk)).toEqual(['aside/1']);
  expect(await disk.exists('unmerged')).toBe(false);
  await wal.stop();
});

test('a check calls the files of a node that has resumed after a revert sound', async () => {
  const { disk, wal } = await createResumedWal();
  await wal.stop();
  expect(await checkDataDir(disk)).toMatchObject({ verdict: 'sound', problems: [] });
});

test('a check does not take a partly moved log for a damaged one', async () => {
  const { disk, wal } = await createResumedWal();
  await wal.setLogAside(note);
  await wal.stop();
  await expect(checkDataDir(disk)).rejects.toThrow('start the node to finish that');
});

test('a copy that is used again loses its mark, so that a later removal raises no alarm', async () => {
  const { disk, wal } = await createResumedWal();
  await wal.markUnmerged();
  await wal.recover();
  await wal.moveDataAside();
  expect(await listUnmergedCopies(disk)).toEqual([]);
  await wal.stop();
});
