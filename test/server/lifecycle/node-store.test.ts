import { expect, test } from 'vitest';
import { systemClock, systemRandom } from '../../../src/io/system/index.ts';
import { openStore } from '../../../src/server/lifecycle/node-store.ts';
import { idOf } from '../../support/cluster.ts';
import { allKept, allLost, memoryDisk } from '../../support/memory-disk.ts';
import { small } from '../wal/support.ts';

function open(disk) {
  const logger = { debug() {}, info() {}, warn() {}, error() {} };
  const env = { openDisk: async () => disk, random: systemRandom(), clock: systemClock() };
  const options = { clusterName: 'c', dataDirectory: 'data', attach: [], wal: small };
  return openStore({ env, options, logger } as never);
}

/** Opens the store and closes it again. */
async function start(disk, rejoinNote = null) {
  const store = await open(disk);
  if (rejoinNote !== null) await store.setAsideForRejoin(rejoinNote, { kind: 'unknown' });
  await store.stop();
  return { id: store.nodeId, boot: store.recovered.bootNumber };
}

const lineage = { clusterId: idOf('C'), epoch: 0, epochId: '' };
const note = { lineage, clusterName: 'c', addresses: ['a:1'], nodeId: idOf('N') };

// With neither its data nor the note, the node would bootstrap a second cluster.
test('a node that is killed while it sets its data aside restarts with its old id or that of the note', async () => {
  const outcomes = new Set<string>();
  for (let killAt = 0, isDone = false; !isDone; killAt++) {
    const disk = memoryDisk();
    const store = await open(disk);
    let count = 0;
    disk.watch = () => {
      if (count++ >= killAt) throw new Error('killed');
    };
    await store.setAsideForRejoin(note, { kind: 'unknown' }).catch(() => {});
    isDone = count <= killAt;
    await store.stop().catch(() => {});
    disk.crash(allKept);
    disk.watch = () => {};
    const { id } = await start(disk);
    outcomes.add(id === store.nodeId ? 'old id' : id);
  }
  expect([...outcomes]).toEqual(['old id', note.nodeId]);
});

test('a removed node that then loses its identity file generates a fresh id instead of reusing the id in its rejoin note', async () => {
  const disk = memoryDisk();
  await start(disk, note);
  expect(await start(disk)).toEqual({ id: note.nodeId, boot: 1 });
  expect(await start(disk)).toEqual({ id: note.nodeId, boot: 2 });
  await disk.remove('node');
  const { id } = await start(disk);
  expect(id).not.toBe(note.nodeId);
  expect(await start(disk)).toEqual({ id, boot: 2 });
});

test.each([
  ['a kill', allKept],
  ['a power cut', allLost],
])(
  '%s at any step of a second removal leaves only the later copy, with its mark @slow',
  async (_, survival) => {
    const setAside = (store, id, lastIndex) =>
      store.setAsideForRejoin(
        { ...note, nodeId: idOf(id) },
        { kind: 'continued', data: { nodeId: store.nodeId, lastIndex, isIntact: true } },
      );
    for (let killAt = 0, isDone = false; !isDone; killAt++) {
      const disk = memoryDisk();
      const first = await open(disk);
      await first.saveLineage(lineage, 0);
      await setAside(first, 'M', 10);
      await first.stop();
      // The fake disk would replay the first move over the directories that are created next.
      disk.crash(allKept);
      // The copy is too large to be retained once it is redundant.
      const shortDisk = { ...disk, getFreeBytes: async () => 100_000 };
      const second = await open(shortDisk);
      await second.saveLineage(lineage, 0);
      await second.clearRejoinNote();
      let count = 0;
      disk.watch = () => {
        if (count++ >= killAt) throw new Error('killed');
      };
      await setAside(second, 'N', 20).catch(() => {});
      isDone = count <= killAt;
      await second.stop().catch(() => {});
      disk.crash(survival);
      disk.watch = () => {};
      const third = await open(shortDisk);
      if (third.nodeId === second.nodeId) await setAside(third, 'N', 20);
      await third.stop();
      expect(await disk.list('aside'), `step ${killAt}`).toEqual(['2']);
      expect(disk.paths()).toEqual(
        expect.arrayContaining(['aside/2/continued', 'aside/2/log/00000001.seg', 'aside/2/node']),
      );
    }
  },
);
