import { expect, test } from 'vitest';
import { systemClock, systemRandom } from '../../../src/io/system/index.ts';
import { openStore } from '../../../src/server/lifecycle/node-store.ts';
import { idOf } from '../../support/cluster.ts';
import { memoryDisk } from '../../support/memory-disk.ts';

/** Opens the store and closes it again. */
async function start(disk, rejoinNote = null) {
  const logger = { debug() {}, info() {}, warn() {}, error() {} };
  const env = { openDisk: async () => disk, random: systemRandom(), clock: systemClock() };
  const options = { clusterName: 'c', dataDirectory: 'data' };
  const store = await openStore({ env, options, logger } as never);
  if (rejoinNote !== null) await store.setAsideForRejoin(rejoinNote);
  await store.stop();
  return { id: store.nodeId, boot: store.recovered.bootNumber };
}

test('a removed node that then loses its identity file generates a fresh id instead of reusing the id in its rejoin note', async () => {
  const lineage = { clusterId: idOf('C'), epoch: 0, epochId: '' };
  const note = { lineage, clusterName: 'c', addresses: ['a:1'], nodeId: idOf('N') };
  const disk = memoryDisk();
  await start(disk, note);
  expect(await start(disk)).toEqual({ id: note.nodeId, boot: 1 });
  expect(await start(disk)).toEqual({ id: note.nodeId, boot: 2 });
  await disk.remove('node');
  const { id } = await start(disk);
  expect(id).not.toBe(note.nodeId);
  expect(await start(disk)).toEqual({ id, boot: 2 });
});
