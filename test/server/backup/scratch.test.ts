// @slow
// Backups of states whose values do not fit into memory, with a real node and real temporary files.
import { mkdirSync, readdirSync } from 'node:fs';
import { afterEach, expect, test } from 'vitest';
import { ClusterError } from '../../../src/base/index.ts';
import { put, when } from '../../../src/client/connect/index.ts';
import { compileGlob } from '../../../src/core/paths/index.ts';
import { fileAt, isLoaded } from '../../../src/core/tree/index.ts';
import {
  createScratchDisk,
  openDisk,
  systemClock,
  systemRandom,
} from '../../../src/io/system/index.ts';
import { Copier, initStore, restore, walkRestoredFiles } from '../../../src/server/backup/index.ts';
import { verifyBackup } from '../../../src/server/backup/verify.ts';
import { restoreDataDirectory, successorState } from '../../../src/server/lifecycle/index.ts';
import { ValueFiles, Values, valueDefaults } from '../../../src/server/values/index.ts';
import { memoryStore } from '../../io/object-store/support/memory-store.ts';
import { silentLogger as logger } from '../api/rpc/support/silent.ts';
import { sampleValue, tinyValueCache } from '../daemon/support/disk-values.ts';
import { TestNodes } from '../daemon/support/test-nodes.ts';
import { fullCopyNames } from './fixture.ts';

const nodes = new TestNodes();
afterEach(() => nodes.end());

const newest = { kind: 'newest' };
const numbers = Array.from({ length: 40 }, (_, i) => i);

/** Tracks the open files, and fails a blocking read. */
function createScratchSpace(directory) {
  const disk = createScratchDisk(directory, 'make room');
  const openFiles = new Set();
  const open = async (...args) => {
    const file = await disk.open(...args);
    const close = file.close.bind(file);
    openFiles.add(file);
    return Object.assign(file, {
      readBlocking: undefined,
      close: () => close().then(() => openFiles.delete(file)),
    });
  };
  return { disk: { ...disk, open }, memoryBytesMax: 4096, openFiles };
}

/** Starts a node, and stores its snapshot as the first full copy. */
async function createBackup() {
  const client = await nodes.client(await nodes.start('a', tinyValueCache));
  const fill = (round, some = numbers) =>
    Promise.all(some.map((i) => client.set(`/data/${100 + i}`, sampleValue(100 * round + i))));
  await fill(0);
  mkdirSync(nodes.data('scratch'));
  const scratchSpace = createScratchSpace(nodes.data('scratch'));
  const deps = { store: memoryStore(Date.now), key: null, clock: systemClock(), scratchSpace };
  await initStore(deps, true);
  const node = {
    state: (options) => client.admin.state(options),
    entries: async (after, options) => ({
      ...(await client.admin.entries(after, options)),
      ...(after.index === 0 && { outcome: 'compacted', entries: [] }),
    }),
  };
  const copy = async () => {
    const copier = new Copier({
      ...deps,
      node,
      logger,
      wallMs: Date.now,
      uploadIntervalMs: 2,
      address: 'a:1',
      onReport: () => {},
    });
    const flushed = copier.flush();
    copier.start();
    await flushed;
    await copier.stop();
  };
  await copy();
  return { client, copy, deps, fill, lineage: (await client.admin.members()).lineage };
}

async function expectFiles(restored, roundOf) {
  const bodies = [];
  for await (const files of walkRestoredFiles(restored, compileGlob('/data/*')))
    bodies.push(...files.map(({ body }) => body));
  const expected = numbers.map((i) => sampleValue(100 * roundOf(i) + i));
  expect(Buffer.concat(bodies).equals(Buffer.concat(expected))).toBe(true);
  await restored.values.close();
}

test('a backup is verified and restored to a data directory with its values on disk', async () => {
  const { client, copy, deps, lineage } = await createBackup();
  await client.transact({
    compares: [when.value('/data/100', '=', sampleValue(0))],
    ifTrue: [put('/data/101', sampleValue(101))],
  });
  await copy();
  expect((await verifyBackup(deps, lineage)).damageWarnings).toEqual([]);
  expect(fullCopyNames(deps.store)).toHaveLength(2);
  await expectFiles(await restore(deps, lineage, newest), (i) => Number(i === 1));

  const { state, values } = await restore(deps, lineage, newest);
  expect(isLoaded(fileAt(state, '/data/100'))).toBe(false);
  expect(readdirSync(nodes.data('scratch'))).toEqual([]);
  const claim = { lineage: { ...lineage, epoch: 2, epochId: 'E' }, index: 0, revision: 0 };
  await restoreDataDirectory(
    { disk: await openDisk(nodes.data('b')), random: systemRandom(), logger },
    async (id) => ({
      values,
      state: successorState(state, id, '127.0.0.1:1', { claim, keySpaces: null }),
    }),
  );
  expect(deps.scratchSpace.openFiles.size).toBe(0);
  const restored = await nodes.client(await nodes.start('b'));
  for (const i of numbers)
    expect(
      Buffer.compare((await restored.get(`/data/${100 + i}`)).body, sampleValue(i === 1 ? 101 : i)),
    ).toBe(0);
});

test('a long log needs temporary space only for the values that are still live', async () => {
  const { copy, deps, fill, lineage } = await createBackup();
  const revisions = [];
  // Each round leaves one more file behind for good.
  for (let round = 1; round <= 16; round++) {
    revisions.push(Math.max(...(await fill(round, numbers.slice(round)))));
    await copy();
  }
  const restored = await restore(deps, lineage, newest);
  const sizes = await Promise.all([...deps.scratchSpace.openFiles].map((file) => file.size()));
  expect(sizes.reduce((sum, size) => sum + size)).toBeLessThan(5 * numbers.length * 2000);
  await expectFiles(restored, (i) => Math.min(i, 16));
  await expectFiles(
    await restore(deps, lineage, { kind: 'revision', revision: revisions[7] }),
    (i) => Math.min(i, 8),
  );
  expect(deps.scratchSpace.openFiles.size).toBe(0);
});

test('an unusable directory for temporary files is not mistaken for a damaged backup', async () => {
  const { deps, lineage } = await createBackup();
  const scratchSpace = createScratchSpace(nodes.data('missing'));
  await expect(restore({ ...deps, scratchSpace }, lineage, newest)).rejects.toMatchObject({
    code: 'ERR_DISK_FAILED',
    message: `Cannot write temporary files in "${nodes.data('missing')}": ENOENT; make room`,
  });
});

test('moving the values to a full disk fails', async () => {
  const { deps, lineage } = await createBackup();
  const { state, values } = await restore(deps, lineage, newest);
  const cause = Object.assign(new Error('full'), { code: 'ENOSPC' });
  const open = () => Promise.reject(new ClusterError('ERR_DISK_FAILED', 'full', { cause }));
  const options = { ...valueDefaults, valueCacheBytes: 4096 };
  const target = new Values(await ValueFiles.open({ ...deps.scratchSpace.disk, open }, options));
  await expect(values.moveTo(target, state)).rejects.toMatchObject({ cause });
  await values.close();
});
